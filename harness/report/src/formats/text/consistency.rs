//! How bad an illegal history is and what still holds, on a terminal.

use testimony_checker::Standing;
use testimony_checker::examination::Examination;

use crate::findings::consistency::{
    PromiseRow, delta, delta_tells_more, is_untested, not_examined, promises, staleness,
};
use crate::formats::text::blocks::Screen;

/// The width of the text beside a label.
const WIDTH: usize = 84;
/// A history with at most this many answers is tiny.
const TINY_HISTORY: u64 = 5;

/// Prints the staleness and the weaker promises, or why the history was not examined.
pub(crate) fn consistency(page: &mut Screen, examination: Option<&Result<Examination, String>>) {
    match examination {
        None => {}
        Some(Err(why)) => wrapped(page, "how bad", &not_examined(why)),
        Some(Ok(examination)) => examined(page, examination),
    }
}

/// Prints how stale the answers were, and which weaker guarantees are violated, hold or are
/// undecided.
fn examined(page: &mut Screen, examination: &Examination) {
    let mut sentences = staleness(examination);
    if delta_tells_more(examination) {
        sentences.push(delta(examination));
    }
    wrapped(page, "how bad", &sentences.join(" "));

    let mut holds = Vec::new();
    let mut violated = Vec::new();
    let mut unknown = Vec::new();
    let answers = examination
        .guarantees
        .by_promise()
        .map(|(_, answer)| answer);
    for (promise, answer) in promises(&examination.guarantees).into_iter().zip(answers) {
        // For a tiny history, do not list the guarantees that it has not tested.
        if examination.answers.all <= TINY_HISTORY && is_untested(answer) {
            continue;
        }
        match promise.standing {
            Standing::Holds => holds.push(promise.name),
            Standing::VIOLATED => violated.push(promise),
            Standing::Undecided => unknown.push(promise),
        }
    }

    for (why, names) in by_reason(violated) {
        wrapped(page, "violated", &format!("{}: {why}", names.join(", ")));
    }
    if !holds.is_empty() {
        wrapped(page, "holds", &holds.join(", "));
    }
    for (why, names) in by_reason(unknown) {
        wrapped(page, "undecided", &format!("{}: {why}", names.join(", ")));
    }
}

/// Each distinct reason, with the names of the promises that share it.
fn by_reason(promises: Vec<PromiseRow>) -> Vec<(String, Vec<String>)> {
    let mut lines: Vec<(String, Vec<String>)> = Vec::new();
    for PromiseRow { name, because, .. } in promises {
        match lines.iter_mut().find(|(known, _)| *known == because) {
            Some((_, names)) => names.push(name),
            None => lines.push((because, vec![name])),
        }
    }
    lines
}

fn wrapped(page: &mut Screen, word: &str, text: &str) {
    page.paragraph(word, text, WIDTH);
}

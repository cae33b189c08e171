//! How bad an illegal history is and what still holds, on a terminal.

use testimony_checker::Standing;
use testimony_checker::examination::Examination;

use crate::findings::consistency::{
    delta, delta_tells_more, is_untested, not_examined, promises, staleness,
};
use crate::formats::text::blocks::Screen;

/// Width of what stands beside a word.
const WIDTH: usize = 84;
const HANDFUL: u64 = 5;

/// The lines, where there is something to say.
pub(crate) fn consistency(page: &mut Screen, examination: Option<&Result<Examination, String>>) {
    match examination {
        None => {}
        Some(Err(why)) => wrapped(page, "how bad", &not_examined(why)),
        Some(Ok(examination)) => examined(page, examination),
    }
}

fn examined(page: &mut Screen, examination: &Examination) {
    let mut sentences = staleness(examination);
    if delta_tells_more(examination) {
        sentences.push(delta(examination));
    }
    wrapped(page, "how bad", &sentences.join(" "));
    let (mut holds, mut broken, mut unknown) = (Vec::new(), Vec::new(), Vec::new());
    let answers = examination
        .guarantees
        .by_promise()
        .map(|(_, answer)| answer);
    for ((name, standing, because), answer) in
        promises(&examination.guarantees).into_iter().zip(answers)
    {
        // For a tiny history, do not list the guarantees that it has not tested.
        if examination.answers.all <= HANDFUL && is_untested(answer) {
            continue;
        }
        match standing {
            Standing::Holds => holds.push(name),
            Standing::Broken => broken.push((name, because)),
            Standing::Undecided => unknown.push((name, because)),
        }
    }
    for (why, names) in by_reason(broken) {
        wrapped(page, "violated", &format!("{}: {why}", names.join(", ")));
    }
    if !holds.is_empty() {
        wrapped(page, "holds", &holds.join(", "));
    }
    for (why, names) in by_reason(unknown) {
        wrapped(page, "undecided", &format!("{}: {why}", names.join(", ")));
    }
}

/// Promises that are broken or undecided for the same reason share a line.
fn by_reason(promises: Vec<(String, String)>) -> Vec<(String, Vec<String>)> {
    let mut lines: Vec<(String, Vec<String>)> = Vec::new();
    for (name, why) in promises {
        match lines.iter_mut().find(|(known, _)| *known == why) {
            Some((_, names)) => names.push(name),
            None => lines.push((why, vec![name])),
        }
    }
    lines
}

fn wrapped(page: &mut Screen, word: &str, text: &str) {
    page.paragraph(word, text, WIDTH);
}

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
        Some(Ok(examination)) => print_severity(page, examination),
    }
}

/// Prints how severe a violation is: how stale the answers were, and which weaker guarantees hold.
fn print_severity(page: &mut Screen, examination: &Examination) {
    wrapped(page, "how bad", &describe_staleness(examination));

    let mut holding = Vec::new();
    let mut violated = Vec::new();
    let mut undecided = Vec::new();
    for guarantee in guarantees_worth_listing(examination) {
        match guarantee.standing {
            Standing::Holds => holding.push(guarantee.name),
            Standing::Violated => violated.push(guarantee),
            Standing::Undecided => undecided.push(guarantee),
        }
    }

    print_grouped_by_reason(page, "violated", violated);
    if !holding.is_empty() {
        wrapped(page, "holds", &holding.join(", "));
    }
    print_grouped_by_reason(page, "undecided", undecided);
}

/// Says in a paragraph how stale the answers were.
fn describe_staleness(examination: &Examination) -> String {
    let mut sentences = staleness(examination);
    if delta_tells_more(examination) {
        sentences.push(delta(examination));
    }
    sentences.join(" ")
}

/// Lists the weaker guarantees. For a tiny history, it omits those that were not tested.
fn guarantees_worth_listing(examination: &Examination) -> Vec<PromiseRow> {
    let is_tiny = examination.answers.all <= TINY_HISTORY;
    let results = examination
        .guarantees
        .by_promise()
        .map(|(_, result)| result);

    let mut rows = Vec::new();
    for (row, result) in promises(&examination.guarantees).into_iter().zip(results) {
        if is_tiny && is_untested(result) {
            continue;
        }
        rows.push(row);
    }
    rows
}

/// Prints a paragraph for each distinct reason, with the guarantees that share it.
fn print_grouped_by_reason(page: &mut Screen, label: &str, guarantees: Vec<PromiseRow>) {
    for (reason, names) in by_reason(guarantees) {
        wrapped(page, label, &format!("{}: {reason}", names.join(", ")));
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

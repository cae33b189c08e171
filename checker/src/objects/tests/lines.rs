//! Builds test histories from a short notation, with one event on each line.

use testimony_core::{History, Model as Kind, RecordedHistory, Value};
use testimony_history::{ReadOptions, read};

use crate::explain::scene::Scene;
use crate::explain::wording::Wording;
use crate::explain::words::Words;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::spec::explanation::Explanation;

/// Explains a history whose events are the lines `process type f value [more fields]`, one
/// tenth of a second apart.
pub(crate) fn explained(kind: Kind, initial: &str, lines: &str) -> Option<Explanation> {
    let history = history(kind, lines);
    let initial = Value::parse(initial).unwrap();
    known(
        kind,
        &initial,
        &history,
        &Words::new(wording(kind), &history),
    )
}

/// Explains a counterexample that shows only the operations with these calls, by line.
pub(crate) fn explained_of(kind: Kind, lines: &str, calls: &[u64]) -> Option<Explanation> {
    let all = history(kind, lines);
    let shown = all.operations().iter();
    let shown = shown.filter(|op| calls.contains(&op.call.index)).cloned();
    let shown = History::from_operations(shown.collect());
    let words = Words::of_original(wording(kind), &shown, &all);
    known(kind, &Value::Null, &shown, &words)
}

pub(crate) fn history(kind: Kind, lines: &str) -> RecordedHistory {
    history_at(kind, 100_000_000, lines)
}

/// Parses lines of `process type f value [more fields]` as events `apart` nanoseconds apart.
pub(crate) fn history_at(kind: Kind, apart: usize, lines: &str) -> RecordedHistory {
    let mut text = "{\"testimony\":1}\n".to_owned();
    let lines = lines.lines().map(str::trim).filter(|line| !line.is_empty());
    for (number, line) in lines.enumerate() {
        let mut parts = line.splitn(5, ' ');
        let mut part = || parts.next().unwrap_or("null");
        let process = part();
        let event_type = part();
        let f = part();
        let value = part();
        let more = part();
        let more = if more == "null" {
            String::new()
        } else {
            format!(",{more}")
        };
        let time = number * apart;
        text += &format!(
            "{{\"process\":{process},\"type\":\"{event_type}\",\"f\":\"{f}\",\"value\":{value},\"time\":{time}{more}}}\n"
        );
    }
    let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
    let (history, _) = recording.history(kind).unwrap();
    history
}

/// The headline of the explanation of these events, or "none" if there is no explanation.
pub(crate) fn headline(kind: Kind, lines: &str) -> String {
    explained(kind, "null", lines).map_or_else(|| "none".to_owned(), |found| found.headline)
}

pub(crate) fn wording(kind: Kind) -> Wording {
    for_object!(kind, B => B::wording(kind))
}

/// The known contradiction of a history, if it has one.
pub(crate) fn known(
    kind: Kind,
    initial: &Value,
    history: &RecordedHistory,
    words: &Words<'_>,
) -> Option<Explanation> {
    (wording(kind).contradiction)(&Scene {
        operations: history.operations(),
        initial,
        words,
    })
}

//! What all reports say of a history that is judged by a promise.
//!
//! Programs construct the reports, so these cannot gain a field. The promise and the standing of
//! the others travel in the header of the report's recording.

use testimony_checker::promises::{self, Standing, Undelivered};
use testimony_checker::{Judgement, Verdict};
use testimony_history::{Header, Promise, Value};

const STANDINGS: &str = "promises";
const KEYS_APART: &str = "keys-apart";
const UNDELIVERED: &str = "undelivered";

/// Makes the reports on a recording show how other promises stand, beside that of its header.
pub fn show_beside(header: &mut Header, others: &[(Promise, Standing)]) {
    let words = others
        .iter()
        .flat_map(|it| [Value::str(&it.0.to_string()), Value::str(it.1.name())]);
    header.set(STANDINGS, Value::List(words.collect()));
}

/// Makes the reports on a recording show what its queues never delivered.
pub fn show_undelivered(header: &mut Header, counts: Option<Undelivered>) {
    let Some(counts) = counts else {
        return header.extra.retain(|it| *it.0 != *UNDELIVERED);
    };
    let numbers = [
        counts.acknowledged,
        counts.missing,
        counts.unknown_dequeues,
        counts.excused,
    ];
    let numbers = numbers.map(|it| Value::Int(it.cast_signed()));
    header.set(UNDELIVERED, Value::List(numbers.into()));
}

/// What [`show_undelivered`] was given, if the history is judged by a promise.
pub fn undelivered(header: &Header) -> Option<Undelivered> {
    let Value::List(numbers) = of(header).and(header.get(UNDELIVERED))? else {
        return None;
    };
    let number = |at| match numbers.get(at) {
        Some(Value::Int(number)) => u64::try_from(*number).ok(),
        _ => None,
    };
    let mut counts = Undelivered::default();
    (counts.acknowledged, counts.missing) = (number(0)?, number(1)?);
    (counts.unknown_dequeues, counts.excused) = (number(2)?, number(3)?);
    Some(counts)
}

/// The same as the JSON field `undelivered`.
pub fn undelivered_json(header: &Header) -> Option<serde_json::Value> {
    undelivered(header).map(|counts| {
        serde_json::json!({
            "acknowledged": counts.acknowledged,
            "missing": counts.missing,
            "unknown_dequeues": counts.unknown_dequeues,
            "excused": counts.excused,
        })
    })
}

/// Makes the reports on a recording say that its keys were only judged one by one.
pub fn show_keys_apart(header: &mut Header) {
    header.set(KEYS_APART, Value::Bool(true));
}

/// The promise that a header's history is judged by, unless that is linearizability.
pub fn of(header: &Header) -> Option<Promise> {
    header.promise().ok().flatten()
}

/// What the history does, to follow its name: `breaks the promise "causal"`.
pub(crate) fn claim(header: &Header, judgement: &Judgement) -> Option<String> {
    let verb = match judgement.verdict {
        Verdict::Linearizable(_) => "keeps",
        Verdict::Illegal(_) => "breaks",
        Verdict::Undecided(_) => "may or may not keep",
    };
    Some(format!("{verb} the promise \"{}\"", of(header)?))
}

/// What a pass means.
pub(crate) fn meaning(header: &Header) -> Option<String> {
    of(header).map(promises::meaning)
}

/// The other promises, each with its standing.
pub(crate) fn others(header: &Header) -> Vec<(&str, &str)> {
    let Some(Value::List(words)) = of(header).and(header.get(STANDINGS)) else {
        return Vec::new();
    };
    let pairs = words.chunks(2).filter_map(|pair| match pair {
        [Value::Str(promise), Value::Str(standing)] => Some((&**promise, &**standing)),
        _ => None,
    });
    pairs.collect()
}

/// The row about elements that were never delivered.
fn missing(header: &Header) -> Option<(&'static str, String)> {
    let counts = undelivered(header)?;
    let advice = "If a dequeue without an answer takes nothing in your system, promise \
                  \"at-least-once-acked\"";
    Some(match counts.excused == counts.missing {
        true => ("excused", format!("{counts}. {advice}")),
        false => ("missing", counts.to_string()),
    })
}

/// What was never delivered; then each standing, and the other promises that have it.
pub(crate) fn summary(header: &Header) -> Vec<(&'static str, String)> {
    let row = |standing: Standing| {
        let alike = others(header)
            .into_iter()
            .filter(|it| it.1 == standing.name());
        let names: Vec<&str> = alike.map(|it| it.0).collect();
        (!names.is_empty()).then(|| (standing.name(), names.join(", ")))
    };
    let standings = [Standing::Holds, Standing::Broken, Standing::Undecided];
    let others = standings.into_iter().filter_map(row);
    let apart = header.get(KEYS_APART).map(|_| {
        let note = "each key is linearizable. Where the clock cannot order a client's calls on \
                    different keys, an order across keys was neither found nor ruled out";
        ("note", note.to_owned())
    });
    apart
        .into_iter()
        .chain(missing(header))
        .chain(others)
        .collect()
}

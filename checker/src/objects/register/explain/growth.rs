//! A text that is only ever appended to grows: what was seen of it once is the beginning of all
//! that is seen later.

use std::sync::Arc;

use testimony_core::{Answer, Call, Function, Operation, Outcome, Value};

use super::{edge, list_two_operations};
use crate::explain::words::Words;
use crate::explain::words::values::first_difference;
use crate::spec::explanation::{Explanation, Why};
use crate::spec::operations::{answer, precedes};

/// Explains an illegal history of appends and reads, if two of its operations contradict each
/// other.
pub(super) fn explain(
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    let grows = growing(operations)?;
    let grows = || grows.iter().map(|&op| (op, &operations[op]));
    // A counterexample that begins at a read has a write of that text in its place.
    let write = operations.iter().position(shrinks);
    let start = write.map(|op| (op, words.recorded(op)));
    let reads: Vec<(usize, String)> = grows()
        .chain(start)
        .filter_map(|(number, op)| read(number, op))
        .collect();
    let appends: Vec<(usize, Arc<str>)> = grows()
        .filter_map(|(number, op)| append(number, op))
        .collect();
    shrunk(operations, &reads, words)
        .or_else(|| forgotten(operations, &appends, &reads, words))
        .or_else(|| forked(operations, &reads, words))
}

/// The operations during which the text only grows: all if it is never overwritten, or those after
/// its only write. `None` if there are several writes.
fn growing(operations: &[Operation<Call, Answer>]) -> Option<Vec<usize>> {
    let all = 0..operations.len();
    let mut writes = all.clone().filter(|&op| shrinks(&operations[op]));
    match (writes.next(), writes.next()) {
        (None, _) => Some(all.collect()),
        (Some(write), None) => Some(all.filter(|&op| precedes(operations, write, op)).collect()),
        _ => None,
    }
}

/// Whether an operation can make the text anything but longer.
fn shrinks(operation: &Operation<Call, Answer>) -> bool {
    let updates = matches!(
        operation.input.f,
        Function::Write | Function::Cas | Function::Remove
    );
    updates && operation.outcome != Outcome::Failed
}

/// A completed read of a text, or of nothing, and what it saw.
fn read(number: usize, operation: &Operation<Call, Answer>) -> Option<(usize, String)> {
    if operation.input.f != Function::Read {
        return None;
    }
    let answer = answer(operation)?;
    match answer.value.as_ref().unwrap_or(&Value::Null) {
        Value::Null => Some((number, String::new())),
        Value::Str(text) => Some((number, text.to_string())),
        _ => None,
    }
}

/// An append, and its text.
fn append(number: usize, operation: &Operation<Call, Answer>) -> Option<(usize, Arc<str>)> {
    match (&operation.input.f, &operation.input.value) {
        (Function::Append, Some(Value::Str(text))) => Some((number, Arc::clone(text))),
        _ => None,
    }
}

/// Reports an append-only text that lost its beginning: for example, one read returned "ab", and a
/// later one "a" or "xb". `reads` has the index and the result of each read.
fn shrunk(
    operations: &[Operation<Call, Answer>],
    reads: &[(usize, String)],
    words: &Words<'_>,
) -> Option<Explanation> {
    const RULE: &str = "A text that is only appended to keeps its beginning.";

    for (early, early_text) in reads {
        for (late, late_text) in reads {
            if precedes(operations, *early, *late) && !late_text.starts_with(early_text.as_str()) {
                return Some(Explanation {
                    headline: describe_lost_prefix(*early, early_text, *late, late_text, words),
                    ..explain_pair(operations, *early, *late, words, RULE)
                });
            }
        }
    }
    None
}

/// Says that the text of the `late` read does not continue that of the `early` one.
fn describe_lost_prefix(
    early: usize,
    early_text: &str,
    late: usize,
    late_text: &str,
    words: &Words<'_>,
) -> String {
    let what = if early_text.starts_with(late_text) {
        "more"
    } else {
        "another beginning"
    };
    format!(
        "{} at {}, but {} (returned at {}) had already seen {what}{}",
        words.deed(late),
        words.began(late),
        words.doing(early),
        words.ended(early),
        where_they_differ(late_text, early_text)
    )
}

/// A read lacks a text whose append had ended.
fn forgotten(
    operations: &[Operation<Call, Answer>],
    appends: &[(usize, Arc<str>)],
    reads: &[(usize, String)],
    words: &Words<'_>,
) -> Option<Explanation> {
    let pairs = appends
        .iter()
        .flat_map(|append| reads.iter().map(move |read| (append, read)));
    let ((append, _), (read, _)) = pairs.into_iter().find(|((append, text), (read, sees))| {
        precedes(operations, *append, *read) && !sees.contains(text.as_ref())
    })?;
    Some(Explanation {
        headline: format!(
            "{} at {}, but {} (returned at {}) is not in it",
            words.deed(*read),
            words.began(*read),
            words.doing(*append),
            words.ended(*append)
        ),
        ..explain_pair(
            operations,
            *append,
            *read,
            words,
            "A text that is only appended to loses nothing.",
        )
    })
}

/// Two reads saw texts of which neither begins the other.
fn forked(
    operations: &[Operation<Call, Answer>],
    reads: &[(usize, String)],
    words: &Words<'_>,
) -> Option<Explanation> {
    let pairs = reads
        .iter()
        .flat_map(|first| reads.iter().map(move |second| (first, second)));
    let ((first, saw), (second, sees)) = pairs.into_iter().find(|((_, saw), (_, sees))| {
        !saw.starts_with(sees.as_str()) && !sees.starts_with(saw.as_str())
    })?;
    Some(Explanation {
        headline: format!(
            "{} and {}: neither is the beginning of the other{}",
            words.deed(*first),
            words.deed(*second),
            where_they_differ(saw, sees)
        ),
        cycle: None,
        ..explain_pair(
            operations,
            *first,
            *second,
            words,
            "A text that is only appended to keeps its beginning.",
        )
    })
}

/// Ends a headline about two texts. Long ones lose their middle there, and may look alike.
fn where_they_differ(first: &str, second: &str) -> String {
    first_difference(first, second).map_or_else(String::new, |[first, second]| {
        format!("; the first text has {first} where the second has {second}")
    })
}

/// Whether the recording has an overwrite that may lie between two operations of the
/// counterexample.
fn was_written(first: usize, then: usize, words: &Words<'_>) -> bool {
    let first = words.recorded(first);
    let then = words.recorded(then);
    words.since_anchor().any(|op| {
        let is_meanwhile = op.returned.is_none_or(|end| end >= first.called)
            && then.returned.is_none_or(|end| op.called <= end);
        is_meanwhile && op.input.key == first.input.key && shrinks(op)
    })
}

/// Explains two operations that break a `rule` of append-only texts. The caller adds the headline.
fn explain_pair(
    operations: &[Operation<Call, Answer>],
    first: usize,
    second: usize,
    words: &Words<'_>,
    rule: &str,
) -> Explanation {
    let mut explanation = list_two_operations(first, second, operations, words);

    // The rule would mislead if the full recording may overwrite the text between the two.
    let conclusion = if was_written(first, second, words) {
        "No other write can have led to the text that was read."
    } else {
        rule
    };
    explanation.sentences.push(conclusion.to_owned());

    // The clock orders the operations one way, and their texts the other.
    explanation.cycle = Some(vec![
        edge(operations, first, second, Why::RealTime),
        edge(operations, second, first, Why::WriteOrder),
    ]);
    explanation
}

#[cfg(test)]
mod tests {
    use testimony_core::Model;

    use super::*;
    use crate::objects::tests::lines::{history, wording};

    #[test]
    fn long_texts_are_quoted_where_they_differ_also_if_the_first_read_became_a_write() {
        let head = "a".repeat(30);
        let tail = "b".repeat(50);
        let beginning_with = |f: &str| {
            let lines = format!(
                r#"1 invoke append "x" "key":"k"
                0 invoke {f} "{head}{tail}" "key":"k"
                0 ok {f} "{head}{tail}" "key":"k"
                0 invoke read null "key":"k"
                0 ok read "{head}x{tail}" "key":"k""#
            );
            history(Model::Kv, &lines)
        };
        let recorded = beginning_with("read");
        for shown in ["read", "write"].map(beginning_with) {
            let words = Words::of_original(wording(Model::Kv), &shown, &recorded);
            let headline = explain(shown.operations(), &words).unwrap().headline;
            let end = "the first text has \"…aaaaaaaaaaaaxbbbbbbbbbbbb…\" \
                where the second has \"…aaaaaaaaaaaabbbbbbbbbbbbb…\"";
            assert!(headline.ends_with(end), "{headline}");
        }
    }
}

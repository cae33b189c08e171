//! Finds histories that could not have broken a promise, so that keeping it says nothing.

use std::ops::Deref;

use testimony_history::{Answer, Contents, Function, Promise, RecordedHistory};

use super::attempt::{Attempt, predecessors};
use crate::spec::operations::answer;

/// Whether the earlier and the later operation of a session must be an update, or else have an
/// answer, to test a promise; and that in words.
fn roles(promise: Promise) -> Option<(Option<bool>, Option<bool>, &'static str)> {
    Some(match promise {
        Promise::Sequential | Promise::Causal => (None, None, "makes two calls"),
        Promise::ReadYourWrites => (Some(true), Some(false), "reads a key after updating it"),
        Promise::MonotonicReads => (Some(false), Some(false), "reads a key twice"),
        Promise::MonotonicWrites => (Some(true), Some(true), "updates a key twice"),
        Promise::WritesFollowReads => (Some(false), Some(true), "updates a key after reading it"),
        _ => return None,
    })
}

/// How many operations of these histories could have broken a promise about sessions.
pub(super) fn occasions(
    attempt: &Attempt<'_>,
    promise: Promise,
    parts: &[&RecordedHistory],
) -> u64 {
    let Some((first, then, _)) = roles(promise) else {
        return 0;
    };
    let mut occasions = 0;
    for all in parts.iter().map(|part| part.operations()) {
        let is_update = attempt.updates(all);
        let fits = |op: usize, role| match role {
            Some(true) => is_update[op],
            Some(false) => answer(&all[op]).is_some_and(|it| *it != Answer::default()),
            None => true,
        };
        let mut has_begun = Vec::new();
        for (op, before) in predecessors(all).into_iter().enumerate() {
            let follows = before.is_some_and(|it| has_begun[it as usize]);
            has_begun.push(follows || fits(op, first));
            occasions += u64::from(follows && fits(op, then));
        }
    }
    occasions
}

/// Why none of these histories tests a promise about sessions, if none does.
pub(super) fn gap<H: Deref<Target = RecordedHistory>>(
    attempt: &Attempt<'_>,
    promise: Promise,
    mut parts: impl Iterator<Item = H> + Clone,
) -> Option<String> {
    let (_, then, what) = roles(promise)?;
    if parts
        .clone()
        .all(|part| occasions(attempt, promise, &[&part]) == 0)
    {
        return Some(format!("no process {what}, so nothing tests \"{promise}\""));
    }
    if then != Some(true) {
        return None;
    }
    let appends = |part: H| {
        part.operations()
            .iter()
            .any(|op| op.input.f == Function::Append)
    };
    let accumulates = attempt.model.contents() == Contents::Set || parts.any(appends);
    (!accumulates).then(|| {
        format!(
            "no answer shows which updates led to it, so nothing tests \"{promise}\". Use a \
             workload of logs, sets or appends"
        )
    })
}

//! Finds histories that could not have broken a promise, so that keeping it says nothing.

use std::ops::Deref;

use testimony_core::{Answer, Contents, Function, Promise, RecordedHistory};

use super::attempt::{Attempt, predecessors};
use crate::spec::operations::answer;

/// The kind of operation that a [`SessionPattern`] asks for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SessionRole {
    Any,
    Update,
    /// An operation whose answer tells something about the object.
    Read,
}

/// Two operations that one session must have in order to test a promise.
struct SessionPattern {
    earlier: SessionRole,
    later: SessionRole,
    /// The pattern in words, to follow "no process".
    description: &'static str,
}

/// The pattern that tests a promise, or `None` if the promise is not about sessions.
fn session_pattern(promise: Promise) -> Option<SessionPattern> {
    use SessionRole::{Any, Read, Update};
    let (earlier, later, description) = match promise {
        Promise::Sequential | Promise::Causal => (Any, Any, "makes two calls"),
        Promise::ReadYourWrites => (Update, Read, "reads a key after updating it"),
        Promise::MonotonicReads => (Read, Read, "reads a key twice"),
        Promise::MonotonicWrites => (Update, Update, "updates a key twice"),
        Promise::WritesFollowReads => (Read, Update, "updates a key after reading it"),
        _ => return None,
    };
    Some(SessionPattern {
        earlier,
        later,
        description,
    })
}

/// How many operations of these histories could have broken a promise about sessions.
pub(super) fn count_testing_operations(
    attempt: &Attempt<'_>,
    promise: Promise,
    parts: &[&RecordedHistory],
) -> u64 {
    let Some(pattern) = session_pattern(promise) else {
        return 0;
    };
    let mut occasions = 0;
    for all in parts.iter().map(|part| part.operations()) {
        let is_update = attempt.update_flags(all);
        let fits = |op: usize, role| match role {
            SessionRole::Update => is_update[op],
            SessionRole::Read => {
                answer(&all[op]).is_some_and(|answer| *answer != Answer::default())
            }
            SessionRole::Any => true,
        };
        // For each operation: whether its session has had the pattern's earlier operation by then.
        let mut has_begun = Vec::new();
        for (op, before) in predecessors(all).into_iter().enumerate() {
            let follows = before.is_some_and(|before| has_begun[before as usize]);
            has_begun.push(follows || fits(op, pattern.earlier));
            occasions += u64::from(follows && fits(op, pattern.later));
        }
    }
    occasions
}

/// Explains why the `parts` of a history could never have violated a session guarantee, for
/// example "no process reads a key twice" for monotonic reads.
///
/// Returns `None` if they could have, or if `promise` is not about sessions.
pub(super) fn why_untested<H: Deref<Target = RecordedHistory>>(
    attempt: &Attempt<'_>,
    promise: Promise,
    parts: impl Iterator<Item = H> + Clone,
) -> Option<String> {
    let pattern = session_pattern(promise)?;
    let has_pattern = parts
        .clone()
        .any(|part| count_testing_operations(attempt, promise, &[&part]) > 0);
    if !has_pattern {
        let what = pattern.description;
        return Some(format!("no process {what}, so nothing tests \"{promise}\""));
    }

    // The order of updates shows only in an object that accumulates them.
    let is_about_update_order = pattern.later == SessionRole::Update;
    if is_about_update_order && !accumulates_updates(attempt.model.contents(), parts) {
        return Some(format!(
            "no answer shows which updates led to it, so nothing tests \"{promise}\". Use a \
             workload of logs, sets or appends"
        ));
    }
    None
}

/// Whether earlier updates stay visible, because the objects are sets or are appended to.
fn accumulates_updates<H: Deref<Target = RecordedHistory>>(
    contents: Contents,
    mut parts: impl Iterator<Item = H>,
) -> bool {
    contents == Contents::Set || parts.any(|part| has_append(&part))
}

/// Whether any operation is an append.
fn has_append(history: &RecordedHistory) -> bool {
    history
        .operations()
        .iter()
        .any(|op| op.input.f == Function::Append)
}

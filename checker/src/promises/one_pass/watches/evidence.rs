//! Cuts a few operations down to the revisions that show a violation, and puts them into words.
//!
//! Revisions may have gaps, so a legal history stays legal if a revision is left out of every
//! answer, together with its update.

use std::sync::Arc;

use testimony_history::compact::Action;
use testimony_history::{CompactHistory, Function, Value};

use super::shapes::{KeyChange, Notice, Placing, changes_of, listed, named, placing, told};
use crate::explain::words::Words;
use crate::explain::words::values::{plain, short, with_gaps};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::row;
use crate::spec::operations::{Recorded, answer};
use crate::spec::values::items;

/// The `shown` operations with what they tell of these `revisions`, and every update that may
/// explain that. Each read keeps only the keys of those revisions, and the `accused` one its key.
pub(super) fn excerpt(
    history: &CompactHistory,
    shown: &[u32],
    revisions: &[i64],
    accused: Option<(u32, &Arc<str>)>,
) -> Excerpt {
    let of = |action| {
        shown
            .iter()
            .copied()
            .filter(move |&op| row(history, op).action == action)
    };
    let (mut revisions, mut answers) = (revisions.to_vec(), Vec::new());
    for &op in shown {
        if let Placing::At(revision) = placing(history, op) {
            revisions.push(revision);
        }
    }
    for op in of(Action::Read) {
        let answer = told(history, op);
        let keys = listed(&answer).filter(|it| revisions.contains(&it.revision));
        let mut keys = Vec::from_iter(keys.filter_map(|it| Some(it.event?.0)));
        if let Some((_, key)) = accused.filter(|it| it.0 == op) {
            // A read that shows a part of an unacknowledged batch is the witness against itself.
            let is_witness = shown.iter().filter(|it| **it == op).count() > 1;
            keys.retain(|_| is_witness);
            keys.push(key);
        }
        let (start, end) = (keys.iter().min(), keys.iter().max());
        let is_within = |key| start <= Some(&key) && Some(&key) <= end;
        let kept = kept(&answer, &|it| it.event.is_none_or(|it| is_within(it.0)));
        revisions.extend(
            listed(&kept)
                .filter(|it| it.event.is_some())
                .map(|it| it.revision),
        );
        let range = [
            start.map(|it| it.to_string()),
            end.map(|it| format!("{it}\0")),
        ];
        let range = range.map(|it| Value::str(&it.unwrap_or_default()));
        answers.push((op, kept, Some(Value::list(range))));
    }
    for op in of(Action::Watch) {
        let kept = kept(&told(history, op), &|it| revisions.contains(&it.revision));
        answers.push((op, kept, None));
    }
    let events = answers.iter().flat_map(|it| listed(&it.1));
    let events = events.filter_map(|it| Some((it.revision, it.change()?)));
    let (revisions, mut changes): (Vec<i64>, Vec<KeyChange>) = events.unzip();
    changes.extend(accused.map(|it| (Arc::clone(it.1), Value::Null)));
    let may_explain = |op: &u32| match placing(history, *op) {
        Placing::Never => false,
        Placing::At(revision) => revisions.contains(&revision),
        Placing::Open => {
            changes_of(history, *op).is_some_and(|made| made.iter().any(|it| changes.contains(it)))
        }
    };
    let updates = (0..).take(history.len()).filter(may_explain);
    let operations = Vec::from_iter(updates.chain(shown.iter().copied()));
    let mut excerpt = Excerpt::of(history, "store", &operations);
    excerpt.wording.predicate = predicate;
    for (op, kept, range) in answers {
        excerpt.answer_with(op, kept);
        let key = &mut excerpt.kept(op).input.key;
        *key = range.or(key.take());
    }
    excerpt
}

fn kept<'a>(answer: &'a Value, keeps: &dyn Fn(Notice<'a>) -> bool) -> Value {
    let items = items(answer).iter();
    Value::list(
        items
            .filter(|it| Notice::of(it).is_some_and(keeps))
            .cloned(),
    )
}

/// "p1 made", "p1 received" or "p1 read", to be followed by a revision.
pub(super) fn deed(history: &CompactHistory, excerpt: &Excerpt, op: u32) -> String {
    let verb = match row(history, op).action {
        Action::Watch => "received",
        Action::Read => "read",
        _ => "made",
    };
    format!("{} {verb}", excerpt.process(op))
}

fn predicate(words: &Words<'_>, op: usize) -> Option<String> {
    let told = |op: &Recorded| {
        let told = answer(op).and_then(|it| it.result.clone().or_else(|| it.value.clone()));
        told.unwrap_or_default()
    };
    let (call, [whole, kept]) = (&words.versions(op)[0].input, words.versions(op).map(told));
    let keys = call.key.as_ref().map(plain).filter(|it| !it.is_empty());
    let keys = keys.unwrap_or_else(|| "all keys".to_owned());
    let argument = call.value.clone().unwrap_or_default();
    let at = |word: &str, revision: &Value| match revision {
        Value::Int(revision) => format!(" {word} revision {revision}"),
        _ => String::new(),
    };
    let list = || with_gaps(items(&whole), items(&kept)).unwrap_or_else(|| short(&kept));
    let did = match (&call.f, &argument) {
        (Function::Watch, from) => {
            return Some(format!(
                "watched {keys}{} and received {}",
                at("from", from),
                list()
            ));
        }
        (Function::Read, past) => {
            return Some(format!("read {keys}{} as {}", at("at", past), list()));
        }
        (Function::Remove, _) => format!("removed {keys}"),
        (Function::Batch, Value::Map(changes)) => {
            format!(
                "made {}",
                Vec::from_iter(changes.iter().map(named)).join(" and ")
            )
        }
        (_, value) => format!("wrote {keys}={}", short(value)),
    };
    Some(did + &at("at", &whole))
}

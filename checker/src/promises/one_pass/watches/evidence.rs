//! Cuts a few operations down to the revisions that show a violation, and puts them into words.
//!
//! Revisions may have gaps, so a legal history stays legal if a revision is left out of every
//! answer, together with its update. Only a removal needs the write before it.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::compact::Action;
use testimony_history::{CompactHistory, Function, Value};

use super::shapes::{
    KeyChange, KeyRange, Notice, Placing, changes_of, listed, named, placing, told,
};
use crate::explain::words::Words;
use crate::explain::words::values::{plain, short, with_gaps};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{operations, row};
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer};
use crate::spec::values::items;

/// The key that a violation is about, and whether a read is the witness against itself, as one that
/// shows a part of an unacknowledged batch is.
type AccusedKey<'a> = Option<(&'a Arc<str>, bool)>;

/// The `shown` operations with what they tell of these `revisions`, and every update that may
/// explain that. Each read keeps only the keys of those revisions, or the `accused` key.
pub(super) fn excerpt(
    history: &CompactHistory,
    shown: &[u32],
    revisions: &[i64],
    accused: AccusedKey<'_>,
) -> Excerpt {
    let shown = sorted_once(shown.iter().copied());
    let of = |action| {
        shown
            .iter()
            .copied()
            .filter(move |&op| row(history, op).action == action)
    };
    let (mut revisions, mut answers) =
        (FxHashSet::from_iter(revisions.iter().copied()), Vec::new());
    // The revisions whose updates are kept.
    let mut made = FxHashSet::default();
    for &op in &shown {
        if let Placing::At(revision) = placing(history, op) {
            made.insert(revision);
        }
    }
    revisions.extend(&made);
    for op in of(Action::Read) {
        let (kept, range) = narrowed(history, op, &revisions, accused);
        revisions.extend(listed(&kept).filter_map(|it| it.event.and(Some(it.revision))));
        answers.push((op, kept, range));
    }
    let watched = Vec::from_iter(of(Action::Watch).map(|op| told(history, op)));
    let writes = writes_before_removals(history, &watched, &revisions);
    revisions.extend(&writes);
    made.extend(writes);
    for (op, answer) in of(Action::Watch).zip(&watched) {
        answers.push((
            op,
            kept(answer, &|it| revisions.contains(&it.revision)),
            None,
        ));
    }
    let mut changes: FxHashSet<KeyChange> = FxHashSet::default();
    for it in answers.iter().flat_map(|it| listed(&it.1)) {
        made.extend(it.event.and(Some(it.revision)));
        changes.extend(it.change());
    }
    let may_explain = |op: &u32| match placing(history, *op) {
        Placing::Never => false,
        Placing::At(revision) => made.contains(&revision),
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

/// The part of its answer that a read keeps, and the narrower range that it then asks for. It keeps
/// its own range if a kept key lies outside of it, since that is the violation.
fn narrowed(
    history: &CompactHistory,
    op: u32,
    revisions: &FxHashSet<i64>,
    accused: AccusedKey<'_>,
) -> (Value, Option<Value>) {
    let answer = told(history, op);
    let asked = KeyRange::of(history, op).expect("the shapes were checked");
    let keys = listed(&answer).filter(|it| revisions.contains(&it.revision));
    let mut keys = Vec::from_iter(keys.filter_map(|it| Some(it.event?.0)));
    if let Some((key, is_own_witness)) = accused.filter(|it| asked.contains(it.0)) {
        keys.retain(|_| is_own_witness);
        keys.push(key);
    }
    let (start, end) = (keys.iter().min(), keys.iter().max());
    let is_within = |key| start <= Some(&key) && Some(&key) <= end;
    let kept = kept(&answer, &|it| it.event.is_none_or(|it| is_within(it.0)));
    let range = [
        start.map(|it| it.to_string()),
        end.map(|it| format!("{it}\0")),
    ];
    let range = Value::list(range.map(|it| Value::str(&it.unwrap_or_default())));
    (
        kept,
        keys.iter().all(|it| asked.contains(it)).then_some(range),
    )
}

/// The revision of the last acknowledged write before each removal at one of these revisions.
fn writes_before_removals(
    history: &CompactHistory,
    watched: &[Value],
    revisions: &FxHashSet<i64>,
) -> Vec<i64> {
    let acknowledged = operations(history).filter_map(|(op, _)| match placing(history, op) {
        Placing::At(revision) => Some((revision, op)),
        _ => None,
    });
    let mut removals: FxHashMap<Arc<str>, Vec<(i64, Option<i64>)>> = FxHashMap::default();
    let mut note = |revision: i64, (key, value): KeyChange| {
        if value == Value::Null {
            removals.entry(key).or_default().push((revision, None));
        }
    };
    for it in watched
        .iter()
        .flat_map(listed)
        .filter(|it| revisions.contains(&it.revision))
    {
        it.change()
            .into_iter()
            .for_each(|change| note(it.revision, change));
    }
    for (revision, op) in acknowledged.clone().filter(|it| revisions.contains(&it.0)) {
        let changes = changes_of(history, op).unwrap_or_default();
        changes.iter().for_each(|it| note(revision, it.clone()));
    }
    for (revision, op) in acknowledged {
        let changes = changes_of(history, op).unwrap_or_default();
        for (key, _) in changes.iter().filter(|it| it.1 != Value::Null) {
            let later = removals.get_mut(key).into_iter().flatten();
            for (_, write) in later.filter(|it| revision < it.0) {
                *write = (*write).max(Some(revision));
            }
        }
    }
    removals.values().flatten().filter_map(|it| it.1).collect()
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
        (Function::Remove, _) if whole == Value::Bool(false) => {
            format!("found no {keys} to remove")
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

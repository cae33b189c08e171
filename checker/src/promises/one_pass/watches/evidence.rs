//! Cuts a few operations down to the revisions that show a violation, and puts them into words.
//!
//! Revisions may have gaps, so a legal history stays legal if a revision is left out of every
//! answer, together with its update. Only a removal needs the write before it.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::Action;
use testimony_core::{CompactHistory, Function, Value};

use super::shapes::{
    KeyChange, KeyRange, Notice, Placing, answer_of, changes_of, listed, named, placing,
};
use crate::explain::words::Words;
use crate::explain::words::values::{plain, short, with_gaps};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{operations, row};
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer};
use crate::spec::values::items;

/// The key that a violation is about.
#[derive(Clone, Copy)]
pub(super) struct AccusedKey<'a> {
    pub(super) key: &'a Arc<str>,
    /// Whether the accused read itself shows the change that it contradicts, as a read of a part
    /// of an unacknowledged batch does.
    pub(super) is_own_witness: bool,
}

/// The part of a watch's or a read's answer that a counterexample keeps.
struct KeptAnswer {
    op: u32,
    notices: Value,
    /// The narrower range of keys that the read asks for in the counterexample.
    range: Option<Value>,
}

/// The removal of a key.
struct KeyRemoval {
    revision: i64,
    /// The revision of the key's last acknowledged write before the removal.
    last_write: Option<i64>,
}

/// The `shown` operations with what they tell of these `revisions`, and every update that may
/// explain that. Each read keeps only the keys of those revisions, or the `accused` key.
pub(super) fn excerpt(
    history: &CompactHistory,
    shown: &[u32],
    revisions: &[i64],
    accused: Option<AccusedKey<'_>>,
) -> Excerpt {
    let shown = sorted_once(shown.iter().copied());
    let of = |action| {
        shown
            .iter()
            .copied()
            .filter(move |&op| row(history, op).action == action)
    };
    let mut revisions = FxHashSet::from_iter(revisions.iter().copied());
    let mut answers = Vec::new();
    // The revisions whose updates are kept.
    let mut made = FxHashSet::default();
    for &op in &shown {
        if let Placing::At(revision) = placing(history, op) {
            made.insert(revision);
        }
    }
    revisions.extend(&made);
    for op in of(Action::Read) {
        let kept = narrowed(history, op, &revisions, accused);
        revisions.extend(
            listed(&kept.notices).filter_map(|notice| notice.event.and(Some(notice.revision))),
        );
        answers.push(kept);
    }
    let watched = Vec::from_iter(of(Action::Watch).map(|op| answer_of(history, op)));
    let writes = writes_before_removals(history, &watched, &revisions);
    revisions.extend(&writes);
    made.extend(writes);
    for (op, answer) in of(Action::Watch).zip(&watched) {
        let notices = kept(answer, &|notice| revisions.contains(&notice.revision));
        answers.push(KeptAnswer {
            op,
            notices,
            range: None,
        });
    }
    let mut changes: FxHashSet<KeyChange> = FxHashSet::default();
    for notice in answers.iter().flat_map(|answer| listed(&answer.notices)) {
        made.extend(notice.event.and(Some(notice.revision)));
        changes.extend(notice.change());
    }
    let may_explain = |op: &u32| match placing(history, *op) {
        Placing::Never => false,
        Placing::At(revision) => made.contains(&revision),
        Placing::Open => changes_of(history, *op)
            .is_some_and(|made| made.iter().any(|change| changes.contains(change))),
    };
    let updates = (0..).take(history.len()).filter(may_explain);
    let operations = Vec::from_iter(updates.chain(shown.iter().copied()));
    let mut excerpt = Excerpt::of(history, "store", &operations);
    excerpt.wording.predicate = predicate;
    for KeptAnswer { op, notices, range } in answers {
        excerpt.answer_with(op, notices);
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
    accused: Option<AccusedKey<'_>>,
) -> KeptAnswer {
    let answer = answer_of(history, op);
    let asked = KeyRange::of(history, op).expect("the shapes were checked");
    let keys = listed(&answer).filter(|notice| revisions.contains(&notice.revision));
    let mut keys = Vec::from_iter(keys.filter_map(Notice::key));
    if let Some(AccusedKey {
        key,
        is_own_witness,
    }) = accused
        && asked.contains(key)
    {
        if !is_own_witness {
            keys.clear();
        }
        keys.push(key);
    }
    let start = keys.iter().min();
    let end = keys.iter().max();
    let is_within = |key| start <= Some(&key) && Some(&key) <= end;
    let kept = kept(&answer, &|notice| notice.key().is_none_or(is_within));
    let range = [
        start.map(|key| key.to_string()),
        end.map(|key| format!("{key}\0")),
    ];
    let range = Value::list(range.map(|bound| Value::str(&bound.unwrap_or_default())));
    KeptAnswer {
        op,
        notices: kept,
        range: keys.iter().all(|key| asked.contains(key)).then_some(range),
    }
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
    let mut removals: FxHashMap<Arc<str>, Vec<KeyRemoval>> = FxHashMap::default();
    let mut note = |revision: i64, (key, value): KeyChange| {
        if value == Value::Null {
            removals.entry(key).or_default().push(KeyRemoval {
                revision,
                last_write: None,
            });
        }
    };
    for notice in watched
        .iter()
        .flat_map(listed)
        .filter(|notice| revisions.contains(&notice.revision))
    {
        if let Some(change) = notice.change() {
            note(notice.revision, change);
        }
    }
    for (revision, op) in acknowledged
        .clone()
        .filter(|(revision, _)| revisions.contains(revision))
    {
        let changes = changes_of(history, op).unwrap_or_default();
        changes
            .iter()
            .for_each(|change| note(revision, change.clone()));
    }
    for (revision, op) in acknowledged {
        let changes = changes_of(history, op).unwrap_or_default();
        for (key, _) in changes.iter().filter(|(_, value)| *value != Value::Null) {
            let later = removals.get_mut(key).into_iter().flatten();
            for removal in later.filter(|removal| revision < removal.revision) {
                removal.last_write = removal.last_write.max(Some(revision));
            }
        }
    }
    removals
        .values()
        .flatten()
        .filter_map(|removal| removal.last_write)
        .collect()
}

fn kept<'a>(answer: &'a Value, keeps: &dyn Fn(Notice<'a>) -> bool) -> Value {
    let items = items(answer).iter();
    Value::list(
        items
            .filter(|entry| Notice::of(entry).is_some_and(keeps))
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
        let told =
            answer(op).and_then(|answer| answer.result.clone().or_else(|| answer.value.clone()));
        told.unwrap_or_default()
    };
    let call = &words.versions(op)[0].input;
    let [whole, kept] = words.versions(op).map(told);
    let keys = call.key.as_ref().map(plain).filter(|keys| !keys.is_empty());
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

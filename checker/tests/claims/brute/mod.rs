//! The stale reads of one register, found by brute force.

use std::collections::BTreeMap;

use testimony_history::{
    Answer, Call, Function, History, Operation, Outcome, RecordedHistory, Value,
};

use crate::ranked::ranked;

type Op = Operation<Call, Answer>;

/// An operation: its place, its times, the version it saw and the one it made.
#[derive(Clone, Debug)]
struct Act {
    index: u64,
    start: i64,
    end: Option<i64>,
    saw: Option<usize>,
    made: Option<usize>,
}

/// A version: when its maker was called, by when it was there, what its maker saw.
#[derive(Clone, Copy, Debug)]
struct Version {
    start: i64,
    effect: i64,
    before: Option<usize>,
    happened: bool,
}

/// The only key of a history.
pub(crate) struct Key {
    acts: Vec<Act>,
    versions: Vec<Version>,
}

fn completed(op: &Op) -> Option<&Answer> {
    match &op.outcome {
        Outcome::Completed(answer) => Some(answer),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

fn pair(op: &Op) -> (Value, Value) {
    match op.input.value.as_ref() {
        Some(Value::List(pair)) => (pair[0].clone(), pair[1].clone()),
        other => panic!("{other:?} is no pair"),
    }
}

/// The value that a compare-and-set expects.
fn expected(op: &Op) -> Value {
    let (old, _) = pair(op);
    old
}

fn time(origin: testimony_history::Origin) -> i64 {
    i64::try_from(origin.time.expect("simulated events have times"))
        .expect("simulated histories are small and whole")
}

/// The value made, if the operation is an update.
fn made(op: &Op) -> Option<Value> {
    let answer = completed(op);
    match op.input.f {
        _ if op.outcome == Outcome::Failed => None,
        Function::Write => op.input.value.clone(),
        Function::Cas if answer.is_some_and(|answer| answer.swapped == Some(false)) => None,
        Function::Cas => {
            let (old, new) = pair(op);
            (new != old).then_some(new)
        }
        Function::Remove if answer.is_some_and(|answer| answer.result == Some(false.into())) => {
            None
        }
        Function::Remove => Some(Value::Null),
        _ => None,
    }
}

/// The value seen.
fn saw(op: &Op) -> Option<Value> {
    if op.input.f == Function::Cas && op.outcome == Outcome::Unknown {
        return Some(expected(op));
    }
    let answer = completed(op)?;
    match op.input.f {
        Function::Read => answer.value.clone(),
        Function::Cas if answer.swapped == Some(true) => Some(expected(op)),
        Function::Cas => answer.actual.clone(),
        Function::Contains | Function::Remove if answer.result == Some(false.into()) => {
            Some(Value::Null)
        }
        _ => None,
    }
}

/// Whether a compare-and-set failed to match although it found the value that it expected.
fn is_absurd(op: &Op) -> bool {
    let actual = completed(op).and_then(|answer| answer.actual.clone());
    op.input.f == Function::Cas && actual == Some(expected(op))
}

/// Whether a history has appends, which the loops here know nothing of.
pub(crate) fn appends(history: &RecordedHistory) -> bool {
    let mut operations = history.operations().iter();
    operations.any(|op| op.input.f == Function::Append)
}

impl Key {
    pub(crate) fn of(initial: &Value, history: &RecordedHistory) -> Key {
        let mut makers: BTreeMap<Value, Vec<usize>> = BTreeMap::new();
        makers.entry(initial.clone()).or_default().push(0);
        let mut versions = vec![Version {
            start: i64::MIN,
            effect: i64::MIN,
            before: None,
            happened: true,
        }];
        let mut acts = Vec::new();
        for op in history.operations() {
            if op.outcome == Outcome::Failed {
                continue;
            }
            let end = completed(op)
                .map(|_| time(op.end.expect("simulated histories are small and whole")));
            let number = made(op).map(|value| {
                makers.entry(value).or_default().push(versions.len());
                versions.push(Version {
                    start: time(op.call),
                    effect: end.unwrap_or(i64::MAX),
                    before: None,
                    happened: end.is_some(),
                });
                versions.len() - 1
            });
            acts.push(Act {
                index: op.call.index,
                start: time(op.call),
                end,
                saw: None,
                made: number,
            });
        }
        let happened = history.operations().iter();
        let happened = happened.filter(|op| op.outcome != Outcome::Failed);
        for (act, op) in acts.iter_mut().zip(happened) {
            let Some(value) = saw(op) else { continue };
            if let Some([only]) = makers.get(&value).map(Vec::as_slice) {
                act.saw = (!is_absurd(op)).then_some(*only);
            }
            if let Some(made) = act.made {
                versions[made].before = act.saw;
            }
        }
        let mut key = Key { acts, versions };
        assert!(!appends(history));
        key.settle();
        key
    }

    /// Applies two rules until nothing changes: a version existed when a read of it ended, and it
    /// existed before the version that a swap made from it.
    fn settle(&mut self) {
        let mut changed = true;
        while changed {
            let before = format!("{:?}", self.versions);
            for act in &self.acts {
                if let (Some(saw), Some(end)) = (act.saw, act.end) {
                    let version = &mut self.versions[saw];
                    version.happened = true;
                    if version.start <= end {
                        version.effect = version.effect.min(end);
                    }
                }
            }
            for number in 0..self.versions.len() {
                let version = self.versions[number];
                if let (true, Some(before)) = (version.happened, version.before) {
                    let earlier = &mut self.versions[before];
                    earlier.happened = true;
                    if earlier.start <= version.effect {
                        earlier.effect = earlier.effect.min(version.effect);
                    }
                }
            }
            changed = before != format!("{:?}", self.versions);
        }
    }

    fn sees(&self, act: &Act) -> Option<(usize, i64)> {
        let saw = act.saw?;
        let end = act.end?;
        (self.versions[saw].start <= end).then_some((saw, end))
    }

    /// When a version had surely been replaced.
    fn replaced(&self, version: usize) -> Option<i64> {
        let there = self.versions[version].effect;
        let mut ends = Vec::new();
        for (number, other) in self.versions.iter().enumerate() {
            if number != version && other.start > there && other.effect < i64::MAX {
                ends.push(other.effect);
            }
        }
        ends.into_iter().min()
    }

    /// The stale answers by index, with their lags.
    pub(crate) fn stale(&self) -> Vec<(u64, u64)> {
        let mut stale = Vec::new();
        for act in &self.acts {
            if let Some((saw, _)) = self.sees(act)
                && let Some(replaced) = self.replaced(saw)
                && replaced < act.start
            {
                stale.push((act.index, act.start.abs_diff(replaced)));
            }
        }
        stale.sort_unstable();
        stale
    }

    pub(crate) fn versions_behind(&self, index: u64) -> u64 {
        let act = self
            .acts
            .iter()
            .find(|act| act.index == index)
            .expect("simulated histories are small and whole");
        let there = self.versions[act.saw.expect("simulated histories are small and whole")].effect;
        let newer = self.versions.iter().skip(1);
        let newer = newer.filter(|version| version.start > there && version.effect < act.start);
        newer.count() as u64
    }

    /// The compare-and-sets of unknown outcome that took effect, by index.
    pub(crate) fn swapped_unnoticed(&self) -> Vec<u64> {
        let swapped = self.acts.iter().filter(|act| {
            let happened = act.made.is_some_and(|made| self.versions[made].happened);
            act.end.is_none() && act.saw.is_some() && happened
        });
        swapped.map(|act| act.index).collect()
    }
}

/// The history with every read called `delta` earlier. A compare-and-set that matched becomes a
/// read and a write of processes of their own, and so do those that are said to have swapped;
/// processes are forgotten.
pub(crate) fn with_earlier_reads(
    history: &RecordedHistory,
    swapped_unnoticed: &[u64],
    delta: u64,
) -> RecordedHistory {
    let mut moved: Vec<(i64, i64, Op)> = Vec::new();
    for op in history.operations() {
        let start = time(op.call);
        let end = completed(op).map_or(i64::MAX, |_| {
            time(op.end.expect("simulated histories are small and whole"))
        });
        let earlier =
            start - i64::try_from(delta).expect("simulated histories are small and whole");
        let swapped = completed(op).is_some_and(|answer| answer.swapped == Some(true))
            || swapped_unnoticed.contains(&op.call.index);
        if swapped {
            let (old, new) = pair(op);
            let read = Answer {
                value: Some(old.clone()),
                ..Answer::default()
            };
            moved.push((earlier, end, replaced(op, Function::Read, None, read)));
            if old != new {
                let write = replaced(op, Function::Write, Some(new), Answer::default());
                moved.push((start, end, write));
            }
        } else {
            let pure = completed(op).is_some() && made(op).is_none();
            let start = if pure && op.input.f != Function::Append {
                earlier
            } else {
                start
            };
            moved.push((start, end, op.clone()));
        }
    }
    ranked(moved)
}

fn replaced(op: &Op, f: Function, value: Option<Value>, answer: Answer) -> Op {
    Operation {
        input: Call {
            f,
            key: op.input.key.clone(),
            value,
        },
        outcome: Outcome::Completed(answer),
        ..op.clone()
    }
}

/// These operations, and for every value that they saw and only others of `all` made an operation
/// of unknown outcome that makes it.
pub(crate) fn with_origins(initial: &Value, operations: &[Op], all: &[Op]) -> RecordedHistory {
    // A comparison of unknown outcome may expect a value that has no origin at all.
    let ever: Vec<Value> = all.iter().filter_map(made).collect();
    let made: Vec<Value> = operations.iter().filter_map(made).collect();
    let mut missing: Vec<Value> = operations.iter().filter_map(saw).collect();
    missing.retain(|value| value != initial && !made.contains(value) && ever.contains(value));
    missing.sort();
    missing.dedup();
    let mut all = operations.to_vec();
    for (value, process) in missing.into_iter().zip(1_000..) {
        let (f, value) = match value {
            Value::Null => (Function::Remove, None),
            value => (Function::Write, Some(value)),
        };
        let origin = replaced(&operations[0], f, value, Answer::default());
        all.push(Operation {
            process,
            outcome: Outcome::Unknown,
            returned: None,
            ..origin
        });
    }
    for (number, op) in (0..).zip(&mut all) {
        op.called = 2 * number;
        op.after = None;
        op.returned = op.returned.map(|_| 2 * number + 1);
    }
    History::from_operations(all)
}

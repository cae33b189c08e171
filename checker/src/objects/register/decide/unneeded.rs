//! Unknown operations that no order needs, since they help no operation or there are enough others.
//!
//! Take an order that has as few unknown operations as can be, and a run of them in it, one right
//! after the other. A required operation follows that *asks* for the value that the run has led to:
//! before a write, or at the end of the order, the run could be left out, and any operation that
//! neither asks nor changes anything could as well come before it. No value comes twice in a run
//! either, for what is in between could be left out. So:
//!
//! - A value is *wanted* if a required operation asks for it, or if an unknown compare-and-set
//!   makes a wanted one of it. No operation needs an unknown operation that leads to any other
//!   value, or a compare-and-set that leaves the value as it is, or that compares with one that
//!   never was.
//! - A run has one operation at most that does a certain thing, and there are no more runs than
//!   required operations that ask. So no more unknown operations that do the same are needed; and
//!   where no other goes on from the value that they lead to, no more than ask for this value.
//!   Those called first can take the places of the others.
//!
//! Where texts are appended to, values grow out of others; then all are left as they are.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::Value;

use super::{CellOp, appends};
use crate::objects::register::model::{CellInput, CellOutput};
use crate::spec::partition::retain;

/// The operations without unknown ones that no order needs. O(n).
pub(super) fn without_unneeded(initial: &Value, ops: Vec<CellOp>) -> Vec<CellOp> {
    if ops.iter().all(|op| op.returned.is_some()) || appends(&ops) {
        return ops;
    }
    let demand = Demand::among(&ops);
    let there = reached(made(&ops).chain([initial]), swaps(&ops));
    let mut alike: FxHashMap<&CellInput, usize> = FxHashMap::default();
    let mut keep = Vec::with_capacity(ops.len());
    for op in &ops {
        let most = match &op.input {
            CellInput::Cas(old, _) if !there.contains(old) => 0,
            input => demand.most(input),
        };
        keep.push(if op.returned.is_some() {
            true
        } else if op.after.is_some() {
            // An operation that must follow another cannot stand in for every other one.
            most > 0
        } else {
            let so_far = alike.entry(&op.input).or_default();
            *so_far += 1;
            *so_far <= most
        });
    }
    retain(ops, &keep)
}

/// The values that the required operations need.
#[derive(Debug, Default)]
struct Demand<'a> {
    /// For each value, how many completed operations need exactly that value.
    of: FxHashMap<&'a Value, usize>,
    /// How many completed operations accept every value except one.
    of_any: usize,
    /// For each value, how many operations accept every value except that one.
    but: FxHashMap<&'a Value, usize>,
    /// How many completed operations depend on the value at all.
    all: usize,
    /// The values that an unknown compare-and-set turns into a needed value.
    passed_on: FxHashSet<&'a Value>,
}

/// The values at which an operation is legal or has its effect, if it is restricted to some.
enum Asks<'a> {
    For(&'a Value),
    ForAnyBut(&'a Value),
    Nothing,
}

impl<'a> Demand<'a> {
    fn among(ops: &'a [CellOp]) -> Self {
        let mut demand = Demand::default();
        for op in ops.iter().filter(|op| op.returned.is_some()) {
            match asks(op) {
                Asks::For(value) => *demand.of.entry(value).or_default() += 1,
                Asks::ForAnyBut(value) => {
                    demand.of_any += 1;
                    *demand.but.entry(value).or_default() += 1;
                }
                Asks::Nothing => continue,
            }
            demand.all += 1;
        }
        let asked_for = swaps(ops).map(|(_, new)| new);
        let asked_for = asked_for.filter(|new| demand.asked_for(new) > 0);
        let wanted = reached(asked_for, swaps(ops).map(|(old, new)| (new, old)));
        let passed_on = swaps(ops).filter(|(_, new)| wanted.contains(new));
        demand.passed_on = passed_on.map(|(old, _)| old).collect();
        demand
    }

    /// How many required operations ask for a value.
    fn asked_for(&self, value: &Value) -> usize {
        let count = |of: &FxHashMap<&Value, usize>| of.get(value).copied().unwrap_or(0);
        count(&self.of) + self.of_any - count(&self.but)
    }

    /// The most operations of unknown outcome with this input that any order needs.
    fn most(&self, input: &CellInput) -> usize {
        let made = match input {
            CellInput::Read | CellInput::Contains => return 0,
            CellInput::Cas(old, new) if old == new => return 0,
            CellInput::Write(value) | CellInput::Cas(_, value) => value,
            CellInput::Remove => &Value::Null,
            CellInput::Append(_) | CellInput::Add(_) => return usize::MAX,
        };
        if self.passed_on.contains(made) {
            return self.all;
        }
        self.asked_for(made)
    }
}

/// The values that operations make, but for those that unknown compare-and-sets do.
fn made(ops: &[CellOp]) -> impl Iterator<Item = &Value> {
    ops.iter().filter_map(|op| match &op.input {
        CellInput::Write(value) => Some(value),
        CellInput::Cas(_, new) => op.returned.and(Some(new)),
        CellInput::Remove => Some(&Value::Null),
        CellInput::Read | CellInput::Contains | CellInput::Append(_) | CellInput::Add(_) => None,
    })
}

/// The old and new values of the compare-and-sets of unknown outcome.
fn swaps(ops: &[CellOp]) -> impl Iterator<Item = (&Value, &Value)> {
    let unknown = ops.iter().filter(|op| op.returned.is_none());
    unknown.filter_map(|op| match &op.input {
        CellInput::Cas(old, new) if old != new => Some((old, new)),
        _ => None,
    })
}

/// The values reachable from `first` along the edges `steps`. A start without an edge is omitted.
fn reached<'a>(
    first: impl Iterator<Item = &'a Value>,
    steps: impl Iterator<Item = (&'a Value, &'a Value)>,
) -> FxHashSet<&'a Value> {
    let mut next: FxHashMap<&Value, Vec<&Value>> = FxHashMap::default();
    steps.for_each(|(from, to)| next.entry(from).or_default().push(to));
    let mut open: Vec<&Value> = first.filter(|value| next.contains_key(value)).collect();
    let mut reached = FxHashSet::default();
    while let Some(value) = open.pop() {
        if reached.insert(value) {
            open.extend(next.get(value).into_iter().flatten());
        }
    }
    reached
}

fn asks(op: &CellOp) -> Asks<'_> {
    match (&op.input, &op.seen) {
        (_, Some(CellOutput::Value(value) | CellOutput::NotSwapped(Some(value)))) => {
            Asks::For(value)
        }
        (CellInput::Cas(old, _), Some(CellOutput::NotSwapped(None))) => Asks::ForAnyBut(old),
        // A required compare-and-set that did not mismatch has swapped, so it needs `old`.
        (CellInput::Cas(old, _), _) => Asks::For(old),
        (_, Some(CellOutput::Was(true))) => Asks::ForAnyBut(&Value::Null),
        (_, Some(CellOutput::Was(false))) => Asks::For(&Value::Null),
        _ => Asks::Nothing,
    }
}

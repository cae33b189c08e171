//! Hints for sets: an observed element must have been added, some updates cannot be noticed, and
//! most sets need no search.
//!
//! An operation on one element takes no notice of the others. So unless some operation reads all of
//! them, each element is an object of its own.

mod apart;
mod elements;
mod growing;
mod states;
mod together;
mod toggles;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Position, Value};

use super::model::{Set, SetInput, SetOutput, SetState};
use crate::decide::hints::{Decided, Hints, PartitionResult, Simplified, tighten_deadline};
use crate::decide::stretch::Stretch;
use crate::decide::timeline::Timeline;
use crate::search::{Found, Limits};
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::partition::{Op, narrow, retain};
use crate::spec::verdict::Algorithm;
use apart::search_each;
use elements::{Elements, SetEffect, effect};
use growing::grow;
use toggles::toggle;

type SetOp = Op<SetInput, SetOutput>;

/// The algorithms and simplifications for sets.
pub(crate) struct SetHints;

/// The elements that completed operations found present or missing.
#[derive(Default)]
struct Sightings {
    /// When an element must have been there, at the latest.
    there: FxHashMap<Value, Position>,
    /// Elements that an operation found missing.
    missing: FxHashSet<Value>,
    /// Every full read, as sorted elements.
    reads: Vec<std::sync::Arc<[Value]>>,
}

impl Hints<Set> for SetHints {
    /// An element that was seen, was not there at first, and that only one operation can have
    /// added, was added before it was first seen. An unknown add of an element that no operation
    /// saw is left out: with it, any answer that tells the two sets apart would be illegal. So is
    /// an unknown remove of an element that no operation found missing.
    fn simplify(&self, model: &Set, ops: &[SetOp], _budget: &Budget) -> Simplified<Set> {
        let mut ops = ops.to_vec();
        let initial = model.init();
        let sightings = Sightings::among(&ops);
        let adders = adders(&ops);
        for (element, &by) in &sightings.there {
            let from_start = initial.contains(element);
            if let Some([only]) = adders.get(element).map(Vec::as_slice)
                && !from_start
            {
                tighten_deadline(&mut ops[*only as usize], by);
            }
        }
        let keep: Vec<bool> = ops
            .iter()
            .map(|op| match &op.input {
                _ if op.returned.is_some() => true,
                SetInput::Add(element) => sightings.there.contains_key(element),
                SetInput::Remove(element) => sightings.found_missing(element),
                SetInput::Contains(_) | SetInput::Read => false,
            })
            .collect();
        Simplified::to(retain(ops, &keep))
    }

    fn saturates(&self, _model: &Set, _ops: &[SetOp]) -> bool {
        true
    }

    fn decide(&self, model: &Set, ops: &[SetOp]) -> Option<Decided> {
        let elements = Elements::new(model, ops);
        let algorithm = if elements.together {
            Algorithm::SetChain
        } else {
            Algorithm::SetGreedy
        };
        judge(model, ops, &elements).decided(algorithm, ops)
    }

    fn search(&self, model: &Set, ops: &[SetOp], limits: Limits<'_>) -> Option<(Found, Algorithm)> {
        let found = together::search(model, ops, limits)?;
        Some((found, Algorithm::SetSights))
    }

    fn possible_states(
        &self,
        model: &Set,
        stretch: &Stretch<'_, SetInput, SetOutput>,
    ) -> Option<Vec<SetState>> {
        states::possible(model, stretch)
    }
}

fn judge(model: &Set, ops: &[SetOp], elements: &Elements<'_>) -> PartitionResult {
    let Some(covers) = covers(ops, elements) else {
        return if seen_from_nowhere(ops, elements) {
            PartitionResult::Contradiction
        } else {
            PartitionResult::NotCovered
        };
    };
    let by = |algorithm| -> Vec<bool> { covers.iter().map(|by| *by == algorithm).collect() };
    let growing = by(Covered::Growing);
    let toggling = by(Covered::Toggling);
    let timeline = Timeline::new(ops);
    let mut points = Vec::with_capacity(ops.len());
    let explained = grow(model, ops, elements, &growing, &timeline, &mut points)
        && (elements.together || toggle(ops, elements, &toggling, &timeline, &mut points));
    if !explained {
        return PartitionResult::Contradiction;
    }
    search_each(
        ops,
        elements,
        &by(Covered::Searched),
        &timeline,
        &mut points,
    )
}

/// The algorithm that judges an element.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Covered {
    Growing,
    Toggling,
    Searched,
}

/// The algorithm for each element; `None` if they cannot be judged one by one.
fn covers(ops: &[SetOp], elements: &Elements<'_>) -> Option<Vec<Covered>> {
    let mut facts = vec![ElementUsage::default(); elements.count()];
    for (number, op) in ops.iter().enumerate() {
        let effect = effect(op);
        if effect == SetEffect::Nonsense {
            return None;
        }
        if let Some(element) = elements.element_of(narrow(number)) {
            facts[element as usize].note(effect);
        }
    }
    let together = elements.together;
    let covered = |facts: &ElementUsage| match facts {
        _ if facts.grows(together) => Some(Covered::Growing),
        _ if together => None,
        _ if facts.silent => Some(Covered::Searched),
        _ => Some(Covered::Toggling),
    };
    facts.iter().map(covered).collect()
}

/// The kinds of operation that occur on one element.
#[derive(Clone, Copy, Default)]
struct ElementUsage {
    /// Some completed add or remove did not report whether it changed the set.
    silent: bool,
    /// Some completed operation removed the element, or may have.
    removed: bool,
    /// Some remove of the element has an unknown outcome.
    maybe_removed: bool,
    /// Some operation other than a read of the whole set found the element absent.
    missed: bool,
}

impl ElementUsage {
    fn note(&mut self, effect: SetEffect) {
        match effect {
            SetEffect::Saw(there) => self.missed |= !there,
            SetEffect::Changed(there) => {
                self.missed |= there;
                self.removed |= !there;
            }
            SetEffect::Made(there) => {
                self.silent = true;
                self.removed |= !there;
            }
            SetEffect::MayHaveMade(there) => self.maybe_removed |= !there,
            SetEffect::Nothing | SetEffect::Nonsense => {}
        }
    }

    /// Whether no answer can depend on a remove of the element. An unknown remove does not count if
    /// no operation can have found the element absent.
    fn grows(self, together: bool) -> bool {
        !self.removed && (!self.maybe_removed || !self.missed && !together)
    }
}

/// Whether an element was seen before the call of anything that may have added it.
fn seen_from_nowhere(ops: &[SetOp], elements: &Elements<'_>) -> bool {
    let mut added_from: Vec<Position> = elements
        .from_start
        .iter()
        .map(|&there| if there { 0 } else { Position::MAX })
        .collect();
    for (number, op) in ops.iter().enumerate() {
        let adds = matches!(
            effect(op),
            SetEffect::Changed(true) | SetEffect::Made(true) | SetEffect::MayHaveMade(true)
        );
        if adds && let Some(element) = elements.element_of(narrow(number)) {
            let from = &mut added_from[element as usize];
            *from = op.called.min(*from);
        }
    }
    let by = |op: &SetOp, element: Option<u32>| {
        let from = element.map_or(Position::MAX, |element| added_from[element as usize]);
        op.returned.is_some_and(|returned| returned < from)
    };
    ops.iter().enumerate().any(|(number, op)| match &op.seen {
        Some(SetOutput::Elements(read)) => {
            read.windows(2).any(|pair| pair[0] == pair[1])
                || read.iter().any(|element| by(op, elements.number(element)))
        }
        _ => effect(op) == SetEffect::Saw(true) && by(op, elements.element_of(narrow(number))),
    })
}

impl Sightings {
    fn among(ops: &[SetOp]) -> Self {
        let mut sightings = Sightings::default();
        for op in ops {
            let (Some(seen), Some(by)) = (&op.seen, op.returned) else {
                continue;
            };
            match (&op.input, seen) {
                (SetInput::Read, SetOutput::Elements(elements)) => {
                    elements
                        .iter()
                        .for_each(|element| sightings.saw(element, by));
                    sightings.reads.push(elements.clone());
                }
                (SetInput::Contains(element) | SetInput::Remove(element), SetOutput::Was(true))
                | (SetInput::Add(element), SetOutput::Was(false)) => sightings.saw(element, by),
                (
                    SetInput::Contains(element) | SetInput::Remove(element),
                    SetOutput::Was(false),
                )
                | (SetInput::Add(element), SetOutput::Was(true)) => {
                    sightings.missing.insert(element.clone());
                }
                _ => {}
            }
        }
        sightings
    }

    fn saw(&mut self, element: &Value, by: Position) {
        let first = self.there.entry(element.clone()).or_insert(by);
        *first = by.min(*first);
    }

    fn found_missing(&self, element: &Value) -> bool {
        let lacks = |read: &std::sync::Arc<[Value]>| read.binary_search(element).is_err();
        self.missing.contains(element) || self.reads.iter().any(lacks)
    }
}

/// The operations that can have added each element.
fn adders(ops: &[SetOp]) -> FxHashMap<Value, Vec<u32>> {
    let mut adders: FxHashMap<Value, Vec<u32>> = FxHashMap::default();
    for (number, op) in ops.iter().enumerate() {
        match (&op.input, &op.seen) {
            (SetInput::Add(_), Some(SetOutput::Was(false))) => {}
            (SetInput::Add(element), _) => {
                adders
                    .entry(element.clone())
                    .or_default()
                    .push(narrow(number));
            }
            (SetInput::Remove(_) | SetInput::Contains(_) | SetInput::Read, _) => {}
        }
    }
    adders
}

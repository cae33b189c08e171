//! Hints for logs: an element that was read must have been appended, and no search is needed if
//! each element's append is known.

mod abstraction;
mod contents;
mod growth;
mod room;

use rustc_hash::FxHashMap;
use testimony_core::{Position, Value};

use super::model::{Log, LogInput, LogOutput, LogState};
use crate::decide::hints::{Decided, Hints, PartitionResult, Simplified, tighten_deadline};
use crate::decide::monotone::climb;
use crate::decide::stretch::{MOST_STATES, Stretch};
use crate::decide::timeline::Timeline;
use crate::spec::budget::Budget;
use crate::spec::partition::{Op, narrow, retain};
use crate::spec::verdict::Algorithm;
use abstraction::abstraction;
use contents::contents;
use growth::{Growth, growth, null_is_an_element};
use room::Room;

type LogOp = Op<LogInput, LogOutput>;

/// The algorithms and simplifications for logs.
pub(crate) struct LogHints;

impl Hints<Log> for LogHints {
    /// Tightens deadlines: if an element has only one append and is not initial, that append took
    /// effect before the first read of the element returned.
    ///
    /// Unknown appends for which there is no room are left out; see [`room`].
    fn simplify(&self, model: &Log, ops: &[LogOp], _budget: &Budget) -> Simplified<Log> {
        let mut ops = ops.to_vec();
        let read = read_by(&ops);
        for (element, only) in appended_once(&ops) {
            if let Some(&by) = read.get(&element)
                && !model.starts_with(&element)
            {
                tighten_deadline(&mut ops[only as usize], by);
            }
        }
        if ops.iter().all(|op| op.returned.is_some()) {
            return Simplified::to(ops);
        }
        let mut room = Room::new(model.initial(), &ops);
        let keep: Vec<bool> = ops.iter().map(|op| room.is_left_for(op)).collect();
        Simplified::to(retain(ops, &keep))
    }

    fn abstracted(&self, model: &Log, ops: &[LogOp]) -> Option<Log> {
        if model.is_abstract() {
            return None;
        }
        Some(model.with_abstraction(abstraction(ops)?))
    }

    fn saturates(&self, model: &Log, _ops: &[LogOp]) -> bool {
        model.is_abstract()
    }

    fn decide(&self, model: &Log, ops: &[LogOp]) -> Option<Decided> {
        judge(model, ops).decided(Algorithm::LogGreedy, ops)
    }

    /// A log only grows. So the stretch starts with a prefix of its first read, which is shorter by
    /// at most the number of appends called by then.
    fn possible_states(
        &self,
        _model: &Log,
        stretch: &Stretch<'_, LogInput, LogOutput>,
    ) -> Option<Vec<LogState>> {
        let (by, read) = stretch.first(|op| match &op.seen {
            Some(LogOutput::Elements(elements)) => Some(elements),
            _ => None,
        })?;
        let is_append = |op: &&LogOp| matches!(op.input, LogInput::Append(_)) && op.called <= by;
        let appends = stretch.ops.iter().filter(is_append).count();
        let states = LogState::beginnings(read).skip(read.len().saturating_sub(appends));
        (appends < MOST_STATES).then(|| states.collect())
    }
}

fn judge(model: &Log, ops: &[LogOp]) -> PartitionResult {
    if null_is_an_element(model.initial(), ops) {
        return PartitionResult::NotCovered;
    }
    let Ok(contents) = contents(model, ops) else {
        return PartitionResult::Contradiction;
    };
    match growth(&contents, model.initial().len(), ops) {
        Growth::NeverAppended => PartitionResult::Contradiction,
        Growth::MonotoneObject {
            mut object,
            certain,
        } => {
            let timeline = Timeline::new(ops);
            if let Some(order) = climb(&object, &timeline) {
                return PartitionResult::Order(order);
            }
            if certain {
                return PartitionResult::Contradiction;
            }
            object.prefers_free_operations = true;
            climb(&object, &timeline).map_or(PartitionResult::NotCovered, PartitionResult::Order)
        }
    }
}

/// Elements that one operation appends and no other, with that operation.
fn appended_once(ops: &[LogOp]) -> impl Iterator<Item = (Value, u32)> + use<> {
    // `None` marks an element with several appends.
    let mut appends: FxHashMap<Value, Option<u32>> = FxHashMap::default();
    for (number, op) in ops.iter().enumerate() {
        if let LogInput::Append(element) = &op.input {
            appends
                .entry(element.clone())
                .and_modify(|only| *only = None)
                .or_insert(Some(narrow(number)));
        }
    }
    appends
        .into_iter()
        .filter_map(|(element, only)| Some((element, only?)))
}

/// For each element that was read, the first return of a read that contained it.
fn read_by(ops: &[LogOp]) -> FxHashMap<Value, Position> {
    let mut read = FxHashMap::default();
    for op in ops {
        let Some(by) = op.returned else { continue };
        let elements = match &op.seen {
            Some(LogOutput::Elements(elements)) => &**elements,
            Some(LogOutput::Element(element)) if *element != Value::Null => {
                std::slice::from_ref(element)
            }
            Some(LogOutput::Element(_) | LogOutput::Done | LogOutput::Offset(_)) | None => continue,
        };
        for element in elements {
            let first = read.entry(element.clone()).or_insert(by);
            *first = by.min(*first);
        }
    }
    read
}

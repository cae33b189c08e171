//! Finds the updates that can have produced the state that an answer shows.

use std::collections::{BTreeMap, HashMap};

use testimony_core::compact::{Action, Fate, Row, ValueId};
use testimony_core::{
    Answer, Call, CompactHistory, Contents, Function, Model, Operation, Outcome, Value,
};

use super::texts::Text;

/// The most sums that are enumerated for a counter.
const SUMS_MAX: usize = 1 << 16;
/// The limit for splitting a text into its appends: its length times the number of candidates.
const WORK_MAX: usize = 1 << 27;

/// Something that an answer showed of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Observation {
    /// The value of a register or of a key.
    Whole(Value),
    /// The key has some value.
    Presence,
    /// An element of a set, a queue or a log.
    Element(Value),
    /// The value of a counter.
    Sum(i64),
}

impl Observation {
    /// The observations in an operation's answer.
    pub(super) fn all(model: Model, operation: &Operation<Call, Answer>) -> Vec<Observation> {
        let Outcome::Completed(answer) = &operation.outcome else {
            return Vec::new();
        };
        let call = &operation.input;
        match model.contents() {
            Contents::Value => observe_cell(call, answer),
            Contents::Number => {
                let told = answer.value.as_ref().or(answer.result.as_ref());
                match told.map(Value::canonical) {
                    Some(Value::Int(sum)) => vec![Observation::Sum(sum)],
                    _ => Vec::new(),
                }
            }
            Contents::Set | Contents::Sequence | Contents::Bag => observe_elements(call, answer),
            Contents::Holder => Vec::new(),
        }
    }

    /// Whether an update that wrote the value `made` would explain this observation.
    fn is_explained_by(&self, made: Option<Value>) -> bool {
        match self {
            Observation::Whole(value) | Observation::Element(value) => made.as_ref() == Some(value),
            Observation::Presence => made.is_some_and(|made| made != Value::Null),
            Observation::Sum(_) => false,
        }
    }
}

fn observe_cell(call: &Call, answer: &Answer) -> Vec<Observation> {
    let observation = match (&call.f, &answer.result, &call.value) {
        (Function::Read, ..) => Some(Observation::Whole(answer.value.clone().unwrap_or_default())),
        (Function::Cas, _, Some(Value::List(pair))) if answer.swapped == Some(true) => {
            pair.first().cloned().map(Observation::Whole)
        }
        (Function::Cas, ..) => answer.actual.clone().map(Observation::Whole),
        (Function::Contains | Function::Remove, Some(Value::Bool(true)), _) => {
            Some(Observation::Presence)
        }
        (Function::Contains | Function::Remove, Some(Value::Bool(false)), _) => {
            Some(Observation::Whole(Value::Null))
        }
        _ => None,
    };
    observation.into_iter().collect()
}

fn observe_elements(call: &Call, answer: &Answer) -> Vec<Observation> {
    let elements = match (&call.f, &answer.value, &answer.result) {
        (Function::Read, Some(Value::List(elements)), _) => elements.to_vec(),
        (Function::Read, _, Some(element)) => vec![element.clone()],
        (Function::Dequeue, Some(element), _) => vec![element.clone()],
        (Function::Contains | Function::Remove, _, Some(Value::Bool(true)))
        | (Function::Add, _, Some(Value::Bool(false))) => call.value.iter().cloned().collect(),
        _ => Vec::new(),
    };
    let elements = elements
        .into_iter()
        .filter(|element| *element != Value::Null);
    elements.map(Observation::Element).collect()
}

/// An update, with its number in the history.
type Update<'a> = (usize, &'a Row);

/// The attempted updates of one object, in the order of the calls.
pub(super) struct Updates<'a> {
    history: &'a CompactHistory,
    initial: Value,
    failed: Vec<Update<'a>>,
    possible: Vec<Update<'a>>,
}

impl<'a> Updates<'a> {
    /// The updates of the object with this key, if any of them was recorded as failed. O(n).
    pub(super) fn find(
        key: Option<&Value>,
        history: &'a CompactHistory,
        initial: Option<&Value>,
    ) -> Option<Self> {
        let key = key.map_or(Some(ValueId::ABSENT), |key| history.values().find(key))?;
        let is_update = |row: &Row| {
            use Action::{Add, Append, Cas, Enqueue, Remove, Write};
            matches!(row.action, Write | Cas | Remove | Append | Add | Enqueue)
        };
        let rows = (0..).zip(history.rows());
        let updates = rows.filter(|(_, row)| row.key == key && is_update(row));
        let (failed, possible): (Vec<_>, Vec<_>) =
            updates.partition(|(_, row)| row.fate == Fate::Failed);
        (!failed.is_empty()).then(|| Updates {
            history,
            initial: initial.cloned().unwrap_or_default().canonical(),
            failed,
            possible,
        })
    }

    /// The failed updates that would explain what operation `observer` saw. Empty if the initial
    /// value explains it, or an update that may have happened before `observer` returned.
    pub(super) fn failed_sole_sources(
        &self,
        observation: &Observation,
        observer: usize,
    ) -> Vec<usize> {
        self.until(observer).failed_sole_sources(observation)
    }

    /// The failed updates that may explain what `observer` saw, even if other updates do too.
    pub(super) fn failed_possible_sources(
        &self,
        observation: &Observation,
        observer: usize,
    ) -> Vec<usize> {
        self.until(observer).failed_possible_sources(observation)
    }

    fn until(&self, observer: usize) -> Earlier<'_> {
        let until = self.history.rows()[observer].returned;
        let in_time = |all: &[Update<'a>]| all.partition_point(|(_, row)| row.called <= until);
        Earlier {
            history: self.history,
            initial: &self.initial,
            failed: &self.failed[..in_time(&self.failed)],
            possible: &self.possible[..in_time(&self.possible)],
            observer,
        }
    }
}

/// The updates that were called before an operation ended.
struct Earlier<'a> {
    history: &'a CompactHistory,
    initial: &'a Value,
    failed: &'a [Update<'a>],
    possible: &'a [Update<'a>],
    /// The number of the observing operation, which may be an update as well.
    observer: usize,
}

impl Earlier<'_> {
    /// The failed updates that would explain the observation, if neither the initial value nor
    /// another update does.
    fn failed_sole_sources(&self, observation: &Observation) -> Vec<usize> {
        match observation {
            Observation::Whole(Value::Str(text)) if self.has_appends() => {
                self.failed_sources_of_text(text)
            }
            Observation::Sum(sum) => self.failed_sources_of_sum(*sum),
            _ => {
                let has_other_source = self.is_from_start(observation)
                    || self
                        .possibly_applied()
                        .any(|row| observation.is_explained_by(self.written_value(row)));
                if has_other_source {
                    Vec::new()
                } else {
                    self.failed_possible_sources(observation)
                }
            }
        }
    }

    fn failed_possible_sources(&self, observation: &Observation) -> Vec<usize> {
        // Any update may have contributed to a sum or to an appended text.
        let is_cumulative = match observation {
            Observation::Whole(Value::Str(_)) => self.has_appends(),
            other => matches!(other, Observation::Sum(_)),
        };
        let failed = self.failed.iter();
        let failed = failed.filter(|(_, row)| {
            is_cumulative
                || observation.is_explained_by(self.written_value(row)) && self.could_swap(row)
        });
        failed.map(|(number, _)| *number).collect()
    }

    fn is_from_start(&self, observation: &Observation) -> bool {
        match (observation, self.initial) {
            (Observation::Element(element), Value::List(all)) => all.contains(element),
            (Observation::Element(_), _) => false,
            (_, initial) => observation.is_explained_by(Some(initial.clone())),
        }
    }

    /// The updates that may have happened, but for the operation itself, which does not see its own
    /// effect.
    fn possibly_applied(&self) -> impl Iterator<Item = &Row> {
        let others = self
            .possible
            .iter()
            .filter(|(number, _)| *number != self.observer);
        others.map(|(_, row)| *row)
    }

    fn has_appends(&self) -> bool {
        let mut all = self.failed.iter().chain(self.possible);
        all.any(|(_, row)| row.action == Action::Append)
    }

    /// The value that an update writes to a register or a key, or adds to a collection.
    fn written_value(&self, row: &Row) -> Option<Value> {
        let value = |id| self.history.values().get(id).canonical();
        let has_elements = self.history.model().contents().has_elements();
        match row.action {
            Action::Cas if row.fate == Fate::NotSwapped => None,
            Action::Cas => Some(value(row.replacement)),
            Action::Remove if has_elements => None,
            Action::Remove => Some(Value::Null),
            _ => Some(value(row.argument)),
        }
    }

    /// Whether a compare-and-set can ever have found what it asked for.
    fn could_swap(&self, row: &Row) -> bool {
        if row.action != Action::Cas {
            return true;
        }
        let old = self.history.values().get(row.argument).canonical();
        let mut all = self.failed.iter().chain(self.possible);
        old == *self.initial
            || all.any(|(_, other)| self.written_value(other).as_ref() == Some(&old))
    }

    /// Finds the writes and appends that were recorded as failed, but would each explain why a read
    /// saw the text `whole`. If it saw "ab" and only "a" was appended, that is a failed append of
    /// "b". Empty if the other updates suffice, or the search would take too long.
    fn failed_sources_of_text(&self, whole: &str) -> Vec<usize> {
        let Some(text) = self.split_into_updates(whole) else {
            return Vec::new();
        };
        if text.can_be_built() {
            return Vec::new();
        }

        let mut culprits = Vec::new();
        for (number, update) in self.failed {
            if self.would_complete_text(update, &text) {
                culprits.push(*number);
            }
        }
        culprits
    }

    /// Works out which pieces of `whole` can come from updates that did not fail. Returns `None` if
    /// that would take too long.
    fn split_into_updates<'t>(&self, whole: &'t str) -> Option<Text<'t>> {
        // A text consists of a start, which is the initial or a written value, and appended parts.
        let mut starts = Vec::new();
        let mut parts = Vec::new();
        if let Value::Str(initial) = self.initial {
            starts.push(initial.clone());
        }
        for update in self.possibly_applied() {
            if let Some(Value::Str(text)) = self.written_value(update)
                && whole.contains(&*text)
            {
                match update.action {
                    Action::Append => parts.push(text),
                    _ => starts.push(text),
                }
            }
        }
        if whole.len().saturating_mul(parts.len()) > WORK_MAX {
            return None;
        }

        // An append to an absent key starts from the empty text.
        let starts: Vec<&str> = starts.iter().map(|start| &**start).chain([""]).collect();
        let parts: Vec<&str> = parts.iter().map(|part| &**part).collect();
        Some(Text::new(whole, &starts, &parts))
    }

    /// Whether `text` could be built if the failed `update` had taken effect.
    fn would_complete_text(&self, update: &Row, text: &Text<'_>) -> bool {
        let Some(Value::Str(written)) = self.written_value(update) else {
            return false;
        };
        if update.action == Action::Append {
            text.can_be_built_with_part(&written)
        } else {
            text.can_be_built_from_start(&written) && self.could_swap(update)
        }
    }

    /// The failed additions that would each make a counter's `sum` reachable. Empty if it is
    /// reachable without them. An addition that returns the sum counts towards that sum.
    fn failed_sources_of_sum(&self, sum: i64) -> Vec<usize> {
        let added = |row: &Row| match self.written_value(row) {
            Some(Value::Int(added)) => Some(added),
            _ => None,
        };
        let start = match *self.initial {
            Value::Int(start) => start,
            _ => 0,
        };
        let mut steps: BTreeMap<i64, usize> = BTreeMap::new();
        for (_, row) in self.possible {
            *steps.entry(added(row).unwrap_or_default()).or_default() += 1;
        }
        let Some(sums) = sums(start, &steps) else {
            return Vec::new();
        };
        if sums.contains_key(&sum) {
            return Vec::new();
        }
        let explains = |row: &Row| {
            let before = added(row).and_then(|added| sum.checked_sub(added));
            before.is_some_and(|before| sums.contains_key(&before))
        };
        let failed = self.failed.iter().filter(|(_, row)| explains(row));
        failed.map(|(number, _)| *number).collect()
    }
}

/// The keys of the result are all sums reachable from `start`. `steps` maps each addend to how
/// often it may be used. `None` if there are more than `SUMS_MAX` sums.
fn sums(start: i64, steps: &BTreeMap<i64, usize>) -> Option<HashMap<i64, usize>> {
    let mut sums = HashMap::from([(start, 0)]);
    for (&step, &times) in steps.iter().filter(|(step, _)| **step != 0) {
        // In this round, each sum maps to the fewest uses of `step` that reach it.
        sums.values_mut().for_each(|taken| *taken = 0);
        let mut next: Vec<i64> = sums.keys().copied().collect();
        while let Some(sum) = next.pop() {
            let taken = sums[&sum] + 1;
            if taken <= times
                && let Some(further) = sum.checked_add(step)
                && sums.get(&further).is_none_or(|&other| other > taken)
            {
                sums.insert(further, taken);
                next.push(further);
            }
            if sums.len() > SUMS_MAX {
                return None;
            }
        }
    }
    Some(sums)
}

//! Finds the updates that can have produced the state that an answer shows.

use std::collections::{BTreeMap, HashMap};

use testimony_history::compact::{Action, Fate, Row, ValueId};
use testimony_history::{
    Answer, Call, CompactHistory, Contents, Function, Model, Operation, Outcome, Value,
};

use super::texts::Text;

/// Sums of a counter looked through at most.
const SUMS_MAX: usize = 1 << 16;
/// The longest text, times the texts that it may be made of, that is taken apart.
const WORK_MAX: usize = 1 << 27;

/// Something that an answer showed of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Sight {
    /// The value of a register or of a key.
    Whole(Value),
    /// That there is a value.
    Presence,
    /// An element of a set, a queue or a log.
    Element(Value),
    /// The value of a counter.
    Sum(i64),
}

impl Sight {
    /// The observations in an operation's answer.
    pub(super) fn all(model: Model, operation: &Operation<Call, Answer>) -> Vec<Sight> {
        let Outcome::Completed(answer) = &operation.outcome else {
            return Vec::new();
        };
        let call = &operation.input;
        match model.contents() {
            Contents::Value => of_cell(call, answer),
            Contents::Number => {
                let told = answer.value.as_ref().or(answer.result.as_ref());
                match told.map(Value::canonical) {
                    Some(Value::Int(sum)) => vec![Sight::Sum(sum)],
                    _ => Vec::new(),
                }
            }
            Contents::Set | Contents::Sequence | Contents::Bag => of_elements(call, answer),
            Contents::Holder => Vec::new(),
        }
    }
}

impl Sight {
    /// Whether an update that made this can be what was seen.
    fn is_of(&self, made: Option<Value>) -> bool {
        match self {
            Sight::Whole(value) | Sight::Element(value) => made.as_ref() == Some(value),
            Sight::Presence => made.is_some_and(|made| made != Value::Null),
            Sight::Sum(_) => false,
        }
    }
}

fn of_cell(call: &Call, answer: &Answer) -> Vec<Sight> {
    let sight = match (&call.f, &answer.result, &call.value) {
        (Function::Read, ..) => Some(Sight::Whole(answer.value.clone().unwrap_or_default())),
        (Function::Cas, _, Some(Value::List(pair))) if answer.swapped == Some(true) => {
            pair.first().cloned().map(Sight::Whole)
        }
        (Function::Cas, ..) => answer.actual.clone().map(Sight::Whole),
        (Function::Contains | Function::Remove, Some(Value::Bool(true)), _) => {
            Some(Sight::Presence)
        }
        (Function::Contains | Function::Remove, Some(Value::Bool(false)), _) => {
            Some(Sight::Whole(Value::Null))
        }
        _ => None,
    };
    sight.into_iter().collect()
}

fn of_elements(call: &Call, answer: &Answer) -> Vec<Sight> {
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
    elements.map(Sight::Element).collect()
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
    /// Those of the object with this key, if any of them was recorded as failed. O(n).
    pub(super) fn of(
        key: Option<&Value>,
        history: &'a CompactHistory,
        initial: Option<&Value>,
    ) -> Option<Self> {
        let key = key.map_or(Some(ValueId::ABSENT), |key| history.values().find(key))?;
        let makes = |row: &Row| {
            use Action::{Add, Append, Cas, Enqueue, Remove, Write};
            matches!(row.action, Write | Cas | Remove | Append | Add | Enqueue)
        };
        let rows = (0..).zip(history.rows());
        let updates = rows.filter(|(_, row)| row.key == key && makes(row));
        let (failed, possible): (Vec<_>, Vec<_>) =
            updates.partition(|(_, row)| row.fate == Fate::Failed);
        (!failed.is_empty()).then(|| Updates {
            history,
            initial: initial.cloned().unwrap_or_default().canonical(),
            failed,
            possible,
        })
    }

    /// The failed ones that would explain what an operation saw, if nothing else can: nothing that
    /// the object starts with, and no update that was called before the operation had ended and may
    /// have happened.
    pub(super) fn denied(&self, sight: &Sight, seer: usize) -> Vec<usize> {
        self.until(seer).denied(sight)
    }

    /// The failed ones that may have made what an operation saw, whatever else may have.
    pub(super) fn alike(&self, sight: &Sight, seer: usize) -> Vec<usize> {
        self.until(seer).alike(sight)
    }

    fn until(&self, seer: usize) -> Earlier<'_> {
        let until = self.history.rows()[seer].returned;
        let in_time = |all: &[Update<'a>]| all.partition_point(|(_, row)| row.called <= until);
        Earlier {
            history: self.history,
            initial: &self.initial,
            failed: &self.failed[..in_time(&self.failed)],
            possible: &self.possible[..in_time(&self.possible)],
            seer,
        }
    }
}

/// The updates that were called before an operation ended.
struct Earlier<'a> {
    history: &'a CompactHistory,
    initial: &'a Value,
    failed: &'a [Update<'a>],
    possible: &'a [Update<'a>],
    /// The operation, which may be an update as well.
    seer: usize,
}

impl Earlier<'_> {
    fn denied(&self, sight: &Sight) -> Vec<usize> {
        match sight {
            Sight::Whole(Value::Str(text)) if self.has_appends() => self.of_text(text),
            Sight::Sum(sum) => self.of_sum(*sum),
            _ => {
                let is_else = self.is_from_start(sight)
                    || self.possible().any(|row| sight.is_of(self.made(row)));
                if is_else {
                    Vec::new()
                } else {
                    self.alike(sight)
                }
            }
        }
    }

    fn alike(&self, sight: &Sight) -> Vec<usize> {
        let is_of_many = match sight {
            Sight::Whole(Value::Str(_)) => self.has_appends(),
            other => matches!(other, Sight::Sum(_)),
        };
        let failed = self.failed.iter();
        let failed = failed
            .filter(|(_, row)| is_of_many || sight.is_of(self.made(row)) && self.could_swap(row));
        failed.map(|(number, _)| *number).collect()
    }

    fn is_from_start(&self, sight: &Sight) -> bool {
        match (sight, self.initial) {
            (Sight::Element(element), Value::List(all)) => all.contains(element),
            (Sight::Element(_), _) => false,
            (_, initial) => sight.is_of(Some(initial.clone())),
        }
    }

    /// The updates that may have happened, but for the operation itself, which does not see its own
    /// effect.
    fn possible(&self) -> impl Iterator<Item = &Row> {
        let others = self
            .possible
            .iter()
            .filter(|(number, _)| *number != self.seer);
        others.map(|(_, row)| *row)
    }

    fn has_appends(&self) -> bool {
        let mut all = self.failed.iter().chain(self.possible);
        all.any(|(_, row)| row.action == Action::Append)
    }

    /// The value that an update writes to a register or a key, or adds to a collection.
    fn made(&self, row: &Row) -> Option<Value> {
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
        old == *self.initial || all.any(|(_, other)| self.made(other).as_ref() == Some(&old))
    }

    /// Of a text that is written and appended to.
    fn of_text(&self, whole: &str) -> Vec<usize> {
        let text = |row: &Row| match self.made(row) {
            Some(Value::Str(text)) => Some(text),
            _ => None,
        };
        let (mut starts, mut parts) = (Vec::new(), Vec::new());
        starts.extend(match self.initial {
            Value::Str(text) => Some(text.clone()),
            _ => None,
        });
        for row in self.possible() {
            let texts = match row.action {
                Action::Append => &mut parts,
                _ => &mut starts,
            };
            texts.extend(text(row).filter(|text| whole.contains(&**text)));
        }
        if whole.len().saturating_mul(parts.len()) > WORK_MAX {
            return Vec::new();
        }
        // An append to an absent key starts from the empty text.
        let starts: Vec<&str> = starts.iter().map(|it| &**it).chain([""]).collect();
        let parts: Vec<&str> = parts.iter().map(|it| &**it).collect();
        let whole = Text::of(whole, &starts, &parts);
        if whole.is_made() {
            return Vec::new();
        }
        let explains = |row: &Row| match (row.action, text(row)) {
            (Action::Append, Some(part)) => whole.is_made_with(&part),
            (_, Some(start)) => whole.is_made_from(&start) && self.could_swap(row),
            _ => false,
        };
        let failed = self.failed.iter().filter(|(_, row)| explains(row));
        failed.map(|(number, _)| *number).collect()
    }

    /// Of a number that additions came to: those that would make it possible, one at a time. An
    /// addition that tells the sum has counted itself.
    fn of_sum(&self, sum: i64) -> Vec<usize> {
        let added = |row: &Row| match self.made(row) {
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

/// All that some of these steps can come to, each taken so often at most; `None` if that is too
/// much.
fn sums(start: i64, steps: &BTreeMap<i64, usize>) -> Option<HashMap<i64, usize>> {
    let mut sums = HashMap::from([(start, 0)]);
    for (&step, &times) in steps.iter().filter(|(step, _)| **step != 0) {
        // How many such steps each sum takes.
        sums.values_mut().for_each(|taken| *taken = 0);
        let mut next: Vec<i64> = sums.keys().copied().collect();
        while let Some(sum) = next.pop() {
            let taken = sums[&sum] + 1;
            let further = sum.checked_add(step).filter(|_| taken <= times);
            if let Some(further) = further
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

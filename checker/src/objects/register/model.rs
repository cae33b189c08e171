//! One value that may be absent: a register, a compare-and-set register, or one key of a map.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::compact::{Action, Fate, Row, ValueId, Values};
use testimony_core::{Answer, Call, Function, Value};

use crate::spec::decode::Decode;
use crate::spec::model::Model;
use crate::spec::values::{
    argument, canonical, integer, numbered, owned_bytes, truth, unknown_word,
};

/// A cell with a value; absent is `null`, and writing `null` makes it so.
#[derive(Clone, Debug, Default)]
pub struct Cell {
    initial: Value,
    abstraction: Option<Arc<RegisterAbstraction>>,
}

/// A call to a [`Cell`]. Later releases may add variants.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CellInput {
    /// Reads the value.
    Read,
    /// Writes a value.
    Write(Value),
    /// Writes the second value if the cell holds the first.
    Cas(Value, Value),
    /// Asks whether a value is present.
    Contains,
    /// Removes the value.
    Remove,
    /// Appends a text. An absent value counts as the empty text.
    Append(Arc<str>),
    /// Adds a number. An absent value counts as 0.
    Add(i64),
}

/// An answer from a [`Cell`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CellOutput {
    /// The answer to a write, an append, or any other call that returns nothing.
    Done,
    /// The value read, or the sum after an add.
    Value(Value),
    /// The compare-and-set matched.
    Swapped,
    /// The compare-and-set did not match. It may report the value that it found.
    NotSwapped(Option<Value>),
    /// Whether a value was present: the answer to `contains`, and optionally to a remove.
    Was(bool),
}

/// Maps values that no operation can tell apart to one representative. That speeds up a search and
/// changes no verdict; see [`crate::objects::register::decide`].
#[derive(Debug)]
pub(crate) struct RegisterAbstraction {
    /// Values that some operation mentions, and that must be kept apart from all others.
    pub(crate) mentioned: FxHashSet<Value>,
    /// The mentioned texts, sorted, if the history has appends. Their prefixes stay distinct too.
    pub(crate) texts: Vec<Arc<str>>,
    /// The representative of all texts that need not stay distinct.
    pub(crate) some_text: Value,
    /// The representative of all other values that need not stay distinct.
    pub(crate) something: Value,
}

impl Cell {
    /// A cell that starts with a value.
    pub fn new(initial: Value) -> Self {
        Cell {
            initial,
            abstraction: None,
        }
    }

    pub(crate) fn initial(&self) -> &Value {
        &self.initial
    }

    pub(crate) fn with_abstraction(&self, abstraction: RegisterAbstraction) -> Self {
        Cell {
            initial: self.initial.clone(),
            abstraction: Some(Arc::new(abstraction)),
        }
    }

    /// The two representatives of unmentioned values, if this cell has an abstraction.
    pub(crate) fn others(&self) -> Option<[Value; 2]> {
        let abstraction = self.abstraction.as_ref()?;
        Some([abstraction.some_text.clone(), abstraction.something.clone()])
    }

    fn abstract_value(&self, value: Value) -> Value {
        match &self.abstraction {
            Some(abstraction) => abstraction.abstract_value(value),
            None => value,
        }
    }
}

impl RegisterAbstraction {
    /// Whether a value must be kept apart from all others.
    pub(crate) fn keeps(&self, value: &Value) -> bool {
        self.mentioned.contains(value) || matches!(value, Value::Str(text) if self.begins(text))
    }

    /// Whether a text is the beginning of one that some operation mentions, where texts may grow.
    fn begins(&self, text: &str) -> bool {
        let at = self.texts.partition_point(|other| **other < *text);
        self.texts
            .get(at)
            .is_some_and(|other| other.starts_with(text))
    }

    /// Whether no mentioned text contains `text`, so that appending it never leads to one. To save
    /// time, it answers false if the mentioned texts are very long.
    pub(crate) fn occurs_in_no_text(&self, text: &str) -> bool {
        const MOST: usize = 1 << 18;
        self.texts.iter().map(|other| other.len()).sum::<usize>() < MOST
            && !self.texts.iter().any(|other| other.contains(text))
    }

    /// The abstract value that represents `value`.
    pub(crate) fn abstract_value(&self, value: Value) -> Value {
        match value {
            Value::Null => Value::Null,
            value if self.keeps(&value) => value,
            Value::Str(_) => self.some_text.clone(),
            _ => self.something.clone(),
        }
    }
}

/// The value after appending `text`; `None` if the value is neither a text nor absent.
pub(crate) fn appended(value: &Value, text: &str) -> Option<Value> {
    match value {
        Value::Null => Some(Value::str(text)),
        Value::Str(start) => Some(Value::Str(Arc::from([start, text].concat()))),
        Value::Bool(_) | Value::Int(_) | Value::Number(_) | Value::List(_) | Value::Map(_) => None,
    }
}

/// The number with something added; `None` where there is no number, or one too high for 64 bits.
fn added(value: &Value, more: i64) -> Option<Value> {
    let number = match value {
        Value::Null => 0,
        Value::Int(number) => *number,
        Value::Bool(_) | Value::Number(_) | Value::Str(_) | Value::List(_) | Value::Map(_) => {
            return None;
        }
    };
    number.checked_add(more).map(Value::Int)
}

/// Whether `state` equals `value`, or can become it through appends.
fn may_grow_into(state: &Value, value: &Value) -> bool {
    match (state, value) {
        (Value::Null, Value::Str(_)) => true,
        (Value::Str(start), Value::Str(text)) => text.starts_with(&**start),
        _ => state == value,
    }
}

impl Model for Cell {
    type Input = CellInput;
    type Output = CellOutput;
    type State = Value;

    fn init(&self) -> Value {
        self.abstract_value(self.initial.clone())
    }

    /// Applies one call to a register that holds `state`, and returns its new value. Returns `None`
    /// if a correct register cannot have given the answer `seen`.
    fn step(&self, state: &Value, input: &CellInput, seen: Option<&CellOutput>) -> Option<Value> {
        match seen {
            Some(answer) => self.step_with_answer(state, input, answer),
            None => Some(self.step_without_answer(state, input)),
        }
    }

    fn is_pure(&self, input: &CellInput, seen: Option<&CellOutput>) -> bool {
        match input {
            CellInput::Read | CellInput::Contains => true,
            CellInput::Cas(..) => matches!(seen, Some(CellOutput::NotSwapped(_))),
            CellInput::Remove => matches!(seen, Some(CellOutput::Was(false))),
            CellInput::Write(_) | CellInput::Append(_) | CellInput::Add(_) => false,
        }
    }

    fn overwrites(&self, input: &CellInput, seen: Option<&CellOutput>) -> bool {
        matches!(input, CellInput::Write(_) | CellInput::Remove)
            && matches!(seen, None | Some(CellOutput::Done))
    }

    /// Whether the operation can only extend the state. Only an append does: it turns a text or an
    /// absent value into a longer text.
    fn grows(&self, input: &CellInput, _seen: Option<&CellOutput>) -> bool {
        matches!(input, CellInput::Append(_))
    }

    /// Whether no further appends to `state` can make this answer legal.
    fn is_lost(&self, state: &Value, input: &CellInput, seen: Option<&CellOutput>) -> bool {
        match (input, seen) {
            (CellInput::Read, Some(CellOutput::Value(value)))
            | (CellInput::Cas(..), Some(CellOutput::NotSwapped(Some(value)))) => {
                !may_grow_into(state, value)
            }
            (CellInput::Cas(old, _), Some(CellOutput::Swapped)) => !may_grow_into(state, old),
            (CellInput::Contains | CellInput::Remove, Some(CellOutput::Was(false))) => {
                *state != Value::Null
            }
            _ => false,
        }
    }

    /// Whether this answer constrains how the text may have grown, so that appends can make it
    /// impossible.
    fn tells_growth(&self, input: &CellInput, seen: Option<&CellOutput>) -> bool {
        match seen {
            _ if matches!(input, CellInput::Add(_)) => false,
            None | Some(CellOutput::Done | CellOutput::NotSwapped(None)) => false,
            Some(CellOutput::Was(was)) => !was,
            Some(CellOutput::Value(_) | CellOutput::Swapped | CellOutput::NotSwapped(Some(_))) => {
                true
            }
        }
    }

    fn state_bytes(&self, state: &Value) -> usize {
        size_of::<Value>() + owned_bytes(state)
    }
}

impl Cell {
    /// The value after a call of unknown outcome. An update that does not fit the current value,
    /// such as an append to a number, changes nothing.
    fn step_without_answer(&self, state: &Value, input: &CellInput) -> Value {
        let written = match input {
            CellInput::Write(value) => Some(value.clone()),
            CellInput::Cas(old, new) if state == old => Some(new.clone()),
            CellInput::Remove => Some(Value::Null),
            CellInput::Append(text) => appended(state, text),
            CellInput::Add(amount) => added(state, *amount),
            CellInput::Read | CellInput::Contains | CellInput::Cas(..) => None,
        };
        match written {
            Some(value) => self.abstract_value(value),
            None => state.clone(),
        }
    }

    /// The value after a completed call; `None` if its answer is impossible in `state`.
    fn step_with_answer(
        &self,
        state: &Value,
        input: &CellInput,
        answer: &CellOutput,
    ) -> Option<Value> {
        let is_done = matches!(answer, CellOutput::Done);
        match input {
            CellInput::Read if reports_value(answer, state) => Some(state.clone()),
            CellInput::Contains if is_done || reports_presence(answer, state) => {
                Some(state.clone())
            }
            CellInput::Remove if is_done || reports_presence(answer, state) => Some(Value::Null),
            CellInput::Write(value) if is_done => Some(self.abstract_value(value.clone())),
            CellInput::Append(text) if is_done => Some(self.abstract_value(appended(state, text)?)),
            CellInput::Cas(old, new) => self.step_cas(state, old, new, answer),
            CellInput::Add(amount) => self.step_add(state, *amount, answer),

            // The answer is wrong, or does not fit the kind of call.
            CellInput::Read
            | CellInput::Contains
            | CellInput::Remove
            | CellInput::Write(_)
            | CellInput::Append(_) => None,
        }
    }

    /// The value after a compare-and-set from `old` to `new`; `None` if its answer is impossible.
    fn step_cas(
        &self,
        state: &Value,
        old: &Value,
        new: &Value,
        answer: &CellOutput,
    ) -> Option<Value> {
        match answer {
            CellOutput::Swapped if state == old => Some(self.abstract_value(new.clone())),
            CellOutput::NotSwapped(None) if state != old => Some(state.clone()),
            CellOutput::NotSwapped(Some(found)) if state == found && state != old => {
                Some(state.clone())
            }
            _ => None,
        }
    }

    /// The value after adding `amount`; `None` if the answer is impossible.
    fn step_add(&self, state: &Value, amount: i64, answer: &CellOutput) -> Option<Value> {
        let sum = added(state, amount)?;
        if matches!(answer, CellOutput::Done) || reports_value(answer, &sum) {
            Some(self.abstract_value(sum))
        } else {
            None
        }
    }
}

/// Whether the answer is exactly `value`.
fn reports_value(answer: &CellOutput, value: &Value) -> bool {
    matches!(answer, CellOutput::Value(reported) if value == reported)
}

/// Whether the answer says correctly if a value is present. Null stands for an absent value.
fn reports_presence(answer: &CellOutput, state: &Value) -> bool {
    let is_present = *state != Value::Null;
    matches!(answer, CellOutput::Was(reported) if *reported == is_present)
}

impl Decode for Cell {
    fn starting_as(initial: Option<&Value>) -> Result<Self, String> {
        Ok(Cell::new(initial.map(canonical).unwrap_or_default()))
    }

    fn decode_call(_process: u64, call: &Call) -> Result<CellInput, String> {
        match &call.f {
            Function::Read => Ok(CellInput::Read),
            Function::Write => Ok(CellInput::Write(argument(call)?)),
            Function::Contains => Ok(CellInput::Contains),
            Function::Remove => Ok(CellInput::Remove),
            Function::Cas => match argument(call)? {
                Value::List(pair) if pair.len() == 2 => {
                    Ok(CellInput::Cas(pair[0].clone(), pair[1].clone()))
                }
                other => Err(format!(
                    "{other} is not a pair of the old and the new value"
                )),
            },
            Function::Append => match argument(call)? {
                Value::Str(text) => Ok(CellInput::Append(text)),
                other => Err(format!("{other} is not a string")),
            },
            Function::Add => integer(&argument(call)?).map(CellInput::Add),
            _ => Err(unknown_word(call)),
        }
    }

    fn decode_answer(call: &Call, answer: &Answer) -> Result<CellOutput, String> {
        match &call.f {
            Function::Read => {
                let value = answer.value.as_ref().ok_or("it has no `value`")?;
                Ok(CellOutput::Value(canonical(value)))
            }
            Function::Cas => {
                if answer.swapped.ok_or("it has no `swapped`")? {
                    Ok(CellOutput::Swapped)
                } else {
                    Ok(CellOutput::NotSwapped(
                        answer.actual.as_ref().map(canonical),
                    ))
                }
            }
            Function::Contains | Function::Remove => {
                Ok(truth(answer.result.as_ref())?.map_or(CellOutput::Done, CellOutput::Was))
            }
            Function::Add => match answer.result.as_ref().map(canonical) {
                None | Some(Value::Null) => Ok(CellOutput::Done),
                Some(sum) => integer(&sum).map(|sum| CellOutput::Value(Value::Int(sum))),
            },
            _ => Ok(CellOutput::Done),
        }
    }

    fn decode_plain(values: &Values, row: &Row) -> Option<(CellInput, Option<CellOutput>)> {
        let value = |id| numbered(values, id);
        let input = match row.action {
            Action::Read if row.argument == ValueId::ABSENT => CellInput::Read,
            Action::Write => CellInput::Write(value(row.argument)?),
            Action::Cas => CellInput::Cas(value(row.argument)?, value(row.replacement)?),
            Action::Append => match value(row.argument)? {
                Value::Str(text) => CellInput::Append(text),
                _ => return None,
            },
            _ => return None,
        };
        let seen = match (row.action, row.fate) {
            (_, Fate::Unknown) => None,
            (Action::Read, Fate::Completed) => Some(CellOutput::Value(value(row.answer)?)),
            (Action::Write | Action::Append, Fate::Completed) => Some(CellOutput::Done),
            (Action::Cas, Fate::Swapped) => Some(CellOutput::Swapped),
            (Action::Cas, Fate::NotSwapped) => Some(CellOutput::NotSwapped(value(row.answer))),
            _ => return None,
        };
        Some((input, seen))
    }
}

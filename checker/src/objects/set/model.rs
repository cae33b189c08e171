//! A set of elements.

mod members;

use std::sync::Arc;

use testimony_core::compact::{Action, Fate, Row, Values};
use testimony_core::{Answer, Call, Function, Value};

use crate::sorting::sorted_once;
use crate::spec::decode::Decode;
use crate::spec::model::Model;
use crate::spec::values::{argument, elements, numbered, starting_elements, truth, unknown_word};
pub(crate) use members::Members;

/// A set.
#[derive(Clone, Debug, Default)]
pub struct Set {
    /// The initial elements, sorted and distinct.
    initial: Arc<[Value]>,
}

/// A call to a [`Set`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetInput {
    /// Adds an element.
    Add(Value),
    /// Removes an element.
    Remove(Value),
    /// Asks whether an element is present.
    Contains(Value),
    /// Reads all elements.
    Read,
}

impl SetInput {
    /// The call's element; `None` for a read of the whole set.
    pub(crate) fn element(&self) -> Option<&Value> {
        match self {
            SetInput::Add(element) | SetInput::Remove(element) | SetInput::Contains(element) => {
                Some(element)
            }
            SetInput::Read => None,
        }
    }
}

/// An answer from a [`Set`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetOutput {
    /// The answer to a call that returns no result.
    Done,
    /// Whether an add or a remove changed the set, or whether `contains` found the element.
    Was(bool),
    /// All elements, sorted. A list that has one twice is no set, so no set answers it.
    Elements(Arc<[Value]>),
}

/// The elements of a [`Set`].
pub(crate) type SetState = Arc<Members>;

impl Set {
    /// A set that starts with elements.
    pub fn new(initial: impl IntoIterator<Item = Value>) -> Self {
        let initial = sorted_once(initial);
        Set {
            initial: initial.into_iter().collect(),
        }
    }

    /// The initial elements, sorted and distinct.
    pub(crate) fn initial(&self) -> &[Value] {
        &self.initial
    }
}

impl Model for Set {
    type Input = SetInput;
    type Output = SetOutput;
    type State = SetState;

    fn init(&self) -> Self::State {
        Arc::new(self.initial[..].into())
    }

    fn step(
        &self,
        state: &Self::State,
        input: &SetInput,
        seen: Option<&SetOutput>,
    ) -> Option<Self::State> {
        let mut next = state.clone();
        self.advance(&mut next, input, seen).then_some(next)
    }

    /// Copies nothing where the state is not shared.
    fn advance(&self, state: &mut Self::State, input: &SetInput, seen: Option<&SetOutput>) -> bool {
        let was = match input {
            SetInput::Add(element) => {
                Some(!state.contains(element) && Arc::make_mut(state).insert(element))
            }
            SetInput::Remove(element) => {
                Some(state.contains(element) && Arc::make_mut(state).remove(element))
            }
            SetInput::Contains(element) => Some(state.contains(element)),
            SetInput::Read => None,
        };
        match seen {
            None => true,
            Some(SetOutput::Done) => *input != SetInput::Read,
            Some(SetOutput::Was(seen)) => was == Some(*seen),
            Some(SetOutput::Elements(seen)) => *input == SetInput::Read && state.equals(seen),
        }
    }

    fn is_pure(&self, input: &SetInput, seen: Option<&SetOutput>) -> bool {
        match input {
            SetInput::Add(_) | SetInput::Remove(_) => seen == Some(&SetOutput::Was(false)),
            SetInput::Contains(_) | SetInput::Read => true,
        }
    }

    fn state_bytes(&self, state: &Self::State) -> usize {
        size_of_val(state) + state.own_bytes()
    }
}

impl Decode for Set {
    fn starting_as(initial: Option<&Value>) -> Result<Self, String> {
        Ok(Set::new(starting_elements(initial)?))
    }

    fn decode_call(_process: u64, call: &Call) -> Result<SetInput, String> {
        match &call.f {
            Function::Add => Ok(SetInput::Add(argument(call)?)),
            Function::Remove => Ok(SetInput::Remove(argument(call)?)),
            Function::Contains => Ok(SetInput::Contains(argument(call)?)),
            Function::Read => Ok(SetInput::Read),
            _ => Err(unknown_word(call)),
        }
    }

    fn decode_answer(call: &Call, answer: &Answer) -> Result<SetOutput, String> {
        match &call.f {
            Function::Read => {
                let mut elements = elements(answer.value.as_ref())?;
                elements.sort();
                Ok(SetOutput::Elements(elements.into()))
            }
            _ => Ok(truth(answer.result.as_ref())?.map_or(SetOutput::Done, SetOutput::Was)),
        }
    }

    #[inline]
    fn decode_plain(values: &Values, row: &Row) -> Option<(SetInput, Option<SetOutput>)> {
        if row.fate != Fate::Completed {
            return None;
        }
        let element = numbered(values, row.argument)?;
        let input = match row.action {
            Action::Add => SetInput::Add(element),
            Action::Remove => SetInput::Remove(element),
            Action::Contains => SetInput::Contains(element),
            _ => return None,
        };
        let result = truth(numbered(values, row.answer).as_ref()).ok()?;
        Some((input, Some(result.map_or(SetOutput::Done, SetOutput::Was))))
    }
}

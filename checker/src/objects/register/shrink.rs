//! How the history of a register shrinks: most operations tell the value, whatever it was before.

use testimony_core::{Answer, Call, Function, Outcome, Value};

use crate::shrink::reductions::{Anchor, GIVEN, OVERWRITES, Reductions, Relaxed};
use crate::spec::operations::{Recorded, answer, unanswered};

/// The shrinking steps for a register, or a key of a map.
pub(super) struct CellReductions {
    pub(super) initial: Value,
    /// Whether the register is a key of a map. Only then may a counterexample use `remove` and
    /// `add`.
    pub(super) is_map: bool,
}

impl Reductions for CellReductions {
    fn weaker(&self, operation: &Recorded) -> Option<Relaxed<Call, Answer>> {
        let call = &operation.input;
        let answer = answer(operation)?;
        let (value, text) = match (&call.f, &answer.result) {
            (Function::Cas, _) if answer.swapped == Some(true) => (as_write(call)?.value, AS_WRITE),
            (Function::Add, Some(Value::Int(_))) if self.is_map => {
                (answer.result.clone(), SUM_AS_WRITE)
            }
            (Function::Cas | Function::Write, _) => return None,
            _ => return Relaxed::without_result(operation),
        };
        Some(Relaxed::instead_of(call, Function::Write, value, text))
    }

    fn looser(&self, operation: &Recorded) -> Option<Relaxed<Call, Answer>> {
        let is_open = operation.outcome == Outcome::Unknown && operation.input.f == Function::Cas;
        if !is_open {
            return None;
        }
        let input = as_write(&operation.input)?;
        Some(Relaxed {
            input,
            outcome: Outcome::Unknown,
            text: "a compare-and-set, taken as one that would have matched any value",
        })
    }

    /// Lets a counterexample start at an operation after which the value is known, by rewriting it
    /// as a write or a remove. If the value is the initial one, no rewrite is needed.
    fn anchor(&self, operation: &Recorded, _only: Option<&Value>) -> Option<Anchor<Call, Answer>> {
        let (value, text) = known_after(&operation.input, answer(operation)?)?;
        let (f, value) = match value {
            value if value == self.initial => return Some(Anchor::Start),
            Value::Null if self.is_map => (Function::Remove, None),
            value => (Function::Write, Some(value)),
        };
        Some(Anchor::State(Relaxed::instead_of(
            &operation.input,
            f,
            value,
            text,
        )))
    }

    /// For a write or a map's remove, its outcome without a result, which is legal in every state.
    fn always_legal_outcome(&self, operation: &Recorded) -> Option<Outcome<Answer>> {
        let f = &operation.input.f;
        let overwrites = *f == Function::Write || self.is_map && *f == Function::Remove;
        overwrites.then(|| unanswered(&operation.outcome))
    }
}

/// The value of a cell after an operation, if that is known, and the note for using it as an
/// anchor.
fn known_after(call: &Call, answer: &Answer) -> Option<(Value, &'static str)> {
    match (&call.f, &call.value) {
        (Function::Read, _) => Some((answer.value.clone()?, GIVEN)),
        (Function::Write, Some(value)) => Some((value.clone(), OVERWRITES)),
        (Function::Cas, Some(Value::List(pair))) if answer.swapped == Some(true) => {
            Some((pair.get(1)?.clone(), GIVEN))
        }
        (Function::Cas, _) => Some((answer.actual.clone()?, GIVEN)),
        (Function::Remove, _) => Some((Value::Null, OVERWRITES)),
        (Function::Add, _) => {
            let sum = answer.result.clone().filter(|sum| *sum != Value::Null);
            Some((sum?, GIVEN))
        }
        (Function::Contains, _) if answer.result == Some(Value::Bool(false)) => {
            Some((Value::Null, GIVEN))
        }
        _ => None,
    }
}

/// The note on a weakened compare-and-set.
pub(crate) const AS_WRITE: &str = "a compare-and-set that matched, taken as a write";
const SUM_AS_WRITE: &str = "an increment that was told the number, taken as a write of it";

/// A compare-and-set that matched, as a write.
pub(super) fn as_write(call: &Call) -> Option<Call> {
    let Some(Value::List(pair)) = &call.value else {
        return None;
    };
    let new = pair.get(1)?.clone();
    Some(Call {
        f: Function::Write,
        key: call.key.clone(),
        value: Some(new),
    })
}

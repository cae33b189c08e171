//! How the history of a set shrinks.
//!
//! An operation on one element takes no notice of the others. Take an order of a history, and drop
//! from it every operation on some elements, and these elements from all that was read: the set
//! stays right element by element. An element that the set starts with is left there for good
//! instead: every operation on it is dropped, and every read has it.

pub(crate) mod late_start;
mod suspects;

use rustc_hash::FxHashSet;
use testimony_core::{Answer, Call, Function, Outcome, Position, Value};

use super::model::Set;
use crate::shrink::reductions::{Anchor, GIVEN, Lead, OVERWRITES, Reductions, Relaxed};
use crate::spec::decode::is_pure;
use crate::spec::operations::{Recorded, answer, filter, returned_value, unanswered};
use crate::spec::values::canonical;

impl Reductions for Set {
    fn weaker(&self, operation: &Recorded) -> Option<Relaxed<Call, Answer>> {
        Relaxed::without_result(operation)
    }

    /// Lets a counterexample start at an operation after which the set is known: it fixes the
    /// `only` element that changes, or finds the set empty as at the start.
    fn anchor(&self, operation: &Recorded, only: Option<&Value>) -> Option<Anchor<Call, Answer>> {
        let answer = answer(operation)?;
        let of_only = only.and_then(|only| anchor_of_only_element(only, &operation.input, answer));
        of_only.or_else(|| Anchor::if_empty(self.initial(), operation))
    }

    /// For an add or a remove, its outcome without a result, which is legal in every state.
    fn always_legal_outcome(&self, operation: &Recorded) -> Option<Outcome<Answer>> {
        let updates = matches!(operation.input.f, Function::Add | Function::Remove);
        updates.then(|| unanswered(&operation.outcome))
    }

    fn only_element(&self, operations: &[Recorded]) -> Option<Value> {
        let [only] = self.elements(operations).try_into().ok()?;
        Some(only)
    }

    fn since(&self, operations: &[Recorded], moment: Position) -> Option<Vec<Recorded>> {
        Some(late_start::since(operations, moment, |op| {
            is_pure(self, op)
        }))
    }

    fn elements(&self, operations: &[Recorded]) -> Vec<Value> {
        let mut elements = FoundElements::beginning_with(self.initial());
        for operation in operations {
            match (element(operation), returned_value(operation)) {
                (Some(element), _) => elements.find(element),
                (None, Some(Value::List(read))) => elements.find_all(read),
                _ => {}
            }
        }
        elements.found.retain(|element| *element != Value::Null);
        elements.found
    }

    fn without(&self, operations: &[Recorded], gone: &FxHashSet<Value>) -> Option<Vec<Recorded>> {
        let is_gone = |value: &Value| gone.contains(&canonical(value));
        let stay: Vec<&Value> = self
            .initial()
            .iter()
            .filter(|element| is_gone(element))
            .collect();
        let mut left = filter(operations, |op| !element(op).is_some_and(is_gone));
        for operation in &mut left {
            if let Outcome::Completed(answer) = &mut operation.outcome
                && let Some(Value::List(read)) = &answer.value
            {
                let rest = read.iter().filter(|element| !is_gone(element));
                answer.value = Some(Value::list(rest.chain(stay.iter().copied()).cloned()));
            }
        }
        Some(left)
    }

    fn lead(&self, operations: &[Recorded]) -> Option<Lead> {
        let suspects = suspects::suspects(&Value::list(self.initial().to_vec()), operations);
        (!suspects.is_empty()).then_some(Lead::Elements(suspects))
    }
}

/// The one element that an operation is about.
fn element(operation: &Recorded) -> Option<&Value> {
    let call = &operation.input;
    if call.f == Function::Read {
        return None;
    }
    call.value.as_ref()
}

/// The state of a set after an operation, if no other element ever changes. It is given as an
/// update of the element even where the set equals its initial value, so that the reader sees both
/// of the contradicting operations.
fn anchor_of_only_element(
    only: &Value,
    call: &Call,
    answer: &Answer,
) -> Option<Anchor<Call, Answer>> {
    let has = |elements: &[Value]| elements.iter().any(|element| canonical(element) == *only);
    let (there, text) = match (&call.f, &answer.result, &answer.value) {
        (Function::Add, ..) => (true, OVERWRITES),
        (Function::Remove, ..) => (false, OVERWRITES),
        (Function::Contains, Some(Value::Bool(there)), _) => (*there, GIVEN),
        (Function::Read, _, Some(Value::List(elements))) => (has(elements), GIVEN),
        _ => return None,
    };
    let f = if there {
        Function::Add
    } else {
        Function::Remove
    };
    Some(Anchor::State(Relaxed::instead_of(
        call,
        f,
        Some(only.clone()),
        text,
    )))
}

/// Collects the distinct elements that play a part, in the order of their first appearance.
struct FoundElements {
    /// The initial elements.
    from_start: FxHashSet<Value>,
    /// The initial elements that no operation has named so far, and that no read has missed.
    untouched: FxHashSet<Value>,
    seen: FxHashSet<Value>,
    found: Vec<Value>,
}

impl FoundElements {
    fn beginning_with(start: &[Value]) -> Self {
        let from_start: FxHashSet<Value> = start.iter().map(canonical).collect();
        FoundElements {
            untouched: from_start.clone(),
            from_start,
            seen: FxHashSet::default(),
            found: Vec::new(),
        }
    }

    fn find(&mut self, element: &Value) {
        let element = canonical(element);
        if self.seen.insert(element.clone()) {
            self.untouched.remove(&element);
            self.found.push(element);
        }
    }

    fn find_all(&mut self, read: &[Value]) {
        let mut missing = self.untouched.clone();
        for element in read {
            let element = canonical(element);
            missing.remove(&element);
            if !self.from_start.contains(&element) {
                self.find(&element);
            }
        }
        let mut missing: Vec<Value> = missing.into_iter().collect();
        missing.sort();
        missing.iter().for_each(|element| self.find(element));
    }
}

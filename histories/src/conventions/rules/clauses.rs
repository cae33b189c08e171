//! Makes a compare-and-set of each update that has a condition, or that tells what it replaced.

use std::sync::Arc;

use super::roles::{Role, is_blank, previous_within};
use super::synonyms::{GET_AND_SET, PUT_IF_ABSENT, adds, removes, writes};
use crate::events::event::{Event, Kind};
use crate::models::function::Function;
use crate::models::table::Model;
use crate::reading::definition::Clause;
use crate::reading::outcomes::{denies, is_plain_ack, looks_like_refusal, truth};
use crate::value::Value;

/// Which fields are which clause of an update, and how its answers are meant.
#[derive(Default)]
pub(in crate::conventions) struct Clauses {
    /// The fields of each clause.
    pub(in crate::conventions) fields: Vec<(Clause, Arc<str>)>,
    /// The fields with a condition that no model has. An update that it refused has failed.
    pub(in crate::conventions) other_conditions: Vec<Arc<str>>,
    /// The field of answers.
    pub(in crate::conventions) answers: Arc<str>,
    pub(in crate::conventions) model: Option<Model>,
    /// Whether the model has a compare-and-set.
    pub(in crate::conventions) compares: bool,
    /// The fields whose maps describe a replaced value.
    pub(in crate::conventions) descriptions: Vec<Arc<str>>,
    /// Those of 0, -1 and the empty text that are values, and no defaults of a recorder.
    pub(in crate::conventions) zeros: Vec<Value>,
    /// The functions that have replaced nothing if they tell no previous value.
    pub(in crate::conventions) tell_previous: Vec<Function>,
    /// Whether a `remove` answers with the value that it removed, so that 0 and 1 are values too.
    pub(in crate::conventions) removals_tell_values: bool,
    /// Whether a compare-and-set without an answer was refused, and whether another update was.
    pub(in crate::conventions) silence_refuses: [bool; 2],
    /// Whether the answers 0 and 1 are no and yes, and whether others are the value that was found.
    pub(in crate::conventions) are_bits: bool,
    pub(in crate::conventions) tell_found: bool,
    /// Whether a write that took effect may then answer with its own value.
    pub(in crate::conventions) echoes_on_success: bool,
}

impl Clauses {
    pub(super) fn apply(&self, call: &mut Event, mut end: Option<&mut Event>) {
        if writes(&call.f) || removes(&call.f) {
            let expected = self.expected(call, end.as_deref());
            let is_conditional =
                expected.is_some() || self.has_other_condition(call, end.as_deref());
            match (expected.filter(|_| self.compares), &mut end) {
                (Some(expected), end) => {
                    if let Some(end) = end {
                        self.conclude(call, end, &expected);
                    }
                    return compare(call, end.as_deref_mut(), expected);
                }
                (None, Some(end)) if end.kind == Kind::Ok && is_conditional => {
                    if self.took_effect(reply(call, end, &self.answers), None) == Some(false) {
                        end.kind = Kind::Fail;
                    }
                    end.value
                        .take_if(|it| writes(&call.f) && truth(it).is_some());
                }
                (None, Some(end)) if end.kind == Kind::Ok && self.compares => {
                    self.replace(call, end);
                }
                _ => {}
            }
        }
        let Some(end) = end else { return };
        match &call.f {
            Function::Cas
                if self.silence_refuses[0]
                    && end.kind == Kind::Ok
                    && reply(call, end, "").is_none() =>
            {
                end.swapped = Some(false);
            }
            Function::Cas => {}
            _ => {
                end.swapped.take_if(|_| writes(&call.f) || removes(&call.f));
                if let Some(answer) = self.answer(call, end) {
                    end.result = Some(answer);
                }
            }
        }
    }

    /// The values that an update has in the fields of a clause.
    fn told<'a>(
        &'a self,
        clause: Clause,
        call: &'a Event,
        end: Option<&'a Event>,
    ) -> impl Iterator<Item = &'a Value> {
        let names = self.fields.iter().filter(move |it| it.0 == clause);
        let values = names.filter_map(move |(_, name)| {
            let value = field(call, name).or_else(|| field(end?, name))?;
            Some(self.described(name, value))
        });
        values.filter(|it| **it != Value::Null)
    }

    /// The value that a field holds or describes.
    pub(in crate::conventions) fn described<'a>(
        &self,
        name: &Arc<str>,
        value: &'a Value,
    ) -> &'a Value {
        match self.descriptions.contains(name) {
            true => previous_within(name, value),
            false => value,
        }
    }

    fn is_value(&self, value: &Value) -> bool {
        !is_blank(value) || self.zeros.contains(value)
    }

    /// The value that an update expects; null is an absent key.
    fn expected(&self, call: &Event, end: Option<&Event>) -> Option<Value> {
        let mut flags = self.told(Clause::IfAbsent, call, end);
        let is_named = [Some(call), end]
            .into_iter()
            .flatten()
            .any(|it| field(it, PUT_IF_ABSENT).is_some());
        if writes(&call.f)
            && (is_named || flags.any(|it| Role::Told(Clause::IfAbsent).says_if_absent(it)))
        {
            return Some(Value::Null);
        }
        self.told(Clause::Expected, call, end)
            .find(|it| self.is_value(it))
            .cloned()
    }

    fn has_other_condition(&self, call: &Event, end: Option<&Event>) -> bool {
        let values = self
            .other_conditions
            .iter()
            .filter_map(|name| field(call, name).or_else(|| field(end?, name)));
        values
            .into_iter()
            .any(|it| Role::OtherCondition.condition(it).is_some())
    }

    /// Whether a conditional update with this answer took effect; `None` if that is unknown.
    fn took_effect(&self, answer: Option<Value>, expected: Option<&Value>) -> Option<bool> {
        let Some(answer) = answer else {
            return Some(!self.silence_refuses[1]);
        };
        match (yes_or_no(&answer), expected) {
            (Some(truth), _) => Some(truth),
            _ if self.are_bits && truth(&answer).is_some() => truth(&answer),
            (None, Some(expected)) if self.tell_found => Some(answer == *expected),
            // Any other answer, such as a revision, comes with a success.
            _ => (!denies(&answer)).then_some(true),
        }
    }

    /// Says whether a conditional update matched.
    fn conclude(&self, call: &Event, end: &mut Event, expected: &Value) {
        let is_refused = end.kind == Kind::Fail && end.result == Some(Value::Bool(false));
        let answer = reply(call, end, &self.answers);
        end.swapped = match end.kind {
            // Go's `LoadOrStore` answers with the same value whether it stored or found it.
            Kind::Ok if self.echoes_on_success && answer == call.value => None,
            Kind::Ok => self.took_effect(answer.clone(), Some(expected)),
            _ => is_refused.then_some(false),
        };
        match end.swapped {
            Some(swapped) => {
                let is_found = |it: &Value| !swapped && self.tell_found && yes_or_no(it).is_none();
                (end.kind, end.actual) = (Kind::Ok, end.actual.take().or(answer.filter(is_found)));
            }
            None if end.kind == Kind::Ok => end.kind = Kind::Info,
            None => {}
        }
    }

    /// A completed update that tells what it replaced has compared with that, and matched.
    fn replace(&self, call: &mut Event, end: &mut Event) {
        let is_value = |it: &mut Value| {
            self.removals_tell_values && removes(&call.f) && matches!(it, Value::Int(_))
        };
        let removed = end
            .value
            .take_if(is_value)
            .or_else(|| end.result.take_if(is_value));
        let is_named = field(call, GET_AND_SET)
            .or(field(end, GET_AND_SET))
            .is_some();
        let previous = match is_named {
            true => {
                let in_value = end
                    .value
                    .as_ref()
                    .filter(|it| Some(*it) != call.value.as_ref());
                let told = field(call, &self.answers)
                    .or(field(end, &self.answers))
                    .or(in_value);
                // A completion that repeats its argument may have replaced anything.
                told.cloned().or(end.value.is_none().then_some(Value::Null))
            }
            false => {
                let told = removed
                    .or_else(|| self.told(Clause::Previous, call, Some(end)).next().cloned());
                told.or_else(|| self.tell_previous.contains(&call.f).then_some(Value::Null))
            }
        };
        match previous {
            Some(Value::Null) if removes(&call.f) => {
                let found_nothing = end.value.is_none().then_some(Value::Bool(false));
                end.result = end.result.take().or(found_nothing);
            }
            Some(previous)
                if previous == Value::Null
                    || (self.is_value(&previous) && !is_plain_ack(&previous)) =>
            {
                end.swapped = Some(true);
                compare(call, Some(end), previous);
            }
            _ => {}
        }
    }

    /// The answer that a completed update has in a field of its own.
    fn answer(&self, call: &Event, end: &Event) -> Option<Value> {
        let is_open =
            end.kind == Kind::Ok && end.result.is_none() && end.value != Some(Value::Bool(false));
        let told = self
            .told(Clause::Answer, call, Some(end))
            .next()
            .filter(|_| is_open)?;
        match &call.f {
            f if removes(f) || self.model == Some(Model::Set) => truth(told).map(Value::Bool),
            Function::Append | Function::Send => Some(told.clone()),
            f => (adds(f) || *f == Function::Acquire).then(|| told.clone()),
        }
    }
}

/// Makes an update the compare-and-set of what it expects. A `remove` writes null.
fn compare(call: &mut Event, end: Option<&mut Event>, expected: Value) {
    let new = call.value.take().filter(|_| writes(&call.f));
    (call.f, call.value) = (
        Function::Cas,
        Some(Value::list([expected, new.unwrap_or_default()])),
    );
    if let Some(end) = end {
        (end.f, end.value, end.result) = (Function::Cas, None, None);
    }
}

/// Reads a word or a truth value as yes or no. Numbers depend on their file.
pub(in crate::conventions) fn yes_or_no(answer: &Value) -> Option<bool> {
    match answer {
        Value::Bool(truth) => Some(*truth),
        Value::Str(word) if word.is_empty() => None,
        Value::Str(_) if is_plain_ack(answer) => Some(true),
        Value::Str(word) => looks_like_refusal(word).then_some(false),
        _ => None,
    }
}

/// The value that an event has in a field without a part.
pub(in crate::conventions) fn field<'a>(event: &'a Event, name: &str) -> Option<&'a Value> {
    let mut extra = event.extra.iter().flatten();
    extra.find(|it| *it.0 == *name).map(|it| &it.1)
}

/// The answer to a conditional update, in whichever field it is.
pub(in crate::conventions) fn reply(call: &Event, end: &Event, answers: &str) -> Option<Value> {
    let is_flag = |it: &&Value| match it {
        Value::List(pair) if pair.len() == 2 => false,
        it => truth(it).is_some() && Some(*it) != call.value.as_ref(),
    };
    let in_value = || end.value.as_ref().filter(is_flag);
    let told = field(end, answers)
        .or(field(call, answers))
        .or(end.result.as_ref())
        .or_else(in_value);
    let told =
        told.filter(|it| **it != Value::Null && !matches!(it, Value::Str(it) if it.is_empty()));
    end.swapped.map(Value::Bool).or_else(|| told.cloned())
}

//! Arguments that the client chose: the call has none, and its completion tells it.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;
use testimony_core::{Contents, Event, Function, Kind, Model, Shape, Takes, Value};

use crate::interpret::packed::Pair;

/// The placeholder for an argument that the file does not record and no answer shows.
const NOT_TOLD: &str = "(not told)";

/// The functions whose calls leave their argument to the client.
///
/// A call that timed out may have taken effect with any value. It is given a value that was seen
/// and that no other call explains, if there is one. A pass under this guess is sound. A violation
/// might disappear under another guess, so a warning names those calls.
pub(super) struct MissingArguments {
    model: Model,
    functions: FxHashMap<Function, ArgumentCounts>,
    open: Vec<UnknownArgument>,
    guesses: FxHashMap<u32, Value>,
}

/// How many calls of one function lack their argument.
#[derive(Default)]
struct ArgumentCounts {
    calls: u64,
    lacking: u64,
    /// Whether any completion supplies the argument that its call lacks.
    is_supplied: bool,
}

/// A call that lacks its argument and may have taken effect.
struct UnknownArgument {
    number: u32,
    f: Function,
    key: Option<Value>,
    line: u32,
}

impl MissingArguments {
    pub(super) fn new(model: Model) -> Self {
        MissingArguments {
            model,
            functions: FxHashMap::default(),
            open: Vec::new(),
            guesses: FxHashMap::default(),
        }
    }

    pub(super) fn observe(&mut self, number: u32, pair: &Pair) {
        let (Some((call, end)), Some(placed)) = (pair.of_client(), &pair.call) else {
            return;
        };
        let counts = self.functions.entry(call.f.clone()).or_default();
        counts.calls += 1;
        if !lacks_argument(call, self.model) {
            return;
        }
        counts.lacking += 1;
        if learnt(end).is_some() {
            counts.is_supplied = true;
        } else if end.is_none_or(|end| end.kind == Kind::Info) {
            self.open.push(UnknownArgument {
                number,
                f: call.f.clone(),
                key: call.key.clone(),
                line: placed.line,
            });
        }
    }

    /// Whether the client chooses this function's argument. If only some calls have null and no
    /// completion supplies a value, null is a real argument.
    fn is_chosen(&self, f: &Function) -> bool {
        let counts = self.functions.get(f);
        counts.is_some_and(|counts| counts.is_supplied || counts.calls == counts.lacking)
    }

    /// The numbers of the operations that may have taken effect with an unknown argument.
    pub(super) fn unrecorded_arguments(&self) -> Vec<u32> {
        let open = self.open.iter().filter(|call| self.is_chosen(&call.f));
        open.map(|call| call.number).collect()
    }

    /// Guesses each unknown argument: a value seen after the call, which no other call explains.
    pub(super) fn guess(&mut self, seen: Seen) {
        let mut orphans: FxHashMap<Option<Value>, Vec<Sighting>> = FxHashMap::default();
        for ((key, _), first) in seen.0 {
            orphans.entry(key).or_default().extend(first);
        }
        let in_order = |(key, mut values): (_, Vec<_>)| {
            values.sort();
            (key, VecDeque::from(values))
        };
        let mut orphans: FxHashMap<_, _> = orphans.into_iter().map(in_order).collect();
        for UnknownArgument {
            number,
            f,
            key,
            line,
        } in &self.open
        {
            if !self.is_chosen(f) {
                continue;
            }
            let Some(of_key) = orphans.get_mut(key) else {
                continue;
            };
            // A call cannot have written a value that was seen before it.
            while of_key.pop_front_if(|seen| seen.line < *line).is_some() {}
            let guess = of_key.pop_front().map(|seen| (*number, seen.value));
            self.guesses.extend(guess);
        }
    }

    /// Gives a call without an argument that of its completion, or else the guess.
    pub(super) fn complete(&self, number: u32, call: &mut Event, end: Option<&Event>) {
        if !lacks_argument(call, self.model) || !self.is_chosen(&call.f) {
            return;
        }
        if let Some(value) = learnt(end) {
            call.value = Some(value);
        } else if end.is_none_or(|end| end.kind != Kind::Ok) {
            let guess = self.guesses.get(&number).cloned();
            let value = guess.unwrap_or_else(|| Value::str(NOT_TOLD));
            call.value = Some(any_argument(self.model, &call.f, value));
        }
    }
}

/// Where each value of each key was first seen in an answer; `None` if it is a call's argument.
#[derive(Default)]
pub(super) struct Seen(FxHashMap<(Option<Value>, Value), Option<Sighting>>);

/// A line, and a value as it is spelt there.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Sighting {
    line: u32,
    value: Value,
}

impl Seen {
    /// Notes the line on which each value first appears in an answer, and rules out values that a
    /// call has as its argument.
    pub(super) fn observe(&mut self, pair: &Pair) {
        let Some((call, _)) = pair.of_client() else {
            return;
        };
        for value in parts(call) {
            self.0.insert((call.key.clone(), value.canonical()), None);
        }
        let Some(end) = pair.end.as_ref().filter(|end| end.event.kind == Kind::Ok) else {
            return;
        };
        for value in parts(&end.event) {
            let first = self.0.entry((call.key.clone(), value.canonical()));
            if let Some(Sighting { line, .. }) = first.or_insert(Some(Sighting {
                line: end.line,
                value,
            })) {
                *line = end.line.min(*line);
            }
        }
    }
}

pub(super) fn needs_argument(f: &Function, model: Model) -> bool {
    let f = model.function(f);
    f.is_some_and(|f| matches!(model.takes(&f), Takes::Needed(_)))
}

fn lacks_argument(call: &Event, model: Model) -> bool {
    matches!(call.value, None | Some(Value::Null)) && needs_argument(&call.f, model)
}

/// A call's argument according to its completion.
fn learnt(end: Option<&Event>) -> Option<Value> {
    let value = end?.value.clone();
    value.filter(|value| !matches!(value, Value::Null | Value::Bool(_)))
}

/// The elements of an event's value if that is a list, or else the value itself.
fn parts(event: &Event) -> Vec<Value> {
    match &event.value {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::List(parts)) => parts.to_vec(),
        Some(value) => vec![value.clone()],
    }
}

/// Makes an argument of the shape that the function takes, using `value` if it fits.
fn any_argument(model: Model, f: &Function, value: Value) -> Value {
    match (model.contents(), model.takes(f)) {
        (_, Takes::Needed(Shape::Pair)) => Value::list([Value::str(NOT_TOLD), value]),
        (contents, Takes::Needed(shape)) if contents.has_elements() => shape.like(value),
        (Contents::Number, _) => Value::Int(0),
        (_, Takes::Needed(Shape::Text)) => Value::str(""),
        _ => value,
    }
}

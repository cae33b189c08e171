//! Leaving out elements: a set, a queue or a log without some of its elements.
//!
//! What is done to one element of a set, a queue or a log takes no notice of the others, but for
//! their order. Take an order of a history and drop from it every operation on some elements, and
//! these elements from all that was read: a set stays right element by element, a queue still gives
//! what it was given in that order, a log that was read is still the log. So whatever explains a
//! history explains it without these elements. An unknown dequeue that took one is dropped with it.
//! Offsets in a log count without the elements that are gone: where one stands that is gone, if an
//! answer tells, it stands there in every order. Where no answer tells, offsets are left out.
//!
//! What a queue or a log starts with cannot be left out. What a set starts with can be left there
//! for good instead: every operation on it is dropped, and every read has it.

mod suspects;
#[cfg(test)]
mod tests;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::{Answer, Call, Function, Model as Kind, Operation, Outcome, Value};

use crate::sorting::Sorting;
use crate::spec::decode::canonical;
pub(crate) use suspects::suspects;

/// What the notes of a counterexample say of an operation that is told without some elements: its
/// answer names the others only, and its offset counts without them.
pub const ELIDED: &str = "elements that play no part are left out of its answer, or in it if the set started with them, \
    and offsets count without them";

/// The elements that can be left out, in the order in which they appear.
pub(crate) fn elements(
    kind: Kind,
    initial: &Value,
    operations: &[Operation<Call, Answer>],
) -> Vec<Value> {
    if !matches!(kind, Kind::Set | Kind::Queue | Kind::Log) {
        return Vec::new();
    }
    let mut elements = Elements::beginning_with(kind, from_start(initial));
    for operation in operations {
        if let (true, Some(element)) = (is_about_one(&operation.input.f), &operation.input.value) {
            elements.find(element);
        }
        match read_value(operation) {
            Some(Value::List(read)) if operation.input.f == Function::Read => {
                elements.find_all(read);
            }
            Some(element) if operation.input.f == Function::Dequeue => elements.find(element),
            _ => {}
        }
    }
    let mut elements = elements.found;
    elements.retain(|element| *element != Value::Null);
    if kind == Kind::Log {
        // Together, those that can be left out while offsets are kept.
        let placed: FxHashSet<Value> = operations.iter().flat_map(told).map(|it| it.0).collect();
        elements.order_by_key(|element| !placed.contains(element));
    }
    elements
}

fn from_start(initial: &Value) -> &[Value] {
    match initial {
        Value::List(elements) => elements,
        _ => &[],
    }
}

/// Elements as they are found, each once.
struct Elements {
    /// Those that are there from the start.
    from_start: FxHashSet<Value>,
    /// Of these, the ones that nothing was found about yet. What a set starts with is found when
    /// somebody has to do with it, or misses it.
    quiet: FxHashSet<Value>,
    seen: FxHashSet<Value>,
    found: Vec<Value>,
}

impl Elements {
    fn beginning_with(kind: Kind, start: &[Value]) -> Self {
        let from_start: FxHashSet<Value> = start.iter().map(canonical).collect();
        let (quiet, seen) = match kind {
            Kind::Set => (from_start.clone(), FxHashSet::default()),
            _ => (FxHashSet::default(), from_start.clone()),
        };
        Elements {
            from_start,
            quiet,
            seen,
            found: Vec::new(),
        }
    }

    fn find(&mut self, element: &Value) {
        let element = canonical(element);
        if self.seen.insert(element.clone()) {
            self.quiet.remove(&element);
            self.found.push(element);
        }
    }

    fn find_all(&mut self, read: &[Value]) {
        let mut missing = self.quiet.clone();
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

/// The operations without those elements, on an object that starts as `initial`.
pub(crate) fn without(
    kind: Kind,
    initial: &Value,
    operations: &[Operation<Call, Answer>],
    gone: &FxHashSet<Value>,
) -> (Vec<Operation<Call, Answer>>, Vec<bool>) {
    let offsets = Offsets::without(operations, gone);
    let mut stay: Vec<Value> = Vec::new();
    if kind == Kind::Set {
        stay.extend(from_start(initial).iter().map(canonical));
        stay.retain(|element| gone.contains(element));
    }
    let mut left = operations.to_vec();
    let keep = left
        .iter_mut()
        .map(|operation| {
            let call = &operation.input;
            let is_gone = |value: &Value| gone.contains(&canonical(value));
            if is_about_one(&call.f) && call.value.as_ref().is_some_and(is_gone) {
                return false;
            }
            if call.f == Function::Dequeue && read_value(operation).is_some_and(is_gone) {
                return false;
            }
            let Outcome::Completed(answer) = &mut operation.outcome else {
                return true;
            };
            if kind == Kind::Log && !offsets.shift(&mut operation.input, answer, is_gone) {
                return false;
            }
            if let Some(Value::List(read)) = &answer.value {
                let rest = read.iter().filter(|element| !is_gone(element));
                answer.value = Some(Value::list(rest.chain(&stay).cloned()));
            }
            true
        })
        .collect();
    (left, keep)
}

/// The places of those elements of a log that are gone.
struct Offsets(Option<Vec<u64>>);

impl Offsets {
    /// Nothing if one of them is nowhere told.
    fn without(operations: &[Operation<Call, Answer>], gone: &FxHashSet<Value>) -> Self {
        let mut places: FxHashMap<Value, u64> = FxHashMap::default();
        let mut appended: FxHashSet<Value> = FxHashSet::default();
        for operation in operations {
            let call = &operation.input;
            if call.f == Function::Append
                && let Some(element) = &call.value
                && !appended.insert(canonical(element))
                && gone.contains(&canonical(element))
            {
                return Offsets(None);
            }
            for (element, place) in told(operation) {
                places.entry(element).or_insert(place);
            }
        }
        let places: Option<Vec<u64>> = gone.iter().map(|it| places.get(it).copied()).collect();
        Offsets(places.map(|mut places| {
            places.sort_unstable();
            places
        }))
    }

    /// The offset of an element that is left.
    fn of(&self, offset: u64) -> Option<u64> {
        let places = self.0.as_ref()?;
        let before = places.partition_point(|&place| place < offset);
        offset.checked_sub(before as u64)
    }

    /// Takes an operation to what is left. Not if it is to be left out as well.
    fn shift(&self, call: &mut Call, answer: &mut Answer, gone: impl Fn(&Value) -> bool) -> bool {
        if call.f == Function::Append {
            let offset = answer.result.as_ref().and_then(whole);
            answer.result = offset.and_then(|offset| self.of(offset)).and_then(value);
            return true;
        }
        let Some(asked) = call.value.as_ref().and_then(whole) else {
            return true;
        };
        let there = answer
            .result
            .as_ref()
            .is_some_and(|it| *it != Value::Null && !gone(it));
        call.value = self.of(asked).filter(|_| there).and_then(value);
        call.value.is_some()
    }
}

/// The elements of a log whose places an answer tells.
fn told(operation: &Operation<Call, Answer>) -> Vec<(Value, u64)> {
    let (call, Outcome::Completed(answer)) = (&operation.input, &operation.outcome) else {
        return Vec::new();
    };
    match (&call.f, &call.value, &answer.value) {
        (Function::Append, Some(element), _) => {
            let offset = answer.result.as_ref().and_then(whole);
            offset
                .map(|offset| (canonical(element), offset))
                .into_iter()
                .collect()
        }
        (Function::Read, None, Some(Value::List(read))) => {
            read.iter().map(canonical).zip(0..).collect()
        }
        _ => Vec::new(),
    }
}

fn whole(value: &Value) -> Option<u64> {
    match value {
        Value::Int(number) => u64::try_from(*number).ok(),
        _ => None,
    }
}

fn value(offset: u64) -> Option<Value> {
    i64::try_from(offset).ok().map(Value::Int)
}

fn is_about_one(f: &Function) -> bool {
    matches!(
        f,
        Function::Add
            | Function::Remove
            | Function::Contains
            | Function::Enqueue
            | Function::Append
    )
}

fn read_value(operation: &Operation<Call, Answer>) -> Option<&Value> {
    match &operation.outcome {
        Outcome::Completed(answer) => answer.value.as_ref(),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

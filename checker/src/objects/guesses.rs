//! What an object may have been before its first recorded operation.
//!
//! Of a register, a map's key or a counter these are all values that matter. Sets, queues and logs
//! grow: there an element counts as having been there at first only if somebody saw it before
//! anybody called to put it there. Or else each element that came out of turn would have an excuse.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};

use testimony_history::{
    Answer, Call, Function, Model, Operation, Outcome, Position, RecordedHistory, Value,
};

use crate::sorting::Sorting;

type Op = Operation<Call, Answer>;

/// More first values than these are not tried.
const MOST: usize = 64;

/// Stands for a value that was there at first, and that no answer tells.
const SOMETHING: &str = "(unknown)";

/// The same where it was incremented, so that it has to be a number.
const SOME_NUMBER: i64 = 1 << 40;

/// The values that may explain what nothing does not.
#[derive(Debug, Default)]
pub(crate) struct Guesses {
    /// The likeliest first.
    pub(crate) values: Vec<Value>,
    /// Whether no other value would explain what none of these does.
    pub(crate) are_all: bool,
    /// Whether somebody saw that there was nothing at first.
    pub(crate) was_empty: bool,
}

impl Guesses {
    /// What an object with these operations may have started as.
    pub(crate) fn of(model: Model, history: &RecordedHistory) -> Self {
        let happened = |op: &&Op| !matches!(op.outcome, Outcome::Failed);
        let mut operations: Vec<&Op> = history.operations().iter().filter(happened).collect();
        operations.order_by(|op| op.returned.unwrap_or(Position::MAX));
        match model {
            Model::Register | Model::CasRegister | Model::Kv => cell(&operations),
            Model::Counter => counter(&operations),
            Model::Set => set(&operations),
            Model::Queue => queue(&operations),
            Model::Log => log(&operations),
            Model::Mutex => Guesses::all([]),
        }
    }

    fn all(values: impl IntoIterator<Item = Value>) -> Self {
        let mut seen = HashSet::new();
        let distinct = values
            .into_iter()
            .filter(|value| seen.insert(value.clone()));
        let mut values: Vec<Value> = distinct.take(MOST + 1).collect();
        let are_all = values.len() <= MOST;
        values.truncate(MOST);
        Guesses {
            values,
            are_all,
            was_empty: false,
        }
    }
}

fn answer(op: &Op) -> Option<&Answer> {
    match &op.outcome {
        Outcome::Completed(answer) => Some(answer),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

/// A register, or a key of a map. Once an operation has told what was there, or surely changed it,
/// the first value is told or gone: it is among what operations called before that have told.
fn cell(operations: &[&Op]) -> Guesses {
    let tells = |op: &Op| told_of_cell(op).is_some() || changes_cell(op);
    let end = operations
        .iter()
        .find(|op| answer(op).is_some() && tells(op));
    let end = end.and_then(|op| op.returned).unwrap_or(Position::MAX);
    let early = || operations.iter().filter(|op| op.called <= end);
    let appended: BTreeSet<&str> = early().filter_map(|op| appended(op)).collect();
    let told: Vec<Value> = early().filter_map(|op| told_of_cell(op)).collect();
    let added = sums(early().filter_map(|op| added(op)));
    let numbers: Vec<Value> = told
        .iter()
        .filter_map(|value| match value {
            Value::Int(number) => Some(number),
            _ => None,
        })
        .flat_map(|number| added.iter().map(|sum| number.saturating_sub(*sum)))
        .map(Value::Int)
        .collect();
    let something = (added.len() > 1).then_some(Value::Int(SOME_NUMBER));
    let something = [Value::str(SOMETHING)].into_iter().chain(something);
    let texts = before_appends(told, &appended).into_iter();
    let empty = |op: &&&Op| {
        let seen = answer(op).and_then(|answer| answer.value.as_ref());
        op.input.f == Function::Read && seen == Some(&Value::Null)
    };
    Guesses {
        was_empty: early().any(|op| empty(&op)),
        ..Guesses::all(texts.chain(numbers).chain(something))
    }
}

/// What some of these numbers may add up to; more than [`MOST`] if it may be too much.
fn sums(numbers: impl Iterator<Item = i64>) -> BTreeSet<i64> {
    let mut sums = BTreeSet::from([0]);
    for number in numbers {
        let with: Vec<i64> = sums
            .iter()
            .map(|sum: &i64| sum.saturating_add(number))
            .collect();
        sums.extend(with);
        if sums.len() > MOST {
            break;
        }
    }
    sums
}

/// What an operation says was there when it took effect.
fn told_of_cell(op: &Op) -> Option<Value> {
    let answer = answer(op)?;
    match (&op.input.f, &op.input.value) {
        (Function::Read, _) => answer.value.clone().filter(|value| *value != Value::Null),
        (Function::Cas, Some(Value::List(pair))) if answer.swapped == Some(true) => {
            pair.first().cloned()
        }
        (Function::Cas, _) => answer.actual.clone(),
        (Function::Add, _) => match &answer.result {
            Some(Value::Int(sum)) => Some(Value::Int(sum.checked_sub(added(op)?)?)),
            _ => None,
        },
        _ => None,
    }
}

fn changes_cell(op: &Op) -> bool {
    matches!(op.input.f, Function::Write | Function::Remove)
}

fn appended(op: &Op) -> Option<&str> {
    match &op.input.value {
        Some(Value::Str(text)) if op.input.f == Function::Append => Some(text),
        _ => None,
    }
}

/// What a text was before some of the appended ones were put behind it.
fn before_appends(told: Vec<Value>, appended: &BTreeSet<&str>) -> Vec<Value> {
    let mut open: VecDeque<Value> = told.into();
    let mut all = Vec::new();
    while let Some(value) = open.pop_front() {
        if let Value::Str(text) = &value
            && all.len() + open.len() <= MOST
        {
            let shorter = appended.iter().filter(|end| !end.is_empty());
            let shorter = shorter.filter_map(|end| text.strip_suffix(end));
            open.extend(shorter.map(Value::str));
        }
        all.push(value);
    }
    all
}

/// The first number that is told is the initial one, what was added before, and some of what was
/// being added.
fn counter(operations: &[&Op]) -> Guesses {
    let told = |op: &&&Op| told_of_counter(op).is_some();
    let Some(first) = operations.iter().find(told) else {
        return Guesses::all([]);
    };
    let (Some(number), Some(end)) = (told_of_counter(first), first.returned) else {
        return Guesses::all([]);
    };
    let mut sums = BTreeSet::from([0_i64]);
    for op in operations {
        let Some(added) = added(op).filter(|_| op.called <= end && op.call != first.call) else {
            continue;
        };
        let surely = op.returned.is_some_and(|returned| returned < first.called);
        let with = sums.iter().map(|sum| sum.saturating_add(added));
        let with: BTreeSet<i64> = with.collect();
        if surely {
            sums = with;
        } else {
            sums.extend(with);
        }
        if sums.len() > MOST {
            break;
        }
    }
    Guesses::all(
        sums.iter()
            .map(|sum| Value::Int(number.saturating_sub(*sum))),
    )
}

/// The number that was there when an operation took effect.
fn told_of_counter(op: &Op) -> Option<i64> {
    let answer = answer(op)?;
    match (&answer.value, &answer.result) {
        (Some(Value::Int(read)), _) if op.input.f == Function::Read => Some(*read),
        (_, Some(Value::Int(balance))) => balance.checked_sub(added(op)?),
        _ => None,
    }
}

fn added(op: &Op) -> Option<i64> {
    match (&op.input.f, &op.input.value) {
        (Function::Add, Some(Value::Int(number))) => Some(*number),
        _ => None,
    }
}

/// When something was first called with a value, and when such a call first returned.
#[derive(Clone, Copy)]
struct Makers {
    called: Position,
    returned: Position,
}

/// The first calls of a function, by their values. O(n).
fn makers<'a>(operations: &[&'a Op], f: &Function) -> HashMap<&'a Value, Makers> {
    let mut makers: HashMap<&Value, Makers> = HashMap::new();
    for op in operations.iter().filter(|op| op.input.f == *f) {
        let Some(value) = &op.input.value else {
            continue;
        };
        let (called, returned) = (op.called, op.returned.unwrap_or(Position::MAX));
        let first = makers.entry(value).or_insert(Makers { called, returned });
        first.called = first.called.min(called);
        first.returned = first.returned.min(returned);
    }
    makers
}

/// An element was there at first if it was seen before any call that adds it.
fn set(operations: &[&Op]) -> Guesses {
    let makers = makers(operations, &Function::Add);
    let mut surely = BTreeSet::new();
    let mut perhaps = BTreeSet::new();
    for op in operations {
        let Some(end) = op.returned else { continue };
        for element in seen_in_set(op) {
            match makers.get(element) {
                // One that was told to be there already by its own addition.
                Some(first) if first.called == op.called => surely.insert(element),
                Some(first) if first.returned < op.called => false,
                Some(first) if first.called <= end => perhaps.insert(element),
                _ => surely.insert(element),
            };
        }
    }
    perhaps.retain(|element| !surely.contains(element));
    let are_all = surely.is_empty() || perhaps.is_empty();
    if surely.is_empty() {
        return Guesses::all([]);
    }
    let both: Vec<Value> = surely.union(&perhaps).copied().cloned().collect();
    let guesses = Guesses::all([Value::list(surely.into_iter().cloned()), Value::list(both)]);
    Guesses { are_all, ..guesses }
}

fn seen_in_set(op: &Op) -> &[Value] {
    let Some(answer) = answer(op) else {
        return &[];
    };
    let was_there = match op.input.f {
        Function::Contains | Function::Remove => answer.result == Some(Value::Bool(true)),
        Function::Add => answer.result == Some(Value::Bool(false)),
        Function::Read => {
            return match &answer.value {
                Some(Value::List(elements)) => elements,
                _ => &[],
            };
        }
        _ => false,
    };
    let element = op.input.value.as_slice();
    if was_there { element } else { &[] }
}

/// What was dequeued before anybody called to enqueue it, in the order of the calls.
fn queue(operations: &[&Op]) -> Guesses {
    let makers = makers(operations, &Function::Enqueue);
    let mut first: Vec<&Op> = Vec::new();
    for op in operations
        .iter()
        .filter(|op| op.input.f == Function::Dequeue)
    {
        let value = answer(op).and_then(|answer| answer.value.as_ref());
        let Some(value) = value.filter(|value| **value != Value::Null) else {
            continue;
        };
        let enqueued = makers.get(value).map(|first| first.called);
        if enqueued.is_none_or(|called| Some(called) > op.returned) {
            first.push(op);
        }
    }
    first.order_by(|op| op.called);
    let in_turn = |pair: &[&Op]| pair[0].returned.is_some_and(|end| end < pair[1].called);
    if first.is_empty() {
        return Guesses::all([]);
    }
    // Where something was left over, so may have been what was enqueued once more.
    let are_all = makers.is_empty() && first.windows(2).all(in_turn);
    let values = first.iter().filter_map(|op| answer(op)?.value.clone());
    let guesses = Guesses::all([Value::list(values)]);
    Guesses { are_all, ..guesses }
}

/// The elements before the first that somebody appended.
fn log(operations: &[&Op]) -> Guesses {
    let read = operations.iter().find_map(|op| match &answer(op)?.value {
        Some(Value::List(elements)) if op.input.f == Function::Read => Some((op, elements)),
        _ => None,
    });
    let offsets = operations
        .iter()
        .filter_map(|op| answer(op)?.result.clone());
    // The first of all offsets is that of an empty log.
    let by_offset = offsets.min().is_some_and(|least| least != Value::Int(0));
    let Some((read, elements)) = read else {
        return Guesses {
            are_all: !by_offset,
            ..Guesses::all([])
        };
    };
    let calls = operations
        .iter()
        .filter(|op| op.input.f == Function::Append);
    let early = calls.filter(|op| Some(op.called) <= read.returned);
    let appended: HashSet<&Value> = early.filter_map(|op| op.input.value.as_ref()).collect();
    let least = elements
        .iter()
        .rposition(|element| !appended.contains(element));
    let Some(last) = least else {
        return Guesses {
            are_all: !by_offset,
            ..Guesses::all([])
        };
    };
    let least = last + 1;
    let starts = (least..=elements.len()).map(|end| Value::list(elements[..end].iter().cloned()));
    let guesses = Guesses::all(starts);
    Guesses {
        are_all: guesses.are_all && !by_offset,
        ..guesses
    }
}

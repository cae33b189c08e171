//! The stale answers of logs, sets and counters, found by brute force.

use testimony_history::{Answer, Call, Function, Operation, Outcome, RecordedHistory};
use testimony_history::{Model, Value};

use crate::ranked::ranked;

pub(crate) type Op = Operation<Call, Answer>;

pub(crate) fn completed(op: &Op) -> Option<&Answer> {
    match &op.outcome {
        Outcome::Completed(answer) => Some(answer),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

/// When it was called, and when it ended.
pub(crate) fn span(op: &Op) -> (u64, Option<u64>) {
    let time =
        |origin: testimony_history::Origin| origin.time.expect("simulated events have times");
    (time(op.call), completed(op).and(op.end.map(time)))
}

fn ended(op: &Op) -> Option<u64> {
    let (_, end) = span(op);
    end
}

fn is_update(op: &Op) -> bool {
    let changed_nothing =
        completed(op).is_some_and(|answer| answer.result == Some(Value::Bool(false)));
    matches!(
        op.input.f,
        Function::Add | Function::Append | Function::Remove
    ) && !changed_nothing
}

fn elements(value: &Value) -> Vec<Value> {
    match value {
        Value::List(elements) => elements.to_vec(),
        _ => Vec::new(),
    }
}

fn int(value: &Value) -> i64 {
    match value {
        Value::Int(number) => *number,
        _ => 0,
    }
}

/// The history with every read called `delta` earlier. An update that tells what it found becomes a
/// read and an update if they are to be split.
pub(crate) fn with_earlier_reads(
    model: Model,
    history: &RecordedHistory,
    delta: u64,
    split: bool,
) -> RecordedHistory {
    let mut moved: Vec<(i64, i64, Op)> = Vec::new();
    for op in history.operations() {
        let (start, end) = span(op);
        let time = |time: u64| i64::try_from(time).expect("simulated histories are short");
        let start = time(start);
        let end = end.map_or(i64::MAX, time);
        let earlier = start.saturating_sub(time(delta));
        let is_read = completed(op).is_some() && !is_update(op);
        moved.push((if is_read { earlier } else { start }, end, op.clone()));
        if let (false, true, Some(found)) = (is_read, split, found(model, op)) {
            let untold = Outcome::Completed(Answer::default());
            let (_, _, update) = moved.last_mut().expect("it was pushed");
            update.outcome = untold;
            moved.push((earlier, end, found));
        }
    }
    ranked(moved)
}

/// The read implied by an update that returns the state it found.
fn found(model: Model, op: &Op) -> Option<Op> {
    let result = completed(op)?.result.clone()?;
    let (f, value, answer) = match model {
        Model::Log => (Function::Read, Some(result), (None, None)),
        Model::Set => {
            let was = result == Value::Bool(op.input.f == Function::Remove);
            (
                Function::Contains,
                op.input.value.clone(),
                (None, Some(Value::Bool(was))),
            )
        }
        _ => {
            let before = int(&result) - int(op.input.value.as_ref()?);
            (Function::Read, None, (Some(Value::Int(before)), None))
        }
    };
    let (value_told, result_told) = answer;
    let key = op.input.key.clone();
    Some(Operation {
        input: Call { f, key, value },
        outcome: Outcome::Completed(Answer {
            value: value_told,
            result: result_told.or((model == Model::Log).then_some(Value::Null)),
            ..Answer::default()
        }),
        ..op.clone()
    })
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StaleAnswer {
    /// The index of the invocation.
    pub(crate) operation: u64,
    pub(crate) lag: u64,
    /// How many elements or adds the answer lacks.
    pub(crate) missing: u64,
}

/// Finds the stale answers by brute force. Every element must be added once and never removed, and
/// every amount must be positive.
pub(crate) fn stale(model: Model, initial: &Value, history: &RecordedHistory) -> Vec<StaleAnswer> {
    let all: Vec<&Op> = history.operations().iter().collect();
    let all: Vec<&Op> = all
        .into_iter()
        .filter(|op| op.outcome != Outcome::Failed)
        .collect();
    let mut stale = Vec::new();
    for &read in all.iter().filter(|op| completed(op).is_some()) {
        let (called, _) = span(read);
        let mut since: Vec<u64> = match model {
            Model::Counter => lacking_amounts(&all, read, int(initial)),
            _ => {
                let updates = all.iter().filter(|op| is_update(op));
                let arrivals: Vec<(u64, &Value)> = updates
                    .filter_map(|put| {
                        let element = put.input.value.as_ref()?;
                        Some((there_since(model, &all, put, element)?, element))
                    })
                    .collect();
                lacking(model, initial, read, arrivals)
            }
        };
        since.retain(|&since| since < called);
        if let Some(&first) = since.iter().min() {
            stale.push(StaleAnswer {
                operation: read.call.index,
                lag: called - first,
                missing: since.len() as u64,
            });
        }
    }
    stale
}

/// Since when an element was surely there: the first end of its update or of a read that saw it.
fn there_since(model: Model, all: &[&Op], put: &Op, element: &Value) -> Option<u64> {
    let (start, own) = span(put);
    let sees = |op: &&&Op| {
        let answer = completed(op).expect("it completed");
        let tells = Some(element) == op.input.value.as_ref();
        match (model, &op.input.f, &answer.result) {
            (Model::Set, Function::Contains, Some(Value::Bool(true)))
            | (Model::Set, Function::Add, Some(Value::Bool(false))) => tells,
            (_, Function::Append | Function::Add | Function::Remove | Function::Contains, _) => {
                false
            }
            (_, _, Some(there)) => there == element,
            _ => answer
                .value
                .as_ref()
                .is_some_and(|list| elements(list).contains(element)),
        }
    };
    let seen = all.iter().filter(|op| completed(op).is_some()).filter(sees);
    let ends = seen.filter_map(|op| ended(op)).filter(|&end| end >= start);
    own.into_iter().chain(ends).min()
}

/// Since when each element that a read lacks had been present.
fn lacking(model: Model, initial: &Value, read: &Op, mut arrivals: Vec<(u64, &Value)>) -> Vec<u64> {
    let answer = completed(read).expect("it completed");
    let offset = match (&read.input.f, &answer.result) {
        (Function::Append, Some(offset)) => Some(int(offset)),
        (Function::Read, Some(Value::Null)) => read.input.value.as_ref().map(int),
        _ => None,
    };
    if model == Model::Log && read.input.f == Function::Read && read.input.value.is_none() {
        let list = elements(&answer.value.clone().unwrap_or_default());
        arrivals.retain(|(_, element)| !list.contains(element));
    } else if let (Model::Log, Some(offset)) = (model, offset) {
        arrivals.sort_unstable();
        let room = usize::try_from(offset).expect("an offset")
            - elements(initial)
                .len()
                .min(usize::try_from(offset).expect("an offset"));
        arrivals.drain(..room.min(arrivals.len()));
    } else if model == Model::Set && read.input.f == Function::Read {
        let list = elements(&answer.value.clone().unwrap_or_default());
        arrivals.retain(|(_, element)| !list.contains(element));
    } else if model == Model::Set
        && completed(read)
            .is_some_and(|answer| answer.result == Some(Value::Bool(read.input.f == Function::Add)))
    {
        arrivals.retain(|(_, element)| read.input.value.as_ref() == Some(element));
    } else {
        arrivals.clear();
    }
    arrivals.into_iter().map(|(since, _)| since).collect()
}

/// When the adds ended that a read's sum lacks, assuming that it has those that ended first.
fn lacking_amounts(all: &[&Op], read: &Op, initial: i64) -> Vec<u64> {
    let answer = completed(read).expect("it completed");
    let amount = |op: &Op| op.input.value.as_ref().map_or(0, int);
    let found = match (&answer.value, &answer.result) {
        (Some(value), _) => int(value),
        (None, Some(sum)) => int(sum) - amount(read),
        (None, None) => return Vec::new(),
    };
    let adds = all.iter().filter(|op| op.input.f == Function::Add);
    let mut ends: Vec<(u64, i64)> = adds
        .filter_map(|op| Some((ended(op)?, amount(op))))
        .collect();
    ends.sort_unstable();
    let mut sum = initial;
    ends.retain(|(_, amount)| {
        sum += amount;
        sum > found
    });
    ends.into_iter().map(|(end, _)| end).collect()
}

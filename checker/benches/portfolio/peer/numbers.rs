//! Counters, mutexes, queues and sets of small numbers.

use std::collections::VecDeque;

use porcupine_rs::Model;
use testimony_history::{Answer, Call, Function, Model as Kind, Value};

use super::Keyed;

/// An object in one word: a count, a holder (0 is none), or a bit for each element.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Word;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Queue;

/// Only updates without an answer may have an unknown outcome here.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Asked {
    Read(i64),
    Add(i64),
    Acquire(i64, bool),
    Release(i64),
    Insert(i64),
    Remove(i64),
    Contains(i64, bool),
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Queued {
    Enqueue(i64),
    Dequeue(Option<i64>),
}

impl Model for Word {
    type State = i64;
    type Op = Keyed<Asked>;
    type Metadata = ();

    fn init() -> i64 {
        0
    }

    fn step(&state: &i64, op: &Keyed<Asked>) -> (bool, i64) {
        match op.asked {
            Asked::Read(count) => (state == count, state),
            Asked::Add(amount) => (true, state + amount),
            Asked::Acquire(process, true) => (state == 0, process + 1),
            Asked::Acquire(_, false) => (state != 0, state),
            Asked::Release(process) => (state == process + 1, 0),
            Asked::Insert(element) => (true, state | 1 << element),
            Asked::Remove(element) => (true, state & !(1 << element)),
            Asked::Contains(element, found) => ((state >> element & 1 == 1) == found, state),
        }
    }
}

impl Model for Queue {
    type State = VecDeque<i64>;
    type Op = Keyed<Queued>;
    type Metadata = ();

    fn init() -> VecDeque<i64> {
        VecDeque::new()
    }

    fn step(state: &VecDeque<i64>, op: &Keyed<Queued>) -> (bool, VecDeque<i64>) {
        let mut next = state.clone();
        match op.asked {
            Queued::Enqueue(value) => next.push_back(value),
            Queued::Dequeue(value) => return (next.pop_front() == value, next),
        }
        (true, next)
    }
}

fn number(value: Option<&Value>) -> Option<i64> {
    match value? {
        Value::Int(number) => Some(*number),
        _ => None,
    }
}

pub(super) fn asked(kind: Kind, process: u64, call: &Call, told: Option<&Answer>) -> Option<Asked> {
    let argument = number(call.value.as_ref());
    let process = process.cast_signed();
    let truth = told.map(|answer| answer.result == Some(Value::Bool(true)));
    Some(match call.f {
        Function::Read => Asked::Read(number(told?.value.as_ref())?),
        Function::Add if kind == Kind::Counter => Asked::Add(argument?),
        Function::Add => Asked::Insert(argument?),
        Function::Remove => Asked::Remove(argument?),
        Function::Contains => Asked::Contains(argument?, truth?),
        Function::Acquire => Asked::Acquire(process, truth?),
        Function::Release => Asked::Release(process),
        _ => return None,
    })
}

pub(super) fn queued(_process: u64, call: &Call, told: Option<&Answer>) -> Option<Queued> {
    Some(match call.f {
        Function::Enqueue => Queued::Enqueue(number(call.value.as_ref())?),
        _ => Queued::Dequeue(number(told?.value.as_ref())),
    })
}

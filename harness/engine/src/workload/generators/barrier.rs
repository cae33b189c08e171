//! Draws the operations of `barrier`: no process passes a barrier before enough have arrived.
//!
//! A barrier is a key with a text. A process that arrives appends its name, reads the text until it
//! names enough processes, and goes to the next barrier. A name that is there twice counts once.
//! The history therefore has only appends and reads of texts, and the model of a map judges it.

use std::collections::{BTreeMap, BTreeSet};

use testimony_core::{Answer, Call, Ending, Function, Value};

use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, keyed};

/// A barrier opens once this many processes have arrived.
const PARTIES: usize = 3;

#[derive(Clone, Debug, Default)]
pub(in crate::workload) struct Barriers {
    at: BTreeMap<ProcessId, Position>,
    /// The keys of the barriers that some process has reached.
    reached: Vec<Value>,
    /// Counts the calls, so that no text is appended twice.
    called: u64,
}

#[derive(Clone, Copy, Debug)]
struct Position {
    /// The process's current barrier: an index into `reached`, or its length for a barrier that no
    /// process has reached yet.
    barrier: usize,
    arrived: bool,
}

impl Generator for Barriers {
    fn next(&mut self, process: ProcessId, _now: Nanos) -> Call {
        self.called += 1;
        let place = self.at.entry(process).or_insert(Position {
            barrier: self.reached.len().saturating_sub(1),
            arrived: false,
        });
        if place.barrier == self.reached.len() {
            self.reached
                .push(Value::str(&format!("b{}", place.barrier + 1)));
        }
        let key = &self.reached[place.barrier];
        if place.arrived {
            return keyed(Function::Read, key, None);
        }
        let name = Value::str(&format!("{process}.{},", self.called));
        keyed(Function::Append, key, Some(name))
    }

    fn final_keys(&self) -> &[Value] {
        &self.reached
    }

    /// After an unknown outcome the process is retired, and another takes its place.
    fn observe(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        let Some(place) = self.at.get_mut(&process) else {
            return;
        };
        match (&call.f, ending) {
            (_, Ending::Info(_)) => drop(self.at.remove(&process)),
            (Function::Append, Ending::Ok(_)) => place.arrived = true,
            (Function::Read, Ending::Ok(answer)) if place.arrived && arrived(answer) >= PARTIES => {
                *place = Position {
                    barrier: place.barrier + 1,
                    arrived: false,
                };
            }
            _ => {}
        }
    }
}

/// How many processes a text names.
fn arrived(answer: &Answer) -> usize {
    let Some(Value::Str(text)) = &answer.value else {
        return 0;
    };
    let entries = text.split(',').filter(|entry| !entry.is_empty());
    let names = entries.map(|entry| entry.split('.').next());
    names.collect::<BTreeSet<_>>().len()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A text per key, and calls made one after the other.
    fn make(texts: &mut BTreeMap<Value, String>, call: &Call) -> Ending {
        let text = texts.entry(call.key.clone().unwrap()).or_default();
        if let Some(Value::Str(name)) = &call.value {
            text.push_str(name);
            return Ending::Ok(Answer::default());
        }
        Ending::Ok(Answer {
            value: Some(Value::str(text)),
            ..Answer::default()
        })
    }

    #[test]
    fn no_process_passes_before_three_have_arrived() {
        let mut barriers = Barriers::default();
        let mut texts = BTreeMap::new();
        let mut step = |process| {
            let process = ProcessId(process);
            let call = barriers.next(process, Nanos::ZERO);
            barriers.observe(process, &call, &make(&mut texts, &call));
            call.key.unwrap()
        };
        for process in [1, 2, 1, 1, 2, 2] {
            assert_eq!(step(process), Value::str("b1"));
        }
        // The third arrives; then all read that, and pass.
        for process in [3, 3, 1, 2] {
            assert_eq!(step(process), Value::str("b1"));
        }
        for process in [1, 2, 3, 4] {
            assert_eq!(step(process), Value::str("b2"));
        }
    }

    #[test]
    fn a_new_process_replaces_one_whose_arrival_is_unknown() {
        let mut barriers = Barriers::default();
        let call = barriers.next(ProcessId(1), Nanos::ZERO);
        barriers.observe(ProcessId(1), &call, &Ending::Info("timeout".into()));
        let again = barriers.next(ProcessId(11), Nanos::ZERO);
        assert_eq!(barriers.final_keys(), [Value::str("b1")]);
        assert_eq!(again.key, call.key);
        assert_eq!(again.value, Some(Value::str("p11.2,")));
    }
}

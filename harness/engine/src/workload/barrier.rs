//! Processes that wait for each other: nobody passes a barrier before enough have arrived.
//!
//! A barrier is a key to whose text everyone who arrives appends its name. Then it reads the text
//! until that names enough processes, passes, and goes to the next barrier. A name that is there
//! twice counts once. So the history is one of texts that are appended to and read, and the model
//! of those says all there is to say: who passed has read the names of those who had called their
//! append by then, and after an arrival was answered nobody reads a text without it.

use std::collections::{BTreeMap, BTreeSet};

use testimony_history::{Answer, Call, Ending, Function, Value};

use crate::cluster::node::ProcessId;

/// So many processes must have arrived.
const PARTIES: usize = 3;

/// Where everyone is. The barriers are numbered from 1.
#[derive(Clone, Debug, Default)]
pub(super) struct Barriers {
    at: BTreeMap<ProcessId, Place>,
    /// How many barriers somebody has come to.
    reached: u32,
    /// Counts the calls, so that no text is appended twice.
    called: u64,
}

#[derive(Clone, Copy, Debug)]
struct Place {
    barrier: u32,
    arrived: bool,
}

impl Barriers {
    /// What the process does next; whether it is the first to come to the barrier.
    pub(super) fn next(&mut self, process: ProcessId) -> (Call, bool) {
        self.called += 1;
        let newest = self.reached.max(1);
        let place = self.at.entry(process).or_insert(Place {
            barrier: newest,
            arrived: false,
        });
        let is_first = place.barrier > self.reached;
        self.reached = self.reached.max(place.barrier);
        let key = format!("b{}", place.barrier);
        let call = match place.arrived {
            true => Call {
                f: Function::Read,
                key: Some(Value::str(&key)),
                value: None,
            },
            false => Call {
                f: Function::Append,
                value: Some(Value::str(&format!("{process}.{},", self.called))),
                key: Some(Value::str(&key)),
            },
        };
        (call, is_first)
    }

    /// What became of it. Who does not know is retired, and another process comes in its place.
    pub(super) fn learnt(&mut self, process: ProcessId, call: &Call, ending: &Ending) {
        let Some(place) = self.at.get_mut(&process) else {
            return;
        };
        match (&call.f, ending) {
            (_, Ending::Info(_)) => drop(self.at.remove(&process)),
            (Function::Append, Ending::Ok(_)) => place.arrived = true,
            (Function::Read, Ending::Ok(answer)) if place.arrived && arrived(answer) >= PARTIES => {
                *place = Place {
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
    fn nobody_passes_before_three_have_arrived() {
        let (mut barriers, mut texts) = (Barriers::default(), BTreeMap::new());
        let mut step = |process| {
            let process = ProcessId(process);
            let (call, _) = barriers.next(process);
            barriers.learnt(process, &call, &make(&mut texts, &call));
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
    fn who_does_not_know_whether_it_arrived_is_no_party_any_more() {
        let mut barriers = Barriers::default();
        let (call, is_first) = barriers.next(ProcessId(1));
        assert!(is_first);
        barriers.learnt(ProcessId(1), &call, &Ending::Info("timeout".into()));
        let (again, is_first) = barriers.next(ProcessId(11));
        assert!(!is_first);
        assert_eq!(again.key, call.key);
        assert_eq!(again.value, Some(Value::str("p11.2,")));
    }
}

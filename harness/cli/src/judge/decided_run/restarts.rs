//! Dates each restart by the first answer of its node.
//!
//! A restart is recorded when the lab has verified it, and a client may be answered before that. A
//! report would then show a dead node that answers.

use std::collections::{HashMap, VecDeque};

use testimony_engine::{InjectionRecord, Nanos};
use testimony_history::{Event, Kind, Process};

/// Takes the events of a run in order, and corrects the ends of its faults.
pub(super) struct Restarts<'a> {
    /// The faults whose nodes may still be down, in the order of their kills.
    faults: VecDeque<&'a mut InjectionRecord>,
    /// When each process made the call that it waits for.
    pending_calls: HashMap<Process, Nanos>,
}

impl<'a> Restarts<'a> {
    pub(super) fn among(faults: &'a mut [InjectionRecord]) -> Self {
        let mut faults = Vec::from_iter(faults);
        faults.retain(|fault| fault.action.restarts() && fault.started_at.is_some());
        faults.sort_by_key(|fault| fault.started_at);
        Restarts {
            faults: faults.into(),
            pending_calls: HashMap::new(),
        }
    }

    /// Takes the next event. If a killed node answers a call made after the kill, the fault's end
    /// is moved to just before that answer.
    pub(super) fn add(&mut self, event: &Event) {
        let Some(now) = event.time.map(Nanos) else {
            return;
        };
        if event.kind == Kind::Invoke {
            self.pending_calls.insert(event.process.clone(), now);
            return;
        }

        let called_at = self.pending_calls.remove(&event.process);
        if event.kind == Kind::Ok
            && let Some(node) = event.node.as_deref()
        {
            self.forget_ended_faults(now);
            if let Some(called_at) = called_at {
                self.mark_restarted(node, called_at, now);
            }
        }
    }

    /// Drops the oldest faults, up to the first whose recorded end is still to come.
    fn forget_ended_faults(&mut self, now: Nanos) {
        while self
            .faults
            .front()
            .is_some_and(|fault| !ends_after(fault, now))
        {
            self.faults.pop_front();
        }
    }

    /// Ends each fault that killed `node` before a call that the node has answered.
    fn mark_restarted(&mut self, node: &str, called_at: Nanos, answered_at: Nanos) {
        for fault in &mut self.faults {
            // A call from before the kill may have been answered before it, and proves no restart.
            if fault
                .started_at
                .is_some_and(|killed_at| called_at <= killed_at)
            {
                break;
            }
            if ends_after(fault, answered_at) && kills(fault, node) {
                fault.ended_at = Some(Nanos(answered_at.0.saturating_sub(1)));
            }
        }
    }
}

/// Whether the fault has a recorded end after `time`. Without one, it has no end to move.
fn ends_after(fault: &InjectionRecord, time: Nanos) -> bool {
    fault.ended_at.is_some_and(|end| end > time)
}

fn kills(fault: &InjectionRecord, node: &str) -> bool {
    let killed = fault.action.lives();
    killed.iter().any(|name| name.as_str() == node)
}

#[cfg(test)]
mod tests {
    use testimony_history::Function;

    use super::*;

    /// The end of a kill of n1 from 100 to 200 ns, after one call.
    fn end_after_a_call(called: u64, answered: u64, kind: Kind, node: &str) -> u64 {
        let record = r#"{"injection":1,"kind":"kill-one","action":{"do":"kill","nodes":["n1"]},
            "requested_at":90,"started_at":100,"ended_at":200,"verified":true,"healed":true}"#;
        let mut faults: [InjectionRecord; 1] = [serde_json::from_str(record).unwrap()];
        let mut restarts = Restarts::among(&mut faults);
        for (time, kind) in [(called, Kind::Invoke), (answered, kind)] {
            restarts.add(&Event {
                time: Some(time),
                node: Some(node.into()),
                ..Event::new(Process::Client(0), kind, Function::Read)
            });
        }
        faults[0].ended_at.unwrap().0
    }

    #[test]
    fn a_node_is_back_once_it_completes_a_call_from_after_its_kill() {
        assert_eq!(end_after_a_call(150, 160, Kind::Ok, "n1"), 159);
        assert_eq!(end_after_a_call(100, 160, Kind::Ok, "n1"), 200);
        assert_eq!(end_after_a_call(150, 250, Kind::Ok, "n1"), 200);
        assert_eq!(end_after_a_call(150, 160, Kind::Fail, "n1"), 200);
        assert_eq!(end_after_a_call(150, 160, Kind::Ok, "n2"), 200);
    }
}

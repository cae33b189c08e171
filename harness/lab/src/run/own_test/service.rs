//! Tells from the history of a workload program whether the cluster served at the end of the run.

use std::collections::BTreeMap;
use std::time::Duration;

use testimony_engine::Nanos;
use testimony_history::{Event, Function, Kind, Process};

/// Calls that fail for no longer than this at the end of a history show no outage. A correct
/// system may refuse single calls, and the last may be one of them.
const TAIL_MAX: Duration = Duration::from_secs(2);

/// The open calls of a history and the times of its latest ones, which show whether the cluster
/// still served.
#[derive(Debug, Default)]
pub(super) struct LastCalls {
    /// When each call that has not returned was invoked, by its process.
    open: BTreeMap<u64, OpenCall>,
    all: LatestTimes,
    updates: LatestTimes,
}

#[derive(Clone, Copy, Debug)]
struct OpenCall {
    invoked: Nanos,
    is_update: bool,
}

/// The times of the latest event and of the latest completed call, among all calls or among
/// updates.
#[derive(Clone, Copy, Debug, Default)]
struct LatestTimes {
    event: Option<Nanos>,
    /// When the latest call that has completed was invoked, and when it returned.
    completed: Option<CompletedCall>,
}

#[derive(Clone, Copy, Debug)]
struct CompletedCall {
    invoked: Nanos,
    returned: Nanos,
}

/// Whether a workload program's calls show that the cluster served after the last heal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ServiceAtEnd {
    Served,
    /// The workload program made calls at the end of the run, but they did not complete.
    Refused,
    NotAsked,
}

impl LastCalls {
    pub(super) fn add(&mut self, event: &Event) {
        let (Process::Client(process), Some(time)) = (&event.process, event.time.map(Nanos)) else {
            return;
        };
        let is_update = event.f != Function::Read;
        let mut completed = None;
        if event.kind == Kind::Invoke {
            let invoked = time;
            self.open.insert(*process, OpenCall { invoked, is_update });
        } else if let Some(call) = self.open.remove(process)
            && event.kind == Kind::Ok
        {
            completed = Some(CompletedCall {
                invoked: call.invoked,
                returned: time,
            });
        }
        self.all.add(time, completed);
        if is_update {
            self.updates.add(time, completed);
        }
    }

    pub(super) fn has_completed(&self) -> bool {
        self.all.completed.is_some()
    }

    /// Whether a call that was invoked at this time or later has shown that the cluster serves.
    pub(super) fn has_served_since(&self, time: Nanos) -> bool {
        let completed = self.relevant_calls(time).completed;
        completed.is_some_and(|call| call.invoked >= time)
    }

    /// Decides from the complete history whether the cluster served at the end. The last fault
    /// ended at `last_fault`, and the fault phase at `healed`.
    pub(super) fn at_end(&self, last_fault: Nanos, healed: Nanos) -> ServiceAtEnd {
        let end = self.all.event.unwrap_or_default();
        let latest = self.relevant_calls(healed.min(end));
        let Some(last_event) = latest.event.filter(|time| *time >= last_fault) else {
            return ServiceAtEnd::NotAsked;
        };
        // The program may stop before the fault phase ends, so a call that completed near the end
        // of its history counts too.
        let is_last = |call: CompletedCall| last_event.since(call.returned) <= TAIL_MAX;
        match latest.completed {
            Some(call) if call.invoked >= healed => ServiceAtEnd::Served,
            Some(call) if call.invoked >= last_fault && is_last(call) => ServiceAtEnd::Served,
            _ => ServiceAtEnd::Refused,
        }
    }

    /// The calls that show service at this time. Reads do not while the program makes updates,
    /// since a cluster that has lost its quorum may still answer reads.
    fn relevant_calls(&self, time: Nanos) -> LatestTimes {
        let has_open_update = self.open.values().any(|call| call.is_update);
        if has_open_update || self.updates.event >= Some(time - TAIL_MAX) {
            self.updates
        } else {
            self.all
        }
    }
}

impl LatestTimes {
    fn add(&mut self, time: Nanos, completed: Option<CompletedCall>) {
        self.event = self.event.max(Some(time));
        if let Some(call) = completed
            && self
                .completed
                .is_none_or(|known| known.invoked < call.invoked)
        {
            self.completed = completed;
        }
    }
}

#[cfg(test)]
mod tests {
    use testimony_history::{ReadOptions, read};

    use super::*;

    /// Each call is its second, its function, its outcome and the second of that. The last fault
    /// ends at 10 s, and the time of faults at 12 s.
    fn judged(calls: &[(u64, &str, &str, u64)]) -> ServiceAtEnd {
        let mut text = "{\"testimony\":1,\"model\":\"register\"}\n".to_owned();
        for (process, (invoked, f, outcome, returned)) in calls.iter().enumerate() {
            for (second, kind) in [(invoked, "invoke"), (returned, outcome)] {
                let time = Nanos::from_secs(*second).0;
                let value = if *f == "read" && kind != "ok" {
                    "null"
                } else {
                    "1"
                };
                text += &format!(
                    "{{\"time\":{time},\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\
                     \"value\":{value}}}\n"
                );
            }
        }
        let mut last = LastCalls::default();
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        recording.events.iter().for_each(|event| last.add(event));
        last.at_end(Nanos::from_secs(10), Nanos::from_secs(12))
    }

    #[test]
    fn only_a_call_after_the_last_fault_shows_service() {
        let early = (1, "write", "ok", 1);
        assert_eq!(judged(&[early]), ServiceAtEnd::NotAsked);
        assert_eq!(
            judged(&[early, (11, "write", "ok", 11)]),
            ServiceAtEnd::Served
        );
        assert_eq!(
            judged(&[early, (13, "read", "ok", 13)]),
            ServiceAtEnd::Served
        );
        assert_eq!(
            judged(&[early, (13, "write", "info", 14)]),
            ServiceAtEnd::Refused
        );
    }

    #[test]
    fn neither_a_read_nor_an_early_update_hides_that_updates_hang() {
        let hanging = (11, "write", "info", 70);
        let read = (71, "read", "ok", 71);
        assert_eq!(
            judged(&[(11, "write", "ok", 11), hanging, read]),
            ServiceAtEnd::Refused
        );
    }

    #[test]
    fn one_refused_call_at_the_end_is_no_outage() {
        let calls = [(11, "write", "ok", 11), (12, "write", "fail", 12)];
        assert_eq!(judged(&calls), ServiceAtEnd::Served);
    }
}

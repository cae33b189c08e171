//! Measures how long the clients of a run waited for the next completion.

use std::cmp::Reverse;

use serde::Serialize;
use testimony_core::{Call, Event, Function, Kind, Process};
use testimony_engine::workload::steps::only_reads;

use crate::words::phrase::{self, Instants};

/// The last calls of a run have to go unserved for longer than this to show that service never
/// returned, in nanoseconds. One aborted transaction before a long check shows nothing.
const LASTING: u64 = 500_000_000;

/// A time in which clients asked for updates and none completed, or in which no call completed.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Outage {
    pub(crate) from_ns: u64,
    pub(crate) length_ns: u64,
    /// False if the outage lasted to the end of the run.
    ended: bool,
    /// Until when clients kept asking. After that they paused, and the system may have been well.
    #[serde(skip)]
    asked_until: u64,
}

impl Outage {
    pub(crate) fn in_words(self) -> String {
        format!(
            "the longest time without service was {}, from {} s{}",
            phrase::duration(self.length_ns),
            Instants::telling_apart([]).say(self.from_ns),
            if self.ended { "" } else { " to the end" },
        )
    }
}

/// The waits for updates, and those for any call. Both matter: a cluster without a quorum may still
/// answer reads, and clients that wait for their reads send no update.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waits {
    updates: Waiting,
    calls: Waiting,
    lacks_times: bool,
}

impl Waits {
    pub(super) fn add(&mut self, event: &Event) {
        // Skip watches: one stays open for as long as nothing changes, which is no outage.
        if !matches!(event.process, Process::Client(_)) || event.f == Function::Watch {
            return;
        }
        let Some(now) = event.time else {
            self.lacks_times = true;
            return;
        };
        self.calls.observe(event.kind, now);
        if is_update(event) {
            self.updates.observe(event.kind, now);
        }
    }

    /// The longest outage of a run that went on until `end`, and the earliest of equal ones.
    pub(crate) fn longest_outage(&self, end: u64) -> Option<Outage> {
        if self.lacks_times {
            return None;
        }
        let mut updates = self.updates.clone();
        let mut calls = self.calls.clone();
        // A read that timed out before a quiet time does not make that time an outage.
        for outage in &mut calls.outages {
            outage.length_ns = outage.asked_until.saturating_sub(outage.from_ns);
        }
        // If reads completed after the clients' last update, nothing is known of that time.
        if updates.open_calls > 0 || updates.last_event >= calls.last_completion {
            updates.finish(end);
        } else {
            updates.finish(updates.last_event);
        }
        calls.finish(end);
        let outages = calls.outages.into_iter().chain(updates.outages);
        outages.max_by_key(|outage| (outage.length_ns, Reverse(outage.from_ns)))
    }
}

/// Follows some of a run's calls, and notes each wait for the next completion.
#[derive(Clone, Debug, Default)]
struct Waiting {
    open_calls: u64,
    /// When the present wait began.
    waiting_since: Option<u64>,
    /// The first call since the last completion. An earlier one may only have been sent to the
    /// wrong node.
    first_call: Option<u64>,
    /// For how long no call was open since the last one that did not complete.
    idle_time: u64,
    last_event: u64,
    last_completion: u64,
    /// The longest time for which clients have kept asking. A wait is kept only if it exceeds this
    /// time.
    longest_wait: u64,
    outages: Vec<Outage>,
}

impl Waiting {
    /// Updates the current wait with a client's event at the time `now`. A wait lasts from a call
    /// until any call succeeds, so failures and timeouts do not end it.
    fn observe(&mut self, kind: Kind, now: u64) {
        match kind {
            Kind::Invoke => self.observe_call(now),
            Kind::Ok => self.observe_success(now),
            Kind::Fail | Kind::Info => {
                self.open_calls = self.open_calls.saturating_sub(1);
                self.idle_time = 0;
            }
        }
        self.last_event = now;
    }

    /// Counts a new call, and starts a wait unless one is under way.
    fn observe_call(&mut self, now: u64) {
        // No client has asked since the last failure, so the system may have been well meanwhile.
        if self.open_calls == 0 && self.waiting_since.is_some() {
            self.idle_time = now.saturating_sub(self.last_event);
        }
        self.open_calls += 1;
        self.waiting_since.get_or_insert(now);
        self.first_call.get_or_insert(now);
    }

    /// Ends the current wait, because a call has succeeded.
    fn observe_success(&mut self, now: u64) {
        self.open_calls = self.open_calls.saturating_sub(1);
        self.record_outage_if_notable(now);

        // The next wait begins at once if other calls are still open.
        self.waiting_since = if self.open_calls > 0 { Some(now) } else { None };
        self.first_call = None;
        self.idle_time = 0;
        self.last_completion = now;
    }

    /// Records the wait that ends `now` as an outage, if it may be the longest.
    fn record_outage_if_notable(&mut self, now: u64) {
        let from_ns = self.waiting_since.unwrap_or(now);
        let length_ns = now.saturating_sub(from_ns);
        if self.outages.is_empty() || length_ns > self.longest_wait {
            self.longest_wait = self
                .longest_wait
                .max(length_ns.saturating_sub(self.idle_time));
            self.outages.push(Outage {
                from_ns,
                length_ns,
                ended: true,
                asked_until: now.saturating_sub(self.idle_time),
            });
        }
    }

    /// Notes the wait that no completion has ended.
    fn finish(&mut self, end: u64) {
        let Some(from_ns) = self.waiting_since else {
            return;
        };
        let asked_until = if self.open_calls > 0 {
            end
        } else {
            self.last_event
        };
        let is_lasting = self
            .first_call
            .is_some_and(|call| asked_until.saturating_sub(call) > LASTING);
        let to = if is_lasting { end } else { asked_until };
        self.outages.push(Outage {
            from_ns,
            length_ns: to.saturating_sub(from_ns),
            ended: false,
            asked_until,
        });
    }
}

fn is_update(event: &Event) -> bool {
    let call = || Call {
        f: Function::Txn,
        key: None,
        value: event.value.clone(),
    };
    match event.f {
        Function::Read | Function::Contains => false,
        Function::Txn => !only_reads(&call()),
        _ => true,
    }
}

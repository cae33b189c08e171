//! Measures for what share of a run the cluster served.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_core::{Event, Kind, Process};

use crate::units::nanos::Nanos;

/// A cluster that completes no call for longer than this does not serve.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// For how long clients called a cluster, and for how much of that they waited in vain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    /// The times of the first and of the latest event.
    span: Option<(Nanos, Nanos)>,
    /// The first invocation since the last completed call.
    waiting_since: Option<Nanos>,
    earlier_outages: Duration,
}

impl Served {
    /// Measures the availability of a recorded run.
    pub fn of(events: &[Event]) -> Self {
        let mut served = Served::default();
        for event in events {
            served.add(event);
        }
        served
    }

    /// Takes the next event of a recorded run.
    pub fn add(&mut self, event: &Event) {
        let (Process::Client(_), Some(now)) = (&event.process, event.time.map(Nanos)) else {
            return;
        };
        match event.kind {
            Kind::Invoke => self.invoked(now),
            Kind::Ok => self.completed(now),
            // The last calls of a run may wait long before they time out.
            Kind::Fail | Kind::Info => self.extend_to(now),
        }
    }

    /// A client has made a call.
    pub fn invoked(&mut self, now: Nanos) {
        self.extend_to(now);
        self.waiting_since.get_or_insert(now);
    }

    /// A call has completed.
    pub fn completed(&mut self, now: Nanos) {
        self.extend_to(now);
        self.earlier_outages = self.outages();
        self.waiting_since = None;
    }

    fn extend_to(&mut self, now: Nanos) {
        let (_, last) = self.span.get_or_insert((now, now));
        *last = now;
    }

    /// The time from the first call to the end of the last.
    pub fn length(&self) -> Duration {
        self.span
            .map_or(Duration::ZERO, |(first, last)| last.since(first))
    }

    /// The total time in which the cluster did not serve.
    pub fn outages(&self) -> Duration {
        let waited = self
            .span
            .zip(self.waiting_since)
            .map(|((_, last), since)| last.since(since));
        self.earlier_outages
            + waited
                .filter(|waited| *waited > WAIT_MAX)
                .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use testimony_history::{ReadOptions, read};

    use super::*;

    #[test]
    fn the_wait_of_a_last_call_that_times_out_is_an_outage() {
        let file = r#"{"testimony":1}
{"process":0,"type":"invoke","f":"read","time":1000000000}
{"process":0,"type":"info","f":"read","time":6000000000}
{"process":"nemesis","type":"info","f":"kill-one","time":9000000000}
"#;
        let recording = read(file.as_bytes(), &ReadOptions::default()).unwrap();
        let served = Served::of(&recording.events);
        assert_eq!(served.length(), Duration::from_secs(5));
        assert_eq!(served.outages(), Duration::from_secs(5));
    }

    #[test]
    fn only_long_waits_are_outages_and_the_pauses_of_clients_are_not() {
        let mut served = Served::default();
        for (invoked, completed) in [(0, 400), (3_000, 3_010), (4_000, 6_000)] {
            served.invoked(Nanos::from_millis(invoked));
            served.completed(Nanos::from_millis(completed));
        }
        served.invoked(Nanos::from_secs(7));
        served.invoked(Nanos::from_secs(8));
        assert_eq!(
            [served.length(), served.outages()],
            [8, 3].map(Duration::from_secs)
        );
    }
}

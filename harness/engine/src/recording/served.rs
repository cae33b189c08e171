//! Measures for what share of a run the cluster served.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_history::{Event, Kind};

use crate::units::nanos::Nanos;

/// A cluster that completes no call for longer than this does not serve.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// For how long clients called a cluster, and for how much of that they waited in vain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    span: Option<(Nanos, Nanos)>,
    /// The first invocation since the last completed call.
    waiting_since: Option<Nanos>,
    earlier_outages: Duration,
}

impl Served {
    /// That of a recorded run.
    pub fn of(events: &[Event]) -> Self {
        let mut served = Served::default();
        for event in events {
            match (event.kind, event.time.map(Nanos)) {
                (Kind::Invoke, Some(now)) => served.invoked(now),
                (Kind::Ok, Some(now)) => served.completed(now),
                _ => {}
            }
        }
        served
    }

    /// A client has made a call.
    pub fn invoked(&mut self, now: Nanos) {
        self.span.get_or_insert((now, now)).1 = now;
        self.waiting_since.get_or_insert(now);
    }

    /// A call has completed.
    pub fn completed(&mut self, now: Nanos) {
        self.span.get_or_insert((now, now)).1 = now;
        (self.earlier_outages, self.waiting_since) = (self.outages(), None);
    }

    /// The time from the first call to the last.
    pub fn length(&self) -> Duration {
        self.span
            .map_or(Duration::ZERO, |(first, last)| last.since(first))
    }

    /// The part of it in which the cluster did not serve.
    pub fn outages(&self) -> Duration {
        let waited = self
            .span
            .zip(self.waiting_since)
            .map(|((_, last), since)| last.since(since));
        self.earlier_outages + waited.filter(|it| *it > WAIT_MAX).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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

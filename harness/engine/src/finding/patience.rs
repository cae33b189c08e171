//! How long a cluster gets to recover, how much of that time the machine has taken away, and how
//! much more a cluster gets that is only slow.

use std::time::Duration;

use crate::proof::Excuse;
use crate::units::nanos::Nanos;

/// The time limit for recovery is this many times the longest start, heal or failover of the run.
const MULTIPLE: u32 = 10;
/// The least time that a real cluster gets to recover, unless the scenario sets another. A run may
/// never have measured a restart, and servers wait for leases and back off for tens of seconds.
pub const PATIENCE: Duration = Duration::from_secs(60);
/// The cap on a measured heal or outage, from which the time limit for recovery is derived. The
/// outage may be the very bug that the run looks for, and one of a minute must not make the run
/// wait ten.
const MEASURED_MAX: Duration = Duration::from_secs(12);
/// A fault explains an exit for at least so long after its heal.
const AFTERMATH: Duration = Duration::from_secs(5);
/// The lab reports ten times a second, so after a longer silence it has not been running.
const SILENCE_MAX: Duration = Duration::from_millis(400);
/// On a starved machine, a wait ends after twice its limit plus this time.
const SLACK: Duration = Duration::from_secs(30);
/// A wait for nodes that keep advancing ends after this many times its limit, plus [`SLACK`].
const LIMITS_MAX: u32 = 10;

/// How a wait for some nodes stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waiting {
    /// So much of the limit is left.
    Within(Duration),
    /// The limit is used up, but the nodes advance. They get so much time for their next advance.
    Prolonged(Duration),
    /// The wait is over. Without an excuse, the nodes are stuck.
    Over(Option<Excuse>),
}

/// How the machine has treated a node since the lab last looked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduling {
    /// The node ran whenever it had work.
    Unhindered,
    /// The node waited for a processor or a disk, or something had stopped it.
    Starved,
    /// The node has no process.
    Absent,
}

/// The run's measurements of the cluster and of the machine.
#[derive(Clone, Debug, Default)]
pub(super) struct Patience {
    /// The longest start, heal or failover.
    longest: Duration,
    /// The longest fault. TCP and most clients double their pauses, so after its heal they may
    /// wait as long again.
    longest_fault: Duration,
    /// The sum of the times in which the harness or an awaited node was starved.
    lost: Duration,
    /// When the lab last reported anything.
    last_report: Option<Nanos>,
}

/// A wait that does not count the time in which the machine is starved.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Wait {
    pub(crate) since: Nanos,
    lost_before: Duration,
}

impl Patience {
    pub(super) fn measure(&mut self, took: Duration) {
        self.longest = self.longest.max(took.min(MEASURED_MAX));
    }

    pub(super) fn measure_first_start(&mut self, took: Duration) {
        self.longest = self.longest.max(took);
    }

    pub(super) fn measure_fault(&mut self, lasted: Duration) {
        self.longest_fault = self.longest_fault.max(lasted);
    }

    pub(super) fn add_starved_time(&mut self, span: Duration) {
        self.lost += span;
    }

    /// Notes a report of the lab. A long gap since the previous one counts as starved time.
    pub(super) fn note_report(&mut self, now: Nanos) {
        let silence = now.since(self.last_report.replace(now).unwrap_or(now));
        if silence > SILENCE_MAX {
            self.add_starved_time(silence);
        }
    }

    /// How long to wait before a stall or a divergence is a finding, in whole seconds.
    pub(super) fn limit(&self, least: Option<Duration>) -> Duration {
        let measured = self.longest.saturating_mul(MULTIPLE);
        let measured = measured.max(self.longest_fault.saturating_mul(2)).as_secs();
        least.unwrap_or(PATIENCE).max(Duration::from_secs(measured))
    }

    /// How long after its heal a fault can explain an exit.
    pub(super) fn aftermath(&self) -> Duration {
        AFTERMATH.max(self.longest.saturating_mul(2))
    }

    pub(super) fn begin(&self, now: Nanos) -> Wait {
        Wait {
            since: now,
            lost_before: self.lost,
        }
    }

    /// How long the wait has lasted, less the time in which the machine was starved.
    pub(super) fn waited(&self, wait: Wait, now: Nanos) -> Duration {
        let lost = self.lost.saturating_sub(wait.lost_before);
        now.since(wait.since).saturating_sub(lost)
    }

    /// Decides whether a wait for `limit` goes on. `advance` is the wait since the awaited nodes
    /// last advanced. They are stuck only if they have not done so for half of the limit.
    pub(super) fn judge(
        &self,
        wait: Wait,
        advance: Option<Wait>,
        limit: Duration,
        now: Nanos,
    ) -> Waiting {
        let left = limit.saturating_sub(self.waited(wait, now));
        if !left.is_zero() {
            if now >= wait.end(limit) {
                return Waiting::Over(Some(Excuse::Starved));
            }
            return Waiting::Within(left);
        }

        let Some(left) = advance.and_then(|advance| self.left_to_advance(advance, limit, now))
        else {
            return Waiting::Over(None);
        };
        if now >= wait.end_if_advancing(limit) {
            return Waiting::Over(Some(Excuse::Advancing));
        }
        Waiting::Prolonged(left)
    }

    /// For how much longer the nodes count as advancing, in a wait for `limit`.
    pub(super) fn left_to_advance(
        &self,
        advance: Wait,
        limit: Duration,
        now: Nanos,
    ) -> Option<Duration> {
        let left = (limit / 2).saturating_sub(self.waited(advance, now));
        (!left.is_zero()).then_some(left)
    }
}

impl Wait {
    /// A wait that began at `since`, and counts all time, however starved the machine is.
    pub(super) fn by_the_clock(since: Nanos) -> Self {
        Wait {
            since,
            lost_before: Duration::MAX,
        }
    }

    /// When a wait for `limit` ends, however the awaited nodes advance.
    pub(super) fn end_if_advancing(self, limit: Duration) -> Nanos {
        self.since + limit.saturating_mul(LIMITS_MAX) + SLACK
    }

    /// When a wait for `limit` ends, however starved the machine is.
    pub(super) fn end(self, limit: Duration) -> Nanos {
        self.since + limit + limit + SLACK
    }
}

//! Stretches the schedule when faults are late.
//!
//! The schedule has a clock of its own, which cannot pass the planned start or end of a fault
//! before the lab has verified it. Everything later is postponed by as much, so the gaps between
//! faults stay as planned. A fault's duration runs in real time: a restart may need a partition to
//! end, and would otherwise hold up the very clock that ends it.

use std::time::Duration;

use super::{Injection, Injections, Obstacle, State};
use crate::fault::Unresolved;
use crate::plan::Plan;
use crate::recording::stretch::Stretch;
use crate::recording::summary::Trouble;
use crate::units::nanos::Nanos;
use crate::units::span;

/// The clock of the fault schedule. It stops while the start or heal of a fault is overdue.
#[derive(Clone, Debug)]
pub(super) struct Lag {
    /// How far the schedule is behind real time.
    behind: Duration,
    limit: Duration,
    /// The moment of the schedule that has been reached.
    position: Nanos,
    /// Whether the schedule's clock is stopped until the lab verifies the start or end of a fault.
    is_stopped: bool,
    /// Since when the schedule's clock has been stopped with no fault under way. It moves on by the
    /// time in which a restart waits for a silent node.
    idle_since: Nanos,
    /// How long an election may take.
    recovery: Duration,
    /// Whether a fault has waited for a leader in vain, and none was seen since.
    is_leaderless: bool,
    /// Whether the nodes are real servers.
    is_real: bool,
}

/// The injection that begins next, and when.
pub(in crate::conductor) struct NextStart {
    pub(in crate::conductor) injection: u64,
    pub(in crate::conductor) at: Nanos,
}

impl Lag {
    /// The schedule's clock for a simulation whose plan lets late faults postpone the schedule.
    /// `None` for any other plan.
    pub(super) fn of_simulation(plan: &Plan) -> Option<Lag> {
        let stretches = plan.keys.sim.stretch && plan.lab_kind().is_simulated();
        stretches.then(|| Lag::new(&Stretch::new(plan, Duration::ZERO), false))
    }

    fn new(limits: &Stretch, is_real: bool) -> Lag {
        Lag {
            behind: Duration::ZERO,
            limit: limits.limit,
            position: Nanos::ZERO,
            is_stopped: false,
            idle_since: Nanos::ZERO,
            recovery: limits.recovery,
            is_leaderless: false,
            is_real,
        }
    }
}

impl Injection {
    /// The planned moment of the next step that the lab has to verify.
    fn next_step(&self) -> Option<Nanos> {
        match self.state {
            _ if !self.is_planned() => None,
            State::Waiting | State::Requested(_) => Some(self.at),
            State::Active(_) | State::Healing(_) => Some(self.at + self.planned.duration),
            State::Unhealed | State::Lasting | State::Over => None,
        }
    }

    pub(super) fn is_under_way(&self) -> bool {
        self.state != State::Waiting && self.next_step().is_some()
    }
}

impl Injections {
    /// From now on a late fault postpones the rest of the schedule.
    pub(in crate::conductor) fn stretch(&mut self, limits: &Stretch) {
        self.verify_timeout = limits.verify_timeout;
        self.start_wait = limits.start_wait;
        self.strikes.expect_bursts();
        self.lag = Some(Lag::new(limits, true));
    }

    pub(super) fn has_real_servers(&self) -> bool {
        self.lag.as_ref().is_some_and(|lag| lag.is_real)
    }

    /// Moves the schedule's clock towards `now`, and returns by how much more it fell behind. Call
    /// this before handling the signal of `now`, since the clock was stopped until then.
    pub(in crate::conductor) fn keep_time(&mut self, now: Nanos) -> Duration {
        let awaits_node = self.holds_restart(now);
        let Some(lag) = &mut self.lag else {
            return std::mem::take(&mut self.postponed);
        };

        let unhindered = now - lag.behind;
        let next_step = self.list.iter().filter_map(Injection::next_step).min();
        let position = next_step.map_or(unhindered, |step| step.min(unhindered));
        let position = position.max(lag.position);
        let lost = unhindered.since(position);

        // The wait for a silent node pauses the wait of a fault that cannot begin, and does not
        // begin it again. Any slow answer causes one, so that fault would otherwise wait for ever.
        let awaits_cluster = self.is_held && !awaits_node;
        let is_busy = awaits_cluster || self.list.iter().any(Injection::is_under_way);
        if position > lag.position || is_busy {
            lag.idle_since = now;
        } else if awaits_node {
            lag.idle_since = lag.idle_since + lost;
        }

        lag.behind += lost;
        if self.is_held {
            lag.limit += lost;
        }
        lag.position = position;
        lost
    }

    /// Notes whether the schedule's clock is stopped at the end of this step of the conductor.
    pub(super) fn note_standstill(&mut self) {
        if let Some(lag) = &mut self.lag {
            let mut steps = self.list.iter().filter_map(Injection::next_step);
            lag.is_stopped = steps.any(|step| step <= lag.position);
        }
    }

    /// The moment of the schedule that has been reached; `None` if it keeps its times.
    pub(super) fn schedule_position(&self) -> Option<Nanos> {
        self.lag.as_ref().map(|lag| lag.position)
    }

    /// A fault lasts longer on purpose, so the schedule may fall behind by as much more.
    pub(super) fn allow_lag(&mut self, more: Duration) {
        if let Some(lag) = &mut self.lag {
            lag.limit += more;
        }
    }

    /// A fault lasts longer on purpose, so the planned faults that have not begun come later.
    pub(super) fn postpone(&mut self, more: Duration) {
        if self.lag.is_some() || more.is_zero() {
            return self.allow_lag(more);
        }

        self.postponed += more;
        for injection in self
            .list
            .iter_mut()
            .chain(self.upcoming.iter_mut().flatten())
        {
            if injection.state == State::Waiting && injection.is_planned() {
                injection.at = injection.at + more;
            }
        }
    }

    /// How far the schedule may fall behind.
    pub(in crate::conductor) fn lag_limit(&self) -> Duration {
        self.lag.as_ref().map_or(Duration::ZERO, |lag| lag.limit)
    }

    /// How far the schedule is behind.
    pub(in crate::conductor) fn behind(&self) -> Duration {
        self.lag.as_ref().map_or(Duration::ZERO, |lag| lag.behind)
    }

    /// Whether the schedule waits for the lab, so that no planned moment comes nearer.
    pub(in crate::conductor) fn is_stopped(&self) -> bool {
        self.lag.as_ref().is_some_and(|lag| lag.is_stopped)
    }

    /// Whether the time of faults must go on, since a fault has not had its full time yet.
    pub(in crate::conductor) fn need_more_time(&self) -> bool {
        self.lag.is_some()
            && self
                .list
                .iter()
                .any(|injection| injection.next_step().is_some())
    }

    /// Skips every fault that has not begun if the schedule is beyond its limit. Returns whether
    /// there was one.
    pub(in crate::conductor) fn run_out_of_time(&mut self) -> bool {
        let Some(lag) = self.lag.as_ref().filter(|lag| lag.behind > lag.limit) else {
            return false;
        };
        let limit = span::format(lag.limit);
        let reason = format!("the schedule fell behind by more than its limit of {limit}");
        self.skip_waiting(Trouble::OutOfTime, &reason) > 0
    }

    /// A leader was seen, so the next election is worth waiting for.
    pub(in crate::conductor) fn leader_seen(&mut self) {
        if let Some(lag) = &mut self.lag {
            lag.is_leaderless = false;
        }
    }

    /// Whether the moment of a waiting injection has come.
    pub(super) fn is_due(&self, injection: &Injection, now: Nanos) -> bool {
        let Some(lag) = &self.lag else {
            return injection.at <= now;
        };
        // A fault that is planned for the very moment at which another ends follows it.
        let ends_first = |other: &Injection| {
            matches!(other.state, State::Active(_) | State::Healing(_))
                && other.next_step().is_some_and(|end| end <= injection.at)
        };
        injection.at <= lag.position && !self.list.iter().any(ends_first)
    }

    /// The first injection that begins after `now`. While the schedule's clock is stopped, only the
    /// times of triggered faults are known.
    pub(in crate::conductor) fn next_start(&self, now: Nanos) -> Option<NextStart> {
        let mut next: Option<NextStart> = None;
        for injection in &self.list {
            let at = match injection.struck() {
                Some(_) => injection.at,
                None if self.is_stopped() => continue,
                None => injection.at + self.behind(),
            };
            let is_first = next.as_ref().is_none_or(|next| at < next.at);
            if injection.state == State::Waiting && at > now && is_first {
                let injection = injection.planned.id;
                next = Some(NextStart { injection, at });
            }
        }
        next
    }

    /// When a waiting injection has to be looked at again, unless a signal comes first.
    pub(super) fn wake_for(&self, injection: &Injection, now: Nanos) -> Option<Nanos> {
        match &self.lag {
            None if injection.at > now => Some(injection.at),
            None => Some(injection.at + self.start_wait),
            Some(lag) if !lag.is_stopped => Some(injection.at + lag.behind),
            Some(lag) if injection.at > lag.position => None,
            Some(lag) => [self.start_wait, lag.recovery]
                .map(|wait| lag.idle_since + wait)
                .into_iter()
                .filter(|until| *until > now)
                .min(),
        }
    }

    /// Skips an injection that cannot begin, if it has waited long enough.
    pub(super) fn wait_or_skip(&mut self, index: usize, obstacle: &Obstacle, now: Nanos) {
        let Some(lag) = &self.lag else {
            if obstacle.is_final() || now >= self.list[index].at + self.start_wait {
                self.give_up(index, Trouble::Skipped, &obstacle.to_string());
            }
            return;
        };
        let lacks_leader = *obstacle == Obstacle::Unresolved(Unresolved::NoLeader);
        let wait = if lacks_leader && !lag.is_leaderless {
            self.start_wait.max(lag.recovery)
        } else {
            self.start_wait
        };
        // The end of another fault may remove the obstacle, so the wait begins only then.
        let may_clear =
            now < lag.idle_since + wait || self.list.iter().any(Injection::is_under_way);
        if may_clear && !obstacle.is_final() {
            return;
        }
        let (trouble, reason) = self.why_skipped(obstacle, wait);
        self.give_up(index, trouble, &reason);
        if let Some(lag) = &mut self.lag {
            lag.is_leaderless |= lacks_leader;
        }
    }

    fn why_skipped(&self, obstacle: &Obstacle, waited: Duration) -> (Trouble, String) {
        let unhealed = self
            .list
            .iter()
            .find(|injection| injection.state == State::Unhealed);
        match (unhealed, obstacle) {
            (Some(Injection { planned, .. }), _) if !obstacle.is_final() => {
                let id = planned.id;
                let name = planned.name();
                let limit = span::format(self.verify_timeout);
                let reason = format!("injection {id} ({name}) was not healed within {limit}");
                (Trouble::OutOfTime, reason)
            }
            (_, Obstacle::Unresolved(Unresolved::NoLeader)) => {
                let waited = span::format(waited);
                let reason =
                    format!("no leader was known for {waited} (`start_wait` waits longer)");
                (Trouble::Skipped, reason)
            }
            _ => (Trouble::Skipped, obstacle.to_string()),
        }
    }
}

//! Fits the load to a cluster whose calls time out although no fault is in effect.
//!
//! A slow server may still work on the calls that their clients have given up. Each time-out then
//! adds another call to its queue, and it would never serve again although nothing is wrong with
//! it. So the run makes one call at a time, and then as many at once as the server answers in time.
//! A server that hangs stays silent under any load.
//!
//! A simulation keeps its planned load until a stall is near, so that a plan whose cluster serves
//! gives the same bytes in every release.

use std::time::Duration;

use crate::plan::Plan;
use crate::proof::LoweredLoad;
use crate::units::nanos::Nanos;

/// A cluster has kept up with a load once it has completed this many updates without a time-out.
const KEPT_UP: u32 = 5;
/// A cluster has slowed down if its quickest update takes this many times the mean of its warm-up.
const SLOWDOWN: u32 = 5;

/// A call that no fault has disturbed.
pub(in crate::conductor) struct MeasuredCall {
    pub(in crate::conductor) took: Duration,
    pub(in crate::conductor) has_completed: bool,
    pub(in crate::conductor) is_update: bool,
    /// How many calls were under way when it began, itself included.
    pub(in crate::conductor) among: u32,
    pub(in crate::conductor) is_of_warm_up: bool,
}

/// How long an update takes at best, and how long it took before any fault.
pub(in crate::conductor) struct Slowdown {
    pub(in crate::conductor) takes: Duration,
    pub(in crate::conductor) before: Duration,
}

#[derive(Clone, Debug, Default)]
pub(in crate::conductor) struct LoadLimit {
    /// `require_recovery` is a demand under the scenario's own load.
    may_lower: bool,
    /// Whether time-outs lower the load. In a simulation they do once it has been lowered.
    pub(in crate::conductor) follows_time_outs: bool,
    call_timeout: Duration,
    /// How long all calls may time out before the load falls without any other sign.
    outage_max: Duration,
    clients: u32,
    calls_at_once: u32,
    /// No call begins before this time.
    resumes_at: Nanos,
    lowered_at: Option<Nanos>,
    /// Whether answers have lately taken over half of the time-out. A queue grows through such
    /// times, whereas a hang or an election comes at once.
    is_strained: bool,
    /// How many updates have completed quickly since the last slow answer.
    quick_updates: u32,
    /// How many updates have completed since the last time-out of a strained cluster.
    since_overload: Option<u32>,
    /// Since when all calls have timed out.
    timing_out_since: Option<Nanos>,
    has_completed_update: bool,
    warm_up_updates: u32,
    warm_up_time: Duration,
    was_slow_in_warm_up: bool,
    /// The quickest update since the load last fell.
    quickest: Option<Duration>,
}

impl LoadLimit {
    pub(in crate::conductor) fn new(plan: &Plan) -> Self {
        LoadLimit {
            may_lower: plan.keys.require_recovery.is_none(),
            call_timeout: plan.call_timeout,
            outage_max: plan.recovery,
            clients: plan.clients,
            calls_at_once: plan.clients,
            ..LoadLimit::default()
        }
    }

    pub(in crate::conductor) fn note(&mut self, now: Nanos, call: &MeasuredCall) {
        if call.has_completed {
            self.note_answer(call);
        } else if call.took >= self.call_timeout * 9 / 10 {
            self.note_time_out(now, call);
        }
    }

    fn note_answer(&mut self, call: &MeasuredCall) {
        if call.took > self.call_timeout / 2 {
            self.is_strained = true;
            self.quick_updates = 0;
        } else if call.is_update {
            self.quick_updates = self.quick_updates.saturating_add(1);
            self.is_strained &= self.quick_updates < KEPT_UP;
        }
        // Reads may be quick while updates queue up.
        if !call.is_update {
            return;
        }

        self.has_completed_update = true;
        self.timing_out_since = None;
        self.since_overload = self.since_overload.map(|updates| updates.saturating_add(1));
        self.quickest = Some(self.quickest.unwrap_or(call.took).min(call.took));
        if call.is_of_warm_up {
            self.warm_up_updates = self.warm_up_updates.saturating_add(1);
            self.warm_up_time += call.took;
        }

        // One more call is allowed if it would be answered well in time, even behind all others.
        let with_one_more = call.took / call.among * (self.calls_at_once + 1);
        if self.is_lowered() && with_one_more < self.call_timeout * 3 / 4 {
            self.calls_at_once += 1;
        }
    }

    fn note_time_out(&mut self, now: Nanos, call: &MeasuredCall) {
        // A cluster that has kept up with the lowered load is not overloaded by the same load.
        let has_kept_up = self.is_lowered() && !self.is_overloaded();
        if self.is_strained && !has_kept_up {
            self.since_overload = Some(0);
            self.was_slow_in_warm_up |= call.is_of_warm_up;
        }

        let since = *self.timing_out_since.get_or_insert(now);
        let is_overdue = now.since(since) >= self.outage_max;
        let has_never_served = self.quickest.is_none();
        if !self.follows_time_outs || !(self.is_strained || is_overdue || has_never_served) {
            return;
        }
        self.lower(now);
        // Even one call after another would not let a slow server work off its queue.
        if self.may_lower && self.is_strained {
            self.resumes_at = now + self.call_timeout;
        }
    }

    /// Lets the clients make one call at a time, until their answers come in time again.
    pub(in crate::conductor) fn lower(&mut self, now: Nanos) {
        if !self.may_lower {
            return;
        }
        self.follows_time_outs = true;
        self.lowered_at.get_or_insert(now);
        self.calls_at_once = 1;
        self.quickest = None;
    }

    /// For how long all calls that no fault has disturbed have timed out.
    pub(in crate::conductor) fn timed_out_for(&self, now: Nanos) -> Duration {
        now.since(self.timing_out_since.unwrap_or(now))
    }

    fn is_lowered(&self) -> bool {
        self.calls_at_once < self.clients
    }

    pub(in crate::conductor) fn calls_at_once(&self) -> u32 {
        self.calls_at_once
    }

    pub(in crate::conductor) fn resumes_at(&self) -> Nanos {
        self.resumes_at
    }

    /// Whether the cluster has fallen behind, and has not kept up since.
    pub(in crate::conductor) fn is_overloaded(&self) -> bool {
        let has_never_kept_up = !self.has_completed_update && self.timing_out_since.is_some();
        has_never_kept_up || self.since_overload.is_some_and(|updates| updates < KEPT_UP)
    }

    /// Present if the load is still lowered, for a cluster that was far quicker before any fault.
    pub(in crate::conductor) fn slowdown(&self) -> Option<Slowdown> {
        if !self.is_lowered() || self.was_slow_in_warm_up {
            return None;
        }
        let before = self.warm_up_time.checked_div(self.warm_up_updates)?;
        let takes = self.quickest.unwrap_or(self.call_timeout);
        (takes > before * SLOWDOWN).then_some(Slowdown { takes, before })
    }

    pub(in crate::conductor) fn lowered(&self) -> Option<LoweredLoad> {
        Some(LoweredLoad {
            since: self.lowered_at?,
            calls_at_once: self.calls_at_once,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(1);

    fn unlimited() -> LoadLimit {
        LoadLimit {
            may_lower: true,
            follows_time_outs: true,
            call_timeout: TIMEOUT,
            outage_max: TIMEOUT * 15,
            clients: 10,
            calls_at_once: 10,
            ..LoadLimit::default()
        }
    }

    /// Makes as many updates at once as are allowed, to a server that takes one after another.
    fn call(load: &mut LoadLimit, each_millis: u64, is_of_warm_up: bool) {
        for _ in 0..20 {
            for among in 1..=load.calls_at_once() {
                let took = (Duration::from_millis(each_millis) * among).min(TIMEOUT);
                let call = MeasuredCall {
                    took,
                    has_completed: took < TIMEOUT,
                    is_update: true,
                    among,
                    is_of_warm_up,
                };
                load.note(Nanos::ZERO, &call);
            }
        }
    }

    #[test]
    fn a_server_that_was_always_slow_gets_the_load_that_it_keeps_up_with() {
        let mut load = unlimited();
        call(&mut load, 300, true);
        assert_eq!(load.calls_at_once(), 2);
        assert!(!load.is_overloaded() && load.slowdown().is_none());
    }

    #[test]
    fn a_server_that_was_quick_has_slowed_down_until_it_is_quick_again() {
        let mut load = unlimited();
        call(&mut load, 1, true);
        call(&mut load, 300, false);
        assert!(load.slowdown().is_some());

        call(&mut load, 1, false);
        assert_eq!(load.calls_at_once(), 10);
        assert!(load.slowdown().is_none() && load.lowered().is_some());
    }

    #[test]
    fn a_server_whose_updates_always_time_out_has_never_kept_up() {
        let mut load = unlimited();
        call(&mut load, 1_200, true);
        assert!(load.is_overloaded());
    }

    #[test]
    fn a_server_that_hangs_is_not_taken_for_overloaded() {
        for each_millis in [1, 300] {
            let mut load = unlimited();
            call(&mut load, each_millis, true);
            call(&mut load, 5_000, false);
            assert!(!load.is_overloaded(), "{each_millis}");
        }
    }
}

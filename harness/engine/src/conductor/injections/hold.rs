//! Keeps the triggered faults while a connected majority has yet to serve or to catch up.
//!
//! A heal or the next election cures most bugs of liveness, so a stall shows only if its faults
//! stay. A healthy cluster serves at once, and its run loses little time.

use std::time::Duration;

use super::{Injection, Injections, State};
use crate::fault::Fault;
use crate::units::nanos::Nanos;

/// A fault that stays is prolonged by this much at a time, which is how often the lab looks.
const STEP: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default)]
pub(in crate::conductor) struct Hold {
    /// Whether the lab says that a majority has yet to serve or to catch up.
    pub(in crate::conductor) is_awaited: bool,
    is_on: bool,
    pub(super) has_been_on: bool,
}

impl Hold {
    /// Whether the faults stay as they are. No trigger fires meanwhile.
    pub(in crate::conductor) fn is_on(&self) -> bool {
        self.is_on
    }
}

impl Injections {
    /// Begins or ends the hold, and prolongs the faults that would end during it.
    pub(super) fn hold_strikes(&mut self, now: Nanos) {
        if !self.hold.is_awaited || self.closing {
            self.hold.is_on = false;
            return;
        }
        if !self.hold.is_on && !self.list.iter().any(|strike| strike.begins_hold(now)) {
            return;
        }
        self.hold.is_on = true;
        self.hold.has_been_on = true;

        // A strike that is still to come would disturb the majority.
        self.list
            .retain(|injection| injection.struck().is_none() || injection.state != State::Waiting);
        for injection in &mut self.list {
            if injection.can_stay()
                && let State::Active(until) = &mut injection.state
                && *until <= now
            {
                injection.planned.duration += now.since(*until) + STEP;
                *until = now + STEP;
            }
        }
    }
}

impl Injection {
    fn begins_hold(&self, now: Nanos) -> bool {
        self.struck()
            .is_some_and(|struck| struck.stays_until_majority_recovers)
            && self.can_stay()
            && matches!(self.state, State::Active(until) if until <= now)
    }

    /// Only a fault that takes links or nodes away leaves a majority that is known exactly.
    fn can_stay(&self) -> bool {
        let is_exact = matches!(
            self.planned.fault,
            Fault::Partition { .. }
                | Fault::OneWay { .. }
                | Fault::Kill { .. }
                | Fault::Pause { .. }
        );
        is_exact && self.struck().is_some_and(|struck| !struck.ends_early)
    }
}

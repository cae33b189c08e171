//! Waits for a node that restarts far more slowly than it first started, as one with a long log
//! or a lease to wait out does. It is correct, and must not cost the run its faults.

use super::{Injection, Injections, State};
use crate::fault::action::Action;
use crate::plan::CALL_GRACE;
use crate::units::nanos::Nanos;

impl Injection {
    /// The number of attempts to heal the fault, except those that only waited for a slow restart.
    pub(super) fn failed_heals(&self) -> u32 {
        self.heals - self.excused_heals
    }
}

impl Injections {
    /// An attempt to heal has failed. It does not count if it only ran out of time while it waited
    /// for a restart, and the patience is not used up.
    pub(super) fn excuse_slow_restart(&mut self, index: usize, now: Nanos) {
        let injection = &mut self.list[index];
        let timed_out =
            matches!(injection.state, State::Healing(until) if until <= now + CALL_GRACE);
        let restarts =
            injection.verified && injection.action.as_ref().is_some_and(Action::restarts);
        let waited = self.verify_timeout.saturating_mul(injection.heals);
        if timed_out && restarts && waited <= self.restart_patience {
            injection.excused_heals += 1;
            self.allow_lag(self.verify_timeout + CALL_GRACE);
        }
    }

    /// Whether the heal of a fault still waits for a slow restart.
    pub(in crate::conductor) fn awaits_restart(&self) -> bool {
        let awaits =
            |injection: &Injection| injection.excused_heals > 0 && injection.state != State::Over;
        !self.restart_patience.is_zero() && self.list.iter().any(awaits)
    }
}

//! How a stored virtual plan of revision 2 lowers its load: only after the last heal, and by its
//! rate. All other runs use [`super::load`].

use std::time::Duration;

use testimony_core::Ending;

use crate::plan::Plan;

/// The calls in a second to which the rate falls. A server that needs longer for a call cannot
/// answer within the usual `call_timeout`.
const LOW_RATE: u32 = 1;

#[derive(Clone, Debug)]
pub(in crate::conductor) struct LowerRate {
    /// Whether the rate of this plan may be lowered.
    may_lower: bool,
    has_faults: bool,
    call_timeout: Duration,
    clients: u32,
    planned_rate: u32,
    /// How many calls have timed out since the last one completed.
    time_outs: u32,
    /// Whether the nodes should have served by now.
    is_overdue: bool,
    lowered_rate: Option<u32>,
}

impl LowerRate {
    pub(in crate::conductor) fn new(spec: &Plan) -> Self {
        // `require_recovery` is a demand under the scenario's own load. An older virtual plan has
        // to replay as it was recorded.
        let may_lower = spec.keys.require_recovery.is_none()
            && spec.has_whole_ending()
            && !spec.behaviours().examines_stalls;
        LowerRate {
            may_lower,
            has_faults: spec.fault_kinds().next().is_some(),
            call_timeout: spec.call_timeout,
            clients: spec.clients,
            planned_rate: spec.rate,
            time_outs: 0,
            is_overdue: false,
            lowered_rate: None,
        }
    }

    pub(in crate::conductor) fn note_call(&mut self, ending: &Ending, took: Duration) {
        if matches!(ending, Ending::Ok(_)) {
            self.time_outs = 0;
            // The rate rises step by step, since the whole load would fill the queue again at once.
            if let Some(rate) = &mut self.lowered_rate {
                *rate = rate.saturating_add(1).min(self.planned_rate);
            }
        } else if took >= self.call_timeout {
            self.time_outs = self.time_outs.saturating_add(1);
            self.lower_if_overloaded();
        }
    }

    /// Notes that the run waits for its nodes to serve. `is_late` says that the plan's `recovery`
    /// is over. Without faults there is nothing to recover from, and the queue would only grow.
    pub(in crate::conductor) fn note_waiting(&mut self, is_late: bool) {
        self.is_overdue |= is_late || !self.has_faults;
        self.lower_if_overloaded();
    }

    fn lower_if_overloaded(&mut self) {
        if self.may_lower && self.is_overdue && self.time_outs >= self.clients {
            self.lowered_rate = Some(LOW_RATE);
        }
    }

    /// The rate that replaces the plan's, once it has been lowered.
    pub(in crate::conductor) fn rate(&self) -> Option<u32> {
        self.lowered_rate
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::Answer;

    use super::*;

    const CLIENTS: u32 = 3;
    const PLANNED_RATE: u32 = 4;
    const CALL_TIMEOUT: Duration = Duration::from_secs(1);

    fn under_faults() -> LowerRate {
        LowerRate {
            may_lower: true,
            has_faults: true,
            call_timeout: CALL_TIMEOUT,
            clients: CLIENTS,
            planned_rate: PLANNED_RATE,
            time_outs: 0,
            is_overdue: false,
            lowered_rate: None,
        }
    }

    fn time_out(overload: &mut LowerRate, calls: u32) {
        for _ in 0..calls {
            overload.note_call(&Ending::Info("no answer".into()), CALL_TIMEOUT);
        }
    }

    fn complete(overload: &mut LowerRate) {
        overload.note_call(&Ending::Ok(Answer::default()), Duration::ZERO);
    }

    #[test]
    fn under_faults_the_rate_falls_only_when_the_time_for_recovery_is_over() {
        let mut overload = under_faults();
        time_out(&mut overload, CLIENTS);
        overload.note_waiting(false);
        assert_eq!(overload.rate(), None);
        overload.note_waiting(true);
        assert_eq!(overload.rate(), Some(LOW_RATE));
    }

    #[test]
    fn without_faults_the_rate_falls_as_soon_as_the_run_waits() {
        let mut overload = under_faults();
        overload.has_faults = false;
        time_out(&mut overload, CLIENTS);
        assert_eq!(overload.rate(), None);
        overload.note_waiting(false);
        assert_eq!(overload.rate(), Some(LOW_RATE));
    }

    #[test]
    fn the_rate_stays_while_other_nodes_answer_or_calls_fail_at_once() {
        let mut overload = under_faults();
        overload.note_waiting(true);
        for _ in 0..10 {
            time_out(&mut overload, CLIENTS - 1);
            overload.note_call(&Ending::Fail("refused".into()), Duration::ZERO);
            complete(&mut overload);
        }
        assert_eq!(overload.rate(), None);
    }

    #[test]
    fn the_rate_rises_with_each_answer_up_to_the_plan_and_can_fall_again() {
        let mut overload = under_faults();
        overload.note_waiting(true);
        time_out(&mut overload, CLIENTS);
        for expected in [2, 3, PLANNED_RATE, PLANNED_RATE] {
            complete(&mut overload);
            assert_eq!(overload.rate(), Some(expected));
        }
        time_out(&mut overload, CLIENTS);
        assert_eq!(overload.rate(), Some(LOW_RATE));
    }
}

//! Records the calls that no fault has disturbed. Only those show what a cluster does by itself.

use testimony_core::{Ending, Function};

use crate::conductor::Conductor;
use crate::conductor::processes::{OpenCall, Purpose};
use crate::conductor::recovery::load::MeasuredCall;
use crate::conductor::signal::Phase;
use crate::finding::is_failure;

/// How many letters of an error are kept.
const ERROR_MAX: usize = 200;

impl Conductor {
    /// Updates the statistics on how the system behaves without faults, after a client's call ends.
    pub(super) fn note_calm_call(&mut self, open: &OpenCall, ending: &Ending) {
        let has_completed = matches!(ending, Ending::Ok(_));
        let took = self.now.since(open.invoked_at);
        if has_completed {
            self.reset_failure_streak(&open.call.f);
        } else if matches!(open.purpose, Purpose::FinalRead(_)) {
            // A read that fails this quickly got an error, and did not time out.
            self.monitor.observations().is_read_refused = took < self.plan.call_timeout / 2;
        }

        // A call that overlapped a fault says nothing about the healthy system.
        let last_fault_at = self.monitor.last_fault_at().unwrap_or_default();
        if self.monitor.is_under_fault() || open.invoked_at < last_fault_at {
            return;
        }

        self.fit_load(&MeasuredCall {
            took,
            has_completed,
            is_update: self.shows_service(&open.call),
            among: open.among,
            is_of_warm_up: self.phase == Phase::WarmUp,
        });
        self.count_call_if_node_recovered(open, ending);
    }

    /// Resets the count of consecutive failed calls of `function`.
    fn reset_failure_streak(&mut self, function: &Function) {
        let calls_by_function = &mut self.monitor.observations().calm_calls;
        if let Some(calls) = calls_by_function.get_mut(function.name()) {
            calls.failed_at_end = 0;
        }
    }

    /// Counts a call if it began after its node had recovered, since an earlier failure may still
    /// come from the last fault. A node's first successful update marks its recovery.
    fn count_call_if_node_recovered(&mut self, open: &OpenCall, ending: &Ending) {
        let last_fault_at = self.monitor.last_fault_at().unwrap_or_default();
        if let Some(&recovered_at) = self.settled_at.get(&open.node)
            && recovered_at >= last_fault_at
        {
            if recovered_at <= open.invoked_at {
                self.count_calm_call(&open.call.f, ending);
            }
        } else if matches!(ending, Ending::Ok(_)) && self.shows_service(&open.call) {
            self.settled_at.insert(open.node.clone(), self.now);
        }
    }

    fn count_calm_call(&mut self, function: &Function, ending: &Ending) {
        let all = &mut self.monitor.observations().calm_calls;
        let calls = match all.get_mut(function.name()) {
            Some(calls) => calls,
            None => all.entry(function.name().to_owned()).or_default(),
        };
        let (Ending::Fail(error) | Ending::Info(error)) = ending else {
            calls.completed += 1;
            return;
        };

        if is_failure(function, ending) {
            calls.failed += 1;
            calls.failed_at_end += 1;
        } else {
            calls.refused += 1;
        }
        calls.last_error = error.chars().take(ERROR_MAX).collect();
    }
}

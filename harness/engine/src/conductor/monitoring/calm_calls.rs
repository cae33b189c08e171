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
    /// Records how a call has ended. If it was calm, which means that no fault was in effect since
    /// it began, it shows what load the healthy system can take and which functions work.
    pub(super) fn note_calm_call(&mut self, open: &OpenCall, ending: &Ending) {
        let has_completed = matches!(ending, Ending::Ok(_));
        let took = self.now.since(open.invoked_at);
        let observations = self.monitor.observations();
        if has_completed && let Some(calls) = observations.calm_calls.get_mut(open.call.f.name()) {
            calls.failed_at_end = 0;
        }
        if !has_completed && matches!(open.purpose, Purpose::FinalRead(_)) {
            // A read that fails this quickly got an error, and did not time out.
            observations.is_read_refused = took < self.plan.call_timeout / 2;
        }

        let calm_since = self.monitor.last_fault_at().unwrap_or_default();
        if self.monitor.is_under_fault() || open.invoked_at < calm_since {
            return;
        }
        let is_update = self.shows_service(&open.call);
        self.fit_load(&MeasuredCall {
            took,
            has_completed,
            is_update,
            among: open.among,
            is_of_warm_up: self.phase == Phase::WarmUp,
        });

        // Until a node has served again, its failures may still come from the last fault.
        let serving_since = self
            .settled_at
            .get(&open.node)
            .filter(|time| **time >= calm_since);
        if serving_since.is_some_and(|time| *time <= open.invoked_at) {
            self.count_calm_call(&open.call.f, ending);
        } else if serving_since.is_none() && has_completed && is_update {
            self.settled_at.insert(open.node.clone(), self.now);
        }
    }

    fn fit_load(&mut self, call: &MeasuredCall) {
        if self.real_time.is_none() || !self.behaviours.examines_stalls {
            return;
        }
        self.load.note(self.now, call);
        self.processes.calls_at_once = self.load.calls_at_once();
        self.monitor.set_overloaded(self.load.is_overloaded());
        self.monitor.observations().lowered_load = self.load.lowered();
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

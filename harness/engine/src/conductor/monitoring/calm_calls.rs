//! Records the calls that no fault has disturbed. Only those show what a cluster does by itself.

use std::collections::{BTreeMap, BTreeSet};

use testimony_core::{Ending, Function, Value};

use crate::cluster::node::NodeName;
use crate::conductor::Conductor;
use crate::conductor::processes::{OpenCall, Purpose};
use crate::conductor::recovery::load::MeasuredCall;
use crate::conductor::signal::Phase;
use crate::finding::is_failure;
use crate::proof::CalmCalls;

/// How many letters of an error are kept.
const ERROR_MAX: usize = 200;

/// What the conductor knows of the calm calls beyond what a run records.
#[derive(Clone, Debug, Default)]
pub(in crate::conductor) struct CalmCallsOfFunction {
    /// The nodes at which the last such call has failed.
    failing_nodes: BTreeSet<NodeName>,
    of_keys: BTreeMap<Value, CalmCalls>,
}

impl Conductor {
    /// Whether a call that ends now has got an answer or an error, and has not timed out.
    pub(super) fn is_prompt(&self, open: &OpenCall) -> bool {
        self.now.since(open.invoked_at) < self.plan.call_timeout / 2
    }

    /// Updates the statistics on how the system behaves without faults, after a client's call ends.
    pub(super) fn note_calm_call(&mut self, open: &OpenCall, ending: &Ending) {
        let has_completed = matches!(ending, Ending::Ok(_));
        let took = self.now.since(open.invoked_at);
        if has_completed {
            self.reset_failure_streak(&open.call.f);
        } else if matches!(open.purpose, Purpose::FinalRead(_)) {
            self.monitor.observations().is_read_refused = self.is_prompt(open);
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
                self.count_calm_call(open, ending);
            }
        } else if matches!(ending, Ending::Ok(_)) && self.shows_service(&open.call) {
            self.settled_at.insert(open.node.clone(), self.now);
        }
    }

    /// Counts a call for its function, and for its key.
    fn count_calm_call(&mut self, open: &OpenCall, ending: &Ending) {
        let function = &open.call.f;
        let name = function.name();
        let is_prompt = self.is_prompt(open);
        let known = entry(&mut self.calm_calls, name);

        let mut is_relapse = false;
        if is_failure(function, ending) {
            is_relapse = known.failing_nodes.insert(open.node.clone()) && is_prompt;
        } else {
            known.failing_nodes.remove(&open.node);
        }

        let seen = self.monitor.observations();
        count(
            entry(&mut seen.calm_calls, name),
            function,
            ending,
            is_relapse,
        );

        // A run may use thousands of keys, so it records only those that matter to its decision.
        let Some(key) = &open.call.key else { return };
        let calls = known.of_keys.entry(key.clone()).or_default();
        count(calls, function, ending, is_relapse);
        if calls.keeps_failing() {
            let of_key = entry(&mut seen.calm_calls_of_keys, &key.to_string());
            entry(of_key, name).clone_from(calls);
        }
    }
}

fn count(calls: &mut CalmCalls, function: &Function, ending: &Ending, is_relapse: bool) {
    let (Ending::Fail(error) | Ending::Info(error)) = ending else {
        calls.completed += 1;
        return;
    };

    if is_failure(function, ending) {
        calls.failed += 1;
        calls.failed_at_end += 1;
        calls.relapses += u64::from(is_relapse);
    } else {
        calls.refused += 1;
    }
    calls.last_error = error.chars().take(ERROR_MAX).collect();
}

/// Like [`BTreeMap::entry`], which would copy the name for every call.
fn entry<'a, T: Default>(map: &'a mut BTreeMap<String, T>, name: &str) -> &'a mut T {
    if !map.contains_key(name) {
        map.insert(name.to_owned(), T::default());
    }
    map.get_mut(name).expect("the name has just been inserted")
}

//! Records the calls that no fault has disturbed. Only those show what a cluster does by itself.

use std::collections::{BTreeMap, BTreeSet};

use testimony_core::{Call, Ending, Function, Value};

use crate::cluster::node::NodeName;
use crate::conductor::Conductor;
use crate::conductor::processes::{Contention, OpenCall, Purpose};
use crate::conductor::recovery::load::MeasuredCall;
use crate::conductor::signal::Phase;
use crate::finding::is_failure;
use crate::proof::CalmCalls;
use crate::scenario::status_in;

/// How many letters of an error are kept.
const ERROR_MAX: usize = 200;
/// The operation of a user's system that carries out a compare-and-set from null.
const CREATE: &str = "create";

/// What the conductor knows of the calm calls beyond what a run records.
#[derive(Clone, Debug, Default)]
pub(in crate::conductor) struct CalmCallsOfFunction {
    /// The nodes at which the last such call has failed.
    failing_nodes: BTreeSet<NodeName>,
    of_keys: BTreeMap<Value, CalmCalls>,
    uncontended: CalmCalls,
    /// The nodes at which the last uncontended call has failed, and whether the last of all has.
    nodes_failing_uncontended: BTreeSet<NodeName>,
    is_failing_uncontended: bool,
    /// Whether a call has completed with the answer that its condition was false.
    answers_mismatches: bool,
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
            self.reset_failure_streak(&open.call);
        } else if matches!(open.purpose, Purpose::FinalRead(_)) {
            self.monitor.observations().is_read_refused = self.is_prompt(open);
        }

        if let Ending::Fail(error) | Ending::Info(error) = ending
            && let Some(status) = status_in(error)
        {
            let statuses = &mut self.monitor.observations().error_statuses;
            entry(statuses, open.call.f.name()).insert(status);
        }

        // A call that overlapped a fault says nothing about the healthy system. That includes an
        // operator's request until it is answered: a leader refuses calls while it hands over.
        let last_fault_at = self.monitor.last_fault_at().unwrap_or_default();
        let is_requested = self.injections.in_effect().next().is_some();
        if self.monitor.is_under_fault() || is_requested || open.invoked_at < last_fault_at {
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

    /// Resets the count of consecutive failed calls of the kind of `call`.
    fn reset_failure_streak(&mut self, call: &Call) {
        let create = self.is_create(call).then_some(CREATE);
        let calls_by_function = &mut self.monitor.observations().calm_calls;
        for name in create.into_iter().chain([call.f.name()]) {
            if let Some(calls) = calls_by_function.get_mut(name) {
                calls.failed_at_end = 0;
            }
        }
    }

    fn is_create(&self, call: &Call) -> bool {
        self.plan.system.is_some()
            && call.f == Function::Cas
            && matches!(&call.value, Some(Value::List(pair)) if pair.first() == Some(&Value::Null))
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

    /// Counts a call for its function, among the uncontended calls, and for its key.
    fn count_calm_call(&mut self, open: &OpenCall, ending: &Ending) {
        let function = &open.call.f;
        let name = function.name();
        let is_prompt = self.is_prompt(open);
        let is_create = self.is_create(&open.call);
        let known = entry(&mut self.calm_calls, name);
        let seen = self.monitor.observations();

        // A system that has another answer for a false condition needs a conflict to fail so.
        let is_refusal = matches!(ending, Ending::Fail(_))
            && known.answers_mismatches
            && open.contention < Contention::OnKey;
        let has_failed = is_refusal || is_failure(function, ending);
        let is_relapse = begins_to_fail(&mut known.failing_nodes, open, has_failed) && is_prompt;
        let calls = entry(&mut seen.calm_calls, name);
        count(calls, ending, has_failed, is_relapse);

        // Creates are too few to show among the other swaps. They all meet on a fresh key, where
        // many may conflict, so they count only once none completes any more.
        if is_create {
            let is_relapse = false;
            count(
                entry(&mut seen.calm_calls, CREATE),
                ending,
                has_failed,
                is_relapse,
            );
        }

        if let Ending::Ok(answer) = ending {
            known.answers_mismatches |= answer.swapped == Some(false);
        }
        if open.contention == Contention::None {
            known.count_uncontended_call(open, ending, is_prompt);
            if known.uncontended.keeps_failing() {
                entry(&mut seen.uncontended_calls, name).clone_from(&known.uncontended);
            }
        }

        // A run may use thousands of keys, so it records only those that matter to its decision.
        let Some(key) = &open.call.key else { return };
        let calls = known.of_keys.entry(key.clone()).or_default();
        count(calls, ending, has_failed, is_relapse);
        if calls.keeps_failing() {
            let of_key = entry(&mut seen.calm_calls_of_keys, &key.to_string());
            entry(of_key, name).clone_from(calls);
        }
    }
}

impl CalmCallsOfFunction {
    /// Counts a call that had nothing to conflict with, so that an abort is a failure too.
    fn count_uncontended_call(&mut self, open: &OpenCall, ending: &Ending, is_prompt: bool) {
        let function = &open.call.f;
        let is_abort = matches!(ending, Ending::Fail(_))
            && (*function == Function::Txn || self.answers_mismatches);
        let has_failed = is_abort || is_failure(function, ending);

        // The run's own load cannot explain the time-out of a call that found no other open.
        let was_failing = std::mem::replace(&mut self.is_failing_uncontended, has_failed);
        let is_relapse = begins_to_fail(&mut self.nodes_failing_uncontended, open, has_failed)
            && !was_failing
            && (is_prompt || open.among == 1);
        count(&mut self.uncontended, ending, has_failed, is_relapse);
    }
}

/// Notes whether a call has failed at its node. Returns whether it has, and the last one there had
/// not.
fn begins_to_fail(failing: &mut BTreeSet<NodeName>, open: &OpenCall, has_failed: bool) -> bool {
    if has_failed {
        return failing.insert(open.node.clone());
    }
    failing.remove(&open.node);
    false
}

fn count(calls: &mut CalmCalls, ending: &Ending, has_failed: bool, is_relapse: bool) {
    let (Ending::Fail(error) | Ending::Info(error)) = ending else {
        calls.completed += 1;
        return;
    };

    if has_failed {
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

//! Tells a run that asked too little from one whose calls failed although no fault was in effect.

use testimony_core::Function;
use testimony_engine::Shortcoming;
use testimony_engine::finding::Finding;
use testimony_engine::proof::{Blame, CalmCalls, Proof};

use super::reason::StatusMeaning;
use super::{Evidence, Gap, ProofState, Reason};

/// A system may fail a few calls at any time, as in an election. This many are a symptom.
const FAILURES_MIN: u64 = 20;
/// Fewer are, if the run lacks completed calls because of them.
const FAILURES_MIN_IF_LACKING: u64 = 5;
/// The share of a function's calls that may fail. A plain write that a conflict has aborted looks
/// like any other failure, and a correct PostgreSQL aborts a quarter of our transactions.
const PERCENT_MAX: u128 = 33;
/// The share among the calls that had nothing to conflict with.
const PERCENT_MAX_UNCONTENDED: u128 = 10;
/// The share for one key, since conflicts gather on the busiest.
const PERCENT_MAX_OF_KEY: u128 = 50;
const NOT_FOUND: u16 = 404;
/// These statuses ask the client to send the same request elsewhere (RFC 9110, 15.4.8 and 15.4.9).
const REDIRECTS: [u16; 2] = [307, 308];

/// Leaves the run open if the calls of a function or a key failed on nodes that had served since
/// the last fault. A wrong request in the scenario looks the same, so nothing is accused.
pub(super) fn gaps(evidence: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    let Some(seen) = evidence.observations() else {
        return Vec::new();
    };
    // A node may rightly refuse calls after damage to its data, and a violation says more.
    if evidence.has_damaged_data() || findings.iter().any(Finding::is_violation) {
        return Vec::new();
    }

    let shortcomings = evidence.summary.shortcomings_of(evidence.plan);
    let is_overloaded = seen.lowered_load.is_some();
    let gap = |function: &String, key: Option<&String>, calls: &CalmCalls| Gap {
        proof: Proof::Calls,
        state: ProofState::Open(Blame::Test),
        reason: Reason::FailedCalls {
            function: function.clone(),
            key: key.cloned(),
            calls: calls.clone(),
        },
    };

    for (function, calls) in &seen.calm_calls {
        let explains = |shortcoming| explains(function, calls, shortcoming, is_overloaded);
        let has_stopped = calls.failed_at_end >= FAILURES_MIN
            || calls.failed_in_patience >= Some(FAILURES_MIN_IF_LACKING);
        if has_stopped || fails_over(PERCENT_MAX, calls) || shortcomings.iter().any(explains) {
            return vec![gap(function, None, calls)];
        }
    }
    for (function, calls) in &seen.uncontended_calls {
        if fails_over(PERCENT_MAX_UNCONTENDED, calls) {
            let all = seen.calm_calls.get(function).unwrap_or(calls);
            return vec![gap(function, None, all)];
        }
    }
    for (key, functions) in &seen.calm_calls_of_keys {
        for (function, calls) in functions {
            if fails_over(PERCENT_MAX_OF_KEY, calls) {
                return vec![gap(function, Some(key), calls)];
            }
        }
    }
    Vec::new()
}

/// Leaves the run open for each success, each redirect and each 404 of a read that the scenario
/// does not list. Such an answer may be wrong, and only the user can know what a status means.
pub(super) fn unlisted_statuses(evidence: &Evidence<'_>, _: &[Finding]) -> Vec<Gap> {
    let (Some(seen), Some(system)) = (evidence.observations(), evidence.plan.system.as_ref())
    else {
        return Vec::new();
    };

    let mut gaps = Vec::new();
    for (function, statuses) in &seen.error_statuses {
        let Some(operation) = system.http.get(function) else {
            continue;
        };
        for &status in statuses {
            let meaning = match status {
                200..300 => StatusMeaning::Success,
                NOT_FOUND if function == Function::Read.name() => StatusMeaning::Absent,
                _ if REDIRECTS.contains(&status) => StatusMeaning::Redirect,
                _ => continue,
            };
            if !operation.lists(status) {
                gaps.push(Gap {
                    proof: Proof::Calls,
                    state: ProofState::Open(Blame::Test),
                    reason: Reason::UnlistedStatus {
                        function: function.clone(),
                        status,
                        meaning,
                    },
                });
            }
        }
    }
    gaps
}

/// Whether more than this share of the calls have failed, and not only in a few outages.
fn fails_over(percent: u128, calls: &CalmCalls) -> bool {
    let all = u128::from(calls.completed) + u128::from(calls.unsuccessful());
    calls.keeps_failing() && u128::from(calls.failed) * 100 > all * percent
}

/// Whether the failures of this function are why the run has the shortcoming.
fn explains(
    function: &str,
    calls: &CalmCalls,
    shortcoming: &Shortcoming,
    is_overloaded: bool,
) -> bool {
    match shortcoming {
        Shortcoming::FunctionMissing {
            function: missing, ..
        } => missing == function && calls.unsuccessful() >= FAILURES_MIN_IF_LACKING,
        Shortcoming::FewCompleted { .. }
        | Shortcoming::FewCommitted { .. }
        | Shortcoming::NothingDuringFaults => {
            !is_overloaded && calls.failed >= FAILURES_MIN && calls.failed > calls.completed
        }
        _ => false,
    }
}

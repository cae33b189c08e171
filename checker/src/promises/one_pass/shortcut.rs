//! Judges queues and leases on the columns of a history. An [`Inquiry`] keeps several copies of
//! each operation, which takes more than a gigabyte for a million of them.

use testimony_core::compact::Action;
use testimony_core::{CompactHistory, Promise};

use super::inspection::{Circumstances, Inspection, operations};
use super::{BYTES_PER_OPERATION, excerpt, leases};
use crate::entry::columns::decide_compact;
use crate::promises::attempt::Failure;
use crate::promises::{Inquiry, Undelivered, delivery};
use crate::spec::budget::Budget;
use crate::spec::verdict::{Algorithm, Exhausted, Judgement, Standing, Verdict, Witness};

/// The steps for each operation in which linearizability is tried beside the promise.
const BRIEF_STEPS: u64 = 300;

/// The results that an [`Inquiry`] would have given.
#[derive(Clone, Debug)]
pub struct Shortcut {
    /// The verdict on the promise, as from [`Inquiry::judge`].
    pub judgement: Judgement,
    /// Whether other promises hold, as from [`Inquiry::others`].
    pub other_promises: Vec<(Promise, Standing)>,
    /// The elements that the queues never delivered; see
    /// [`undelivered`](crate::promises::undelivered).
    pub undelivered: Option<Undelivered>,
}

/// Judges a queue's promise of delivery, or shows that a lease is kept, with far less memory than
/// an [`Inquiry`]. `None` if it takes an inquiry after all: for any other promise, and for a lease
/// that may be broken.
pub fn shortcut(
    history: &CompactHistory,
    promise: Promise,
    circumstances: Circumstances<'_>,
    budget: &Budget,
) -> Option<Shortcut> {
    let promise = promise.fitting(history.model()).ok()?;
    let is_supported = matches!(promise, Promise::Lease(_)) || promise.is_of_delivery();
    if !is_supported {
        return None;
    }

    let circumstances = Circumstances {
        budget: Some(budget),
        ..circumstances
    };
    let mut inspection = Inspection::of(history, promise, circumstances);
    let findings = check_lease_or_delivery(&mut inspection)?;
    Some(complete_with_linearizability(findings, &inspection))
}

/// The outcome of the check of a lease or of a queue's deliveries.
#[derive(Default)]
struct ShortcutFindings {
    /// The verdict, unless the promise is kept.
    failure: Option<Verdict>,
    weaker_promise: Option<(Promise, Standing)>,
    undelivered: Option<Undelivered>,
}

/// Checks the promise if the budget allows it. Returns `None` for a lease that may be broken.
fn check_lease_or_delivery(inspection: &mut Inspection<'_>) -> Option<ShortcutFindings> {
    if let Err(reason) = inspection.reserve(inspection.history.len(), BYTES_PER_OPERATION) {
        return Some(ShortcutFindings {
            failure: Some(Verdict::Undecided(Exhausted::because(reason))),
            ..ShortcutFindings::default()
        });
    }
    let Promise::Lease(lease) = inspection.promise else {
        return Some(check_delivery(inspection));
    };
    // This tries only one order of the holds. If that fails, the search has to decide.
    if !leases::are_kept(inspection, lease) {
        return None;
    }
    Some(ShortcutFindings::default())
}

/// Checks that the queues delivered their elements as promised.
fn check_delivery(inspection: &mut Inspection<'_>) -> ShortcutFindings {
    let history = inspection.history;
    let promise = inspection.promise;
    let initial = inspection.circumstances.initial;
    let keys = inspection.operations_by_key();
    let mut findings = ShortcutFindings::default();

    // Check the weaker promise too, because it is reported beside the verdict.
    if promise == Promise::AtLeastOnceAcked {
        let standing = match delivery::decide_keys(history, initial, Promise::AtLeastOnce, &keys) {
            Ok(()) => Standing::Holds,
            Err(Failure::Broken(_)) => Standing::Violated,
            Err(Failure::Undecided(_)) => Standing::Undecided,
        };
        findings.weaker_promise = Some((Promise::AtLeastOnce, standing));
    }

    findings.undelivered = delivery::count(history, initial, promise, &keys);
    if let Err(failure) = delivery::decide_keys(history, initial, promise, &keys) {
        findings.failure = Some(verdict_for_failure(failure, inspection));
    }
    findings
}

/// Builds the result from the `findings`, and adds whether the history is also linearizable.
fn complete_with_linearizability(
    findings: ShortcutFindings,
    inspection: &Inspection<'_>,
) -> Shortcut {
    let (standing, witness) = linearize_briefly(inspection);
    let mut other_promises = vec![(Promise::Linearizable, standing)];
    other_promises.extend(findings.weaker_promise);

    let judgement = Judgement {
        verdict: findings.failure.unwrap_or(Verdict::Linearizable(witness)),
        operations: inspection.history.len(),
        partitions: inspection.keys,
        steps: inspection.history.len() as u64,
        stored: 0,
        algorithms: vec![Algorithm::Promise],
    };
    Shortcut {
        judgement,
        other_promises,
        undelivered: findings.undelivered,
    }
}

/// The verdict for a failed check of delivery. Its suspects break the promise on their own, so an
/// [`Inquiry`] into them alone yields the explained counterexample.
fn verdict_for_failure(failure: Failure, inspection: &Inspection<'_>) -> Verdict {
    let history = inspection.history;
    let Circumstances {
        initial, budget, ..
    } = inspection.circumstances;
    let suspects = match failure {
        Failure::Broken(suspects) => suspects.operations,
        Failure::Undecided(reason) => return Verdict::Undecided(Exhausted::because(reason)),
    };
    let few = excerpt::by_client(history, &suspects);
    let budget = budget.expect("a shortcut has one");
    let inquiry = Inquiry::of(history.model(), initial, &few, budget, 0);
    let mut verdict = inquiry.judge(inspection.promise).verdict;
    if let Verdict::Illegal(found) = &mut verdict {
        let key = history.rows()[suspects[0] as usize].key;
        found.original_operations = operations(history)
            .filter(|(_, row)| row.key == key)
            .count();
    }
    verdict
}

/// Checks linearizability on a small budget. Also returns a legal order of each key's operations,
/// or an empty witness if none was found.
fn linearize_briefly(inspection: &Inspection<'_>) -> (Standing, Witness) {
    let history = inspection.history;
    let Some(budget) = brief_budget(inspection) else {
        return (Standing::Undecided, Witness::default());
    };

    let decision = decide_compact(inspection.circumstances.initial, history, &budget);
    if decision.is_illegal() {
        return (Standing::Violated, Witness::default());
    }
    let Verdict::Linearizable(witness) = decision.conclude().verdict else {
        return (Standing::Undecided, Witness::default());
    };

    // The orders of several keys may not merge into one that keeps each client's calls in order.
    let times_hide_client_order = !history.links().is_empty();
    if inspection.keys > 1 && times_hide_client_order {
        return (Standing::Undecided, witness);
    }
    (Standing::Holds, witness)
}

/// The budget for a brief check of linearizability, or `None` if that cannot be tried.
fn brief_budget(inspection: &Inspection<'_>) -> Option<Budget> {
    let history = inspection.history;
    // The mutex model has no renewals, so a history with a lease renewal cannot be linearized.
    if operations(history).any(|(_, row)| row.action == Action::Renew) {
        return None;
    }
    inspection
        .reserve(history.len(), BYTES_PER_OPERATION)
        .ok()?;

    let budget = inspection.circumstances.budget?;
    Some(Budget {
        steps: budget.steps.min(BRIEF_STEPS * history.len() as u64),
        ..budget.clone()
    })
}

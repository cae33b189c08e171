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
#[non_exhaustive]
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
    if !matches!(promise, Promise::Lease(_)) && !promise.is_of_delivery() {
        return None;
    }

    let initial = circumstances.initial;
    let circumstances = Circumstances {
        budget: Some(budget),
        ..circumstances
    };
    let mut inspection = Inspection::of(history, promise, circumstances);

    let mut failing_verdict = None;
    let mut other_promises = Vec::new();
    let mut undelivered = None;
    if let Err(reason) = inspection.reserve(history.len(), BYTES_PER_OPERATION) {
        failing_verdict = Some(Verdict::Undecided(Exhausted::because(reason)));
    } else if let Promise::Lease(lease) = promise {
        // This tries only one order of the holds. If that fails, the search has to decide.
        if !leases::are_kept(&mut inspection, lease) {
            return None;
        }
    } else {
        let keys = inspection.operations_by_key();
        let decide = |promise| delivery::decide_keys(history, initial, promise, &keys);
        // The weaker promise of delivery is reported beside the verdict.
        if promise == Promise::AtLeastOnceAcked {
            let standing = match decide(Promise::AtLeastOnce) {
                Ok(()) => Standing::Holds,
                Err(Failure::Broken(_)) => Standing::Broken,
                Err(Failure::Undecided(_)) => Standing::Undecided,
            };
            other_promises.push((Promise::AtLeastOnce, standing));
        }
        undelivered = delivery::count(history, initial, promise, &keys);
        if let Err(failure) = decide(promise) {
            failing_verdict = Some(verdict_for_failure(failure, &inspection));
        }
    }

    let (standing, witness) = linearize_briefly(&inspection);
    other_promises.insert(0, (Promise::Linearizable, standing));

    let judgement = Judgement {
        verdict: failing_verdict.unwrap_or(Verdict::Linearizable(witness)),
        operations: history.len(),
        partitions: inspection.keys,
        steps: history.len() as u64,
        stored: 0,
        algorithms: vec![Algorithm::Promise],
    };
    Some(Shortcut {
        judgement,
        other_promises,
        undelivered,
    })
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
    let inquiry = Inquiry::of(history.model(), initial, &few, budget);
    let mut verdict = inquiry.judge(inspection.promise).verdict;
    if let Verdict::Illegal(found) = &mut verdict {
        let key = history.rows()[suspects[0] as usize].key;
        found.original_operations = operations(history)
            .filter(|(_, row)| row.key == key)
            .count();
    }
    verdict
}

/// Makes a brief attempt at linearizability. Returns whether it holds, is broken or is undecided,
/// and a witness that is empty unless each key has an order.
fn linearize_briefly(inspection: &Inspection<'_>) -> (Standing, Witness) {
    let history = inspection.history;

    // The mutex model has no renewals, so a history with a lease renewal cannot be linearized.
    let has_renewals = operations(history).any(|(_, row)| row.action == Action::Renew);
    let is_within_budget = inspection
        .reserve(history.len(), BYTES_PER_OPERATION)
        .is_ok();
    if has_renewals || !is_within_budget {
        return (Standing::Undecided, Witness::default());
    }
    let Some(budget) = inspection.circumstances.budget else {
        return (Standing::Undecided, Witness::default());
    };

    let brief = Budget {
        steps: budget.steps.min(BRIEF_STEPS * history.len() as u64),
        ..budget.clone()
    };
    let decision = decide_compact(inspection.circumstances.initial, history, &brief);
    if decision.is_illegal() {
        return (Standing::Broken, Witness::default());
    }

    match decision.conclude().verdict {
        // The orders of the keys may not merge into one that keeps each client's calls in order.
        Verdict::Linearizable(witness) if inspection.keys > 1 && !history.links().is_empty() => {
            (Standing::Undecided, witness)
        }
        Verdict::Linearizable(witness) => (Standing::Holds, witness),
        _ => (Standing::Undecided, Witness::default()),
    }
}

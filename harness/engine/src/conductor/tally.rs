//! Counts what happens into the run's summary.

use testimony_core::{Call, Ending};

use crate::plan::Plan;
use crate::recording::summary::{Misread, RunSummary};

/// The summary of a run that has not begun.
pub(super) fn blank(plan: &Plan) -> RunSummary {
    if let Some(workload) = &plan.keys.own_test.workload {
        let weights = workload
            .operations
            .iter()
            .map(|(name, operation)| (name.clone(), operation.weight));
        return RunSummary {
            mix: weights.collect(),
            ..RunSummary::default()
        };
    }
    if plan.workload.name.is_transactional() {
        // A transactional workload's mix weights the steps of transactions, which the summary does
        // not count.
        return RunSummary::default();
    }
    let operations = plan.workload.name.operations(&plan.workload.mix);
    RunSummary {
        mix: operations.into_iter().collect(),
        ..RunSummary::default()
    }
}

pub(super) fn invoked(summary: &mut RunSummary, call: &Call) {
    summary.counts_of(&call.f, call.value.as_ref()).invoked += 1;
}

pub(super) fn ended(summary: &mut RunSummary, call: &Call, ending: &Ending) {
    let counts = summary.counts_of(&call.f, call.value.as_ref());
    match ending {
        Ending::Ok(_) => counts.completed += 1,
        Ending::Fail(_) => counts.failed += 1,
        Ending::Info(_) => counts.unknown += 1,
    }
    if let Ending::Ok(answer) = ending
        && answer.swapped == Some(true)
    {
        summary.cas_swapped += 1;
    }
}

/// Counts an answer that the client could not decode.
pub(super) fn misread(summary: &mut RunSummary, call: &Call, ending: &Ending) {
    if let Ending::Fail(error) | Ending::Info(error) = ending {
        let first = || Misread {
            answers: 0,
            first: error.to_string(),
        };
        let name = call.f.name().to_owned();
        summary.misread.entry(name).or_insert_with(first).answers += 1;
    }
}

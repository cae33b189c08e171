//! Shrinks a counterexample, with a log only on request: the log costs further checks.

use testimony_checker::{Decision, Judgement, ShrinkLog};

pub(super) fn conclude(decision: Decision<'_>, logs: bool) -> (Judgement, Option<ShrinkLog>) {
    if !logs {
        return (decision.conclude(), None);
    }
    let (judgement, log) = decision.conclude_with_log();
    (judgement, Some(log))
}

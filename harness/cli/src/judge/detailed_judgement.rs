//! The result of judging a history, for any property.

use testimony_checker::transactions::Assessment;
use testimony_checker::{Decision, Exhausted, Judgement, Preface, Reason, Verdict};
use testimony_report::Detail;

use crate::judge::simplest_key::CheckedKeys;

/// A judgement, with further details for the report and the time that it took.
pub(crate) struct DetailedJudgement {
    pub(crate) judgement: Judgement,
    pub(crate) detail: Detail,
    pub(super) preface: Preface,
    pub(super) keys: CheckedKeys,
    /// The time from the parsed history to the verdict.
    pub(super) check_seconds: f64,
    /// The time for shrinking, explaining and examining a violation.
    pub(super) explain_seconds: f64,
}

impl DetailedJudgement {
    pub(super) fn new(judgement: Judgement, check_seconds: f64) -> Self {
        DetailedJudgement {
            judgement,
            detail: Detail::default(),
            preface: Preface::default(),
            keys: CheckedKeys::default(),
            check_seconds,
            explain_seconds: 0.0,
        }
    }

    /// Prepares the evidence of a decision: its witness, or its shrunk counterexample.
    pub(super) fn conclude(decision: Decision<'_>, check_seconds: f64) -> Self {
        let (judgement, preface) = decision.conclude_with_preface();
        DetailedJudgement {
            preface,
            ..DetailedJudgement::new(judgement, check_seconds)
        }
    }

    /// Makes the verdict undecided, and forgets all that rested on it.
    pub(super) fn withdraw(&mut self, why: Exhausted) {
        self.judgement.verdict = Verdict::Undecided(why);
        if let Some(levels) = std::mem::take(&mut self.detail).levels {
            self.detail.levels.insert(Assessment::default()).asked = levels.asked;
        }
    }

    /// Cross-checks the violation that the online check `found`. If this full check passed, one of
    /// the two is wrong, and the verdict becomes undecided.
    pub(crate) fn compare_with_online(&mut self, found: &str) {
        if self.judgement.verdict.holds() {
            self.withdraw(Exhausted::because(Reason::EvidenceFailed(format!(
                "the full check finds an order, but the online check found a violation ({found})"
            ))));
        }
    }
}

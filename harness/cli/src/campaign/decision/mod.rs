//! Decides many runs, each of which [`testimony_report::decide`] has decided. It is pure.
//!
//! A hunt forgives only runs that were thin, and runs whose symptom a measurement blames on the
//! machine. It [`repeats`] every other run with an open proof.
//! `cases.txt` has a case for each rule.

pub(crate) mod repeats;

use testimony_report::RunOutcome;

/// A hunt forgives at most one in so many runs.
pub(crate) const FORGIVEN_SHARE: u64 = 5;

/// The runs of a command, by what they count as. Those with a known cause are not among them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RunCounts {
    /// The seeds that passed.
    pub(crate) passed: u64,
    /// A hunt's first runs that passed. They have too few faults to make a pass by themselves.
    pub(crate) first_passed: u64,
    pub(crate) violations: u64,
    pub(crate) undecided: u64,
    /// The broken runs that a hunt may not forgive.
    pub(crate) open: u64,
    /// The broken runs that had no symptom, and only tested too little.
    pub(crate) thin: u64,
    /// Whether runs, shards or coverage that the command owes are missing.
    pub(crate) lacks_runs: bool,
    /// Whether some thin runs are forgiven. They are in a hunt, whose harsh faults leave some runs
    /// with too little to judge.
    pub(crate) forgives: bool,
}

/// The decision on many runs together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ruling {
    Pass,
    Violation,
    /// A run is undecided.
    Undecided,
    /// A run has an open proof.
    Open,
    /// Runs, shards or coverage are missing.
    Incomplete,
    /// More runs were thin than may be forgiven, or none passed.
    Thin,
}

impl Ruling {
    pub(crate) fn of(runs: RunCounts) -> Self {
        let judged = [runs.passed, runs.first_passed, runs.thin];
        let judged = judged.into_iter().fold(0, u64::saturating_add);
        let forgiven = if runs.forgives {
            judged / FORGIVEN_SHARE
        } else {
            0
        };
        if runs.violations > 0 {
            Ruling::Violation
        } else if runs.undecided > 0 {
            Ruling::Undecided
        } else if runs.open > 0 {
            Ruling::Open
        } else if runs.lacks_runs {
            Ruling::Incomplete
        } else if runs.thin > forgiven || runs.passed == 0 {
            Ruling::Thin
        } else {
            Ruling::Pass
        }
    }

    pub(crate) fn outcome(self) -> RunOutcome {
        match self {
            Ruling::Pass => RunOutcome::Pass,
            Ruling::Violation => RunOutcome::Violation,
            Ruling::Undecided => RunOutcome::Undecided,
            Ruling::Open | Ruling::Incomplete | Ruling::Thin => RunOutcome::Broken,
        }
    }
}

#[cfg(test)]
mod tests;

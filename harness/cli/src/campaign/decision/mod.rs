//! Combines the outcomes of many runs, each from [`testimony_report::decide`], into one. It is
//! pure.
//!
//! A hunt tolerates a broken run only if it tested too little, or if a measurement shows that the
//! machine caused its symptom. It [`repeats`] every other run with an unexplained symptom.
//! `cases.txt` has a case for each rule.

pub(crate) mod repeats;

use testimony_report::RunOutcome;

/// A hunt still passes if at most one in this many runs tested too little.
pub(crate) const FORGIVEN_SHARE: u64 = 5;

/// How many runs of a command had each outcome. Runs that `hunt.known` covers are left out.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RunCounts {
    /// The seeds that passed.
    pub(crate) passed: u64,
    /// How many of a hunt's first runs passed. They have too few faults to make the hunt pass by
    /// themselves.
    pub(crate) first_passed: u64,
    pub(crate) violations: u64,
    pub(crate) undecided: u64,
    /// How many broken runs had an unexplained symptom. Any of them prevents a pass.
    pub(crate) open: u64,
    /// The broken runs that had no symptom, and only tested too little.
    pub(crate) thin: u64,
    /// Whether planned runs, shards or required coverage are missing.
    pub(crate) lacks_runs: bool,
    /// Whether a few runs that tested too little are tolerated. True for a hunt, whose harsh faults
    /// leave some runs with too little to judge.
    pub(crate) forgives: bool,
}

/// The decision on many runs together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ruling {
    Pass,
    Violation,
    /// A run is undecided.
    Undecided,
    /// A run had an unexplained symptom, which may hide a bug.
    Open,
    /// Runs, shards or coverage are missing.
    Incomplete,
    /// Too many runs tested too little, or no run passed.
    Thin,
}

impl Ruling {
    /// Decides a campaign from its run counts. If `runs.forgives`, a share of the runs may have
    /// tested too little (`thin`).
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

//! Combines the outcomes of many runs, each from [`testimony_report::decide`], into one. It is
//! pure.
//!
//! A hunt passes only with a judged run for each of its debts. A run that tested too little counts
//! for nothing, and so does one whose symptom a measurement blames on the machine. The hunt
//! [`repeats`] every other run with an unexplained symptom. `cases.txt` has a case for each rule.

pub(crate) mod repeats;

use testimony_report::RunOutcome;

/// How many runs of a command had each outcome. Runs that `hunt.known` covers are left out.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RunCounts {
    /// The seeds that passed.
    pub(crate) passed: u64,
    pub(crate) violations: u64,
    /// How many controls have shown that faults do not reach the system.
    pub(crate) failed_controls: u64,
    pub(crate) undecided: u64,
    /// How many broken runs had an unexplained symptom. Any of them prevents a pass.
    pub(crate) open: u64,
    /// The runs that had to be judged, and tested too little. A hunt owes no particular run, since
    /// its harsh faults leave some with too little to judge.
    pub(crate) thin: u64,
    /// Whether planned runs, shards or required coverage are missing.
    pub(crate) lacks_runs: bool,
    /// How many counts are below their minimums.
    pub(crate) shortfalls: u64,
    /// How many of the debts no judged run has paid.
    pub(crate) unpaid: u64,
}

/// The decision on many runs together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ruling {
    Pass,
    Violation,
    /// Some of the faults do not reach the system.
    Bypassed,
    /// A run is undecided.
    Undecided,
    /// A run had an unexplained symptom, which may hide a bug.
    Open,
    /// Runs, shards or coverage are missing.
    Incomplete,
    /// A run that had to be judged tested too little, or no run passed.
    Thin,
    /// The runs were too few, or had too little of something that they count.
    Short,
    /// No judged run had something that the user has asked for.
    Owing,
}

impl Ruling {
    /// Decides a campaign from its run counts.
    pub(crate) fn of(runs: RunCounts) -> Self {
        if runs.violations > 0 {
            Ruling::Violation
        } else if runs.failed_controls > 0 {
            Ruling::Bypassed
        } else if runs.undecided > 0 {
            Ruling::Undecided
        } else if runs.open > 0 {
            Ruling::Open
        } else if runs.lacks_runs {
            Ruling::Incomplete
        } else if runs.thin > 0 || runs.passed == 0 {
            Ruling::Thin
        } else if runs.shortfalls > 0 {
            Ruling::Short
        } else if runs.unpaid > 0 {
            Ruling::Owing
        } else {
            Ruling::Pass
        }
    }

    pub(crate) fn outcome(self) -> RunOutcome {
        match self {
            Ruling::Pass => RunOutcome::Pass,
            Ruling::Violation => RunOutcome::Violation,
            Ruling::Undecided | Ruling::Short => RunOutcome::Undecided,
            Ruling::Bypassed | Ruling::Open | Ruling::Incomplete | Ruling::Thin | Ruling::Owing => {
                RunOutcome::Broken
            }
        }
    }
}

#[cfg(test)]
mod tests;

//! The results of the library's functions.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use testimony_report::RunOutcome;

use crate::campaign::results::Results;
use crate::judge::decided_run::DecidedRun;
use crate::shell::escaping::{Destination, escaped};
use crate::shell::failure::Failure;

/// An outcome with its reasons. It displays as the text that the command line prints.
#[derive(Clone)]
pub struct Report {
    pub(super) outcome: RunOutcome,
    pub(super) text: String,
    pub(super) folder: Option<PathBuf>,
    pub(super) counts: Option<Box<Counts>>,
}

/// What the runs of a test have done and found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// The runs of seeds, however they ended.
    pub runs: u64,
    /// The runs of seeds that passed.
    pub passed: u64,
    /// The operations that completed.
    pub operations: u64,
    /// How many faults of each kind took effect, by the names that a scenario uses.
    pub faults: BTreeMap<String, u64>,
    /// How many runs had each finding, by its cause, such as `invariant: Safe Commits`.
    pub findings: BTreeMap<String, u64>,
}

impl Counts {
    pub(super) fn of(results: &Results) -> Self {
        let mut counts = Counts {
            runs: results.all_runs(),
            passed: results.count(RunOutcome::Pass),
            operations: results.operations(),
            faults: results.activity().faults,
            findings: BTreeMap::new(),
        };
        for cause in results.causes() {
            if cause.outcome == RunOutcome::Violation {
                *counts.findings.entry(cause.signature).or_default() += cause.count;
            }
        }
        counts
    }
}

/// Anything but a pass: a violation, an undecided or broken test, or input that cannot be used.
pub struct Error(Result<Report, Failure>);

impl Report {
    /// Pass, violation, undecided or broken.
    pub fn outcome(&self) -> RunOutcome {
        self.outcome
    }

    /// The folder of the run that it is about, with `report.html` and `verdict.json`.
    pub fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }

    /// The counts of a [`hunt`](crate::hunt) or of [`simulate`](crate::simulate). A replay has
    /// none.
    pub fn counts(&self) -> Option<&Counts> {
        self.counts.as_deref()
    }

    pub(super) fn of_run(run: &DecidedRun) -> Self {
        Report {
            outcome: run.outcome(),
            text: run.text(),
            folder: Some(run.folder().to_owned()),
            counts: None,
        }
    }
}

impl Error {
    /// The report, unless the input could not be used or Testimony itself failed.
    pub fn report(&self) -> Option<&Report> {
        self.0.as_ref().ok()
    }
}

/// Only a pass is `Ok`, so that a test which ignores its report cannot stay green.
pub(super) fn passed(ended: Result<Report, Failure>) -> Result<Report, Error> {
    match ended {
        Ok(report) if report.outcome == RunOutcome::Pass => Ok(report),
        other => Err(Error(other)),
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escaped(&self.text, Destination::here(false)))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Ok(report) => write!(f, "{report}"),
            Err(failure) => f.write_str(&escaped(&failure.to_string(), Destination::here(false))),
        }
    }
}

// `unwrap` and a failing test print the `Debug` form after their own words, so it starts on a new
// line.
impl fmt::Debug for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n\n{self}")
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n\n{self}")
    }
}

impl std::error::Error for Error {}

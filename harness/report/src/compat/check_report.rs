//! The released form of the report on a file.

use testimony_checker::Judgement;
use testimony_checker::examination::Examination;
use testimony_core::{Model, Recording, Value};

use crate::compat::promise::detail;
use crate::decision::outcome::RunOutcome;
pub use crate::findings::file::MANY;
use crate::findings::file::completes_too_few;
use crate::findings::report::Report;
pub use crate::findings::report::Timings;
use crate::formats::junit::Case;

/// A file and its verdict. It converts into a [`Report`], which can show more.
#[derive(Clone, Copy, Debug)]
pub struct CheckReport<'a> {
    /// The file, as it was named.
    pub file: &'a str,
    /// The model that the history was judged against.
    pub model: Model,
    /// The value that each object started with.
    pub initial: Option<&'a Value>,
    /// The recording that was checked. Of the events of clients, those of the counterexample
    /// suffice.
    pub recording: &'a Recording,
    /// How many operations completed.
    pub completed: u64,
    /// The checker's judgement.
    pub judgement: &'a Judgement,
    /// How stale the answers of an illegal history are, or why that is not known.
    pub examination: Option<Result<&'a Examination, &'a str>>,
    /// How long judging took.
    pub timings: Option<Timings>,
    /// The command that checks the file again.
    pub command: &'a str,
}

impl<'a> From<&CheckReport<'a>> for Report<'a> {
    fn from(old: &CheckReport<'a>) -> Self {
        Report {
            name: old.file.to_owned(),
            initial: old.initial,
            detail: detail(&old.recording.header, old.examination),
            timings: old.timings,
            completed: old.completed,
            command: old.command.to_owned(),
            ..Report::new(old.recording, old.model, Some(old.judgement))
        }
    }
}

impl CheckReport<'_> {
    /// See [`Report::outcome`].
    pub fn outcome(&self) -> RunOutcome {
        Report::from(self).outcome()
    }
}

impl Case {
    /// See [`Report::to_junit`].
    pub fn of_check(report: &CheckReport<'_>) -> Self {
        Report::from(report).to_junit()
    }
}

/// Whether too few of the called operations completed for a pass.
pub fn tests_nothing(completed: u64, called: u64) -> bool {
    completes_too_few(completed, called, None)
}

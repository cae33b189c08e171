//! The answer of `check` for one input. In a run's folder the history may pass, although the run
//! tested nothing or had another finding.

use std::path::{Path, PathBuf};

use testimony_report::json::RunObjection;
use testimony_report::junit::Case;
use testimony_report::text::Layout;
use testimony_report::{Report, RunOutcome};

use super::{JudgedRun, Survey};
use crate::files::run_folder::RunFolder;
use crate::judge::checked::Checked;
use crate::shell::console;
use crate::shell::failure::Failure;

/// A judged history, and its run if that is worse.
pub(crate) struct CheckAnswer {
    path: PathBuf,
    /// The outcome of the history alone.
    of_history: RunOutcome,
    grounds: Grounds,
}

/// What decides the outcome.
enum Grounds {
    History(Checked),
    Run(Box<JudgedRun>),
    UnreadableRun(Checked, Failure),
}

impl CheckAnswer {
    /// The answer for a history, whatever lies beside it.
    pub(crate) fn of_history(checked: Checked) -> Self {
        CheckAnswer {
            path: PathBuf::from(&checked.file.name),
            of_history: checked.report().outcome(),
            grounds: Grounds::History(checked),
        }
    }

    /// The answer for the file or folder from which `checked` was read.
    pub(crate) fn of_input(path: &Path, checked: Checked) -> Self {
        let of_history = checked.report().outcome();
        let is_whole_run = checked.file.key.is_none() && path.join("plan.toml").exists();
        let grounds = if is_whole_run && of_history != RunOutcome::Violation {
            Grounds::of_run(path, checked).unless_as_good_as(of_history)
        } else {
            Grounds::History(checked)
        };
        CheckAnswer {
            path: path.to_owned(),
            of_history,
            grounds,
        }
    }

    pub(crate) fn outcome(&self) -> RunOutcome {
        self.grounds.outcome_of_run().unwrap_or(self.of_history)
    }

    /// The report of the history alone.
    pub(crate) fn history(&self) -> Report<'_> {
        match &self.grounds {
            Grounds::History(checked) | Grounds::UnreadableRun(checked, _) => checked.report(),
            Grounds::Run(run) => run.checked.report(),
        }
    }

    pub(crate) fn objection(&self) -> Option<RunObjection<'_>> {
        match &self.grounds {
            Grounds::History(_) => None,
            Grounds::Run(run) => Some(RunObjection::Judged(Box::new(run.report()))),
            Grounds::UnreadableRun(_, failure) => {
                Some(RunObjection::Unreadable(failure.to_string()))
            }
        }
    }

    /// The run's objection in a sentence.
    pub(crate) fn objection_in_words(&self) -> Option<String> {
        let why = match self.objection()? {
            RunObjection::Judged(report) => report.in_a_sentence(),
            RunObjection::Unreadable(why) => why,
        };
        let path = self.path.display();
        Some(match self.of_history {
            RunOutcome::Pass => format!("{path}: its history passes, but the run does not: {why}"),
            _ => format!("{path}: {why}"),
        })
    }

    /// The text for the terminal.
    pub(crate) fn text(&self) -> String {
        match &self.grounds {
            Grounds::History(checked) => checked.report().to_text(console::installed().layout()),
            Grounds::Run(run) => run.text(),
            Grounds::UnreadableRun(_, failure) => format!("BROKEN  {failure}\n"),
        }
    }

    /// The text with the whole report of a run that objects.
    pub(crate) fn whole_text(&self) -> String {
        match &self.grounds {
            Grounds::Run(run) => run.text_in(Layout::new(false)),
            _ => self.text(),
        }
    }

    pub(crate) fn to_case(&self) -> Case {
        let mut case = self.history().to_junit();
        if let Some(message) = self.objection_in_words() {
            case.outcome = self.outcome();
            case.message = message;
            case.text = self.whole_text();
        }
        case
    }
}

impl Grounds {
    fn of_run(path: &Path, mut checked: Checked) -> Self {
        let read = RunFolder::open(path).and_then(|folder| {
            let mut artifacts = folder.artifacts()?;
            let survey = Survey::take(&mut artifacts, &mut checked)?;
            Ok((folder, artifacts, survey))
        });
        match read {
            Ok((folder, artifacts, survey)) => Grounds::Run(Box::new(JudgedRun::decide(
                folder, artifacts, checked, survey,
            ))),
            Err(failure) => Grounds::UnreadableRun(checked, failure),
        }
    }

    fn outcome_of_run(&self) -> Option<RunOutcome> {
        match self {
            Grounds::History(_) => None,
            Grounds::Run(run) => Some(run.outcome()),
            Grounds::UnreadableRun(..) => Some(RunOutcome::Broken),
        }
    }

    /// Leaves only the history, if the run is no worse than that.
    fn unless_as_good_as(self, of_history: RunOutcome) -> Self {
        if self.outcome_of_run() > Some(of_history) {
            return self;
        }
        match self {
            Grounds::History(checked) | Grounds::UnreadableRun(checked, _) => {
                Grounds::History(checked)
            }
            Grounds::Run(run) => Grounds::History(run.checked),
        }
    }
}

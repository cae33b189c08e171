//! What is known after `testimony check FILE`.

use testimony_checker::examination::Examination;
use testimony_checker::{Judgement, Verdict};
use testimony_history::{Model, Recording, Value, Warning};

use crate::findings::isolation;
use crate::findings::outcome::RunOutcome;
use crate::findings::promise;
use crate::scene::{Scene, nemesis};
use crate::words::{advice, phrase};

/// How long the parts of a check took, in seconds. Not known where nothing may depend on a clock.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Timings {
    /// Reading the file.
    pub parse: f64,
    /// From the parsed history to the verdict.
    pub check: f64,
    /// Shrinking and explaining a counterexample.
    pub explain: f64,
}

/// A file, its history, and what became of it.
#[derive(Clone, Copy, Debug)]
pub struct CheckReport<'a> {
    /// The file, as it was named.
    pub file: &'a str,
    /// The model it was judged against.
    pub model: Model,
    /// The value that each object started with.
    pub initial: Option<&'a Value>,
    /// What was read. Of the events of clients, those of the counterexample suffice.
    pub recording: &'a Recording,
    /// How many operations completed.
    pub completed: u64,
    /// What the checker says.
    pub judgement: &'a Judgement,
    /// How bad it is and what still holds, where the history is illegal and that was asked; or why
    /// that is not known.
    pub examination: Option<Result<&'a Examination, &'a str>>,
    /// What it took.
    pub timings: Option<Timings>,
    /// The command that checks it again.
    pub command: &'a str,
}

/// From so many calls on a tenth of them has to complete, and one has to be told something.
pub const MANY: u64 = 20;

/// Whether a history in which so many of the operations called were completed tests nothing.
pub fn tests_nothing(completed: u64, called: u64) -> bool {
    completes_too_few(completed, called, None)
}

/// The same, where a person may ask for another share than a tenth, in millionths.
pub fn completes_too_few(completed: u64, called: u64, least: Option<u32>) -> bool {
    let usual = if called >= MANY { 100_000 } else { 0 };
    let least = u128::from(least.unwrap_or(usual));
    completed == 0 || u128::from(completed) * 1_000_000 < u128::from(called) * least
}

impl CheckReport<'_> {
    /// What it came to: the verdict, or broken where nothing was tested.
    pub fn outcome(&self) -> RunOutcome {
        match self.judgement.verdict {
            Verdict::Illegal(_) => RunOutcome::Violation,
            Verdict::Undecided(_) => RunOutcome::Undecided,
            Verdict::Linearizable(_) if self.untested().is_some() => RunOutcome::Broken,
            Verdict::Linearizable(_) => RunOutcome::Pass,
        }
    }

    /// What a history with a level or a promise was found to do, unless it tested nothing.
    pub(crate) fn claim(&self) -> Option<String> {
        isolation::claim(&self.recording.header, self.judgement)
            .or_else(|| promise::claim(&self.recording.header, self.judgement))
            .filter(|_| self.outcome() != RunOutcome::Broken)
    }

    /// Such as "is linearizable, but only 13 of 702 completed", if some did and too few.
    pub(crate) fn too_few(&self) -> Option<String> {
        let (header, called) = (&self.recording.header, self.judgement.operations as u64);
        let least = self.recording.warnings.iter().find_map(|it| match it {
            Warning::LeastCompleted { millionths } => Some(*millionths),
            _ => None,
        });
        let claim = isolation::claim(header, self.judgement);
        let claim = claim.or_else(|| promise::claim(header, self.judgement));
        (self.completed > 0 && completes_too_few(self.completed, called, least)).then(|| {
            format!(
                "{}, but only {} of {} completed",
                claim.as_deref().unwrap_or("is linearizable"),
                phrase::count(self.completed),
                phrase::count(called)
            )
        })
    }

    /// Why an order that explains everything says next to nothing of the system, if it does.
    fn untested(&self) -> Option<String> {
        let called = self.judgement.operations as u64;
        if let Some(too_few) = self.too_few() {
            return Some(format!(
                "The history {too_few}. That is too few for a pass; --min-completed sets the share."
            ));
        }
        if self.completed == 0 {
            return Some(format!(
                "{} of {} completed, so nothing was tested.",
                phrase::count(self.completed),
                phrase::counted(called, "operation")
            ));
        }
        self.recording
            .warnings
            .iter()
            .find_map(|warning| {
                match warning {
            Warning::MostlyConcurrent { concurrent, operations } => Some(format!(
                "The clock is so coarse that {} of {} completed operations have no order, so that \
                 next to nothing was tested. Record finer times, or the order of events.",
                phrase::count(*concurrent),
                phrase::count(*operations)
            )),
            Warning::NothingTold if self.model == Model::Txn => {
                Some("No read shows any write, so nothing was tested.".to_owned())
            }
            Warning::NothingTold => Some(
                "No answer was recorded that any order could contradict, so nothing was tested."
                    .to_owned(),
            ),
            _ => None,
        }
            })
    }

    /// Why it came to that, in a sentence; empty for a pass.
    pub(crate) fn reason(&self) -> String {
        match &self.judgement.verdict {
            Verdict::Illegal(found) => phrase::sentence(&found.explanation.headline),
            Verdict::Undecided(exhausted) => advice::why_undecided(exhausted),
            Verdict::Linearizable(_) => self.untested().unwrap_or_default(),
        }
    }

    /// The contradiction, if there is one.
    pub(crate) fn scene(&self) -> Option<Scene> {
        match &self.judgement.verdict {
            Verdict::Illegal(found) => {
                let faults = nemesis::faults(self.recording);
                Some(Scene::of(found, Some(self.model), self.recording, &faults))
            }
            Verdict::Linearizable(_) | Verdict::Undecided(_) => None,
        }
    }
}

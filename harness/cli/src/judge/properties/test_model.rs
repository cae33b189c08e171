//! Judges a history by the model that a Rust test has brought for its own operations.

use std::cell::OnceCell;

use anyhow::anyhow;
use testimony_checker::{Budget, Judgement, check_recorded};
use testimony_history::{Model, Recording};

use super::{Check, as_recorded};
use crate::files::history_file::HistoryFile;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::shell::failure::Failure;
use crate::shell::limits::{Limits, TestModel};
use crate::shell::stopwatch::Stopwatch;

pub(super) struct ModelOfTest {
    decide: TestModel,
    failure: OnceCell<String>,
}

impl ModelOfTest {
    pub(super) fn new(decide: TestModel) -> Self {
        ModelOfTest {
            decide,
            failure: OnceCell::new(),
        }
    }
}

impl Check for ModelOfTest {
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let watch = Stopwatch::start();
        let (budget, _deadline) = limits.start();
        let history = file.history.expand();
        // Start with an undecided verdict, which the test's model replaces unless it fails.
        let mut detailed =
            DetailedJudgement::new(check_recorded(Model::Own, None, &history, &budget), 0.0);
        let decided = (self.decide)(&history, &budget, &mut |decision| {
            detailed =
                DetailedJudgement::conclude(decision, limits.logs_shrinking, watch.seconds());
        });
        if let Err(why) = decided {
            self.failure.get_or_init(|| why);
        }
        if let Some(found) = detailed.judgement.verdict.counterexample() {
            file.recall(&as_recorded(found, file));
        }
        detailed
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        let (history, _) = written
            .history(Model::Own)
            .map_err(|error| error.to_string())?;
        let mut judgement = None;
        (self.decide)(&history, budget, &mut |decision| {
            judgement = (!decision.is_illegal()).then(|| decision.conclude());
        })?;
        Ok(judgement)
    }

    fn failure(&self) -> Option<Failure> {
        let why = self.failure.get()?;
        Some(Failure::usage(anyhow!(
            "the test's model has failed: {why}"
        )))
    }
}

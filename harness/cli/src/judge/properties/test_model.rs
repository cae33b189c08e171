//! Judges a history by the model that a Rust test has brought for its own operations.

use std::cell::OnceCell;

use anyhow::anyhow;
use testimony_checker::trace::Tracer;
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

    /// Passes the tracer of the test's model to `work`. Returns `None` if the model fails.
    pub(super) fn with_tracer<T>(
        &self,
        file: &HistoryFile,
        budget: &Budget,
        work: &mut dyn FnMut(&Tracer<'_>) -> T,
    ) -> Option<T> {
        // Only a decision can hand out a model of any type. Its verdict is known, so it gets no
        // steps.
        let idle = Budget {
            steps: 0,
            ..budget.clone()
        };
        let mut result = None;
        let decided = (self.decide)(&file.history.expand(), &idle, &mut |decision| {
            result = decision.tracer().map(&mut *work);
        });
        decided.ok().and(result)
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
            detailed = DetailedJudgement::conclude(decision, watch.seconds());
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

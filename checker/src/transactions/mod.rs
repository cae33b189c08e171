//! Judges histories of transactions against isolation levels.
//!
//! A [`Verdict::Linearizable`](crate::Verdict::Linearizable) here means that the level holds.
//!
//! ```
//! use testimony_checker::{Budget, Verdict, transactions::check_recording};
//! use testimony_history::{Level, ReadOptions, read};
//!
//! let mut recording = read(b"
//!     {:process 0 :type :ok :value [[:r :x []] [:append :y 1]]}
//!     {:process 1 :type :ok :value [[:r :y []] [:append :x 1]]}
//! ", &ReadOptions::default())?;
//! recording.header.set_level(Level::Serializable);
//! let judgement = check_recording(&recording, &Budget::for_tests())?;
//! let Verdict::Illegal(found) = judgement.verdict else { panic!() };
//! assert!(found.explanation.headline.starts_with("write skew"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod assessment;
mod bank;
mod conclusion;
mod decide;
mod erase;
mod explain;
mod follow;
mod ladder;
mod neighbourhood;
pub mod oracle;
mod verify;

use testimony_core::{Recording, Transactions};

use crate::sorting::sorted_once;
use crate::spec::budget::Budget;
use crate::spec::verdict::{Algorithm, Judgement};
use ladder::Ladder;

pub use assessment::{Assessment, Contradiction, Dependency, Question};
pub use follow::Follower;

/// Judges a recording at the level of its header.
///
/// # Errors
/// Says why it is no history of transactions, or why that level cannot be judged.
pub fn check_recording(recording: &Recording, budget: &Budget) -> Result<Judgement, String> {
    let history = Transactions::of_recording(recording).map_err(|error| error.to_string())?;
    Ok(check(
        &history,
        &Question::new(&recording.header, &[])?,
        budget,
    ))
}

/// Judges the levels that are asked for, or else all.
pub fn check(history: &Transactions, question: &Question, budget: &Budget) -> Judgement {
    let mut survey = Survey::of_asked(history, question, budget);
    if question.levels.is_empty() {
        survey.add_other_levels(budget);
    }
    let (judgement, _) = survey.conclude(budget, &|explain| explain(budget));
    judgement
}

/// Every level of a history, decided but not yet explained.
pub struct Survey<'a> {
    ladder: Ladder<'a>,
    is_whole: bool,
}

impl<'a> Survey<'a> {
    /// Decides every level. Those that are not asked for get a small part of the budget.
    pub fn of(history: &'a Transactions, question: &'a Question, budget: &Budget) -> Self {
        let mut survey = Survey::of_asked(history, question, budget);
        survey.add_other_levels(budget);
        survey
    }

    /// Decides only what the verdict needs: the levels that are asked for, or else the strongest
    /// and those that need no search.
    pub fn of_asked(history: &'a Transactions, question: &'a Question, budget: &Budget) -> Self {
        let mut ladder = Ladder::new(history, question);
        match history.audits() {
            Some(_) => ladder.algorithms.push(Algorithm::Audit),
            None => ladder.decide_levels(budget),
        }
        let is_whole = question.levels.is_empty();
        Survey { ladder, is_whole }
    }

    /// Adds the other levels, within a budget of their own.
    pub fn add_other_levels(&mut self, budget: &Budget) {
        if self.ladder.decider.history.audits().is_none() {
            self.ladder.glance_at_others(budget);
        }
        self.is_whole = true;
    }

    /// The verdict on what was asked for, and a contradiction for the weakest broken levels. If no
    /// level was asked for, only strict serializability passes and only read uncommitted fails.
    ///
    /// `after_verdict` gives the budget for explaining each level that was not asked for. If that
    /// budget has stopped, the level gets no contradiction.
    pub fn conclude(
        self,
        budget: &Budget,
        after_verdict: conclusion::AfterVerdict<'_>,
    ) -> (Judgement, Assessment) {
        let history = self.ladder.decider.history;
        let operations = history.spans().len() - history.stand_ins();
        let (verdict, assessment) = match history.audits() {
            Some(audits) => bank::assess(audits, operations, self.ladder.question),
            None => conclusion::conclude(&self.ladder, self.is_whole, budget, after_verdict),
        };
        let judgement = Judgement {
            verdict,
            operations,
            partitions: 1,
            steps: self.ladder.steps,
            stored: 0,
            algorithms: sorted_once(self.ladder.algorithms),
        };
        (judgement, assessment)
    }
}

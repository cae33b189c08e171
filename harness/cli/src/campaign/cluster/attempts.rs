//! What is known of the attempts at one shard, and whether it needs another.

use std::collections::BTreeMap;

use testimony_report::RunOutcome;

use crate::campaign::cluster::job::ATTEMPTS;
use crate::campaign::cluster::log::ShardEnd;
use crate::campaign::results::Results;

/// A shard's state, as the scheduler reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ShardState {
    /// The shard has not started. Holds the scheduler's reason, unless the cluster is merely full.
    Waiting(Option<String>),
    Running,
    /// The scheduler will not run the shard again, and does not say how it ended.
    Ended,
    /// The scheduler saw the shard end without a finding.
    Passed,
    /// The scheduler will not run the shard again, because of a finding, a usage error or too many
    /// failures.
    Failed,
    /// The shard's job was cancelled.
    Cancelled,
}

/// What the log of one attempt has said so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Attempt {
    pub(crate) results: Option<Results>,
    pub(crate) end: Option<ShardEnd>,
    /// The last line of the log that is plain text and not data.
    pub(crate) last_line: String,
}

/// The attempts at one shard, by their numbers from 1. Those whose logs are gone are absent.
#[derive(Clone, Debug, Default)]
pub(crate) struct Attempts(pub(crate) BTreeMap<u32, Attempt>);

/// Whether a shard is done, needs more time, or needs a retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    Nothing,
    Wait,
    /// Submit another attempt, with this number.
    Retry(u32),
}

impl Attempt {
    fn has_finding(&self) -> bool {
        let results = self.results.as_ref();
        results.is_some_and(|results| results.count(RunOutcome::Violation) > 0)
    }

    /// Whether another attempt would do no better.
    fn is_final(&self) -> bool {
        let is_finished =
            |results: &Results| results.accounts.iter().all(|account| account.finished);
        let is_broken = |end: &ShardEnd| end.code == RunOutcome::Broken.exit_code();
        let has_verdict = self.end.as_ref().is_some_and(|end| !is_broken(end));
        self.is_refused() || (has_verdict && self.results.as_ref().is_some_and(is_finished))
    }

    /// Whether the shard ended with a usage error.
    pub(crate) fn is_refused(&self) -> bool {
        self.end.as_ref().is_some_and(|end| end.code == 2)
    }

    /// What went wrong with an attempt that is over.
    fn trouble(&self) -> Option<String> {
        let runs = self.results.as_ref().map(Results::runs);
        match (&self.end, runs) {
            (
                Some(ShardEnd {
                    error: Some(error), ..
                }),
                _,
            ) => Some(error.clone()),
            (Some(_), _) => None,
            (None, Some(_)) => Some("it was killed".to_owned()),
            (None, None) if self.last_line.is_empty() => Some("it left no output".to_owned()),
            (None, None) => Some(format!("it ended with: {}", self.last_line)),
        }
    }
}

impl Attempts {
    /// The number of attempts so far, as far as the logs show.
    pub(crate) fn count(&self) -> u32 {
        self.0.last_key_value().map_or(0, |(number, _)| *number)
    }

    /// Decides from the scheduler's state and the logs whether the shard is done, needs more time,
    /// or needs a retry.
    pub(crate) fn need(&self, state: &ShardState) -> Need {
        // A shard without any log was cancelled or cannot write its log, and a retry would fare no
        // better.
        let may_retry = (1..ATTEMPTS).contains(&self.count());
        match state {
            // Wait even if an attempt looks final: the log of an earlier attempt may still be
            // unread.
            ShardState::Running => Need::Wait,
            _ if self.0.values().any(Attempt::is_final) => Need::Nothing,
            ShardState::Waiting(_) => Need::Wait,
            ShardState::Cancelled => Need::Nothing,
            // The pod was deleted along with its log. It had passed, so a retry can hide no
            // finding.
            ShardState::Passed if self.count() == 0 => Need::Retry(2),
            _ if may_retry && !self.may_hide_a_finding(state) => Need::Retry(self.count() + 1),
            ShardState::Ended | ShardState::Passed | ShardState::Failed => Need::Nothing,
        }
    }

    /// Whether the scheduler reports a failure that no log explains. That may be a finding, which a
    /// passing retry would hide.
    pub(crate) fn may_hide_a_finding(&self, state: &ShardState) -> bool {
        let is_explained = |attempt: &Attempt| attempt.has_finding() || attempt.is_final();
        *state == ShardState::Failed
            && self.count() < ATTEMPTS
            && !self.0.values().any(is_explained)
    }

    /// A sentence for each attempt that went wrong. The last one counts only if it `is_over`.
    pub(crate) fn troubles(&self, is_over: bool) -> Vec<String> {
        let gone = "its log is gone, with whatever it had found";
        let sentence = |number: u32| {
            let why = self
                .0
                .get(&number)
                .map_or(Some(gone.to_owned()), Attempt::trouble)?;
            Some(format!("attempt {number}: {why}"))
        };
        if is_over && self.0.is_empty() {
            return vec!["it left no log".to_owned()];
        }
        Vec::from_iter((1..self.count() + u32::from(is_over)).filter_map(sentence))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::run_result::RunResult;
    use crate::campaign::schedule::{RunId, Seeds};
    use crate::campaign::subject::Subject;

    /// Attempts that each made one run, finished or not, and said that code or were killed.
    fn attempts(made: &[(RunOutcome, bool, Option<u8>)]) -> Attempts {
        let attempt = |&(outcome, finished, code): &(RunOutcome, bool, Option<u8>)| {
            let mut results = Results::new(Subject::default(), &Seeds::of(&(0..2), None));
            let mut run = RunResult::broken(RunId::default(), String::new());
            run.outcome = outcome;
            results.own().finished = finished;
            results.add(&run);
            Attempt {
                results: Some(results),
                end: code.map(|code| ShardEnd { code, error: None }),
                ..Attempt::default()
            }
        };
        Attempts(BTreeMap::from_iter((1..).zip(made.iter().map(attempt))))
    }

    #[test]
    fn a_killed_or_broken_shard_runs_again_at_most_twice() {
        let killed = (RunOutcome::Pass, false, None);
        let broken = (RunOutcome::Broken, true, Some(4));
        let need = |made: &[_]| attempts(made).need(&ShardState::Ended);
        assert_eq!(need(&[killed]), Need::Retry(2));
        assert_eq!(need(&[killed, broken]), Need::Retry(3));
        assert_eq!(need(&[killed, broken, killed]), Need::Nothing);
        assert_eq!(
            need(&[killed, (RunOutcome::Pass, true, Some(0))]),
            Need::Nothing
        );
        assert_eq!(need(&[(RunOutcome::Pass, false, Some(2))]), Need::Nothing);
        assert_eq!(need(&[]), Need::Nothing);
        assert_eq!(attempts(&[]).need(&ShardState::Passed), Need::Retry(2));
        assert_eq!(attempts(&[killed]).need(&ShardState::Running), Need::Wait);
        assert_eq!(
            attempts(&[killed]).need(&ShardState::Cancelled),
            Need::Nothing
        );
    }

    #[test]
    fn a_shard_with_a_finding_runs_again_only_if_that_is_known_and_seeds_are_left() {
        let need = |made| attempts(&[made]).need(&ShardState::Failed);
        assert_eq!(need((RunOutcome::Violation, true, Some(1))), Need::Nothing);
        assert_eq!(
            need((RunOutcome::Violation, false, Some(1))),
            Need::Retry(2)
        );
        let unread = attempts(&[(RunOutcome::Pass, false, None)]);
        assert_eq!(unread.need(&ShardState::Failed), Need::Nothing);
        assert!(unread.may_hide_a_finding(&ShardState::Failed));
    }
}

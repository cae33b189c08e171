//! Watches a campaign until every shard is settled, submits retries, and adds up the results.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use testimony_report::{RunOutcome, counted};

use crate::campaign::cluster::attempts::{Attempts, Need, ShardState};
use crate::campaign::cluster::engine::Engine;
use crate::campaign::cluster::folder::CampaignFolder;
use crate::campaign::cluster::job::{Job, Retry};
use crate::campaign::merging::Merger;
use crate::campaign::merging::files::run_by_name;
use crate::campaign::results::{ForcedOutcome, Results};
use crate::shell::console::{Bar, PROGRESS_SECONDS};
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, interrupts};

/// The pause between two polls grows with the campaign's age, within these bounds in seconds. A
/// shard that is being deleted waits longer than that, so that its log is still fetched.
const PAUSE_MIN: f64 = 0.2;
const PAUSE_MAX: f64 = 5.0;
/// For how many seconds the scheduler may fail to answer, for example while its controller
/// restarts.
const PATIENCE: f64 = 120.0;

/// A campaign that has been submitted.
pub(crate) struct Watch<'a> {
    job: &'a Job,
    folder: &'a mut CampaignFolder,
    shards: BTreeMap<u64, Attempts>,
    states: BTreeMap<u64, ShardState>,
    /// The retries that were submitted. One that is cancelled before it begins is not repeated.
    retries: Vec<Retry>,
    /// The messages that have been printed, so that none is printed twice.
    told: BTreeSet<String>,
    clock: Stopwatch,
}

impl<'a> Watch<'a> {
    pub(crate) fn new(job: &'a Job, folder: &'a mut CampaignFolder) -> Self {
        Watch {
            job,
            folder,
            shards: BTreeMap::from_iter((1..=job.shards).map(|shard| (shard, Attempts::default()))),
            states: BTreeMap::new(),
            retries: Vec::new(),
            told: BTreeSet::new(),
            clock: Stopwatch::start(),
        }
    }

    /// Watches until the campaign is over or the user interrupts. Returns whether it is over.
    pub(crate) fn follow(&mut self, engine: &mut dyn Engine) -> Result<bool, Failure> {
        let bar = Bar::of(self.job.shards);
        let mut answered_at = None;
        let mut line_due = PROGRESS_SECONDS;
        loop {
            let looked = self.look(engine);
            let now = self.clock.seconds();
            match looked {
                Ok(()) if self.unsettled() == 0 => break Ok(true),
                _ if interrupts::count() > 0 => break Ok(false),
                Ok(()) => answered_at = Some(now),
                Err(error) if answered_at.is_some_and(|then| now < then + PATIENCE) => {
                    self.tell_once(format!("warning: {error:#}"));
                }
                Err(error) => break Err(Failure::Broken(error)),
            }
            self.show(bar.as_ref(), &mut line_due);
            let until = now + (now / 10.0).clamp(PAUSE_MIN, PAUSE_MAX);
            while self.clock.seconds() < until && interrupts::count() == 0 {
                std::thread::sleep(Duration::from_millis(50));
            }
            if interrupts::count() > 0 {
                break Ok(false);
            }
        }
    }

    /// Polls the cluster once: updates the shards' states, prints what is new, and submits retries.
    pub(crate) fn look(&mut self, engine: &mut dyn Engine) -> Result<()> {
        // Ask for the states first, so that the log of a shard that has ended is read to its end.
        let states = engine.look(self.folder);
        self.folder.read_logs(&mut self.shards);
        self.states = states?;
        if self.folder.is_cancelled() {
            self.cancel_ended_shards();
        }

        let is_idle = self.running_shards() == 0;
        for shard in 1..=self.job.shards {
            for problem in self.describe_problems(shard) {
                self.tell_once(problem);
            }
            // Print why shards wait only if none runs. Otherwise the cluster is usually just full.
            if is_idle && let Some(ShardState::Waiting(Some(why))) = self.states.get(&shard) {
                self.tell_once(format!("shards are waiting: {why}"));
            }
            self.retry_if_needed(shard, engine)?;
        }

        self.tell_findings();
        Ok(())
    }

    /// Marks the shards that have ended as cancelled, so that none is retried.
    fn cancel_ended_shards(&mut self) {
        use ShardState::{Ended, Failed, Passed};
        for state in self.states.values_mut() {
            if matches!(state, Ended | Passed | Failed) {
                *state = ShardState::Cancelled;
            }
        }
    }

    /// How many shards are running now.
    fn running_shards(&self) -> usize {
        self.states
            .values()
            .filter(|state| **state == ShardState::Running)
            .count()
    }

    /// A shard's name in messages, such as "shard 2/8".
    fn shard_name(&self, shard: u64) -> String {
        format!("shard {shard}/{}", self.job.shards)
    }

    /// A message for each thing that went wrong with the attempts at a shard.
    fn describe_problems(&self, shard: u64) -> Vec<String> {
        let is_attempt_over = self.need(shard) != Need::Wait;
        let problems = self.shards[&shard].troubles(is_attempt_over);
        problems
            .iter()
            .map(|problem| format!("{}, {problem}", self.shard_name(shard)))
            .collect()
    }

    /// Submits a shard again if it needs another attempt, unless the user has interrupted.
    fn retry_if_needed(&mut self, shard: u64, engine: &dyn Engine) -> Result<()> {
        if let Need::Retry(attempt) = self.need(shard)
            && interrupts::count() == 0
        {
            let retry = Retry { shard, attempt };
            engine.submit(Some(retry))?;
            self.retries.push(retry);
            self.states.insert(shard, ShardState::Waiting(None));
        }
        Ok(())
    }

    fn need(&self, shard: u64) -> Need {
        let state = self.states.get(&shard).unwrap_or(&ShardState::Running);
        match self.shards[&shard].need(state) {
            Need::Retry(attempt) if self.retries.contains(&Retry { shard, attempt }) => {
                Need::Nothing
            }
            need => need,
        }
    }

    fn unsettled(&self) -> u64 {
        let shards = self.shards.keys();
        shards
            .filter(|shard| self.need(**shard) != Need::Nothing)
            .count() as u64
    }

    fn tell_once(&mut self, line: String) {
        if !self.told.contains(&line) {
            console::tell(&line);
            self.told.insert(line);
        }
    }

    fn tell_findings(&mut self) {
        let attempts = self
            .shards
            .values()
            .flat_map(|attempts| attempts.0.values());
        let accounts = attempts
            .flat_map(|attempt| &attempt.results)
            .flat_map(|results| &results.accounts);
        for cause in accounts.flat_map(|account| &account.causes) {
            let run = &cause.smallest;
            let key = format!("{:?}", cause.key());
            if cause.outcome == RunOutcome::Violation && self.told.insert(key) {
                console::tell(&format!(
                    "seed {}: {}: {}",
                    run.seed,
                    run.finding,
                    run.brief()
                ));
            }
        }
    }

    /// Shows the counts of shards, runs and findings on the progress bar, or else prints them when
    /// a line is due.
    fn show(&self, bar: Option<&Bar>, line_due: &mut f64) {
        let settled = self.job.shards - self.unsettled();
        let running = self.running_shards();
        let runs = self.sum_over_shards(Results::runs);
        let findings = self.sum_over_shards(|results| results.count(RunOutcome::Violation));
        let words = format!(
            "{settled} of {} done, {running} running; {}, {}",
            counted(self.job.shards, "shard"),
            counted(runs, "run"),
            counted(findings, "finding"),
        );

        let now = self.clock.seconds();
        if let Some(bar) = bar {
            bar.show(settled, words);
        } else if now >= *line_due {
            *line_due = now + (now / 10.0).max(PROGRESS_SECONDS);
            console::progress(&format!("{now:.0} s: {words}"));
        }
    }

    /// Adds up a count. The attempts at a shard run the same seeds, so only their highest is taken.
    fn sum_over_shards(&self, count: fn(&Results) -> u64) -> u64 {
        let mut sum = 0;
        for attempts in self.shards.values() {
            let results = attempts.0.values().flat_map(|attempt| &attempt.results);
            sum += results.map(count).max().unwrap_or(0);
        }
        sum
    }

    /// Whether any shard ended with a usage error.
    pub(crate) fn is_refused(&self) -> bool {
        let mut attempts = self
            .shards
            .values()
            .flat_map(|attempts| attempts.0.values());
        attempts.any(|attempt| attempt.is_refused())
    }

    /// Merges the results of all shards, together with any reasons to doubt that they are complete.
    pub(crate) fn results(&self) -> Result<Results> {
        let mut merger = Merger::default();
        let mut doubts = Vec::new();
        let mut notes = Vec::new();
        for &shard in self.shards.keys() {
            let rejected_attempts = self.merge_shard(shard, &mut merger);
            doubts.extend(rejected_attempts);
            doubts.extend(self.possibly_lost_finding(shard));
            notes.extend(self.describe_problems(shard));
        }

        let merged = merger.finish()?;
        Ok(Results {
            doubts,
            notes,
            ..merged
        })
    }

    /// Adds a shard's attempts to `merger`, with the paths that their runs have on this machine.
    /// Returns the outcomes of the attempts that it rejects, because those still count.
    fn merge_shard(&self, shard: u64, merger: &mut Merger) -> Vec<ForcedOutcome> {
        let name = self.shard_name(shard);
        let mut rejected = Vec::new();
        for (&number, attempt) in &self.shards[&shard].0 {
            let Some(mut results) = attempt.results.clone() else {
                continue;
            };
            let local_runs = self.folder.runs_of(shard, number);
            results.relocate(&|folder| run_by_name(folder, &local_runs));

            // Merging fails if the hunt chose another lab on the shard's machine.
            let outcome = results.outcome();
            let text = results.to_text();
            if let Err(error) = merger.add(results) {
                let why = format!("{name} is left out: {error}\n{}", text.trim());
                rejected.push(ForcedOutcome { outcome, why });
            }
        }
        rejected
    }

    /// A reason against a pass, if the shard may have found a bug that its logs do not show.
    fn possibly_lost_finding(&self, shard: u64) -> Option<ForcedOutcome> {
        let state = self.states.get(&shard)?;
        if !self.shards[&shard].may_hide_a_finding(state) {
            return None;
        }
        let name = self.shard_name(shard);
        Some(ForcedOutcome {
            outcome: RunOutcome::Broken,
            why: format!("{name} may have ended with a finding, but no log shows whether it did"),
        })
    }
}

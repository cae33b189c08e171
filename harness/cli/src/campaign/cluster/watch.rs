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

    /// Polls the campaign once: asks the cluster's scheduler for the states of the shards, reads
    /// their logs, prints what is new, and submits the retries that are needed.
    pub(crate) fn look(&mut self, engine: &mut dyn Engine) -> Result<()> {
        // Ask for the states before reading the logs, so that an ended shard's log is read to its
        // end.
        let states = engine.look(self.folder);
        self.folder.read_logs(&mut self.shards);
        self.states = states?;

        // A cancelled campaign submits no retries.
        if self.folder.is_cancelled() {
            use ShardState::{Ended, Failed, Passed};
            for state in self.states.values_mut() {
                if matches!(state, Ended | Passed | Failed) {
                    *state = ShardState::Cancelled;
                }
            }
        }

        let is_idle = !self
            .states
            .values()
            .any(|state| *state == ShardState::Running);
        for shard in 1..=self.job.shards {
            let need = self.need(shard);
            let is_attempt_over = need != Need::Wait;
            for trouble in self.shards[&shard].troubles(is_attempt_over) {
                self.tell_once(format!("shard {shard}/{}, {trouble}", self.job.shards));
            }
            // Print why shards wait only if none runs. Otherwise the cluster is usually just full.
            if let Some(ShardState::Waiting(Some(why))) = self.states.get(&shard)
                && is_idle
            {
                self.tell_once(format!("shards are waiting: {why}"));
            }
            if let Need::Retry(attempt) = need
                && interrupts::count() == 0
            {
                engine.submit(Some(Retry { shard, attempt }))?;
                self.retries.push(Retry { shard, attempt });
                self.states.insert(shard, ShardState::Waiting(None));
            }
        }

        self.tell_findings();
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
        let running = self
            .states
            .values()
            .filter(|state| **state == ShardState::Running)
            .count();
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

    /// Merges the results of all attempts, with the paths that their runs have on this machine.
    pub(crate) fn results(&self) -> Result<Results> {
        let mut merger = Merger::default();
        let mut doubts = Vec::new();
        let mut notes = Vec::new();
        for (&shard, attempts) in &self.shards {
            let name = format!("shard {shard}/{}", self.job.shards);
            for (&number, attempt) in &attempts.0 {
                let Some(mut results) = attempt.results.clone() else {
                    continue;
                };
                let runs = self.folder.runs_of(shard, number);
                results.relocate(&|folder| run_by_name(folder, &runs));

                // Merging fails if the hunt chose another lab on this machine. The shard's outcome
                // still counts.
                let outcome = results.outcome();
                let text = results.to_text();
                if let Err(error) = merger.add(results) {
                    let why = format!("{name} is left out: {error}\n{}", text.trim());
                    doubts.push(ForcedOutcome { outcome, why });
                }
            }

            if let Some(state) = self.states.get(&shard)
                && attempts.may_hide_a_finding(state)
            {
                let why = "may have ended with a finding, but no log shows whether it did";
                doubts.push(ForcedOutcome {
                    outcome: RunOutcome::Broken,
                    why: format!("{name} {why}"),
                });
            }
            let is_attempt_over = self.need(shard) != Need::Wait;
            let troubles = attempts.troubles(is_attempt_over);
            notes.extend(troubles.iter().map(|trouble| format!("{name}, {trouble}")));
        }

        let whole = merger.finish()?;
        Ok(Results {
            doubts,
            notes,
            ..whole
        })
    }
}

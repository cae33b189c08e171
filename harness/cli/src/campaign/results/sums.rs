//! The sums over the accounts of all shards. They do not depend on how the seeds were dealt.

use std::collections::{BTreeMap, BTreeSet};

use testimony_report::RunOutcome;

use super::{PANICS_KEPT, Results};
use crate::campaign::account::Account;
use crate::campaign::account::activity::Activity;
use crate::campaign::account::cause::Cause;
use crate::campaign::account::counts::{Counts, add_all, total};
use crate::campaign::account::hunt_facts::HuntFacts;
use crate::campaign::account::kinds::RunsByKind;
use crate::campaign::schedule::FirstRun;
use crate::judge::own_coverage::OwnCoverage;
use crate::shell::console::warnings::WarningList;

impl Results {
    pub(crate) fn sum(&self, of: impl Fn(&Account) -> u64) -> u64 {
        total(self.accounts.iter().map(of))
    }

    /// How many seeds were run.
    pub(crate) fn runs(&self) -> u64 {
        self.sum(|account| account.runs)
    }

    pub(crate) fn first_seed(&self) -> u64 {
        self.accounts
            .first()
            .map_or(0, |account| account.part.first)
    }

    pub(crate) fn count(&self, outcome: RunOutcome) -> u64 {
        if outcome == RunOutcome::Pass {
            return self.sum(|account| account.passed);
        }
        self.count_where(|cause| cause.outcome == outcome)
    }

    /// How many runs had a cause that `counts` accepts. Runs that `hunt.known` covers are left out.
    pub(crate) fn count_where(&self, counts: impl Fn(&&Cause) -> bool) -> u64 {
        let causes = self.accounts.iter().flat_map(|account| &account.causes);
        Cause::count_all(causes.filter(counts))
    }

    /// How many broken runs had an unexplained symptom.
    pub(crate) fn open_runs(&self) -> u64 {
        self.count_where(|cause| cause.open && cause.outcome == RunOutcome::Broken)
    }

    /// How many runs passed or had a finding, known or not.
    pub(crate) fn judged(&self) -> u64 {
        total([
            self.count(RunOutcome::Pass),
            self.count(RunOutcome::Violation),
            self.known_runs(),
        ])
    }

    /// How many runs were broken or undecided.
    pub(crate) fn unjudged(&self) -> u64 {
        self.count_where(|cause| cause.outcome != RunOutcome::Violation)
    }

    /// The number of runs: all seeds, plus the first runs and regressions that did not pass.
    pub(crate) fn all_runs(&self) -> u64 {
        self.judged().saturating_add(self.unjudged())
    }

    /// The causes of all shards, the worst first.
    pub(crate) fn causes(&self) -> Vec<Cause> {
        Cause::grouped(self.accounts.iter().flat_map(|account| &account.causes))
    }

    /// The worst outcome that each of a hunt's first runs had in any shard.
    pub(crate) fn first_runs(&self) -> BTreeMap<FirstRun, RunOutcome> {
        let mut all = BTreeMap::new();
        for (name, outcome) in self.accounts.iter().flat_map(|account| &account.first_runs) {
            let worst = all.entry(*name).or_insert(*outcome);
            *worst = outcome.worse(*worst);
        }
        all
    }

    /// How many of a hunt's first runs passed, or did not if `have_passed` is false.
    pub(crate) fn first_runs_that(&self, have_passed: bool) -> u64 {
        let counts = |outcome: &RunOutcome| (*outcome == RunOutcome::Pass) == have_passed;
        self.first_runs().into_values().filter(counts).count() as u64
    }

    /// How many of a hunt's first runs had no finding at all. `all_runs` leaves them out.
    pub(crate) fn clean_first_runs(&self) -> u64 {
        let mut clean = self.first_runs();
        for cause in self.accounts.iter().flat_map(Account::all_causes) {
            clean.retain(|name, _| !cause.first_runs.contains(name));
        }
        clean
            .into_values()
            .filter(|outcome| *outcome == RunOutcome::Pass)
            .count() as u64
    }

    /// For each failure signature, how many runs showed it but were grouped under another finding.
    pub(crate) fn further_signatures(&self) -> Counts {
        let mut all = Counts::new();
        for account in &self.accounts {
            add_all(&mut all, &account.further_signatures);
        }
        // A signature that showed only in first runs has the count 0, and counts as one run.
        for runs in all.values_mut() {
            *runs = 1.max(*runs);
        }
        all
    }

    /// The judged runs by their kinds. `None` if a shard has not counted them.
    pub(crate) fn kinds(&self) -> Option<RunsByKind> {
        let mut all = RunsByKind::default();
        for account in &self.accounts {
            let has_findings =
                account.count(RunOutcome::Violation) > 0 || !account.known.is_empty();
            if account.kinds.is_empty() && (account.passed > 0 || has_findings) {
                return None;
            }
            all.add(&account.kinds);
        }
        Some(all)
    }

    pub(crate) fn unfinished(&self) -> BTreeSet<u64> {
        let seeds = self.accounts.iter().flat_map(|account| &account.unfinished);
        seeds.copied().collect()
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.accounts.iter().any(|account| account.interrupted)
    }

    /// The activity of all seeds, and of the first runs of one shard.
    pub(crate) fn activity(&self) -> Activity {
        let mut all = self.first_activity().cloned().unwrap_or_default();
        // Ignore the settings of first runs, which have too few faults to test them.
        all.fixed_settings = None;
        for account in &self.accounts {
            all.add(&account.activity);
        }
        all
    }

    /// The activity of a hunt's first runs, from the shard that made the most. A shard with a
    /// cached failover time makes fewer.
    fn first_activity(&self) -> Option<&Activity> {
        let accounts = self.accounts.iter().rev();
        let fullest = accounts.max_by_key(|account| account.first_runs.len())?;
        Some(&fullest.first_activity)
    }

    pub(crate) fn operations(&self) -> u64 {
        let of_first_runs = self.first_activity().map_or(0, |first| first.operations);
        self.sum(|account| account.operations)
            .saturating_add(of_first_runs)
    }

    /// How many faults took effect.
    pub(crate) fn faults(&self) -> u64 {
        let first = self.first_activity().into_iter();
        let of_first_runs = total(first.flat_map(|first| first.faults.values().copied()));
        self.sum(|account| account.faults)
            .saturating_add(of_first_runs)
    }

    pub(crate) fn virtual_seconds(&self) -> f64 {
        self.sum(|account| account.virtual_micros) as f64 / 1e6
    }

    /// The facts of the hunt, summed over its shards. `None` if no shard has recorded any.
    pub(crate) fn hunt_facts(&self) -> Option<HuntFacts> {
        let mut shards = self.accounts.iter().flat_map(|account| &account.hunt);
        let mut all = shards.next()?.clone();
        for facts in shards {
            all.add(facts);
        }
        Some(all)
    }

    pub(crate) fn warnings(&self) -> WarningList {
        let mut all = WarningList::default();
        for account in &self.accounts {
            all.add_all(&account.warnings);
        }
        all
    }

    pub(crate) fn coverage(&self) -> OwnCoverage {
        let mut all = OwnCoverage::default();
        self.accounts
            .iter()
            .for_each(|account| all.extend(&account.coverage));
        all
    }

    /// A sentence for each different panic of all shards.
    pub(crate) fn panics(&self) -> Vec<String> {
        let all = self
            .accounts
            .iter()
            .rev()
            .flat_map(|account| &account.panics);
        BTreeMap::from_iter(all)
            .into_values()
            .take(PANICS_KEPT)
            .cloned()
            .collect()
    }
}

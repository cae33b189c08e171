//! Converts the older forms of a results file, so that all other code knows only today's.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use serde::Deserialize;
use testimony_engine::finding::FindingKind;
use testimony_engine::hunt::Debt;
use testimony_report::RunOutcome;

use super::ResultsFile;
use crate::campaign::account::Account;
use crate::campaign::account::cause::{Cause, Found};
use crate::campaign::account::counts::total;
use crate::campaign::account::debts::Debts;
use crate::campaign::results::Results;
use crate::campaign::schedule::Part;
use crate::campaign::subject::Method;

/// Before 0.1.7, a hunt did not pass if more than one in this many runs tested too little.
const THIN_SHARE: u64 = 5;

/// The command that a file names. Releases before 0.1.2 had only `simulate`, and did not name it.
#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum StoredMethod {
    Run,
    Hunt,
    #[default]
    Simulate,
}

/// What the shards of a hunt before 0.1.7 have in place of their debts.
#[derive(Deserialize)]
struct ShardsWithoutDebts {
    #[serde(default)]
    shards: Vec<ShardWithoutDebts>,
}

#[derive(Deserialize)]
struct ShardWithoutDebts {
    part: Part,
    /// Whether the hunt may use faults, but all runs of the shard were planned without any.
    #[serde(default)]
    lacks_faults: bool,
}

impl StoredMethod {
    /// `simulate` made the runs that `run --lab sim` makes.
    pub(super) fn today(self) -> Method {
        match self {
            StoredMethod::Run | StoredMethod::Simulate => Method::Run,
            StoredMethod::Hunt => Method::Hunt,
        }
    }
}

/// Brings the `results` that were just parsed from `json` into today's form.
pub(super) fn convert(results: &mut Results, method: StoredMethod, json: &[u8]) -> Result<()> {
    match method {
        StoredMethod::Run => {}
        StoredMethod::Simulate => convert_simulation(results),
        StoredMethod::Hunt => {
            add_debts(results, json)?;
            // A run without a recording was repeated by an option that `hunt` does not have.
            results.change_runs(&|found| found.command.contains(" --runs 1"));
        }
    }

    let mut earlier = results.earlier.take();
    for hunt in earlier.iter_mut().flatten() {
        if hunt.kinds.is_empty() {
            hunt.kinds = results.estimated_kinds(hunt);
        }
    }
    results.earlier = earlier;
    Ok(())
}

/// Gives the results of `simulate` the options and commands with which `run` repeats their runs.
fn convert_simulation(results: &mut Results) {
    let mut with = results.subject.with.clone();

    // Its runs lasted a minute by default, which is longer than those of `run`. The options begin
    // with a scenario, then `--time`, so these words name neither of them.
    if with.starts_with("--target ") || with.starts_with("--bug ") {
        with.insert_str(0, "--time 1m ");
    }
    results.rename(with);
}

/// Gives the shards of a hunt before 0.1.7 the debts by which it keeps its outcome.
fn add_debts(results: &mut Results, json: &[u8]) -> Result<()> {
    if results
        .accounts
        .iter()
        .all(|account| account.debts.is_some())
    {
        return Ok(());
    }

    let stored: ShardsWithoutDebts = serde_json::from_slice(json)?;
    let calm_shards = stored.shards.iter().filter(|shard| shard.lacks_faults);
    let calm_parts = BTreeSet::from_iter(calm_shards.map(|shard| shard.part));
    for account in &mut results.accounts {
        let mut debts = Debts {
            thin_share: Some(THIN_SHARE),
            ..Debts::default()
        };
        if calm_parts.contains(&account.part) {
            debts.owed.insert(Debt::SomeFault);
        } else if account.runs > 0 {
            debts.paid.insert(Debt::SomeFault);
        }
        account.debts.get_or_insert(debts);
    }
    Ok(())
}

impl ResultsFile {
    /// Rebuilds each shard's counts from an older file, which has only totals and a list of
    /// violations.
    pub(super) fn accounts_from_sums(&self) -> Vec<Account> {
        let mut failures_by_shard = self.failures_by_shard();

        // The file does not say which shard had which passes, so they fill the shards in order.
        let mut passes_left = self.passed;
        let mut accounts = Vec::new();
        for shard in &self.parts {
            let failures = failures_by_shard.remove(shard).unwrap_or_default();
            let account = rebuild_account(*shard, &failures, passes_left);
            passes_left -= account.passed;
            accounts.push(account);
        }

        // The other totals cannot be split either, so they go to the first shard.
        let time = Duration::try_from_secs_f64(self.virtual_seconds).unwrap_or_default();
        accounts[0].virtual_micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        accounts[0].operations = self.operations;
        accounts
    }

    /// Assigns each failed run to the shard that has its seed, or to the first shard if the file
    /// lacks that one.
    fn failures_by_shard(&self) -> BTreeMap<Part, Vec<Cause>> {
        let mut seed_ranges = self.parts.clone();
        seed_ranges.dedup_by(|part, other| part.is_sibling_of(*other));
        let present: BTreeSet<&Part> = self.parts.iter().collect();
        let shard_of = |seed| {
            seed_ranges
                .iter()
                .find_map(|range| range.owner_of(seed))
                .filter(|part| present.contains(part))
                .unwrap_or(self.parts[0])
        };

        let mut failures: BTreeMap<Part, Vec<Cause>> = BTreeMap::new();
        for found in &self.findings {
            add_violation(failures.entry(shard_of(found.seed)).or_default(), found);
        }
        for cause in self.troubles_from_sums() {
            let shard = shard_of(cause.smallest.seed);
            failures.entry(shard).or_default().push(cause);
        }
        failures
    }

    /// Rebuilds the broken and undecided runs of an older file: a cause for each listed seed, and
    /// one for the rest of each count.
    fn troubles_from_sums(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        let sums = [
            (RunOutcome::Undecided, self.undecided),
            (RunOutcome::Broken, self.broken),
        ];
        for (outcome, mut left) in sums {
            for (seed, why) in &self.troubles {
                let why = why
                    .strip_prefix(outcome.name())
                    .and_then(|rest| rest.strip_prefix(": "));
                if let Some(why) = why
                    && left > 0
                {
                    causes.push(self.trouble(outcome, *seed, why));
                    left -= 1;
                }
            }

            if left > 0 {
                let why = "the file does not say why, nor in which seeds";
                let mut rest = self.trouble(outcome, self.parts[0].first, why);
                rest.count = left;
                rest.seeds = Vec::new();
                causes.push(rest);
            }
        }
        causes
    }

    /// The cause of one broken or undecided seed.
    fn trouble(&self, outcome: RunOutcome, seed: u64, what: &str) -> Cause {
        let found = Found {
            seed,
            finding: outcome.name().to_owned(),
            what: what.to_owned(),
            ..Found::default()
        };
        Cause::of(outcome, None, found)
    }
}

/// Builds a shard's account from its failures, and fills its other runs from `available_passes`.
fn rebuild_account(shard: Part, failures: &[Cause], available_passes: u64) -> Account {
    let planned = shard.share_of(shard.end - shard.first);
    let mut account = Account::new(shard, Some(planned));
    account.causes = Cause::grouped(failures);
    let failed = total(account.causes.iter().map(|cause| cause.count));
    account.passed = available_passes.min(planned.saturating_sub(failed));
    account.runs = account.passed + failed;
    account.finished = account.runs >= planned;
    account
}

/// Counts a violation under the last of `causes` if it fits there, or else appends a new cause.
fn add_violation(causes: &mut Vec<Cause>, found: &Found) {
    match causes.last_mut() {
        Some(cause) if is_just_one_more(cause, found) => {
            cause.count += 1;
            cause.seeds.push(found.seed);
        }
        _ => causes.push(cause_of(found)),
    }
}

/// Whether `found` belongs to this cause and is no better example of it. It is then only counted,
/// since a file may list a million of them.
fn is_just_one_more(cause: &Cause, found: &Found) -> bool {
    let is_plain = found.folder.is_empty() && found.operations.is_none();
    is_plain && found.seed > cause.smallest.seed && found.finding == cause.signature
}

/// The cause of a violation in an older file. Violations of one property share a cause, while
/// findings about nodes are grouped by their text.
fn cause_of(found: &Found) -> Cause {
    use FindingKind::{Crash, Divergence, Invariant, Panic, Stall, TwoLeaders};
    let of_nodes = [Crash, Divergence, Invariant, Panic, Stall, TwoLeaders];
    let is_of_nodes = of_nodes.iter().any(|kind| kind.word() == found.finding);
    let signature = (!is_of_nodes).then(|| found.finding.clone());
    Cause::of(RunOutcome::Violation, signature, found.clone())
}

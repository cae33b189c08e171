//! Reads the results that any release has written as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;
use testimony_engine::LabKind;
use testimony_engine::finding::FindingKind;
use testimony_report::RunOutcome;

use super::Results;
use crate::campaign::account::Account;
use crate::campaign::account::cause::{Cause, Found};
use crate::campaign::account::counts::total;
use crate::campaign::account::record::HuntRecord;
use crate::campaign::schedule::Part;
use crate::campaign::subject::{Method, Subject};

/// The fields that cannot be derived from others. Those without a default are the ones that
/// `simulate --json` has always had.
#[derive(Deserialize)]
struct ResultsFile {
    #[serde(default)]
    command: Method,
    target: String,
    #[serde(default)]
    bug: Option<String>,
    #[serde(default)]
    lab: Option<String>,
    #[serde(default)]
    with: String,
    #[serde(default)]
    scenario: Option<String>,
    parts: Vec<Part>,
    operations: u64,
    virtual_seconds: f64,
    seconds: f64,
    passed: u64,
    undecided: u64,
    broken: u64,
    findings: Vec<Found>,
    #[serde(default, deserialize_with = "troubles_by_seed")]
    troubles: BTreeMap<u64, String>,
    #[serde(default)]
    shards: Vec<Account>,
    #[serde(default)]
    earlier_hunts: Option<Vec<HuntRecord>>,
}

/// Reads `troubles` as a map by seed. A hunt without shards writes a list instead, which is ignored
/// because `shards` has the same data.
fn troubles_by_seed<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<u64, String>, D::Error> {
    match Json::deserialize(from)? {
        Json::Array(_) => Ok(BTreeMap::new()),
        by_seed => serde_json::from_value(by_seed).map_err(serde::de::Error::custom),
    }
}

impl Results {
    /// Parses a results file of this release or an older one, and refuses it if its counts do not
    /// add up.
    pub(crate) fn from_json(json: &[u8]) -> Result<Self> {
        let mut file: ResultsFile = serde_json::from_slice(&as_utf8(json))?;
        let accounts = file.take_validated_accounts()?;

        let mut results = Results {
            subject: Subject {
                method: file.command,
                target: file.target,
                bug: file.bug,
                lab: file.lab.unwrap_or_else(|| LabKind::Sim.to_string()),
                with: file.with,
                scenario: file.scenario,
                ..Subject::default()
            },
            seconds: file.seconds,
            accounts,
            troubles: file.troubles,
            ..Results::default()
        };
        if let Some(hunts) = file.earlier_hunts {
            results.restore_earlier_hunts(hunts);
        }
        for finding in file.findings {
            results.list(finding);
        }
        Ok(results)
    }

    /// Stores a file's earlier hunts, with estimates for the counts that older releases lack.
    fn restore_earlier_hunts(&mut self, mut hunts: Vec<HuntRecord>) {
        for hunt in &mut hunts {
            if hunt.kinds.is_empty() {
                hunt.kinds = self.estimated_kinds(hunt);
            }
        }
        self.earlier = Some(hunts);
    }
}

impl ResultsFile {
    /// Takes each shard's counts out of the file. Fails if a shard is invalid or does not add up.
    fn take_validated_accounts(&mut self) -> Result<Vec<Account>> {
        ensure!(!self.parts.is_empty(), "it names no seeds");
        if let Some(part) = self.parts.iter().find(|part| !part.is_valid()) {
            anyhow::bail!("there is no {part}");
        }

        // The files of older releases have only sums, and no account for each shard.
        let parts_with_accounts = self.shards.iter().map(|account| &account.part);
        let accounts = if parts_with_accounts.eq(&self.parts) {
            std::mem::take(&mut self.shards)
        } else {
            self.accounts_from_sums()
        };
        if let Some(account) = accounts.iter().find(|account| !account.adds_up()) {
            anyhow::bail!(
                "it does not say what became of all runs of {}",
                account.part
            );
        }
        Ok(accounts)
    }

    /// Rebuilds each shard's counts from an older file, which has only totals and a list of
    /// violations.
    fn accounts_from_sums(&self) -> Vec<Account> {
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
            command: format!(
                "testimony simulate --seeds {seed}..{} {}",
                seed.saturating_add(1),
                self.with
            ),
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

/// Converts a file to plain UTF-8. PowerShell's `>` writes UTF-16, and some editors add a byte
/// order mark.
fn as_utf8(bytes: &[u8]) -> std::borrow::Cow<'_, [u8]> {
    let Some(wide) = bytes.strip_prefix(b"\xff\xfe") else {
        return bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).into();
    };
    String::from_utf16le_lossy(wide).into_bytes().into()
}

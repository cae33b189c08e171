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
        ensure!(!file.parts.is_empty(), "it names no seeds");
        if let Some(part) = file.parts.iter().find(|part| !part.is_valid()) {
            anyhow::bail!("there is no {part}");
        }

        // The files of older releases have only sums, and no account for each shard.
        let has_accounts = file
            .shards
            .iter()
            .map(|account| &account.part)
            .eq(&file.parts);
        let accounts = if has_accounts {
            std::mem::take(&mut file.shards)
        } else {
            file.accounts_from_sums()
        };
        if let Some(account) = accounts.iter().find(|account| !account.adds_up()) {
            anyhow::bail!(
                "it does not say what became of all runs of {}",
                account.part
            );
        }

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

        for hunt in file.earlier_hunts.iter_mut().flatten() {
            if hunt.kinds.is_empty() {
                hunt.kinds = results.estimated_kinds(hunt);
            }
        }
        results.earlier = file.earlier_hunts;
        for found in file.findings {
            results.list(found);
        }
        Ok(results)
    }
}

impl ResultsFile {
    /// Rebuilds the accounts of an older file, which has only sums over its parts and a list of
    /// violations.
    fn accounts_from_sums(&self) -> Vec<Account> {
        // A part is one shard of a range of seeds. A failed run belongs to the part that has its
        // seed, or to the first part if the file lacks that one.
        let mut ranges = self.parts.clone();
        ranges.dedup_by(|part, other| part.is_sibling_of(*other));
        let present: BTreeSet<&Part> = self.parts.iter().collect();
        let owner_of = |seed| {
            ranges
                .iter()
                .find_map(|range| range.owner_of(seed))
                .filter(|part| present.contains(part))
                .unwrap_or(self.parts[0])
        };

        let mut causes: BTreeMap<Part, Vec<Cause>> = BTreeMap::new();
        for found in &self.findings {
            let causes_of_part = causes.entry(owner_of(found.seed)).or_default();
            match causes_of_part.last_mut() {
                Some(cause) if is_just_one_more(cause, found) => {
                    cause.count += 1;
                    cause.seeds.push(found.seed);
                }
                _ => causes_of_part.push(cause_of(found)),
            }
        }
        for cause in self.troubles_from_sums() {
            causes
                .entry(owner_of(cause.smallest.seed))
                .or_default()
                .push(cause);
        }

        // The file does not say which part had which passes, so they fill the parts in order.
        let mut passes_left = self.passed;
        let mut accounts = Vec::new();
        for part in &self.parts {
            let planned = part.share_of(part.end - part.first);
            let mut account = Account::new(*part, Some(planned));
            account.causes = Cause::grouped(&causes.remove(part).unwrap_or_default());
            let failed = account
                .causes
                .iter()
                .map(|cause| cause.count)
                .fold(0, u64::saturating_add);
            account.passed = passes_left.min(planned.saturating_sub(failed));
            passes_left -= account.passed;
            account.runs = account.passed + failed;
            account.finished = account.runs >= planned;
            accounts.push(account);
        }

        // The other sums cannot be split either, and go to the first part.
        let time = Duration::try_from_secs_f64(self.virtual_seconds).unwrap_or_default();
        accounts[0].virtual_micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        accounts[0].operations = self.operations;
        accounts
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
    let units = wide
        .chunks_exact(2)
        .map(|unit| u16::from_le_bytes([unit[0], unit[1]]));
    String::from_utf16_lossy(&Vec::from_iter(units))
        .into_bytes()
        .into()
}

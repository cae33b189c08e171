//! Reads the results that any release has written as JSON.

mod older;

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;
use testimony_engine::LabKind;
use testimony_history::{decode, validated};

use super::Results;
use crate::campaign::account::Account;
use crate::campaign::account::cause::Found;
use crate::campaign::account::record::HuntRecord;
use crate::campaign::schedule::Part;
use crate::campaign::subject::Subject;
use older::StoredMethod;

/// The fields that cannot be derived from others. Every release has written those without a
/// default.
#[derive(Deserialize)]
struct ResultsFile {
    #[serde(default)]
    command: StoredMethod,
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
        // PowerShell's `>` writes UTF-16.
        let json = decode(json, None);
        let mut file: ResultsFile = serde_json::from_str(validated(&json)?)?;
        let accounts = file.take_validated_accounts()?;

        let mut results = Results {
            subject: Subject {
                method: file.command.today(),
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
            earlier: file.earlier_hunts,
            ..Results::default()
        };
        for finding in file.findings {
            results.list(finding);
        }
        older::convert(&mut results, file.command, &json)?;
        Ok(results)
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
}

//! The file of a scenario or a plan as single keys, which can be compared and exchanged.

use std::collections::BTreeMap;
use std::path::Path;

use testimony_engine::LabKind;
use testimony_engine::plan::PlanOrigin;
use toml::{Table, Value};
use xxhash_rust::xxh64::xxh64;

// A lab's table has the lab's name.
pub(crate) const COMPOSE_TABLE: &str = LabKind::Compose.name();
pub(crate) const EXTERNAL_TABLE: &str = LabKind::External.name();
pub(crate) const VIRTUAL_TABLE: &str = LabKind::Virtual.name();

/// The tables whose entries are keys of their own, each after the table that holds it. Any other
/// table is one value.
const OPENED: [&str; 6] = [
    EXTERNAL_TABLE,
    "settings",
    "system",
    "variables",
    VIRTUAL_TABLE,
    "virtual.environment",
];

/// The values of a file, by names such as `system.http` and `variables.SYNC`.
#[derive(Clone)]
pub(crate) struct WrittenKeys(pub(crate) BTreeMap<String, Value>);

impl WrittenKeys {
    /// A text that is no TOML has no keys.
    pub(crate) fn parse(text: &str) -> Self {
        let mut keys = BTreeMap::from_iter(text.parse::<Table>().unwrap_or_default());
        keys.remove("origin");
        for table in OPENED {
            if let Some(Value::Table(entries)) = keys.remove(table) {
                for (name, value) in entries {
                    keys.insert(format!("{table}.{name}"), value);
                }
            }
        }
        if let Some(Value::String(target)) = keys.get("target").cloned()
            && let Some((name, mode)) = target.split_once(':')
        {
            keys.insert("target".to_owned(), name.into());
            keys.insert("mode".to_owned(), mode.into());
        }
        WrittenKeys(keys)
    }

    pub(crate) fn into_toml(self) -> String {
        let mut keys = self.0;
        for table in OPENED.into_iter().rev() {
            let prefix = format!("{table}.");
            let mut entries = Table::new();
            for (key, value) in keys.extract_if(.., |key, _| key.starts_with(&prefix)) {
                entries.insert(key[prefix.len()..].to_owned(), value);
            }
            if !entries.is_empty() {
                keys.insert(table.to_owned(), entries.into());
            }
        }
        Table::from_iter(keys).to_string()
    }

    /// A key's value as programs get it, for which `1` and `"1"` are the same.
    pub(crate) fn text(&self, key: &str) -> Option<String> {
        match self.0.get(key)? {
            Value::String(text) => Some(text.clone()),
            other => Some(other.to_string()),
        }
    }

    pub(crate) fn hash(&self, key: &str) -> Option<String> {
        let hash = xxh64(self.text(key)?.as_bytes(), 0);
        Some(format!("{:08x}", hash >> u32::BITS))
    }

    /// What a plan records of this scenario, which lies at `path`.
    pub(crate) fn origin(&self, path: &Path) -> PlanOrigin {
        let here = std::env::current_dir().unwrap_or_default();
        let near = path.strip_prefix(here).or(path.strip_prefix("."));
        let hashes = self
            .0
            .keys()
            .filter_map(|key| Some((key.clone(), self.hash(key)?)));
        PlanOrigin {
            scenario: near.unwrap_or(path).display().to_string(),
            hashes: hashes.collect(),
        }
    }
}

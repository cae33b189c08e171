//! Hashes the settings that determine what a hunt tests. Only a hunt with the same settings can
//! show that a finding is gone.

use std::collections::BTreeMap;

use testimony_engine::LabKind;
use toml::{Table, Value};
use xxhash_rust::xxh64::xxh64;

use super::setup::HuntSetup;

/// The keys of a plan that say which build is tested and where, and so may change with a fix. Any
/// other key may weaken the test, also one that a later release adds.
const NOT_OF_THE_TEST: [&str; 13] = [
    // This follows from `bug`, and from keys that are compared.
    "awaits_failover",
    "bug",
    "from_environment",
    "hunt.at_least",
    "hunt.failover",
    "hunt.known",
    "origin",
    "program",
    "secrets",
    "server",
    "system.start",
    "variables",
    "version",
];

/// Whether a key of the plan affects how the system is tested. A lab's table only says where its
/// servers are, but the simulator's shapes the faults.
fn is_of_the_test(key: &str) -> bool {
    match LabKind::from_name(key) {
        Some(lab) => lab.is_simulated(),
        None => !NOT_OF_THE_TEST.contains(&key),
    }
}

/// A fingerprint of each key of the scenario's usual plan, and of the options that are in no plan.
pub(super) fn fingerprint_keys(setup: &HuntSetup<'_>) -> BTreeMap<String, String> {
    let mut plan: Table = setup.usual.to_toml().parse().unwrap_or_default();
    for table in ["hunt", "system"] {
        if let Some(Value::Table(inner)) = plan.remove(table) {
            plan.extend(
                inner
                    .into_iter()
                    .map(|(key, value)| (format!("{table}.{key}"), value)),
            );
        }
    }
    plan.insert("--no-audit".to_owned(), setup.options.no_audit.into());
    plan.insert("--lab".to_owned(), setup.adds_real_time_runs.into());
    // Also record which keys are set. A hunt randomizes an absent key, so that differs from setting
    // it to its default.
    for key in setup.fixed_keys() {
        plan.insert(format!("whether {key} is set"), true.into());
    }
    plan.retain(|key, _| is_of_the_test(key));
    let fingerprint = |value: Value| {
        format!(
            "{:08x}",
            xxh64(value.to_string().as_bytes(), 0) >> u32::BITS
        )
    };
    plan.into_iter()
        .map(|(key, value)| (key, fingerprint(value)))
        .collect()
}

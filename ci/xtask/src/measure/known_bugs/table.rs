//! Reads the table of systems and their bugs. `targets/known-bugs/README.md` describes its keys.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::toolbox;

pub(super) const FILE: &str = "targets/known-bugs/table.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    system: Vec<System>,
}

/// A system, with one scenario for all its versions.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct System {
    pub(super) name: String,
    pub(super) title: String,
    scenario: Option<PathBuf>,
    pub(super) jobs: Option<u16>,
    /// Why the system is hunted in the lab of its scenario, and not in the virtual lab.
    pub(super) real_time: Option<String>,
    pub(super) newest: Option<String>,
    #[serde(default)]
    pub(super) remark: String,
    #[serde(default, rename = "bug")]
    pub(super) bugs: Vec<Bug>,
}

/// A public bug, and how to tell that a red run shows it.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Bug {
    pub(super) name: String,
    pub(super) report: String,
    pub(super) buggy: String,
    pub(super) fixed: String,
    pub(super) symptom: String,
    #[serde(default)]
    pub(super) kinds: Vec<String>,
    #[serde(default)]
    pub(super) evidence: String,
    #[serde(default)]
    pub(super) obstacle: String,
}

impl System {
    pub(super) fn folder(&self) -> PathBuf {
        toolbox::root().join(FILE).with_file_name(&self.name)
    }

    pub(super) fn scenario(&self) -> PathBuf {
        let usual = || self.folder().join("scenario.toml");
        let named = self.scenario.as_ref();
        named.map_or_else(usual, |path| toolbox::root().join(path))
    }
}

pub(super) fn read() -> Result<Vec<System>> {
    let text = fs::read_to_string(toolbox::root().join(FILE)).context(FILE)?;
    parse(&text).context(FILE)
}

fn parse(text: &str) -> Result<Vec<System>> {
    let systems = toml::from_str::<Table>(text)?.system;
    let bugs = || systems.iter().flat_map(|system| &system.bugs);
    let names = systems.iter().map(|system| &system.name);
    let mut seen = BTreeSet::new();
    for name in names.chain(bugs().map(|bug| &bug.name)) {
        ensure!(seen.insert(name), "the name `{name}` occurs twice");
    }
    for bug in bugs() {
        let can_be_matched = !bug.kinds.is_empty() && !bug.evidence.trim().is_empty();
        ensure!(can_be_matched, "{} needs `kinds` and `evidence`", bug.name);
    }
    Ok(systems)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_that_any_red_run_would_match_is_refused() {
        let row = "[[system]]\nname = 's'\ntitle = 'S'\n[[system.bug]]\nname = 'b'\nreport = ''\n\
                   buggy = '1'\nfixed = '2'\nsymptom = ''\nkinds = ['crash']\n";
        assert!(parse(row).is_err());
        assert!(parse(&format!("{row}evidence = 'grep -q x log'")).is_ok());
    }

    /// The benchmark is blind: a scenario must not steer the hunt towards a known bug.
    #[test]
    fn no_hunted_scenario_names_a_trigger_an_injection_a_script_or_a_seed() {
        for system in read().unwrap() {
            assert!(system.folder().join("install").is_file(), "{}", system.name);
            let text = fs::read_to_string(system.scenario()).unwrap();
            let scenario: toml::Table = text.parse().unwrap();
            for key in ["triggers", "injections", "script", "seed"] {
                assert!(!scenario.contains_key(key), "{}: {key}", system.name);
            }
        }
    }
}

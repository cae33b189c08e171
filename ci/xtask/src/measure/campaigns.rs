//! Runs campaigns in the simulator, and writes their results into the documentation.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::launcher::{self, BROKEN, PASS, UNDECIDED, VIOLATION};
use crate::region;
use crate::toolbox;

const FILE: &str = "targets/consensus/docs/bugs.md";

/// The settings of `cargo xtask campaigns`.
pub(crate) struct Campaigns {
    /// The path of `testimony`.
    pub(crate) program: PathBuf,
    /// How many seeds each protocol and mode gets, without a planted bug.
    pub(crate) seeds: u64,
    /// Time under faults of each run.
    pub(crate) time: String,
}

impl Campaigns {
    /// Runs all campaigns, and replaces the table.
    pub(crate) fn update_docs(&self) -> Result<()> {
        let targets = targets(&self.program)?;
        region::replace(FILE, "campaigns", &self.protocols(&targets)?)
    }

    fn protocols(&self, targets: &[Value]) -> Result<String> {
        let mut table = format!(
            "Each run has {} under faults.\n\n\
             | target | seeds | passed | findings | undecided | broken | operations |\n\
             |---|---|---|---|---|---|---|\n",
            self.time
        );
        for target in targets {
            let name = text(target, "name");
            let modes = target["modes"].as_array().cloned().unwrap_or_default();
            let modes = modes.iter().filter_map(Value::as_str);
            let named = modes.map(|mode| format!("{name}:{mode}"));
            for target in std::iter::once(name.clone()).chain(named) {
                let campaign = self.simulate(&target)?;
                table.push_str(&row(&target, &campaign));
            }
        }
        Ok(table)
    }

    /// Simulates all seeds of `target`, and returns their JSON, whether or not they passed.
    fn simulate(&self, target: &str) -> Result<Value> {
        let seeds = self.seeds.to_string();
        let out = toolbox::root()
            .join("target/campaigns")
            .display()
            .to_string();

        // Only a shard prints the sums over its runs.
        let fixed = [
            "run",
            "--lab",
            "sim",
            "--shard",
            "1/1",
            "--keep-going",
            "--json",
        ];
        let runs = ["--target", target, "--seeds", &seeds, "--time", &self.time];
        let storage = ["--out", &out, "--out-limit", "200MB"];
        testimony(&self.program, &[&fixed[..], &runs, &storage].concat())
    }
}

pub(crate) fn targets(program: &Path) -> Result<Vec<Value>> {
    let all = testimony(program, &["targets", "--json"])?;
    let all = all
        .as_array()
        .cloned()
        .context("`testimony targets` did not print a list")?;
    let simulated = |target: &Value| {
        let labs = target["labs"].as_array();
        labs.is_some_and(|labs| labs.contains(&Value::from("sim")))
    };
    Ok(all.into_iter().filter(simulated).collect())
}

fn row(target: &str, campaign: &Value) -> String {
    let number = |name: &str| campaign[name].as_u64().unwrap_or(0);
    let findings = campaign["findings"].as_array().map_or(0, Vec::len);
    let line = format!(
        "| {target} | {} | {} | {findings} | {} | {} | {} |\n",
        number("seeds"),
        number("passed"),
        number("undecided"),
        number("broken"),
        number("operations"),
    );
    toolbox::say(line.trim_end());
    line
}

/// Runs `testimony` and parses its output as JSON. An exit code that is no outcome is an error.
fn testimony(program: &Path, words: &[&str]) -> Result<Value> {
    let answer = launcher::run(program, words, &[])?;
    let known = matches!(answer.code, Some(PASS | VIOLATION | UNDECIDED | BROKEN));
    ensure!(known, "testimony {} failed", words.join(" "));
    answer.json()
}

pub(crate) fn text(object: &Value, name: &str) -> String {
    object[name].as_str().unwrap_or_default().to_owned()
}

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
             | target | seeds | passed | findings | undecided | broken | operations | \
             times as fast |\n\
             |---|---|---|---|---|---|---|---|\n",
            self.time
        );
        for target in targets {
            let name = text(target, "name");
            let modes = target["modes"].as_array().cloned().unwrap_or_default();
            let modes = modes.iter().filter_map(Value::as_str);
            let named = modes.map(|mode| format!("{name}:{mode}"));
            for target in std::iter::once(name.clone()).chain(named) {
                let range = format!("0..{}", self.seeds);
                let words = ["--target", &target, "--seeds", &range, "--keep-going"];
                let campaign = self.simulate(&[&words[..], &["--keep", "0"]].concat())?;
                table.push_str(&row(&target, &campaign));
            }
        }
        Ok(table)
    }

    /// Runs `testimony simulate` and returns its JSON, whether or not the campaign passed.
    fn simulate(&self, words: &[&str]) -> Result<Value> {
        let fixed = ["simulate", "--json", "--time", &self.time];
        testimony(&self.program, &[&fixed[..], words].concat())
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
    let seconds = |name: &str| campaign[name].as_f64().unwrap_or(0.0);
    let speed = seconds("virtual_seconds") / seconds("seconds").max(0.001);
    let line = format!(
        "| {target} | {} | {} | {findings} | {} | {} | {} | {speed:.0} |\n",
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

//! Runs campaigns in the simulator, and writes their results into the documentation.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::region;
use crate::toolbox;

const FILE: &str = "docs/results/bugs.md";
/// The search for a planted bug ends after this many findings.
const FINDINGS: usize = 20;
/// So many findings of a bug are shrunk at most, until one is small.
const SHRUNK_MAX: usize = 5;

/// What is to be tried.
pub(crate) struct Campaigns {
    /// Our program.
    pub(crate) program: PathBuf,
    /// Seeds of each protocol as it is.
    pub(crate) seeds: u64,
    /// Seeds of each planted bug at most.
    pub(crate) bug_seeds: u64,
    /// Time under faults of each run.
    pub(crate) time: String,
    /// How long a finding of a planted bug may be shrunk.
    pub(crate) shrink: String,
}

/// How soon a planted bug was found.
#[derive(Default)]
struct Rate {
    /// How many seeds were tried.
    tried: u64,
    /// The kind of each finding.
    kinds: Vec<String>,
    /// The least that a finding was shrunk to.
    shrunk: Option<Size>,
}

/// How large a plan is that shows a planted bug.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Size {
    injections: usize,
    operations: usize,
}

impl Size {
    /// Whether a person can follow it.
    fn is_small(self) -> bool {
        self.operations <= 20 && self.injections <= 6
    }
}

impl Campaigns {
    /// Runs all, and replaces the tables.
    pub(crate) fn write(&self) -> Result<()> {
        let targets = targets(&self.program)?;
        region::replace(FILE, "campaigns", &self.protocols(&targets)?)?;
        self.bugs(&targets)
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

    /// Fills in the simulator's columns in the table of all planted bugs.
    fn bugs(&self, targets: &[Value]) -> Result<()> {
        for target in targets {
            let name = text(target, "name");
            let bugs = target["bugs"].as_array().cloned().unwrap_or_default();
            for bug in bugs.iter().filter_map(Value::as_str) {
                for (column, value) in self.rate(&name, bug)?.cells() {
                    toolbox::say(&format!("{bug}, {column}: {value}"));
                    region::set_cell(FILE, &format!("`{bug}`"), column, &value)?;
                }
            }
        }
        Ok(())
    }

    fn rate(&self, target: &str, bug: &str) -> Result<Rate> {
        let mut rate = Rate::default();
        while rate.kinds.len() < FINDINGS && rate.tried < self.bug_seeds {
            let range = format!("{}..{}", rate.tried, self.bug_seeds);
            let words = ["--target", target, "--bug", bug, "--seeds", &range];
            // A finding that stays large says little; another one may not.
            let shrink = rate.kinds.len() < SHRUNK_MAX && !rate.shrunk.is_some_and(Size::is_small);
            let keep = if shrink { "1" } else { "0" };
            let campaign = self.simulate(&[&words[..], &["--keep", keep]].concat())?;
            let seeds = campaign["seeds"]
                .as_u64()
                .context("the campaign's report lacks its seeds")?;
            rate.tried += seeds;
            let Some(finding) = campaign["findings"].get(0) else {
                break;
            };
            if shrink {
                let size = self.shrink(&text(finding, "folder"))?;
                rate.shrunk = Some(rate.shrunk.map_or(size, |least| least.min(size)));
            }
            rate.kinds.push(text(finding, "finding"));
        }
        Ok(rate)
    }

    /// Shrinks a run, and says what is left of it.
    fn shrink(&self, folder: &str) -> Result<Size> {
        let out = toolbox::root().join("target").join("campaigns");
        let told = out.display().to_string();
        let words = ["shrink", folder, "--out", &told, "--within", &self.shrink];
        let words = [&words[..], &["--tries", "1000000"]].concat();
        let answer = toolbox::output(&self.program, &words)?;
        ensure!(
            answer.code == Some(1),
            "`testimony {}` failed",
            words.join(" ")
        );
        let plan = std::fs::read_to_string(out.join("latest").join("plan.toml"))?;
        let count = |table: &str| plan.lines().filter(|line| *line == table).count();
        Ok(Size {
            injections: count("[[injections]]"),
            operations: count("[[script.calls]]"),
        })
    }

    /// One campaign, as JSON. What it exits with is in it.
    fn simulate(&self, words: &[&str]) -> Result<Value> {
        let fixed = ["simulate", "--json", "--time", &self.time];
        testimony(&self.program, &[&fixed[..], words].concat())
    }
}

impl Rate {
    /// The heads of this bug's columns, and their values.
    fn cells(mut self) -> [(&'static str, String); 3] {
        let found = format!("{} of {}", self.kinds.len(), self.tried);
        self.kinds.sort_unstable();
        self.kinds.dedup();
        let counted = |count, noun| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
        let shrunk = self.shrunk.map(|size| {
            let operations = counted(size.operations, "operation");
            format!("{operations}, {}", counted(size.injections, "injection"))
        });
        [
            ("simulated", found),
            ("found as", self.kinds.join(", ")),
            ("shrunk to", shrunk.unwrap_or_default()),
        ]
    }
}

pub(super) fn targets(program: &Path) -> Result<Vec<Value>> {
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

/// The program's answer.
pub(super) fn testimony(program: &Path, words: &[&str]) -> Result<Value> {
    let answer = toolbox::output(program, words)?;
    let known = matches!(answer.code, Some(0 | 1 | 3 | 4));
    ensure!(known, "testimony {} failed", words.join(" "));
    serde_json::from_str(&answer.stdout).context("testimony did not print JSON")
}

pub(super) fn text(object: &Value, name: &str) -> String {
    object[name].as_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_counts_its_findings_and_names_each_kind_once() {
        let rate = Rate {
            tried: 79,
            kinds: ["b", "a", "b"].map(str::to_owned).into(),
            shrunk: Some(Size {
                injections: 1,
                operations: 2,
            }),
        };
        let values = rate.cells().map(|(_, value)| value);
        assert_eq!(values, ["3 of 79", "a, b", "2 operations, 1 injection"]);
    }
}

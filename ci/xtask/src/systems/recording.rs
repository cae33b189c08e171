//! Reads from a run's folder the facts that the tables of `ci/systems` make claims about.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::Value;

/// The names of the faults that cut the power begin with this.
const POWER_LOSS: &str = "power-loss";

/// A run folder.
pub(super) struct Recording(pub(super) PathBuf);

impl Recording {
    pub(super) fn latest_in(out: &Path) -> Self {
        Recording(out.join("latest"))
    }

    /// Counts the power losses that came after an acknowledged update, so that they could lose one.
    pub(super) fn power_losses(&self) -> Result<u64> {
        let mut count = 0;
        let mut was_updated = false;
        for event in self.events()? {
            let event = event?;
            match event["f"].as_str().unwrap_or_default() {
                fault if fault.starts_with(POWER_LOSS) => {
                    count += u64::from(was_updated && event["state"] == "start");
                    was_updated = false;
                }
                "read" | "contains" => {}
                _ => was_updated |= event["type"] == "ok",
            }
        }
        Ok(count)
    }

    /// The time of the last event.
    pub(super) fn seconds(&self) -> Result<f64> {
        let last = self.events()?.last().context("the history is empty")??;
        let nanos = last["time"].as_f64();
        Ok(nanos.context("the last event has no time")? / 1e9)
    }

    /// Whether the violation is that the system stopped answering.
    pub(super) fn is_unavailable(&self) -> Result<bool> {
        let verdict: Value = serde_json::from_str(&self.text("verdict.json")?)?;
        Ok(verdict["finding"] == "unavailable")
    }

    pub(super) fn plans_power_loss(&self) -> Result<bool> {
        let plan = self.plan()?;
        let injections = plan["injections"].as_array().into_iter().flatten();
        let mut kinds = injections.filter_map(|injection| injection["kind"].as_str());
        Ok(kinds.any(|kind| kind.starts_with(POWER_LOSS)))
    }

    pub(super) fn interleaving(&self) -> Result<u64> {
        let interleaving = self.plan()?["virtual"]["interleaving"].as_u64();
        interleaving.context("the plan names no interleaving")
    }

    /// The digest of a virtual run. `None` if a thread was preempted, since that is not repeatable.
    pub(super) fn exact_digest(&self) -> Result<Option<Value>> {
        let ran = self.plan()?["virtual"]["ran"].take();
        Ok(ran
            .get("preempted")
            .is_none()
            .then(|| ran["digest"].clone()))
    }

    fn plan(&self) -> Result<Value> {
        toml::from_str(&self.text("plan.toml")?).context("plan.toml")
    }

    fn text(&self, name: &str) -> Result<String> {
        let path = self.0.join(name);
        fs::read_to_string(&path).with_context(|| path.display().to_string())
    }

    fn events(&self) -> Result<impl Iterator<Item = Result<Value>>> {
        let path = self.0.join("history.jsonl");
        let file = File::open(&path).with_context(|| path.display().to_string())?;
        let lines = BufReader::new(file).lines();
        Ok(lines.map(|line| serde_json::from_str(&line?).context("history.jsonl")))
    }
}

//! Turns the options of `run` and `hunt` into a draft of a plan.

use std::path::PathBuf;

use anyhow::anyhow;
use testimony_engine::{LabKind, Scenario, WorkloadDraft, WorkloadKind};

use super::options::FormatArgs;
use super::running::{RunArguments, SharedArguments};
use crate::running::scenario_file;
use crate::shell::console;
use crate::shell::failure::Failure;

impl SharedArguments {
    pub(crate) fn format(&self) -> FormatArgs {
        FormatArgs { json: self.json }
    }

    /// The scenario on the command line, or else `scenario.toml` if it exists and no option names
    /// another system. `--lab` does not set the scenario aside, which then runs in that lab or is
    /// refused.
    pub(crate) fn chosen_scenario(&self) -> Option<PathBuf> {
        if self.target.is_some() || self.bug.is_some() || !self.program.is_empty() {
            self.scenario.clone()
        } else {
            scenario_file::or_usual(self.scenario.as_deref())
        }
    }

    /// Tells the user if `scenario.toml` is used by default.
    pub(crate) fn remark_on_scenario(&self) {
        if self.scenario.is_none() && self.chosen_scenario().is_some() {
            console::tell("using scenario.toml, since no target or bug was given");
        }
    }

    /// A draft of a plan from the command-line options alone, without the scenario file.
    pub(crate) fn draft(&self) -> Result<Scenario, Failure> {
        let mut draft = Scenario {
            target: self.target.clone(),
            bug: self.bug.clone(),
            time: self.time,
            promise: self.property_args.promise.clone(),
            isolation: self.property_args.isolation.clone(),
            level: self.property_args.level.clone(),
            workload: self.workload.as_deref().map(workload).transpose()?,
            program: (!self.program.is_empty()).then(|| self.program.clone()),
            seed: self.seed,
            lab: self.lab.clone(),
            nodes: self.nodes,
            clients: self.clients,
            clients_at: self.clients_at,
            rate: self.rate,
            ..Scenario::default()
        };
        if let Some(words) = &self.nemesis {
            let (scenario, _) =
                scenario_file::as_written(self.chosen_scenario().as_deref(), Scenario::default())?;
            draft
                .choose_faults(&words.join(","), &scenario)
                .map_err(Failure::usage)?;
        }
        Ok(draft)
    }
}

impl RunArguments {
    /// Warns if `--time-limit` seems meant as the length of the run, which it is in Jepsen.
    pub(crate) fn warn_of_time_limit(&self) {
        let scenario = self.chosen_scenario();
        let is_plan = scenario.as_deref().is_some_and(scenario_file::is_plan);
        if self.limits.time_limit.is_some() && self.time.is_none() && !is_plan {
            console::warn("--time-limit limits the checker; --time sets how long the run lasts");
        }
    }

    /// Whether no option changes the scenario, so that its file alone describes the same system.
    pub(crate) fn has_only_scenario(&self) -> bool {
        let scenario = self.chosen_scenario();
        self.draft().is_ok_and(|draft| draft == Scenario::default())
            && self.overrides.variables.is_empty()
            && self.overrides.server.is_none()
            && !scenario.as_deref().is_some_and(scenario_file::is_plan)
    }

    /// A draft of a plan from the command-line options. `--interleavings` selects the virtual lab.
    pub(crate) fn draft(&self) -> Result<Scenario, Failure> {
        let mut draft = self.shared.draft()?;
        if self.interleavings.is_some() {
            let lab = draft.lab.get_or_insert(LabKind::Virtual.to_string());
            if !LabKind::of(lab).row().has_interleavings {
                return Err(Failure::usage(anyhow!(
                    "only the virtual lab has interleavings; leave out --lab {lab}, or use --seeds"
                )));
            }
        }
        Ok(draft)
    }
}

fn workload(word: &str) -> Result<WorkloadDraft, Failure> {
    let name = word.parse::<WorkloadKind>();
    let name = name.map_err(|why| Failure::usage(anyhow!(why)))?;
    Ok(WorkloadDraft {
        name: Some(name),
        ..WorkloadDraft::default()
    })
}

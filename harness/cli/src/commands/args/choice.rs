//! Turns the options of `run`, `hunt` and `simulate` into a draft of a plan.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::{LabKind, Scenario, WorkloadDraft, WorkloadKind};

use super::options::FormatArgs;
use super::running::{PropertyArgs, RunArguments, SharedArguments, SimulateArguments};
use crate::running::scenario_file;
use crate::shell::console;
use crate::shell::failure::Failure;

/// The options that `simulate` shares with `run` and `hunt`.
pub(crate) struct Choice<'a> {
    pub(crate) scenario: Option<&'a Path>,
    pub(crate) target: Option<&'a String>,
    pub(crate) bug: Option<&'a String>,
    pub(crate) program: &'a [String],
    pub(crate) time: Option<Duration>,
    pub(crate) workload: Option<&'a str>,
    pub(crate) nemesis: Option<&'a Vec<String>>,
    pub(crate) property: &'a PropertyArgs,
}

/// Implements `choice()` for a command's arguments. `$program` extracts the node program from them.
macro_rules! choice {
    ($arguments:ty, $program:expr) => {
        impl $arguments {
            pub(crate) fn choice(&self) -> Choice<'_> {
                let program: fn(&Self) -> &[String] = $program;
                Choice {
                    scenario: self.scenario.as_deref(),
                    target: self.target.as_ref(),
                    bug: self.bug.as_ref(),
                    program: program(self),
                    time: self.time,
                    workload: self.workload.as_deref(),
                    nemesis: self.nemesis.as_ref(),
                    property: &self.property_args,
                }
            }
        }
    };
}

choice!(SharedArguments, |arguments| &arguments.program);
choice!(SimulateArguments, |_| &[]);

impl SharedArguments {
    pub(crate) fn format(&self) -> FormatArgs {
        FormatArgs { json: self.json }
    }

    /// A draft of a plan from the command-line options alone, without the scenario file.
    pub(crate) fn draft(&self) -> Result<Scenario, Failure> {
        Ok(Scenario {
            seed: self.seed,
            lab: self.lab.clone(),
            nodes: self.nodes,
            clients: self.clients,
            clients_at: self.clients_at,
            rate: self.rate,
            ..self.choice().draft()?
        })
    }
}

impl RunArguments {
    /// Warns if `--time-limit` seems meant as the length of the run, which it is in Jepsen.
    pub(crate) fn warn_of_time_limit(&self) {
        let scenario = self.choice().scenario();
        let is_plan = scenario.as_deref().is_some_and(scenario_file::is_plan);
        if self.limits.time_limit.is_some() && self.time.is_none() && !is_plan {
            console::warn("--time-limit limits the checker; --time sets how long the run lasts");
        }
    }

    /// Whether no option changes the scenario, so that its file alone describes the same system.
    pub(crate) fn has_only_scenario(&self) -> bool {
        let scenario = self.choice().scenario();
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

impl Choice<'_> {
    /// The scenario on the command line, or else `scenario.toml` if it exists and no option names
    /// another system. `--lab` does not set the scenario aside, which then runs in that lab or is
    /// refused.
    pub(crate) fn scenario(&self) -> Option<PathBuf> {
        if self.target.is_some() || self.bug.is_some() || !self.program.is_empty() {
            self.scenario.map(Path::to_owned)
        } else {
            scenario_file::or_usual(self.scenario)
        }
    }

    /// Tells the user if `scenario.toml` is used by default.
    pub(crate) fn remark(&self) {
        if self.scenario.is_none() && self.scenario().is_some() {
            console::tell("using scenario.toml, since no target or bug was given");
        }
    }

    /// Converts these options to a draft of a plan.
    pub(crate) fn draft(&self) -> Result<Scenario, Failure> {
        let mut draft = Scenario {
            target: self.target.cloned(),
            bug: self.bug.cloned(),
            time: self.time,
            promise: self.property.promise.clone(),
            isolation: self.property.isolation.clone(),
            level: self.property.level.clone(),
            workload: self.workload.map(workload).transpose()?,
            program: (!self.program.is_empty()).then(|| self.program.to_vec()),
            ..Scenario::default()
        };
        if let Some(words) = self.nemesis {
            let (scenario, _) =
                scenario_file::as_written(self.scenario().as_deref(), Scenario::default())?;
            draft
                .choose_faults(&words.join(","), &scenario)
                .map_err(Failure::usage)?;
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

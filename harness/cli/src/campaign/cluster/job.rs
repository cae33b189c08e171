//! Describes a campaign's job independently of the scheduler.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::campaign::schedule::shard::SHARDS;
use crate::shell::limits::CORES_GIVEN;

/// The image of a campaign on Kubernetes, unless another is named.
pub(crate) const USUAL_IMAGE: &str = "testimony";

/// The scheduler that runs the shards of a campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum EngineKind {
    Kubernetes,
    Slurm,
}

/// How often a shard runs at most.
pub(crate) const ATTEMPTS: u32 = 3;
/// The variable that carries the scenario to a shard.
pub(crate) const SCENARIO_TEXT: &str = "TESTIMONY_SCENARIO_TEXT";
/// The variable that carries the regressions: a JSON object of their names and texts.
pub(crate) const REGRESSIONS_TEXT: &str = "TESTIMONY_REGRESSIONS_TEXT";

/// The options with which a campaign was submitted. They include no secret values.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Job {
    /// The job's name, of lower-case letters, digits and hyphens.
    pub(crate) name: String,
    pub(crate) engine: EngineKind,
    pub(crate) shards: u64,
    pub(crate) parallel: u64,
    pub(crate) cpus: u16,
    /// The command of every shard, after `testimony`.
    pub(crate) words: Vec<String>,
    /// The scenario's path as it was typed, and its text.
    pub(crate) scenario: Option<(String, String)>,
    /// The value of [`REGRESSIONS_TEXT`], where the shards do not see the submitter's folder.
    #[serde(default)]
    pub(crate) regressions: Option<String>,
    /// The scenario's variables that the submitter's environment has set, and that are no secrets.
    pub(crate) variables: BTreeMap<String, String>,
    /// The other variables that it has set. A shard needs them in its own environment.
    #[serde(default)]
    pub(crate) needs: BTreeSet<String>,
    pub(crate) kubernetes: KubernetesOptions,
    pub(crate) slurm: SlurmOptions,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct KubernetesOptions {
    pub(crate) image: String,
    pub(crate) namespace: Option<String>,
    pub(crate) context: Option<String>,
    pub(crate) privileged: bool,
    /// The names of the Kubernetes Secrets whose keys become environment variables.
    pub(crate) secrets: Vec<String>,
}

/// The options for Slurm. The paths are absolute, and the same on the compute nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct SlurmOptions {
    pub(crate) sbatch: Vec<String>,
    pub(crate) program: String,
    pub(crate) directory: String,
    pub(crate) logs: String,
}

/// One shard that is submitted once more. Shards and attempts are counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Retry {
    pub(crate) shard: u64,
    pub(crate) attempt: u32,
}

impl Job {
    /// The arguments of `testimony` for a task, whose shard is `auto` or `K/N`.
    pub(crate) fn arguments(&self, shard: &str) -> Vec<String> {
        let mut words = vec!["__shard".to_owned(), format!("--shard={shard}")];
        words.extend(
            self.scenario
                .iter()
                .map(|(name, _)| format!("--scenario={name}")),
        );
        words.extend(self.needs.iter().map(|name| format!("--needs={name}")));
        words.push("--".to_owned());
        words.extend(self.words.iter().cloned());
        words
    }

    /// The environment of a task.
    pub(crate) fn environment(&self) -> BTreeMap<String, String> {
        let mut variables = self.variables.clone();
        variables.insert(SHARDS.to_owned(), self.shards.to_string());
        variables.insert(CORES_GIVEN.to_owned(), self.cpus.to_string());
        let scenario = self.scenario.iter();
        variables.extend(scenario.map(|(_, text)| (SCENARIO_TEXT.to_owned(), text.clone())));
        let regressions = self.regressions.clone();
        variables.extend(regressions.map(|text| (REGRESSIONS_TEXT.to_owned(), text)));
        variables
    }
}

//! The file `rate.json`: how often a run's plan has shown its finding, and under which settings.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use testimony_engine::{Plan, quoted};

use crate::campaign::repetition::RerunResults;
use crate::campaign::repetition::occurrences::RunsWith;
use crate::files::run_folder::RunFolder;
use crate::judge::rate::{RUNS_MAX, Rate};
use crate::shell::failure::Failure;

const FILE: &str = "rate.json";

/// The contents of `rate.json`: a finding's rate under each choice of settings. Runs under
/// different settings are never added up.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Rates {
    /// The measurement under the run's own settings.
    #[serde(flatten)]
    own: Measured,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    others: Vec<OtherRate>,
    /// The [early end](crate::campaign::repetition::Repetition::early_end) of the counted runs, in
    /// seconds. The runs that test a fix must have the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) early_end: Option<u64>,
    /// The text of the plan that the counted runs had, if it is narrower than the run's own. It
    /// stands in this file so that no count can be taken for that of another plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    narrowed: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
struct OtherRate {
    settings: Settings,
    #[serde(flatten)]
    measured: Measured,
}

/// A finding's measured rate under one choice of settings.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Measured {
    #[serde(flatten)]
    pub(super) rate: Rate,
    /// How many runs were made, so that a later measurement continues with new seeds.
    pub(super) made: u64,
    /// The rate's 95 % interval. It is stored only for other readers of the file.
    #[serde(default)]
    interval: [f64; 2],
    /// For each occurrence that all red runs had, how many of the counted runs had it. `None` if
    /// that was not counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) runs_with: Option<RunsWith>,
    /// See [`RerunResults::seconds_per_pass`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) seconds_per_pass: Option<f64>,
}

/// What `--set` and `--program` have changed of a run's plan. Secrets are left out.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Settings {
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    variables: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    program: Option<String>,
}

impl Rates {
    /// Reads the folder's `rate.json`. Without that file, nothing has been measured yet.
    pub(super) fn read(folder: &RunFolder) -> anyhow::Result<Self> {
        let file = folder.file(FILE);
        let Ok(bytes) = fs::read(&file) else {
            return Ok(Rates::default());
        };
        let damaged = || {
            let file = file.display();
            format!("{file} is damaged; delete it, and confirm again")
        };
        let rates: Rates = serde_json::from_slice(&bytes).with_context(damaged)?;
        let others = rates.others.iter().map(|other| &other.measured);
        for Measured { rate, made, .. } in others.chain([&rates.own]) {
            let is_possible = rate.hits <= rate.runs && rate.runs.max(*made) <= RUNS_MAX;
            ensure!(is_possible, damaged());
        }
        rates.narrowed_plan().with_context(damaged)?;
        Ok(rates)
    }

    /// The rates of a narrower plan, of which no run is counted yet.
    pub(super) fn of_narrowed(plan: &Plan) -> Self {
        Rates {
            narrowed: Some(plan.clone().without_secrets().to_toml()),
            ..Rates::default()
        }
    }

    pub(super) fn narrowed_plan(&self) -> anyhow::Result<Option<Plan>> {
        Ok(self.narrowed.as_deref().map(Plan::from_toml).transpose()?)
    }

    /// Whether another plan can take the place of the run's own, and no measurement under other
    /// settings would be lost.
    pub(super) fn allow_narrowing(&self) -> bool {
        self.narrowed.is_none() && self.others.is_empty()
    }

    pub(super) fn write(&self, folder: &RunFolder) -> Result<(), Failure> {
        let json = serde_json::to_vec_pretty(self).map_err(std::io::Error::from)?;
        folder.write(FILE, &json)
    }

    /// Whether no run has been counted under any settings.
    pub(super) fn is_empty(&self) -> bool {
        self.own.made == 0 && self.others.is_empty()
    }

    pub(super) fn with(&self, settings: &Settings) -> Measured {
        if *settings == Settings::default() {
            return self.own.clone();
        }
        let other = self.others.iter().find(|other| other.settings == *settings);
        other
            .map(|other| other.measured.clone())
            .unwrap_or_default()
    }

    pub(super) fn set(&mut self, settings: Settings, measured: Measured) {
        if settings == Settings::default() {
            self.own = measured;
        } else {
            self.others.retain(|other| other.settings != settings);
            self.others.push(OtherRate { settings, measured });
        }
    }

    /// The latest settings, other than the run's own, under which the finding has shown.
    pub(super) fn other_settings_with_hits(&self) -> Option<&Settings> {
        let other = self
            .others
            .iter()
            .rfind(|other| other.measured.rate.hits > 0)?;
        Some(&other.settings)
    }
}

impl Measured {
    /// This measurement after further `reruns`, whose rate includes it.
    pub(super) fn after(&self, reruns: &RerunResults, runs_with: RunsWith) -> Self {
        Measured {
            rate: reruns.rate,
            made: self.made + reruns.made,
            interval: reruns.rate.interval(),
            runs_with: Some(runs_with),
            seconds_per_pass: reruns.seconds_per_pass.or(self.seconds_per_pass),
        }
    }

    /// How long the passes take that prove a fix. `None` if no number would do, or no run was
    /// timed.
    pub(super) fn seconds_of_proof(&self) -> Option<f64> {
        Some(self.rate.passes_needed()? as f64 * self.seconds_per_pass?)
    }

    /// Says how many passes prove a fix, and how long they take.
    pub(super) fn proof_in_words(&self) -> String {
        let passes = self.rate.passes_needed().unwrap_or_default();
        let time = match self.seconds_of_proof() {
            None => String::new(),
            Some(seconds @ ..300.0) => format!(", which take about {} s", seconds.ceil()),
            Some(seconds @ ..7_200.0) => format!(", which take about {:.0} min", seconds / 60.0),
            Some(seconds) => format!(", which take about {:.0} hours", seconds / 3_600.0),
        };
        format!("a fix needs {passes} passes in a row{time}")
    }
}

impl Settings {
    /// The settings in which `changed` differs from `own`.
    pub(super) fn changed(own: &Plan, changed: &Plan) -> Self {
        let program = |plan: &Plan| {
            let server = &plan.keys.server;
            let ran = server.ran.as_ref().map(|ran| ran.path.clone());
            server.program.clone().or(ran)
        };
        let before = own.variables();
        let mut variables = changed.variables();
        variables.retain(|name, value| before.get(name) != Some(value));
        Settings {
            variables,
            program: program(changed).filter(|path| program(own).as_ref() != Some(path)),
        }
    }

    /// These settings as `--set` and `--program` options, each with a leading space.
    pub(super) fn options(&self) -> String {
        let pairs = self.variables.iter();
        let set =
            pairs.map(|(name, value)| format!(" --set {}", quoted(&format!("{name}={value}"))));
        let program = self.program.iter();
        String::from_iter(set.chain(program.map(|path| format!(" --program {}", quoted(path)))))
    }
}

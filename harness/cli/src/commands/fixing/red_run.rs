//! A run with a finding, and the rate that its folder keeps.

use std::fs;
use std::path::Path;

use anyhow::{Context, anyhow, ensure};
use serde::{Deserialize, Serialize};
use testimony_engine::Plan;
use testimony_report::RunOutcome;

use crate::campaign::repetition::Repetition;
use crate::files::run_folder::RunFolder;
use crate::judge::judged_run::JudgedRun;
use crate::judge::rate::Rate;
use crate::shell::args::{Limits, Repeating};
use crate::shell::failure::Failure;

const FILE: &str = "rate.json";

/// A run with a finding.
pub(super) struct RedRun {
    pub(super) folder: RunFolder,
    pub(super) plan: Plan,
    /// What the same finding has in common in every run.
    pub(super) signature: String,
    /// The finding as this run had it.
    pub(super) what: String,
    pub(super) measured: Measured,
}

/// The contents of `rate.json`.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Measured {
    #[serde(flatten)]
    pub(super) rate: Rate,
    /// How many runs were made, so that a later measurement makes other ones.
    pub(super) made: u64,
    /// Only for other readers of the file.
    #[serde(skip_deserializing)]
    interval: [f64; 2],
}

impl RedRun {
    pub(super) fn open(path: &Path, limits: &Limits) -> Result<Self, Failure> {
        let folder = RunFolder::open(path)?;
        let judged = JudgedRun::of(folder.clone(), limits)?;
        let report = judged.report();
        let found = report.signature().zip(report.cause());
        let Some((signature, (_, what))) =
            found.filter(|_| judged.outcome == RunOutcome::Violation)
        else {
            let (path, outcome) = (folder.path().display(), judged.outcome.name());
            let why = anyhow!("{path} has no finding: its outcome is {outcome}");
            return Err(Failure::usage_with_hint(why, Some("name a red run")));
        };
        Ok(RedRun {
            plan: judged.plan().clone(),
            measured: read(&folder.file(FILE)).map_err(Failure::usage)?,
            signature,
            what,
            folder,
        })
    }

    /// Its folder, as a word of a command.
    pub(super) fn word(&self) -> String {
        testimony_lab::quoted(&self.folder.path().display().to_string())
    }

    /// How many passes show that the finding is gone.
    pub(super) fn passes_needed(&self) -> Result<u64, Failure> {
        self.measured.rate.passes_needed().ok_or_else(|| {
            let why =
                anyhow!("the finding's rate is unknown, so no number of passes says anything");
            let hint = format!(
                "run `testimony confirm {}` on code that has the bug",
                self.word()
            );
            Failure::usage_with_hint(why, Some(&hint))
        })
    }

    /// Repeats `plan` on the present code, from the first run on that this folder has not counted.
    pub(super) fn repetition<'a>(&'a self, plan: &'a Plan, how: &'a Repeating) -> Repetition<'a> {
        Repetition {
            plan,
            finding: Some(&self.signature),
            earlier: None,
            // The recorded run was chosen for being red, so it says nothing about the rate.
            first: 1 + self.measured.made,
            jobs: how.jobs,
            duration: None,
            limits: &how.limits,
            out: &how.out,
        }
    }

    /// Stores the rate after so many further runs.
    pub(super) fn store(&mut self, rate: Rate, made: u64) -> Result<(), Failure> {
        self.measured = Measured {
            rate,
            made: self.measured.made + made,
            interval: rate.interval(),
        };
        let json = serde_json::to_vec_pretty(&self.measured).map_err(std::io::Error::from)?;
        self.folder.replace(FILE, &json)
    }
}

fn read(file: &Path) -> anyhow::Result<Measured> {
    /// No machine makes more runs, and the interval of a larger count would take long.
    const RUNS_MAX: u64 = 100_000_000;
    let Ok(bytes) = fs::read(file) else {
        return Ok(Measured::default());
    };
    let damaged = || {
        format!(
            "{} is damaged; delete it, and confirm again",
            file.display()
        )
    };
    let measured: Measured = serde_json::from_slice(&bytes).with_context(damaged)?;
    let Rate { hits, runs } = measured.rate;
    ensure!(
        hits <= runs && runs.max(measured.made) <= RUNS_MAX,
        damaged()
    );
    Ok(measured)
}

//! A run with a finding, and the rate that its folder keeps.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::Plan;
use testimony_report::RunOutcome;
use testimony_sim::Simulator;

use super::rates::{Measured, Rates, Settings};
use crate::answer::NextStep;
use crate::campaign::repetition::occurrences::{Occurrence, RunsWith};
use crate::campaign::repetition::{Repetition, RerunResults};
use crate::campaign::workers::GRACE;
use crate::commands::args::Repeating;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::search::shrink::narrowing::Narrowing;
use crate::search::shrink::symptom::time_to_show;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// A run with a finding.
#[derive(Clone)]
pub(super) struct RedRun {
    pub(super) folder: RunFolder,
    /// The plan that is repeated: the run's own, unless `confirm` has narrowed that.
    pub(super) plan: Plan,
    /// The run's own plan, if it was narrowed.
    pub(super) wider: Option<Plan>,
    /// The finding's signature, which is the same in every run that has it.
    pub(super) signature: String,
    /// The description of the finding in this run.
    pub(super) what: String,
    rates: Rates,
    occurred: BTreeSet<Occurrence>,
}

impl RedRun {
    pub(super) fn open(path: &Path, limits: &Limits) -> Result<Self, Failure> {
        RedRun::of(&DecidedRun::load(RunFolder::open(path)?, limits)?)
    }

    pub(super) fn of(decided: &DecidedRun) -> Result<Self, Failure> {
        let folder = RunFolder::open(decided.folder())?;
        let report = decided.report();
        let found = report.signature().zip(report.cause());
        let (RunOutcome::Violation, Some((signature, (_, what)))) = (decided.outcome(), found)
        else {
            let path = folder.path().display();
            let outcome = decided.outcome().name();
            let why = anyhow!("{path} has no finding: its outcome is {outcome}");
            return Err(Failure::usage_with_hint(why, Some("name a red run")));
        };
        let mut rates = Rates::read(&folder).map_err(Failure::usage)?;
        if rates.is_empty() {
            rates.early_end = early_end(decided, &signature);
        }
        let own = decided.plan().clone();
        let (plan, wider) = match rates.narrowed_plan().map_err(Failure::usage)? {
            Some(narrowed) => (narrowed, Some(own)),
            None => (own, None),
        };
        Ok(RedRun {
            plan,
            wider,
            occurred: Occurrence::all_of(decided),
            rates,
            signature,
            what,
            folder,
        })
    }

    /// The search for a narrower plan than `plan`, which is this run's with the command's options.
    /// `None` if there is none, or the options change what is measured.
    pub(super) fn narrowing(
        &self,
        decided: DecidedRun,
        plan: &Plan,
    ) -> Result<Option<Narrowing>, Failure> {
        if !self.rates.allow_narrowing() || self.settings(plan) != Settings::default() {
            return Ok(None);
        }
        Narrowing::around(decided, plan)
    }

    /// The same finding with a narrower plan, of which no run is counted yet.
    pub(super) fn narrowed_to(&self, plan: Plan) -> Self {
        RedRun {
            rates: Rates::of_narrowed(&plan),
            wider: Some(self.plan.clone()),
            plan,
            ..self.clone()
        }
    }

    /// The plan in which the finding was first seen, if that was shrunk or narrowed since.
    pub(super) fn original_plan(&self) -> Result<Option<Plan>, Failure> {
        Ok(self.folder.unshrunk_plan()?.or(self.wider.clone()))
    }

    /// The path of the run's folder, quoted for a shell.
    pub(super) fn quoted_path(&self) -> String {
        testimony_engine::quoted(&self.folder.path().display().to_string())
    }

    /// The finding's stored rate under the variables and the program of `plan`.
    pub(super) fn measured(&self, plan: &Plan) -> Measured {
        self.rates.with(&self.settings(plan))
    }

    /// For each occurrence that all red runs had, the finding's rate in the `measured` runs that
    /// had it. If those were not counted, only the red runs are known to have had it.
    pub(super) fn rates_with(&self, measured: &Measured) -> Vec<(Occurrence, Rate)> {
        let hits = measured.rate.hits;
        let of_red_runs = || self.occurred.iter().map(|what| (*what, hits)).collect();
        let runs_with = measured.runs_with.clone().unwrap_or_else(of_red_runs);
        let rates = runs_with.into_iter();
        rates
            .map(|(what, runs)| (what, Rate::of(hits, runs)))
            .collect()
    }

    /// The failure rate that a fix has to get below: the rate measured under the settings of
    /// `plan`, or else under the original run's. Rates under other settings are not comparable.
    pub(super) fn rate_to_beat(&self, plan: &Plan) -> Result<Measured, Failure> {
        let rates = [plan, &self.plan].map(|plan| self.measured(plan));
        let known = rates.into_iter().find(|measured| measured.rate.hits > 0);
        known.ok_or_else(|| {
            let mut why =
                "the finding's rate is unknown, so no number of passes can show a fix".to_owned();
            let run = self.quoted_path();
            let mut hint = format!("run `testimony confirm {run}` on code that has the bug");
            if let Some(other) = self.rates.other_settings_with_hits() {
                why += &format!("; it was measured only with{}", other.options());
                hint += ", or give those options here too";
            }
            Failure::usage_with_hint(anyhow!(why), Some(&hint))
        })
    }

    /// The command-line arguments that select `plan`: the run's folder, and any `--set` and
    /// `--program`.
    pub(super) fn arguments_for(&self, plan: &Plan) -> String {
        self.quoted_path() + &self.settings(plan).options()
    }

    /// The command that tests a fix with runs of `plan`.
    pub(super) fn command_to_test_fix(&self, plan: &Plan) -> NextStep {
        NextStep::new(format!("confirm {} --fixed", self.arguments_for(plan)))
    }

    fn settings(&self, plan: &Plan) -> Settings {
        Settings::changed(&self.plan, plan)
    }

    /// Prepares to repeat `plan` on the current code, with seeds that earlier measurements have not
    /// used.
    pub(super) fn repetition<'a>(&'a self, plan: &'a Plan, how: &'a Repeating) -> Repetition<'a> {
        Repetition {
            plan,
            finding: Some(&self.signature),
            earlier: None,
            early_end: self.rates.early_end.map(Duration::from_secs),
            // Skip run 0, the recorded one: it was picked for failing, and would bias the rate.
            first: 1 + self.measured(plan).made,
            needs: RunsWith::new(),
            jobs: how.jobs,
            duration: None,
            grace: GRACE,
            limits: &how.limits,
            simulator: Simulator::BUNDLED,
            out: &how.out,
        }
    }

    /// Updates the rate of `plan` after further runs.
    pub(super) fn count(&mut self, plan: &Plan, reruns: &RerunResults) {
        let before = self.measured(plan);
        let mut runs_with = RunsWith::new();
        for (what, rate) in self.rates_with(&before) {
            if !reruns.occurrences.needless.contains(&what) {
                runs_with.insert(what, rate.runs + reruns.occurrences.runs_with(what));
            }
        }
        self.rates
            .set(self.settings(plan), before.after(reruns, runs_with));
    }

    /// Writes `rate.json`.
    pub(super) fn store(&self) -> Result<(), Failure> {
        self.rates.write(&self.folder)
    }
}

/// After how many seconds a repetition of the run may end. `None` if that saves little, or if the
/// plan's verdict depends on its length.
fn early_end(run: &DecidedRun, signature: &str) -> Option<u64> {
    let plan = run.plan();
    let keys = &plan.keys;
    let needs_its_length = keys.shrunk
        || keys.require_availability.is_some()
        || keys.updates_until.is_some()
        || plan.script.is_some()
        || plan.workload_program().is_some();
    if needs_its_length || plan.lab_kind().is_simulated() {
        return None;
    }
    // Under another seed the finding may come somewhat later.
    let end = time_to_show(run, signature)?
        .mul_f64(1.25)
        .max(plan.warm_up);
    let shorter = plan.until(end);
    let keeps_a_fault = shorter.injections.is_empty() == plan.injections.is_empty();
    let saves_much = end <= (plan.warm_up + plan.time).mul_f64(0.75);
    (keeps_a_fault && saves_much).then_some(end.as_secs() + 1)
}

//! The little that is kept of one of many runs. It can be handed from one process to another.

use std::time::Duration;

use crate::campaign::decision::repeats::Settlement;
use crate::judge::judged_run::proofs::Proofs;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use testimony_engine::finding::FindingKind;
use testimony_engine::hunt::{Served, failover_in};
use testimony_engine::trigger::StrikeLog;
use testimony_engine::{RunSpec, RunSummary};
use testimony_report::{HarmKind, RunOutcome, counted};
use testimony_sim::{SimOptions, Simulator};

use crate::campaign::schedule::RunId;
use crate::files::run_folder::RunFolder;
use crate::judge::judged_run::JudgedRun;
use crate::judge::own_coverage::OwnCoverage;
use crate::running::rendered::Rendered;
use crate::running::simulation;
use crate::shell::limits::Limits;

/// What one run came to.
#[derive(Serialize, Deserialize)]
pub(crate) struct RunResult {
    pub(crate) id: RunId,
    /// Whether it is none of the campaign's seeds, like the run that measures the failover.
    pub(crate) is_extra: bool,
    /// Whether the end of its hunt has cut it short before any symptom. It is not counted.
    pub(crate) is_unfinished: bool,
    /// The outcome of the run by itself. Among many it [counts as](Self::counts_as) another.
    pub(crate) outcome: RunOutcome,
    pub(crate) proofs: Proofs,
    /// What a hunt's repeats have made of its open proof.
    pub(crate) settlement: Option<Settlement>,
    /// See [`testimony_report::Report::cause`].
    pub(crate) cause: Option<(String, String)>,
    /// See [`testimony_report::Report::signature`].
    pub(crate) signature: Option<String>,
    /// See [`testimony_report::Report::violations`].
    pub(crate) violations: Vec<String>,
    /// The entry of `hunt.known` that explains them. The run then ends no sweep, as if it had
    /// passed, and is counted apart.
    pub(crate) known_cause: Option<String>,
    pub(crate) served: Served,
    /// See [`testimony_report::Report::harm`]. A run in memory has none.
    pub(crate) harm: Option<HarmKind>,
    /// The cause and the text of each panic that is only a warning.
    pub(crate) panics: Vec<(String, String)>,
    pub(crate) summary: RunSummary,
    pub(crate) coverage: OwnCoverage,
    pub(crate) strikes: StrikeLog,
    /// How many strikes a run had that was ended before it wrote their log.
    pub(crate) unlogged_strikes: u64,
    /// How long a simulated run took.
    pub(crate) virtual_micros: u64,
    /// How long the cluster took to replace a leader that was cut off.
    pub(crate) failover: Option<Duration>,
    pub(crate) is_interrupted: bool,
    /// Whether it broke off because the system does not store values of the plan's `value_size`.
    pub(crate) refuses_value_size: bool,
    /// Its folder and its reports. A run in memory has none, nor one that broke off.
    pub(crate) rendered: Option<Rendered>,
    /// Its plan, if it had one.
    #[serde(skip)]
    pub(crate) plan: Option<RunSpec>,
}

impl RunResult {
    /// A run that broke off before there was anything to judge.
    pub(crate) fn lost(id: RunId, why: String) -> Self {
        RunResult {
            id,
            is_extra: false,
            is_unfinished: false,
            outcome: RunOutcome::Broken,
            proofs: Proofs::of_lost_run(),
            settlement: None,
            cause: Some((RunOutcome::Broken.name().to_owned(), why)),
            signature: None,
            violations: Vec::new(),
            known_cause: None,
            served: Served::default(),
            harm: None,
            coverage: OwnCoverage::default(),
            panics: Vec::new(),
            summary: RunSummary::default(),
            strikes: StrikeLog::default(),
            unlogged_strikes: 0,
            virtual_micros: 0,
            failover: None,
            is_interrupted: false,
            refuses_value_size: false,
            rendered: None,
            plan: None,
        }
    }

    /// A seed whose draws gave no plan that could test anything. It is thin, and has no symptom.
    pub(crate) fn without_plan(id: RunId, why: String) -> Self {
        RunResult {
            proofs: Proofs::default(),
            ..RunResult::lost(id, why)
        }
    }

    /// The outcome with which it is counted among many runs.
    pub(crate) fn counts_as(&self) -> RunOutcome {
        if self.known_cause.is_some() {
            return RunOutcome::Pass;
        }
        self.settlement.map_or(self.outcome, Settlement::outcome)
    }

    /// Whether it had a symptom that nothing has explained, so that it may hide a bug.
    pub(crate) fn is_open(&self) -> bool {
        let is_untested = matches!(self.outcome, RunOutcome::Broken | RunOutcome::Undecided);
        let is_forgiven = self.settlement == Some(Settlement::Forgiven);
        is_untested && self.proofs.open.is_some() && !is_forgiven
    }

    /// Whether the system ran at all. A workload program may pass by its assertions alone.
    pub(crate) fn has_answered(&self) -> bool {
        self.summary.completed() > 0
            || matches!(self.outcome, RunOutcome::Pass | RunOutcome::Violation)
    }

    /// Simulates a plan in memory. Only a run that `measures` looks for its failover.
    pub(crate) fn simulated(
        simulator: Simulator,
        id: RunId,
        plan: RunSpec,
        limits: &Limits,
        measures: bool,
    ) -> Self {
        let mut result = RunResult::lost(id, String::new());
        match simulator.run(&plan, SimOptions::default()) {
            Ok(mut run) => {
                let files = &run.simulated;
                if measures {
                    result.failover = failover_in(&lines(&files.injections), &lines(&files.status));
                }
                let length = Duration::from(files.costs.length).as_micros();
                result.virtual_micros = u64::try_from(length).unwrap_or(u64::MAX);
                result.summary = files.summary.clone();
                result.strikes = run.strikes.take().unwrap_or_default();
                result.served = run.served;
                let assessed = simulation::judge(&plan, run, limits);
                result.violations = assessed.violations;
                result.proofs = assessed.proofs;
                (result.outcome, result.signature) = (assessed.outcome, assessed.signature);
                result.cause = assessed.cause.map(|(kind, what)| (kind.to_owned(), what));
            }
            Err(error) => result = RunResult::lost(id, error.to_string()),
        }
        result.plan = Some(plan);
        result
    }

    /// A run that has a folder.
    pub(crate) fn recorded(id: RunId, judged: &JudgedRun) -> Self {
        let (report, folder) = (judged.report(), RunFolder::open(judged.folder()));
        let strikes = folder.ok().and_then(|it| it.strikes());
        let run = report.run.as_ref();
        let findings = run.iter().flat_map(|it| &it.findings);
        let panics = findings.filter(|it| it.kind == FindingKind::Panic && !it.is_violation());
        RunResult {
            harm: report.harm(),
            coverage: judged.coverage.clone(),
            panics: panics
                .map(|it| (it.cause.clone(), it.text.clone()))
                .collect(),
            outcome: judged.outcome(),
            proofs: Proofs::of(&judged.decision),
            cause: report.cause().map(|(kind, what)| (kind.to_owned(), what)),
            signature: report.signature(),
            violations: report.violations(),
            served: judged.served,
            summary: run.map(|it| it.summary.clone()).unwrap_or_default(),
            unlogged_strikes: if strikes.is_none() {
                judged.strikes() as u64
            } else {
                0
            },
            strikes: strikes.unwrap_or_default(),
            failover: run.and_then(|it| failover_in(it.injections, it.status)),
            is_interrupted: judged.is_interrupted(),
            rendered: Some(Rendered::of(judged)),
            ..RunResult::lost(id, String::new())
        }
    }

    pub(crate) fn folder(&self) -> Option<&str> {
        Some(&self.rendered.as_ref()?.folder)
    }

    /// Its outcome with the reason, or else with what it did.
    pub(crate) fn in_brief(&self) -> String {
        if let Some((kind, what)) = &self.cause {
            let known = if self.known_cause.is_some() {
                "known "
            } else {
                ""
            };
            return format!("{known}{kind}: {}", what.lines().next().unwrap_or_default());
        }
        format!(
            "pass; {}, {}, {}",
            counted(self.summary.completed(), "operation"),
            counted(self.summary.all_injections().verified, "fault"),
            counted(self.summary.leader_changes, "election") + " won",
        )
    }
}

fn lines<T: DeserializeOwned>(file: &[u8]) -> Vec<T> {
    let objects = serde_json::Deserializer::from_slice(file).into_iter();
    objects.map_while(Result::ok).collect()
}

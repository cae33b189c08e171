//! The released form of the report on a run.

use testimony_checker::Judgement;
use testimony_checker::examination::Examination;
use testimony_core::Recording;
use testimony_engine::finding::{Finding, FindingKind};
use testimony_engine::{InjectionRecord, Moment, Nanos, Plan, RunSummary, StatusSample};

use crate::compat::promise::detail;
use crate::decision::outcome::RunOutcome;
use crate::findings::report::{Report, Timings};
use crate::findings::run::RunFacts;
use crate::findings::stopped_early::StoppedEarly;
use crate::formats::junit::Case;

/// A run and its verdict. It converts into a [`Report`], which can show more.
#[derive(Clone, Debug)]
pub struct RunReport<'a> {
    /// The plan of the run.
    pub plan: &'a Plan,
    /// The summary of the run.
    pub summary: &'a RunSummary,
    /// The checker's judgement; `None` if the history was not checked.
    pub judgement: Option<&'a Judgement>,
    /// How stale the answers of an illegal history are, or why that is not known.
    pub examination: Option<Result<&'a Examination, &'a str>>,
    /// The outcome.
    pub outcome: RunOutcome,
    /// The recorded history.
    pub events: &'a Recording,
    /// The faults that were injected, and when.
    pub injections: &'a [InjectionRecord],
    /// The status that the nodes reported over time.
    pub status: &'a [StatusSample],
    /// The events inside the nodes, if the lab can see them.
    pub story: &'a [Moment],
    /// How long judging took. `None` where no file may depend on a clock.
    pub timings: Option<Timings>,
    /// Which nodes ended by themselves, and why, in sentences.
    pub deaths: &'a [String],
    /// A sentence saying that the cluster did not recover in the required time, if it did not.
    pub unavailable: Option<String>,
    /// The invariant of the protocol that a simulation saw broken.
    pub invariant: Option<String>,
    /// The protocol's costs, if a simulation counted them.
    pub costs: Option<String>,
    /// The violation that ended the run before its time, if one did.
    pub stopped_early: Option<&'a StoppedEarly>,
    /// The run's folder, as a person would type it.
    pub folder: String,
    /// The command that repeats the run.
    pub command: String,
}

impl<'a> From<&RunReport<'a>> for Report<'a> {
    fn from(old: &RunReport<'a>) -> Self {
        let finding = |kind, said: &Option<String>| {
            Some(Finding::new(kind, Nanos::ZERO, Vec::new(), said.clone()?))
        };
        let invariant = finding(FindingKind::Invariant, &old.invariant);
        let unavailable = finding(FindingKind::Stall, &old.unavailable);
        Report {
            name: old.folder.clone(),
            detail: detail(&old.events.header, old.examination),
            timings: old.timings,
            command: old.command.clone(),
            given_outcome: Some(old.outcome),
            run: Some(RunFacts {
                findings: invariant.into_iter().chain(unavailable).collect(),
                deaths: old.deaths,
                stopped_early: old.stopped_early,
                injections: old.injections,
                status: old.status,
                story: old.story,
                costs: old.costs.clone(),
                ..RunFacts::new(old.plan, old.summary)
            }),
            ..Report::new(old.events, old.plan.model(), old.judgement)
        }
    }
}

impl RunReport<'_> {
    /// See [`Report::in_a_sentence`].
    pub fn in_a_sentence(&self) -> String {
        Report::from(self).in_a_sentence()
    }
}

impl Case {
    /// [`Report::to_junit`] of a run, with `seconds` as its duration.
    pub fn of_run(report: &RunReport<'_>, seconds: f64) -> Self {
        let case = Report::from(report).to_junit();
        Case { seconds, ..case }
    }
}

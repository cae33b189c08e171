//! Judges one of many simulated runs in memory. It gets the outcome and the counterexample that its
//! folder would get, but no files: those are made when the run is kept.

use std::collections::BTreeSet;

use super::decided_run::proofs::Proofs;
use testimony_engine::InjectionRecord;
use testimony_engine::Plan;
use testimony_history::{Event, Property};
use testimony_report::decide;
use testimony_report::{Decision, HarmKind, Report, RunOutcome, Violation};
use testimony_sim::SimRun;

use crate::files::history_file::HistoryFile;
use crate::files::run_folder::RunEnd;
use crate::files::source::Source;
use crate::judge::decided_run::as_recorded;
use crate::judge::judged_history::JudgedHistory;
use crate::judge::{losses, run_facts};
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// The parts of a run's report that a campaign keeps.
pub(crate) struct Assessed {
    pub(crate) outcome: RunOutcome,
    /// The kind and the text of the run's failure. See [`testimony_report::Report::cause`].
    pub(crate) cause: Option<(&'static str, String)>,
    /// The key that groups runs with the same failure. See [`testimony_report::Report::signature`].
    pub(crate) signature: Option<String>,
    /// The run's distinct violations. See [`testimony_report::Report::separate_violations`].
    pub(crate) violations: Vec<Violation>,
    /// The signatures of all the run's violations. See [`testimony_report::Report::signatures`].
    pub(crate) signatures: BTreeSet<String>,
    /// See [`testimony_report::Report::preceding_signatures`].
    pub(crate) preceded_by: BTreeSet<String>,
    pub(crate) proofs: Proofs,
    /// See [`testimony_report::Decision::has_excused_finding`].
    pub(crate) has_excused_finding: bool,
    pub(crate) has_wrong_answer: bool,
}

impl Assessed {
    pub(crate) fn broken(why: &impl ToString) -> Self {
        let outcome = RunOutcome::Broken;
        let cause = Some((outcome.name(), why.to_string()));
        Assessed {
            outcome,
            cause,
            signature: None,
            violations: Vec::new(),
            signatures: BTreeSet::new(),
            preceded_by: BTreeSet::new(),
            proofs: Proofs::of_lost_run(),
            has_excused_finding: false,
            has_wrong_answer: false,
        }
    }
}

/// The events of a run that has no folder.
pub(crate) fn events(plan: &Plan, run: &SimRun) -> Option<Vec<Event>> {
    let mut file = history_of(plan, run)?;
    file.recall_all().ok()?;
    Some(file.recording.events)
}

fn history_of(plan: &Plan, run: &SimRun) -> Option<HistoryFile> {
    let source = Source::of_bytes(run.history.clone());
    HistoryFile::read_lines(String::new(), source, &as_recorded(plan)).ok()
}

/// The kind of damage, such as a lost write, that this run's report would name. Finding it takes
/// longer than the verdict.
pub(crate) fn harm(plan: &Plan, run: &SimRun, limits: &Limits) -> Option<HarmKind> {
    let limits = limits.for_fixed_bytes();
    let injections = injections(run);
    let judged = JudgedHistory::judge_recorded(history_of(plan, run)?, &limits).ok()?;
    let mut judged = judged
        .without_excused(plan, &injections, None, &limits)
        .ok()?;
    judged.file.recall_all().ok()?;
    losses::count(&mut judged, &run.summary, &injections);
    judged.report().harm()
}

/// The faults that the run injected.
pub(crate) fn injections(run: &SimRun) -> Vec<InjectionRecord> {
    let records = serde_json::Deserializer::from_slice(&run.injections).into_iter();
    records.map_while(Result::ok).collect()
}

/// Decides whether a simulated test run has passed, and summarises its failures. No time limit
/// applies, so the result is the same on every machine.
pub(crate) fn judge(
    plan: &Plan,
    history: Vec<u8>,
    end: &RunEnd,
    injections: &[InjectionRecord],
    limits: &Limits,
) -> Assessed {
    let judged = match parse_and_check(plan, history, end, injections, limits) {
        Ok(judged) => judged,
        Err(failure) => return Assessed::broken(&failure),
    };

    // The outcome also depends on what else happened, such as crashes and injected faults.
    let mut evidence = run_facts::evidence(plan, end, &judged);
    evidence.injections = injections;
    let decision = decide(&evidence);

    let mut report = judged.report();
    report.run = Some(run_facts::of(plan, end, &decision));
    summarise(&report, &decision)
}

/// Parses a run's history and checks it, ignoring the anomalies that its scenario excuses.
fn parse_and_check(
    plan: &Plan,
    history: Vec<u8>,
    end: &RunEnd,
    injections: &[InjectionRecord],
    limits: &Limits,
) -> Result<JudgedHistory, Failure> {
    let name = format!("seed {}", plan.seed);
    let file = HistoryFile::read_lines(name, Source::of_bytes(history), &as_recorded(plan))?;
    let judged = check(file, limits)?;
    judged.without_excused(plan, injections, end.ending.as_ref(), &as_asked(limits))
}

/// Extracts the parts of a run's report that a campaign keeps.
fn summarise(report: &Report<'_>, decision: &Decision) -> Assessed {
    Assessed {
        outcome: decision.outcome,
        proofs: Proofs::of(decision),
        has_excused_finding: decision.has_excused_finding(),
        has_wrong_answer: report.counterexample().is_some(),
        cause: report.cause(),
        signature: report.signature(),
        violations: report.separate_violations(),
        signatures: report.signatures(),
        preceded_by: report.preceding_signatures(),
    }
}

/// Explains a violation as the run's report will, unless the limits ask for the verdict only. A
/// history that passes costs no more than its verdict.
fn check(file: HistoryFile, limits: &Limits) -> Result<JudgedHistory, Failure> {
    let as_asked = as_asked(limits);
    if limits.verdict_only || file.property() == Property::Linearizable {
        return JudgedHistory::judge_recorded(file, &as_asked);
    }
    // Get only the verdict first. A full check would try further isolation levels and promises even
    // after a pass.
    let judged = JudgedHistory::judge_recorded(file, &limits.for_verdict())?;
    if judged.detailed.judgement.verdict.counterexample().is_none() {
        return Ok(judged);
    }
    JudgedHistory::judge_recorded(judged.file, &as_asked)
}

fn as_asked(limits: &Limits) -> Limits {
    Limits {
        verdict_only: limits.verdict_only,
        skips_examination: true,
        ..limits.for_verdict()
    }
}

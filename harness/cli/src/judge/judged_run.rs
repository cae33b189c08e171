//! Judges what a run left, and writes down the evidence first, the report after it.

mod node_logs;
mod overview;

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use testimony_checker::examination::Examination;
use testimony_checker::transactions::Assessment;
use testimony_checker::{Judgement, ShrinkLog, Verdict};
use testimony_engine::plan::virtual_lab::VIRTUAL;
use testimony_engine::{Moment, Nanos, Plan, Recovery, RunSummary, TargetInfo, story};
use testimony_history::Warning;
use testimony_lab::sim::{Costs, Finding};
use testimony_report::{
    Details, RunOutcome, RunReport, Timings, counted, evidence, html, json, power,
};

use crate::files::disk::write_to;
use crate::files::history_file::HistoryFile;
use crate::files::run_folder::{PAGE, RunArtifacts, RunEnd, RunFolder, SIMULATED_LAB};
use crate::judge::judging::{self, Judged};
use crate::judge::simplest_key::Standing;
use crate::judge::transactions;
use crate::shell::args::{Limits, Reading};
use crate::shell::failure::Failure;
use crate::shell::terminal;
use overview::Overview;

/// A run that has been judged.
pub(crate) struct JudgedRun {
    folder: RunFolder,
    artifacts: RunArtifacts,
    pub(crate) file: HistoryFile,
    judgement: Judgement,
    examination: Option<Result<Examination, String>>,
    pub(crate) levels: Option<Assessment>,
    timings: Option<Timings>,
    unavailable: Option<String>,
    /// The limits within which it was judged, as they are typed.
    limits: Vec<String>,
    has_page: bool,
    overview: Overview,
    pub(crate) shrinking: Option<ShrinkLog>,
    pub(crate) outcome: RunOutcome,
}

impl JudgedRun {
    /// Reads the recording back from the disk and judges it: what counts is what was written down.
    pub(crate) fn of(folder: RunFolder, limits: &Limits) -> Result<Self, Failure> {
        let artifacts = folder.artifacts()?;
        JudgedRun::of_artifacts(folder, artifacts, limits, None)
    }

    /// The same, where all but the history has been read.
    pub(crate) fn of_artifacts(
        folder: RunFolder,
        artifacts: RunArtifacts,
        limits: &Limits,
        require_recovery: Option<Duration>,
    ) -> Result<Self, Failure> {
        let mut file = HistoryFile::load(folder.path(), &as_recorded(&artifacts.plan))?;
        let judged = judging::judge(&mut file, limits, |_, _, _| Standing::Certain);
        JudgedRun::with((folder, artifacts), file, judged, limits, require_recovery)
    }

    /// The same, of a recording that has just been judged.
    pub(crate) fn of_judged(
        folder: RunFolder,
        file: HistoryFile,
        judged: Judged,
        limits: &Limits,
    ) -> Result<Self, Failure> {
        let artifacts = folder.artifacts()?;
        JudgedRun::with((folder, artifacts), file, judged, limits, None)
    }

    fn with(
        (folder, mut artifacts): (RunFolder, RunArtifacts),
        mut file: HistoryFile,
        mut judged: Judged,
        limits: &Limits,
        require_recovery: Option<Duration>,
    ) -> Result<Self, Failure> {
        file.recall_all()?;
        if artifacts.run_end.summary == RunSummary::default() {
            artifacts.run_end.summary = recounted(&artifacts, &file);
        }
        let unlike = unlike(&artifacts.run_end, file.completed);
        artifacts.run_end.deaths.extend(unlike);
        artifacts.run_end.deaths.extend(untold(&file));
        if let Some(stopped) = &artifacts.run_end.stopped_early
            && file.promise().is_none()
            && let Verdict::Linearizable(_) = judged.judgement.verdict
        {
            // One of the two is wrong, so nobody knows.
            judged.judgement.verdict = judging::disagrees(None, &stopped.to_string());
        }
        // No file of a run in virtual time depends on a clock.
        let timings = (!has_fixed_bytes(&artifacts.plan)).then(|| judged.timings(&file));
        // In virtual time nothing else can have held the cluster up.
        let simulated = is_simulated(&artifacts.plan).then_some(artifacts.plan.recovery);
        let required = require_recovery.or(simulated);
        let unavailable = power::unavailable(&artifacts.failed_restarts, &artifacts.outages)
            .or_else(|| unavailable(&artifacts.run_end.summary.recovery, required));
        if let Verdict::Illegal(found) = &mut judged.judgement.verdict {
            power::explain(
                found,
                &file.history,
                &file.recording.events,
                &artifacts.outages,
            );
        }
        let outcome = outcome(&judged.judgement, &artifacts.run_end, unavailable.is_some());
        let judgement = judged.judgement;
        let required = require_recovery.map(|limit| {
            format!(
                "--require-recovery {}",
                testimony_lab::quoted(&humantime::format_duration(limit).to_string())
            )
        });
        let mut run = JudgedRun {
            overview: Overview::default(),
            has_page: folder.file(PAGE).is_file(),
            folder,
            artifacts,
            file,
            judgement,
            examination: judged.examination,
            shrinking: judged.shrinking,
            levels: judged.levels,
            timings,
            unavailable,
            limits: limits.as_typed().into_iter().chain(required).collect(),
            outcome,
        };
        run.overview = Overview::of(run.folder(), &run.file, &run.report());
        Ok(run)
    }

    pub(crate) fn report(&self) -> RunReport<'_> {
        RunReport {
            plan: &self.artifacts.plan,
            summary: &self.artifacts.run_end.summary,
            judgement: Some(&self.judgement),
            examination: self.examination.as_ref().map(judging::known),
            outcome: self.outcome,
            events: &self.file.recording,
            injections: &self.artifacts.injections,
            status: &self.artifacts.status,
            story: &self.artifacts.story,
            timings: self.timings,
            deaths: &self.artifacts.run_end.deaths,
            unavailable: self.unavailable.clone(),
            stopped_early: self.artifacts.run_end.stopped_early.as_ref(),
            invariant: self.artifacts.run_end.breach.as_ref().map(invariant),
            costs: self
                .artifacts
                .run_end
                .costs
                .as_ref()
                .map(|costs| self.costs(costs)),
            folder: self.folder_as_told(),
            command: self.command(),
        }
    }

    /// The same for who reads it on this machine, now: with the folder as it is called here.
    pub(crate) fn report_here(&self) -> RunReport<'_> {
        RunReport {
            folder: self.folder.path().display().to_string(),
            command: self.command_here(),
            ..self.report()
        }
    }

    /// What its reports show beyond [`JudgedRun::report`].
    pub(crate) fn details(&self) -> Details<'_> {
        self.overview.details(self.levels.as_ref())
    }

    /// The report, as a terminal shows it.
    pub(crate) fn text(&self) -> String {
        let (page, search) = (self.page(), self.search());
        let mut details = self.details();
        (details.page, details.search) = (page.as_deref(), search.as_deref());
        terminal::layout().run_with(&self.report_here(), &details)
    }

    /// Completes a run of the virtual lab by its stamped plan, and by its story around the messages
    /// that the links have noted.
    pub(crate) fn complete(&mut self, plan: Plan) {
        let it = &mut self.artifacts;
        let (events, messages) = (&self.file.recording.events, std::mem::take(&mut it.story));
        it.story = story::of_recording(events, &it.injections, &it.status, messages);
        it.plan = plan;
        terminal::survive(
            self.folder
                .write("story.jsonl", &Moment::to_lines(&it.story)),
        );
    }

    /// One of its reports as JSON.
    pub(crate) fn json(&self, report: &RunReport<'_>) -> String {
        json::run_with(report, &self.details())
    }

    /// The path of the report for a browser, if there is one.
    pub(crate) fn page(&self) -> Option<String> {
        self.has_page
            .then(|| self.folder.file(PAGE).display().to_string())
    }

    /// Whether a person ended it, and not its first violation.
    pub(crate) fn is_interrupted(&self) -> bool {
        let run_end = &self.artifacts.run_end;
        run_end.summary.interrupted && run_end.stopped_early.is_none()
    }

    /// The folder on this machine.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Where the recording is. A run in virtual time is the same wherever it lies.
    fn folder_as_told(&self) -> String {
        match has_fixed_bytes(&self.artifacts.plan) {
            true => format!(
                "{}-{}",
                self.artifacts.plan.target, self.artifacts.plan.seed
            ),
            false => self.folder.path().display().to_string(),
        }
    }

    fn command(&self) -> String {
        match self.artifacts.plan.lab.as_str() {
            SIMULATED_LAB => {
                "testimony run plan.toml   (in this folder: the same bytes again)".to_owned()
            }
            VIRTUAL => self.replay("."),
            _ => self.command_here(),
        }
    }

    /// What a person types to see it again. On real processes one more run need not be red.
    fn command_here(&self) -> String {
        self.replay(&quoted(self.folder()))
    }

    fn replay(&self, folder: &str) -> String {
        let plan = &self.artifacts.plan;
        let needs_luck = self.outcome == RunOutcome::Violation && !is_simulated(plan);
        let command = match plan.virtual_lab().ran {
            Some(stamp) if needs_luck && !stamp.is_repeatable() => {
                format!("testimony replay {folder} --interleavings 0..200")
            }
            _ if plan.lab == VIRTUAL => format!("testimony replay {folder}"),
            _ if needs_luck => format!("testimony replay {folder} --until-violation 5"),
            _ => format!("testimony run {}", quoted(&self.folder.file("plan.toml"))),
        };
        self.with_limits(command)
    }

    /// The command that looks for this violation in the virtual lab, if it can be there.
    fn search(&self) -> Option<String> {
        let plan = &self.artifacts.plan;
        let has_it = |info: &TargetInfo| {
            info.name == plan.target && info.labs.iter().any(|lab| lab == VIRTUAL)
        };
        // A system of the user's own is in the netns lab because it needs addresses of its own.
        let fits = plan.lab == "process" || (plan.lab != VIRTUAL && plan.system.is_none());
        let loses_power = plan.injections.iter().any(|it| it.kind.is_of_power());
        let can = matches!(self.judgement.verdict, Verdict::Illegal(_)) && fits && !loses_power;
        (can && testimony_systems::targets().iter().any(has_it)).then(|| {
            self.with_limits(format!(
                "testimony replay {} --interleavings 0..200",
                quoted(self.folder())
            ))
        })
    }

    fn with_limits(&self, command: String) -> String {
        [&[command], &self.limits[..]].concat().join(" ")
    }

    fn costs(&self, costs: &Costs) -> String {
        let completed = self.artifacts.run_end.summary.completed().max(1);
        let tenths = |number: u64, of: u64| {
            let tenths = number * 10 / of;
            format!("{}.{}", tenths / 10, tenths % 10)
        };
        // A round is a message to every other node, and its answer.
        let round = 2 * u64::from(self.artifacts.plan.nodes.max(2) - 1);
        format!(
            "{} messages ({} rounds) and {} per completed operation; {}, {}, {} without any; at \
             most {} in a log; half of the operations took {} at most, 99 of 100 {}",
            tenths(costs.all_messages(), completed),
            tenths(costs.all_messages(), completed * round),
            counted(costs.all_bytes() / completed, "byte"),
            counted(costs.elections, "election"),
            counted(costs.leaders, "leader"),
            costs.leaderless,
            match costs.log_max {
                1 => "1 entry".to_owned(),
                many => format!("{many} entries"),
            },
            milliseconds(costs.latency_median),
            milliseconds(costs.latency_p99),
        )
    }

    pub(crate) fn seconds(&self) -> f64 {
        self.artifacts.run_end.summary.worked.as_secs_f64()
    }

    /// Evidence, verdict, report, in this order: a full disk or a crash costs the least of them.
    pub(crate) fn write(&mut self) {
        let report = self.report();
        terminal::survive(self.write_evidence());
        let verdict = format!("{}\n", self.json(&report));
        terminal::survive(self.folder.write("verdict.json", verdict.as_bytes()));
        self.has_page = terminal::survive(
            self.folder
                .write(PAGE, html::run_with(&report, &self.details()).as_bytes()),
        );
    }

    fn write_evidence(&self) -> Result<(), Failure> {
        let file = &self.file;
        if let Some(levels) = &self.levels {
            return transactions::write_evidence(
                self.folder(),
                &self.judgement.verdict,
                levels,
                &file.recording,
            );
        }
        match &self.judgement.verdict {
            Verdict::Linearizable(witness) if !file.has_order(witness) => Ok(()),
            Verdict::Linearizable(witness) => write_to(&self.folder.file("witness.jsonl"), |out| {
                evidence::write_witness(witness, out)?;
                out.flush()
            }),
            Verdict::Illegal(found) => write_to(&self.folder.file("counterexample.jsonl"), |out| {
                let initial = file.initial.as_ref();
                evidence::write_counterexample(found, &file.recording, file.model(), initial, out)
            }),
            Verdict::Undecided(_) => Ok(()),
        }
    }
}

/// A recording says itself what it is; the plan says it where the header was lost.
pub(crate) fn as_recorded(plan: &Plan) -> Reading {
    Reading {
        model: Some(plan.model().name().to_owned()),
        format: Some("jsonl".to_owned()),
        promised: plan.promise(),
        ..Reading::default()
    }
}

fn is_simulated(plan: &Plan) -> bool {
    plan.lab == SIMULATED_LAB
}

fn has_fixed_bytes(plan: &Plan) -> bool {
    is_simulated(plan) || plan.lab == VIRTUAL
}

fn quoted(path: &Path) -> String {
    testimony_lab::quoted(&path.display().to_string())
}

fn invariant(found: &Finding) -> String {
    let Finding {
        time,
        invariant,
        seen,
    } = found;
    format!("{invariant} did not hold at {time}: {seen}.")
}

fn outcome(judgement: &Judgement, run_end: &RunEnd, unavailable: bool) -> RunOutcome {
    let broken = !run_end.deaths.is_empty() || !run_end.summary.shortcomings().is_empty();
    match judgement.verdict {
        Verdict::Illegal(_) => RunOutcome::Violation,
        _ if run_end.breach.is_some() => RunOutcome::Violation,
        _ if unavailable => RunOutcome::Violation,
        Verdict::Undecided(_) => RunOutcome::Undecided,
        Verdict::Linearizable(_) if broken => RunOutcome::Broken,
        Verdict::Linearizable(_) => RunOutcome::Pass,
    }
}

/// The summary that a harness which was killed did not write.
fn recounted(artifacts: &RunArtifacts, file: &HistoryFile) -> RunSummary {
    let RunArtifacts {
        plan, injections, ..
    } = artifacts;
    RunSummary::recounted(plan, &file.recording.events, injections)
}

/// That the recording is not the one that the run counted, so that what it says is not judged.
fn unlike(run_end: &RunEnd, completed: u64) -> Option<String> {
    let operations = run_end.summary.operations.values();
    let counted: u64 = operations.map(|counts| counts.completed).sum();
    (run_end.summary.finished && counted != completed).then(|| {
        format!(
            "The recording has {completed} completed operations, but the run counted {counted}: it \
             was changed or cut."
        )
    })
}

/// That no transaction read what another wrote, though enough may have completed.
fn untold(file: &HistoryFile) -> Option<String> {
    let is_untold =
        file.database.is_some() && file.recording.warnings.contains(&Warning::NothingTold);
    is_untold.then(|| transactions::UNTOLD.to_owned())
}

/// That the cluster did not recover within the limit, where one was given and recovery was awaited.
fn unavailable(recovery: &Recovery, limit: Option<Duration>) -> Option<String> {
    let limit = limit?;
    let within = testimony_engine::span::format(limit);
    match recovery {
        Recovery::Recovered { after } if *after > limit => {
            let after = testimony_engine::span::format(*after);
            Some(format!(
                "Every node served {after} after the last heal, not within {within}."
            ))
        }
        Recovery::NotRecovered { silent } => {
            let silent = silent.join(", ");
            Some(format!(
                "{silent} did not serve within {within} of the last heal."
            ))
        }
        Recovery::NotReached | Recovery::NotAsked | Recovery::Recovered { .. } => None,
    }
}

/// To a tenth of one: `0.4 ms`.
fn milliseconds(span: Nanos) -> String {
    let tenths = span.0 / 100_000;
    format!("{}.{} ms", tenths / 10, tenths % 10)
}

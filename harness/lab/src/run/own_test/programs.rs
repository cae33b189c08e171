//! Fits the workload program and the check into the phases of a run, and reports how they end.

use std::fs;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use testimony_engine::finding::Exit;
use testimony_engine::finding::own::of_exit;
use testimony_engine::finding::{Finding, FindingKind, Monitor};
use testimony_engine::proof::{Excuse, Proof};
use testimony_engine::scenario::own_test::TestProgram;
use testimony_engine::{
    ClusterStatus, Conductor, Nanos, OperationCounts, Phase, RunSummary, Stretch, span,
};
use tokio::task::JoinSet;

use super::assertions::AssertionWatch;
use super::context::TestContext;
use super::history::{self, HistoryReader};
use super::program::{HISTORY, STOP};
use super::service::{LastCalls, ServiceAtEnd};
use crate::lab::death::{last_lines, tail_within};
use crate::lab::error::LabError;
use crate::os::process::catch_up;

/// If the run cannot see a workload program's operations, the program gets at least `recovery`
/// divided by this to complete some after the last fault.
const BLIND_WAIT_PARTS: u32 = 5;
/// The most events of a running program's history that are read in one turn of the run loop.
const EVENTS_AT_ONCE: usize = 20_000;
const NO_SIGN_OF_WORK: &str = "No operation completed, and the workload program met no assertion: \
     let it record a history, or set `completed` in [system.workload] to a pattern for the lines \
     that it prints after a success.";
const ENDED_EARLY: &str = "ended before half of the time of faults: let it work until the file \
     $TESTIMONY_STOP exists, set `repeat = true`, or shorten `time`";
const IDLE_AFTER_HEAL: &str = "The workload program showed no operation after the last heal: let \
     it work until the file $TESTIMONY_STOP exists, and then complete one or meet an assertion.";
const HISTORY_WITHOUT_MODEL: &str = "The workload program has recorded a history, which nothing \
     judges: add `model` or `model_program` to [system.workload].";
const NO_COMPLETED_LINE: &str =
    "No line in workload/output matches `completed`, or none since the faults began.";

/// The workload program and the check of a run. At most one of them runs at a time.
pub(in crate::run) struct TestPrograms {
    context: Arc<TestContext>,
    running: Option<RunningProgram>,
    started_at: Option<Nanos>,
    /// The phase in which the run injects faults, as far as it has passed.
    faults: Option<Range<Nanos>>,
    recorded: Option<HistoryReader>,
    completed_lines: u64,
    /// How much the workload program had written before the faults.
    output_size_before_faults: u64,
    /// How much the workload program had written when the last heal was over.
    output_size_at_heal: Option<u64>,
    /// The program's history as far as it was read while the run waited for an operation.
    followed: Option<FollowedHistory>,
    /// Whether the wait for a completed operation after the last heal has timed out.
    has_recovery_timed_out: bool,
    was_told_to_stop: bool,
}

struct FollowedHistory {
    reader: HistoryReader,
    calls: LastCalls,
}

/// Whether a running workload program is seen to have completed an operation since the last heal.
#[derive(Clone, Copy, PartialEq)]
enum Activity {
    Served,
    Stalled,
    /// The program has not written any operation yet.
    Unknown,
}

struct RunningProgram {
    kind: FindingKind,
    program: TestProgram,
    task: JoinSet<Result<Exit, String>>,
    deadline: Option<Nanos>,
}

impl TestPrograms {
    pub(in crate::run) fn new(context: Arc<TestContext>) -> Self {
        TestPrograms {
            context,
            running: None,
            started_at: None,
            faults: None,
            recorded: None,
            completed_lines: 0,
            output_size_before_faults: 0,
            output_size_at_heal: None,
            followed: None,
            has_recovery_timed_out: false,
            was_told_to_stop: false,
        }
    }

    pub(in crate::run) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(in crate::run) fn start_workload(&mut self, now: Nanos) {
        if let Some(workload) = self.context.plan.workload_program()
            && let Some(program) = workload.program()
        {
            self.started_at = Some(now);
            self.start(FindingKind::Workload, program, workload.repeat, None);
        }
    }

    /// The process of the program whose end the run waits for.
    pub(in crate::run) fn awaited_process(&self) -> Option<u32> {
        self.running.as_ref()?.deadline?;
        Some(self.context.program_process.load(Ordering::Relaxed))
    }

    /// Advances the wait for the user's workload program to complete an operation after the last
    /// fault is healed. Returns whether to keep waiting, and records a timeout for the verdict.
    ///
    /// `conductor` is the run's scheduler. `assertions` has those that the program has passed,
    /// which count as operations if it records none.
    pub(in crate::run) fn poll_recovery_wait(
        &mut self,
        now: Nanos,
        assertions: &AssertionWatch,
        conductor: &mut Conductor,
    ) -> bool {
        if !self.can_still_show_recovery(conductor) {
            return false;
        }
        let Some(time_limits) = conductor.stretch() else {
            // Only runs in real time have time limits to wait for.
            return false;
        };
        let monitor = conductor.monitor();
        let Some(healed_at) = monitor.healed_at() else {
            return false;
        };

        let activity = self.activity(now, healed_at, assertions);
        let has_completed_operation = activity == Activity::Served;
        if has_completed_operation {
            return false;
        }

        // If giving up would not count as a failure, a short wait is usually enough.
        if !would_report_stall(activity, monitor) {
            return self.is_in_grace_period(now, healed_at, &time_limits, monitor);
        }

        // Giving up would accuse the cluster of hanging, so allow it the full time limit.
        let has_time_left = monitor.is_patient_after_heal(now);
        self.has_recovery_timed_out = !has_time_left;
        has_time_left
    }

    /// Whether the program runs against a recovered cluster, and the run has no verdict yet.
    fn can_still_show_recovery(&self, conductor: &mut Conductor) -> bool {
        self.is_running() && conductor.has_recovered() && !conductor.monitor().is_decided()
    }

    /// Whether the workload program still gets time for an operation, when a stall would be no
    /// finding.
    fn is_in_grace_period(
        &self,
        now: Nanos,
        healed_at: Nanos,
        time_limits: &Stretch,
        monitor: &Monitor,
    ) -> bool {
        // A shrunk plan ends soon after its last fault, perhaps before the program is at work.
        if self.context.plan.keys.shrunk {
            return now < healed_at + time_limits.recovery;
        }

        // Otherwise the program gets some time after the last fault, and more while no node leads.
        let lacks_leader = !self.context.lab.is_leaderless() && self.context.leader().is_none();
        let wait = (time_limits.recovery / BLIND_WAIT_PARTS).max(time_limits.first_start * 2);
        let has_just_healed = monitor
            .last_fault_at()
            .is_some_and(|time| now < time + wait);
        has_just_healed || (lacks_leader && now < healed_at + time_limits.recovery)
    }

    /// Whether the workload program has completed an operation since `healed_at`, judged by its
    /// history, or else by its output or assertions.
    fn activity(&mut self, now: Nanos, healed_at: Nanos, assertions: &AssertionWatch) -> Activity {
        if !self.context.plan.has_history() {
            return self.activity_in_output(healed_at, assertions);
        }

        // The history is read in parts, so that a long one does not hold up the run loop.
        let start = self.started_at.unwrap_or_default();
        let followed = self.followed.get_or_insert_with(|| FollowedHistory {
            reader: HistoryReader::new(&self.context, start, now),
            calls: LastCalls::default(),
        });
        for _ in 0..EVENTS_AT_ONCE {
            match followed.reader.next_event(now) {
                Ok(Some(event)) => followed.calls.add(&event),
                Ok(None) => break,
                // Ignore the error now. The whole history is read again when the program has ended,
                // and the error is reported then.
                Err(_) => return Activity::Unknown,
            }
        }

        if followed.calls.has_served_since(healed_at) {
            Activity::Served
        } else if followed.calls.has_completed() {
            Activity::Stalled
        } else {
            Activity::Unknown
        }
    }

    /// Like [`Self::activity`], for a program without a history. It counts the lines that match the
    /// `completed` pattern, or else looks for an assertion that was met.
    fn activity_in_output(&self, healed_at: Nanos, assertions: &AssertionWatch) -> Activity {
        let Some(completed_since_heal) = self.completed_since_heal() else {
            return match assertions.last_met_by_test() {
                Some(met_at) if met_at >= healed_at => Activity::Served,
                _ => Activity::Unknown,
            };
        };
        if completed_since_heal > 0 {
            Activity::Served
        } else if self.completed_in_total().is_some_and(|count| count > 0) {
            Activity::Stalled
        } else {
            Activity::Unknown
        }
    }

    /// Tells the workload program that the faults are healed, and that it has to finish.
    pub(in crate::run) fn stop_workload(&mut self, now: Nanos) -> Result<(), LabError> {
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        running.deadline = Some(now + running.program.timeout());
        self.was_told_to_stop = true;
        let path = self.context.folder.file(STOP);
        fs::write(&path, "").map_err(LabError::write(&path))
    }

    /// Starts the user's check, if the cluster is healed and has recovered and the run is
    /// undecided. On a damaged cluster the check would fail for that reason alone.
    pub(in crate::run) fn start_check(&mut self, now: Nanos, conductor: &mut Conductor) {
        let is_healed = conductor.summary().all_injections().heal_failed == 0;
        let is_whole = is_healed && conductor.has_recovered() && !conductor.monitor().is_decided();
        if is_whole && let Some(check) = self.context.plan.keys.own_test.check.clone() {
            let deadline = now + check.timeout();
            self.start(FindingKind::Check, check, false, Some(deadline));
        }
    }

    fn start(
        &mut self,
        kind: FindingKind,
        program: TestProgram,
        repeats: bool,
        deadline: Option<Nanos>,
    ) {
        let mut task = JoinSet::new();
        task.spawn(Arc::clone(&self.context).run_program(kind, program.clone(), repeats));
        self.running = Some(RunningProgram {
            kind,
            program,
            task,
            deadline,
        });
    }

    /// Notes the leader and the progress of the faults, and handles the running program's exit or
    /// timeout. It is called ten times a second.
    pub(in crate::run) fn poll(
        &mut self,
        now: Nanos,
        status: &ClusterStatus,
        conductor: &mut Conductor,
    ) {
        *self.context.leader() = status.leader().cloned();

        if conductor.phase() == Phase::Faults {
            self.extend_fault_phase(now);
        }
        if self.is_running() && conductor.monitor().healed_at().is_some() {
            self.mark_output_at_heal();
        }
        self.handle_exit_or_timeout(now, conductor);
    }

    /// Reports the program's result if it has exited, or kills it if it is past its deadline.
    fn handle_exit_or_timeout(&mut self, now: Nanos, conductor: &mut Conductor) {
        let Some(running) = &mut self.running else {
            return;
        };

        if let Some(task_result) = running.task.try_join_next() {
            let is_early = self.is_early(now, conductor.phase());
            let result = match task_result {
                Ok(Ok(exit)) if exit.code == Some(0) && is_early => Err(ENDED_EARLY.to_owned()),
                Ok(result) => result,
                Err(error) => Err(format!("could not be awaited: {error}")),
            };
            self.end(now, result, conductor.monitor());
        } else if running.deadline.is_some_and(|deadline| now >= deadline) {
            self.time_out(now, conductor.monitor());
        }
    }

    /// Extends the phase of faults to `now`. At its start, notes the size of the workload program's
    /// output, since earlier lines do not show that it worked under faults.
    fn extend_fault_phase(&mut self, now: Nanos) {
        if self.faults.is_none() && self.context.plan.fault_kinds().next().is_some() {
            let output = self.context.output(FindingKind::Workload);
            self.output_size_before_faults = output.metadata().map_or(0, |output| output.len());
        }
        self.faults.get_or_insert(now..now).end = now;
    }

    /// Notes the size of the workload program's output once, after the last heal. Only later lines
    /// show that the cluster serves again.
    fn mark_output_at_heal(&mut self) {
        let workload = self.context.plan.workload_program();
        let counts_lines = workload.is_some_and(|workload| workload.completed.is_some());
        if counts_lines && self.output_size_at_heal.is_none() {
            let output = self.context.output(FindingKind::Workload);
            catch_up(&output);
            self.output_size_at_heal = output.metadata().ok().map(|output| output.len());
        }
    }

    /// Kills the program, which has run past its `timeout`.
    fn time_out(&mut self, now: Nanos, monitor: &mut Monitor) {
        let Some(RunningProgram { kind, program, .. }) = self.running.take() else {
            return;
        };
        let since = match kind {
            FindingKind::Workload => "the file $TESTIMONY_STOP had appeared",
            _ => "its start",
        };
        let text = format!(
            "The {} program still ran {} after {since}, and was killed.",
            kind.name(),
            span::format(program.timeout())
        );
        let finding = Finding::new(kind, now, Vec::new(), text).because("timeout");
        monitor.report(finding.with_excuse(Excuse::Timeout));
    }

    /// Whether the plan has faults, and less than half of their time has passed.
    fn is_early(&self, now: Nanos, phase: Phase) -> bool {
        let plan = &self.context.plan;
        let is_before_half = self
            .faults
            .as_ref()
            .is_none_or(|faults| now < faults.start + plan.time / 2);
        phase <= Phase::Faults && is_before_half && plan.fault_kinds().next().is_some()
    }

    /// Tells the monitor how the workload program or the check has ended: with success, or with a
    /// finding. An error in `ended` says why the program has tested nothing.
    fn end(&mut self, now: Nanos, ended: Result<Exit, String>, monitor: &mut Monitor) {
        let Some(RunningProgram { kind, program, .. }) = self.running.take() else {
            return;
        };

        let finding = match ended {
            Ok(exit) => {
                let lines = last_lines(&self.context.output(kind), 0);
                of_exit(kind, &program, now, exit, &lines)
            }
            Err(why) => {
                let text = format!("The {} program {why}.", kind.name());
                Some(Finding::untested(kind, now, text))
            }
        };
        let Some(mut finding) = finding else {
            let proof = match kind {
                FindingKind::Workload => Proof::Workload,
                _ => Proof::Check,
            };
            monitor.saw(proof);
            return;
        };

        if kind == FindingKind::Workload {
            finding = self.excuse_inconclusive_failure(finding, monitor);
        }
        monitor.report(finding);
    }

    /// Adds an excuse to a failure of the workload program that does not show a bug in the cluster.
    fn excuse_inconclusive_failure(&self, finding: Finding, monitor: &Monitor) -> Finding {
        if finding.is_violation() && self.completed_in_total() == Some(0) {
            return finding.with_excuse(Excuse::NeverWorked);
        }
        // Do not count an unexpected exit during a fault as a bug: a script that dies of a refused
        // connection would do so in every repeated run.
        if finding.excuse == Some(Excuse::UnlistedExit) && monitor.is_under_fault() {
            return finding.with_excuse(Excuse::UnderFault);
        }
        finding
    }

    /// How many lines of the workload program's output after the offset `bytes` match its
    /// `completed` pattern, if it has one.
    fn completed_after_offset(&self, bytes: u64) -> Option<u64> {
        let pattern = self.context.plan.workload_program()?.completed.as_ref()?;
        let output = tail_within(&self.context.output(FindingKind::Workload), bytes, u64::MAX);
        let secrets = self.context.shell.spawner.secrets();
        Some(
            output
                .unwrap_or_default()
                .lines()
                .filter(|line| pattern.is_in(&secrets.restore(line)))
                .count() as u64,
        )
    }

    /// How many lines of the whole output match `completed`, if that is set.
    fn completed_in_total(&self) -> Option<u64> {
        self.completed_after_offset(0)
    }

    /// How many lines match `completed` that were written after the last heal, if that is set.
    fn completed_since_heal(&self) -> Option<u64> {
        self.completed_after_offset(self.output_size_at_heal?)
    }

    /// Kills a program that still runs.
    pub(in crate::run) async fn abandon(&mut self, now: Nanos, monitor: &mut Monitor) {
        if let Some(running) = &mut self.running {
            running.task.shutdown().await;
            self.end(
                now,
                Err("was killed, because the run ended early".to_owned()),
                monitor,
            );
        }
    }

    /// Reads the results of the workload program, which has ended, and tells the monitor whether
    /// the cluster answered its requests after the last fault was healed.
    pub(in crate::run) fn collect(
        &mut self,
        now: Nanos,
        assertions: &AssertionWatch,
        conductor: &mut Conductor,
    ) {
        let Some(start) = self.started_at else { return };
        self.completed_lines = self.completed_in_total().unwrap_or(0);

        let has_recovered = conductor.has_recovered();
        let monitor = conductor.monitor();
        let service = if self.context.plan.has_history() {
            self.service_in_history(start..now, monitor)
        } else {
            self.service_in_output(assertions, monitor)
        };

        match service {
            Ok(ServiceAtEnd::Served) => monitor.saw(Proof::Service),
            // No answers can be expected of a cluster that has not recovered.
            Ok(_) if !has_recovered => {}
            Ok(ServiceAtEnd::Refused) => monitor.workload_stalled(now, self.has_recovery_timed_out),
            Ok(ServiceAtEnd::NotAsked) => report_untested(monitor, now, IDLE_AFTER_HEAL.to_owned()),
            Err(problem) => report_untested(monitor, now, problem),
        }
    }

    /// Reads from the program's history whether the cluster served after the last heal.
    ///
    /// # Errors
    /// Why the history shows nothing.
    fn service_in_history(
        &mut self,
        life: Range<Nanos>,
        monitor: &Monitor,
    ) -> Result<ServiceAtEnd, String> {
        let healed_at = monitor.healed_at().unwrap_or(life.end);
        let mut calls = LastCalls::default();
        let recorded = history::check_program(&self.context, life, |event| calls.add(event));
        let unreadable = |why| format!("The history in {HISTORY} cannot be judged: {why}.");
        self.recorded = Some(recorded.map_err(unreadable)?);
        if !calls.has_completed() {
            return Err(format!("No operation in {HISTORY} has completed."));
        }
        Ok(calls.at_end(monitor.last_fault_at().unwrap_or_default(), healed_at))
    }

    /// Decides whether the cluster served the workload program after the last fault, for a program
    /// that records no history. The evidence is its output lines that match the user's `completed`
    /// pattern, or else its assertions.
    ///
    /// # Errors
    /// Returns a message for the user if nothing shows that the program worked at all.
    fn service_in_output(
        &self,
        assertions: &AssertionWatch,
        monitor: &Monitor,
    ) -> Result<ServiceAtEnd, String> {
        if self.context.folder.file(HISTORY).exists() {
            return Err(HISTORY_WITHOUT_MODEL.to_owned());
        }

        let last_fault = monitor.last_fault_at();
        match self.completed_after_offset(self.output_size_before_faults) {
            // Without a `completed` pattern, only an assertion can show that the program worked.
            None => service_in_assertions(assertions, last_fault),
            Some(0) => Err(NO_COMPLETED_LINE.to_owned()),
            Some(_) => Ok(self.service_in_completed_lines(last_fault)),
        }
    }

    /// Decides from the lines that match `completed` whether the cluster served after the heal.
    fn service_in_completed_lines(&self, last_fault: Option<Nanos>) -> ServiceAtEnd {
        match self.completed_since_heal() {
            Some(1..) => ServiceAtEnd::Served,
            Some(0) if self.was_told_to_stop => ServiceAtEnd::Refused,
            // The program has ended by itself, which it may in a run without faults.
            _ if last_fault.is_none() => ServiceAtEnd::Served,
            _ => ServiceAtEnd::NotAsked,
        }
    }

    /// Adds the workload program's operations to the summary and to the run's history, which the
    /// lab must have closed.
    pub(in crate::run) fn record(self, summary: &mut RunSummary) -> Result<(), LabError> {
        let completed = self.completed_lines;
        if completed > 0 {
            let counts = OperationCounts {
                invoked: completed,
                completed,
                ..OperationCounts::default()
            };
            summary.operations.insert("workload".to_owned(), counts);
        }
        let Some(recording) = self.recorded else {
            return Ok(());
        };
        // In a run without faults, count all operations, because the program may finish before the
        // fault phase begins.
        let faults = match self.faults {
            Some(faults) if !summary.injections.is_empty() => faults,
            _ => Nanos::ZERO..Nanos(u64::MAX),
        };
        // This sets the planned operations even if the history has no event.
        summary.count_recorded(&[], &faults);
        let path = self.context.folder.file("history.jsonl");
        history::merge(&path, recording, |event| {
            summary.count_recorded(std::slice::from_ref(event), &faults);
        })
        .map_err(LabError::write(&path))
    }
}

/// Reports why the workload program has not tested the cluster, unless the run has a verdict.
fn report_untested(monitor: &mut Monitor, now: Nanos, problem: String) {
    if !monitor.is_decided() {
        monitor.report(Finding::untested(FindingKind::Workload, now, problem));
    }
}

/// Whether it would be a finding if the workload program completed no further operation.
fn would_report_stall(activity: Activity, monitor: &Monitor) -> bool {
    let rules = monitor.rules();
    let stalled_in_earlier_run = rules.recurred.contains(&Proof::Service);
    stalled_in_earlier_run || (activity == Activity::Stalled && rules.stall)
}

/// Decides whether the cluster served at the end, from when the workload program last met an
/// assertion. Fails if it never met one.
fn service_in_assertions(
    assertions: &AssertionWatch,
    last_fault: Option<Nanos>,
) -> Result<ServiceAtEnd, String> {
    let Some(met_at) = assertions.last_met_by_test() else {
        return Err(NO_SIGN_OF_WORK.to_owned());
    };
    match last_fault {
        Some(fault_at) if met_at < fault_at => Ok(ServiceAtEnd::NotAsked),
        _ => Ok(ServiceAtEnd::Served),
    }
}

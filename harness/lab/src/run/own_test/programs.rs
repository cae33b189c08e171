//! Fits the workload program and the check into the phases of a run, and reports how they end.

use std::fs;
use std::ops::Range;
use std::sync::Arc;

use testimony_engine::finding::own::{Assertions, of_exit};
use testimony_engine::finding::{Finding, FindingKind, Monitor, Severity};
use testimony_engine::scenario::own_test::TestProgram;
use testimony_engine::{ClusterStatus, Conductor, Nanos, OperationCounts, Phase, RunSummary, span};
use tokio::task::JoinSet;

use super::context::TestContext;
use super::history::{self, HistoryReader};
use super::program::{HISTORY, STOP};
use crate::lab::death::{last_lines, tail_within};
use crate::lab::error::LabError;
use crate::os::process::Exit;

/// The workload program and the check of a run. At most one of them runs at a time.
pub(in crate::run) struct TestPrograms {
    context: Arc<TestContext>,
    running: Option<RunningProgram>,
    started_at: Option<Nanos>,
    /// The time of faults, as far as it has passed.
    faults: Option<Range<Nanos>>,
    recorded: Option<HistoryReader>,
    completed_lines: u64,
    /// How much the workload program had written before the faults.
    early_bytes: u64,
}

struct RunningProgram {
    kind: FindingKind,
    program: TestProgram,
    task: JoinSet<Result<Exit, String>>,
    deadline: Option<Nanos>,
}

/// Whether the run may still pass, as far as its findings go.
fn is_open(monitor: &Monitor) -> bool {
    monitor
        .findings()
        .iter()
        .all(|it| it.severity == Severity::Warning)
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
            early_bytes: 0,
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

    /// Whether the cluster has yet to elect a leader after the last heal. In a run without clients
    /// of the lab's own, no completed call has shown one.
    pub(in crate::run) fn awaits_leader(&self, now: Nanos, conductor: &mut Conductor) -> bool {
        let context = &self.context;
        let is_due =
            self.started_at.is_some() && conductor.has_recovered() && is_open(conductor.monitor());
        if !is_due || context.lab.is_leaderless() || context.leader().is_some() {
            return false;
        }
        // The heals may have taken one such time themselves.
        let limit = conductor
            .stretch()
            .map(|it| it.recovery * 2)
            .unwrap_or_default();
        if self.faults.as_ref().is_some_and(|it| now < it.end + limit) {
            return true;
        }
        let text =
            "No node led after the last heal: check the nodes' output, or increase `recovery`.";
        conductor
            .monitor()
            .report(Finding::untested(FindingKind::Stall, now, text.to_owned()));
        false
    }

    /// Tells the workload program that the faults are healed, and that it has to finish.
    pub(in crate::run) fn stop_workload(&mut self, now: Nanos) -> Result<(), LabError> {
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        running.deadline = Some(now + running.program.timeout());
        let path = self.context.folder.file(STOP);
        fs::write(&path, "").map_err(LabError::write(&path))
    }

    /// A check of a cluster that is not whole would only fail because of that.
    pub(in crate::run) fn start_check(&mut self, now: Nanos, conductor: &mut Conductor) {
        let check = self.context.plan.keys().own_test.check.clone();
        let Some(check) = check.filter(|_| is_open(conductor.monitor())) else {
            return;
        };
        let summary = conductor.summary();
        if conductor.has_recovered() && summary.all_injections().heal_failed == 0 {
            let deadline = now + check.timeout();
            self.start(FindingKind::Check, check, false, Some(deadline));
        } else if summary.interrupted && summary.left_out.is_zero() {
            let text = "The run ended before its check.".to_owned();
            conductor
                .monitor()
                .report(Finding::untested(FindingKind::Check, now, text));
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

    /// Does what is due ten times a second.
    pub(in crate::run) fn look(
        &mut self,
        now: Nanos,
        status: &ClusterStatus,
        conductor: &mut Conductor,
    ) {
        *self.context.leader() = status.leader().cloned();
        if conductor.phase() == Phase::Faults {
            if self.faults.is_none() && self.context.plan.fault_kinds().next().is_some() {
                self.early_bytes = self
                    .context
                    .output(FindingKind::Workload)
                    .metadata()
                    .map_or(0, |it| it.len());
            }
            self.faults.get_or_insert(now..now).end = now;
        }
        let Some(running) = &mut self.running else {
            return;
        };
        let ended = match running.task.try_join_next() {
            Some(ended) => {
                ended.unwrap_or_else(|error| Err(format!("could not be awaited: {error}")))
            }
            None if running.deadline.is_none_or(|it| now < it) => return,
            None => {
                let advice = (running.kind == FindingKind::Workload)
                    .then_some(", or let it finish once the file $TESTIMONY_STOP exists");
                let timeout = span::format(running.program.timeout());
                Err(format!(
                    "still ran {timeout} after the last heal, and was killed: increase its `timeout`{}",
                    advice.unwrap_or_default()
                ))
            }
        };
        let is_early = self.is_early(now, conductor.phase());
        let ended = ended.and_then(|exit| match exit.code {
            Some(0) if is_early => Err(
                "ended before half of the time of faults: let it work until the file \
                 $TESTIMONY_STOP exists, set `repeat = true`, or shorten `time`"
                    .to_owned(),
            ),
            _ => Ok(exit),
        });
        self.end(now, ended, conductor.monitor());
    }

    fn is_early(&self, now: Nanos, phase: Phase) -> bool {
        let plan = &self.context.plan;
        let is_before_half = self
            .faults
            .as_ref()
            .is_none_or(|it| now < it.start + plan.time / 2);
        phase <= Phase::Faults && is_before_half && plan.fault_kinds().next().is_some()
    }

    fn end(&mut self, now: Nanos, ended: Result<Exit, String>, monitor: &mut Monitor) {
        let Some(RunningProgram { kind, program, .. }) = self.running.take() else {
            return;
        };
        let finding = match ended {
            Ok(exit) => of_exit(
                kind,
                &program,
                now,
                exit,
                &last_lines(&self.context.output(kind), 0),
            ),
            Err(why) => Some(Finding::untested(
                kind,
                now,
                format!("The {} program {why}.", kind.name()),
            )),
        };
        let Some(mut finding) = finding else { return };
        if finding.is_violation()
            && kind == FindingKind::Workload
            && self.completed_after(0) == Some(0)
        {
            let why = "No line of its output matches `completed`, so it may never have worked.";
            finding = finding.excused(Severity::Broken, why);
        }
        monitor.report(finding);
    }

    /// How many lines after so many bytes of the output match `completed`, if that is set.
    fn completed_after(&self, bytes: u64) -> Option<u64> {
        let pattern = self.context.plan.workload_program()?.completed.as_ref()?;
        let output = tail_within(&self.context.output(FindingKind::Workload), bytes, u64::MAX);
        Some(
            output
                .unwrap_or_default()
                .lines()
                .filter(|it| pattern.is_in(it))
                .count() as u64,
        )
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

    /// Reads the operations of the workload program, and reports a run that has tested nothing.
    pub(in crate::run) fn collect(
        &mut self,
        now: Nanos,
        assertions: &Assertions,
        monitor: &mut Monitor,
    ) {
        let context = &self.context;
        let Some(start) = self.started_at else { return };
        self.completed_lines = self.completed_after(0).unwrap_or(0);
        let problem = if context.plan.has_history() {
            match history::of_program(context, start..now) {
                Ok(recording) => return self.recorded = Some(recording),
                Err(why) => &format!("The history in {HISTORY} cannot be judged: {why}."),
            }
        } else if context.folder.file(HISTORY).exists() {
            "The workload program has recorded a history, which nothing judges: add `model` or \
             `model_program` to [system.workload]."
        } else if self.completed_after(self.early_bytes) == Some(0) {
            "No line in workload/output matches `completed`, or none since the faults began."
        } else if self.completed_lines == 0 && assertions.met() == 0 {
            "No operation completed and no assertion was met: let the workload program record a \
             history, or set `completed` in [system.workload] to a pattern for the lines that it \
             prints after a success."
        } else {
            return;
        };
        if is_open(monitor) {
            monitor.report(Finding::untested(
                FindingKind::Workload,
                now,
                problem.to_owned(),
            ));
        }
    }

    /// Adds those operations to the summary, and to the history once the lab has closed that.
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
        // Without faults, a program may be done before their time begins.
        let faults = self.faults.filter(|_| !summary.injections.is_empty());
        let faults = faults.unwrap_or(Nanos::ZERO..Nanos(u64::MAX));
        // This sets the planned operations even if the history has no event.
        summary.count_recorded(&[], &faults);
        let path = self.context.folder.file("history.jsonl");
        history::merge(&path, recording, |event| {
            summary.count_recorded(std::slice::from_ref(event), &faults);
        })
        .map_err(LabError::write(&path))
    }
}

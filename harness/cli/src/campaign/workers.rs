//! Makes recorded runs: in this process, or each in a process of its own if several go on at once.
//!
//! A worker process enters its own namespaces if the lab uses any, so runs share only the machine.
//! It reads its task from a temporary folder, and writes its result or failure there.

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, anyhow};
use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use testimony_engine::{LabKind, NodeSource, Plan};

use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::RunId;
use crate::files::disk::scratch::ScratchFolder;
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::running::runner::Runner;
use crate::running::secrets;
use crate::running::warnings::Warnings;
use crate::shell::console::activity;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::{self, StoredFailure};
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, interrupts, limits, program};

const ORDER: &str = "order.json";
const ANSWER: &str = "answer.json";
const ACTIVITY: &str = "activity";
const STDERR: &str = "stderr";
/// How often the parent checks whether a worker has exited.
const POLL: Duration = Duration::from_millis(10);

/// Makes the recorded runs of one sweep.
pub(crate) struct Workers<'a> {
    runner: Mutex<Runner<'a>>,
    /// The run whose plan these runs repeat.
    earlier: Option<RunFolder>,
    jobs: usize,
    /// Whether each run has a process of its own.
    uses_processes: bool,
    /// Whether the warnings of those processes are printed.
    shows_warnings: bool,
    /// The numbers of the jobs that have no run at the moment.
    idle: Mutex<Vec<usize>>,
}

/// Whether and how a worker's run has to stop, as when its command's time is up.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StopRequest {
    None,
    /// The run heals its faults, and is judged as far as it goes.
    End,
    /// The run ends where it is, and is judged as far as it goes.
    EndAtOnce,
    /// The worker is killed, and its run is lost.
    Kill,
}

/// How long after the end of `--for` a run in progress is told to heal its faults and end.
pub(crate) const GRACE: Duration = Duration::from_secs(60);
/// How long a run that was told to end may take to heal and to read its keys.
const HEALING_TIME: Duration = Duration::from_secs(20);
/// How long a run that was told to end may take before it is killed.
const KILL_AFTER: Duration = Duration::from_secs(30);
/// A run has stopped advancing if no call has completed for this many real seconds. Its own time
/// says nothing about that: while a node is in a loop, a virtual second may take minutes.
const STANDSTILL_SECONDS: f64 = 60.0;

impl StopRequest {
    /// The current request for a run in `lab` that has to end when `watch` reaches `end`.
    pub(crate) fn at(watch: Stopwatch, end: Option<Duration>, lab: LabKind) -> Self {
        let is_past =
            |more| end.is_some_and(|end| watch.left_of(end.saturating_add(more)).is_zero());
        // A killed run would leave its faults on a cluster that outlives it.
        let may_stop = lab.row().nodes != NodeSource::Running;
        if !is_past(Duration::ZERO) {
            StopRequest::None
        } else if may_stop && is_past(KILL_AFTER) {
            StopRequest::Kill
        } else if may_stop && is_past(HEALING_TIME) {
            StopRequest::EndAtOnce
        } else {
            StopRequest::End
        }
    }

    /// How many interrupts the worker has to have had.
    fn interrupts(self) -> u8 {
        match self {
            StopRequest::None => 0,
            StopRequest::End => 1,
            StopRequest::EndAtOnce | StopRequest::Kill => 2,
        }
    }
}

/// What a worker is to do.
#[derive(Serialize, Deserialize)]
struct WorkOrder {
    id: RunId,
    /// Which job this is, from 0, and how many there are.
    job: (usize, usize),
    /// The plan as TOML, without the values of its secrets, which come in the environment.
    plan: String,
    earlier: Option<PathBuf>,
    runs: Runs,
    limits: Limits,
    to_the_end: bool,
    repeats_findings: bool,
    require_recovery: Option<Duration>,
}

/// How many runs go on at once. A busy machine disturbs runs in real time, so by default only a
/// repeatable lab uses all cores, and only with `fills_cores`.
pub(crate) fn jobs(typed: Option<u16>, lab: LabKind, fills_cores: bool) -> Result<usize, Failure> {
    match typed.map(usize::from) {
        Some(2..) if lab.row().nodes == NodeSource::Running => Err(Failure::usage(anyhow!(
            "the {lab} lab has one cluster, which runs side by side would disturb; leave out --jobs"
        ))),
        Some(jobs) => Ok(jobs),
        None if fills_cores && lab.row().repeatable => Ok(limits::cores()),
        None => Ok(1),
    }
}

impl<'a> Workers<'a> {
    pub(crate) fn new(runner: Runner<'a>, earlier: Option<RunFolder>, jobs: usize) -> Self {
        Workers {
            runner: Mutex::new(runner),
            earlier,
            jobs,
            uses_processes: jobs > 1 && program::is_running(),
            shows_warnings: true,
            idle: Mutex::new(Vec::from_iter(0..jobs)),
        }
    }

    /// Gives each run a process of its own, even with one job: this process may be outside of the
    /// lab's namespaces, or in those of another lab.
    pub(crate) fn in_processes(
        runner: Runner<'a>,
        earlier: Option<RunFolder>,
        jobs: usize,
    ) -> Self {
        Workers {
            uses_processes: program::is_running(),
            ..Workers::new(runner, earlier, jobs)
        }
    }

    /// The same workers, for runs whose symptoms say nothing about the system.
    pub(crate) fn without_warnings(mut self) -> Self {
        self.shows_warnings = false;
        self
    }

    /// Runs a plan and judges it. A run that breaks off is a result, too.
    ///
    /// # Errors
    /// On a usage error, which every other run would hit too.
    pub(crate) fn perform(&self, id: RunId, plan: Plan) -> Result<RunResult, Failure> {
        self.perform_until(id, plan, &|| StopRequest::None)
    }

    /// Runs a plan and judges it. A run in a worker process is stopped when `stop_request` says so.
    ///
    /// A run that breaks off gives a broken result, and not an error.
    pub(crate) fn perform_until(
        &self,
        id: RunId,
        plan: Plan,
        stop_request: &dyn Fn() -> StopRequest,
    ) -> Result<RunResult, Failure> {
        #[cfg(feature = "cli")]
        crate::running::machine::check(&plan)?;

        let attempt = if self.uses_processes {
            let job = self.idle_jobs().pop().unwrap_or_default();
            let attempt = self.delegate(id, &plan, job, stop_request);
            self.idle_jobs().push(job);
            attempt
        } else {
            perform_here(&mut self.runner(), id, &plan, self.earlier.as_ref())
        };

        let mut result = attempt.or_else(|failure| result_of_broken_run(id, failure))?;
        result.plan = Some(plan);
        Ok(result)
    }

    fn idle_jobs(&self) -> MutexGuard<'_, Vec<usize>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn runner(&self) -> MutexGuard<'_, Runner<'a>> {
        self.runner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a test plan in a child process, and returns its result. The two processes communicate
    /// through files in a temporary folder.
    fn delegate(
        &self,
        id: RunId,
        plan: &Plan,
        job: usize,
        stop_request: &dyn Fn() -> StopRequest,
    ) -> Result<RunResult, Failure> {
        // Pass the task in a file, but the secrets in the environment, to keep them off the disk.
        let mut worker_plan = plan.clone();
        let secrets = secrets::settle(&mut worker_plan)?;
        let temp_dir = ScratchFolder::new()?;
        let folder = temp_dir.path();
        write_work_order(folder, &self.order(id, &worker_plan, job))?;
        let mut command = worker_command(folder)?;
        command.envs(secrets.values());

        // Run the child, and meanwhile show its warnings and its progress to the user.
        let mut warnings = Warnings::in_file(folder.join(STDERR));
        let mut progress = activity::WatchedFile::on(&folder.join(ACTIVITY));
        let mut has_stood_still = false;
        let status = wait_for(command.spawn()?, stop_request, &mut || {
            if self.shows_warnings {
                print_new_warnings(&mut warnings);
            }
            let is_still = progress.measure_standstill() >= STANDSTILL_SECONDS;
            has_stood_still |= is_still && stop_request() >= StopRequest::EndAtOnce;
        })?;
        let mut result = read_worker_result(folder, status)
            .or_else(|failure| result_of_broken_run(id, failure))?;
        result.has_stood_still = has_stood_still;

        // Prune old recordings here, because the child leaves that to its parent.
        if let Some(recording) = result.folder() {
            let runs = &mut self.runner().runs;
            runs.make_room(Path::new(recording), &result.signatures);
        }
        Ok(result)
    }

    fn order(&self, id: RunId, plan: &Plan, job: usize) -> WorkOrder {
        let runner = self.runner();
        WorkOrder {
            id,
            job: (job, self.jobs),
            plan: plan.to_toml(),
            earlier: self.earlier.as_ref().map(|folder| folder.path().to_owned()),
            runs: runner.runs.for_a_worker(),
            limits: runner.limits.clone(),
            to_the_end: runner.to_the_end,
            repeats_findings: runner.repeats_findings,
            require_recovery: runner.require_recovery,
        }
    }
}

/// Writes a worker's task to the file in `folder` from which the worker reads it.
fn write_work_order(folder: &Path, order: &WorkOrder) -> Result<(), Failure> {
    let json = serde_json::to_vec(order).map_err(|error| Failure::Broken(error.into()))?;
    Ok(fs::write(folder.join(ORDER), json)?)
}

/// The command for a worker that has its files in `folder`, and formats text as this process does.
fn worker_command(folder: &Path) -> Result<Command, Failure> {
    let mut command = bound_to_this_thread()?;
    let color = if console::installed().has_colours() {
        "always"
    } else {
        "never"
    };
    command.arg("--failure-file").arg(folder.join(stored::FILE));
    if !console::installed().layout().is_brief() {
        command.arg("--whole-report");
    }
    command.args(["--quiet", "--color", color, "__run"]);
    command.arg(folder);
    command.stderr(File::create(folder.join(STDERR))?);
    Ok(command)
}

/// Prints the warnings that a worker has written since the last call.
fn print_new_warnings(warnings: &mut Warnings) {
    for line in warnings.fresh() {
        console::pass_on(&line);
    }
}

/// Reads the result or failure that a worker left. If it left neither, the error quotes its stderr.
fn read_worker_result(folder: &Path, status: ExitStatus) -> Result<RunResult, Failure> {
    if let Some(failure) = StoredFailure::take(&folder.join(stored::FILE)) {
        return Err(failure.into());
    }
    let json = fs::read(folder.join(ANSWER)).unwrap_or_default();
    if let Ok(result) = serde_json::from_slice::<RunResult>(&json) {
        return Ok(result);
    }

    let bytes = fs::read(folder.join(STDERR)).unwrap_or_default();
    let stderr = String::from_utf8_lossy(&bytes).trim().to_owned();
    let why = format!("the run's process ended without a result ({status})\n{stderr}");
    Err(Failure::Broken(anyhow!("{}", why.trim_end())))
}

/// Turns the failure of a run that broke off into a result. Any other failure stays an error.
fn result_of_broken_run(id: RunId, failure: Failure) -> Result<RunResult, Failure> {
    let Failure::Broken(error) = &failure else {
        return Err(failure);
    };
    let details = failure.broke_off().cloned().unwrap_or_default();
    let mut result = RunResult::broken(id, format!("{error:#}"));
    result.refuses_value_size = details.refuses_value_size;
    result.refused_calls = details.refused_calls;
    result.died_at_start = details.died_at_start;
    if details.was_interrupted {
        result.proofs.open = None;
    }
    Ok(result)
}

fn perform_here(
    runner: &mut Runner<'_>,
    id: RunId,
    plan: &Plan,
    earlier: Option<&RunFolder>,
) -> Result<RunResult, Failure> {
    let decided = match earlier {
        Some(earlier) => runner.repeat(plan, earlier),
        None => runner.perform(plan),
    };
    Ok(RunResult::recorded(id, &decided?))
}

/// The entry point of a worker process. Returns its exit code. `inside` says that it is in its
/// namespaces already.
#[cfg(feature = "cli")]
pub(crate) fn work(folder: &Path, inside: bool) -> Result<u8, Failure> {
    let order = serde_json::from_slice(&fs::read(folder.join(ORDER))?);
    let order: WorkOrder = order.context(ORDER).map_err(Failure::Broken)?;
    let plan = Plan::from_toml(&order.plan)?;
    if plan.lab_kind().row().has_addresses && !inside {
        let mut folders = vec![order.runs.out().to_owned()];
        folders.extend(order.earlier);
        let entered = testimony_lab::netns::enter(&program::words(), &folders);
        return entered.map_err(|error| Failure::without_namespaces(&error));
    }
    #[cfg(target_os = "linux")]
    if plan.lab_kind().row().has_interleavings {
        let (job, jobs) = order.job;
        keep_to_own_cores(job, jobs);
    }
    activity::report_to(folder.join(ACTIVITY));
    let mut runner = Runner {
        to_the_end: order.to_the_end,
        repeats_findings: order.repeats_findings,
        require_recovery: order.require_recovery,
        interrupts_simulations: true,
        ..Runner::new(order.runs, &order.limits)
    };
    let earlier = order.earlier.and_then(|path| RunFolder::open(&path).ok());
    let result = perform_here(&mut runner, order.id, &plan, earlier.as_ref())?;
    let answer = serde_json::to_vec(&result).map_err(|error| Failure::Broken(error.into()))?;
    fs::write(folder.join(ANSWER), answer)?;
    Ok(0)
}

/// Pins this worker to its share of the cores. A run in the virtual lab stays on the core on which
/// it starts, so two runs could otherwise share one core while the others are idle.
#[cfg(target_os = "linux")]
fn keep_to_own_cores(job: usize, jobs: usize) {
    use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
    let Ok(allowed) = sched_getaffinity(None) else {
        return;
    };
    let cores = Vec::from_iter((0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core)));
    let mut own = CpuSet::new();
    let shares = jobs.min(cores.len()).max(1);
    for core in cores.into_iter().skip(job % shares).step_by(shares) {
        own.set(core);
    }
    // If pinning fails, the runs are only slower.
    let _ = sched_setaffinity(None, &own);
}

/// A command that runs this program, and is killed if the thread that starts it ends. It has a
/// process group of its own, so that it hears of a Ctrl-C once: from its parent.
pub(crate) fn bound_to_this_thread() -> Result<Command, Failure> {
    let program = program::path()?;
    #[expect(clippy::disallowed_methods, reason = "it is this program")]
    let mut command = Command::new(&program);
    command.args(["__exec", "--parent", &std::process::id().to_string()]);
    command.arg("--").arg(program);
    command.stdin(Stdio::null()).process_group(0);
    Ok(command)
}

/// Waits for a worker. Meanwhile it forwards interrupts and stop requests, and calls `tell` to
/// print the worker's warnings.
fn wait_for(
    mut child: Child,
    stop_request: &dyn Fn() -> StopRequest,
    tell: &mut dyn FnMut(),
) -> Result<ExitStatus, Failure> {
    let mut passed_on = 0;
    loop {
        let ended = child.try_wait()?;
        tell();
        if let Some(status) = ended {
            return Ok(status);
        }
        let stop_request = stop_request();
        if stop_request == StopRequest::Kill {
            child.kill()?;
        } else if passed_on < interrupts::count().max(stop_request.interrupts().into()) {
            passed_on += 1;
            // The worker may have ended meanwhile, which the next round notices.
            let _ = kill_process(Pid::from_child(&child), Signal::INT);
        }
        std::thread::sleep(POLL);
    }
}

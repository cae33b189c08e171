//! One run in the virtual lab. It is recorded inside the deterministic sandbox, the *box*, and
//! judged outside of it.

mod backtrace;
mod breakpoints;
pub(crate) mod debugger;
mod dependencies;
mod holds;
mod model_files;
pub(crate) mod runtime;
pub(crate) mod stopped_run;
mod surroundings;
mod watcher;

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Context;
use testimony_box::{Account, Ending, Order, Sampling, paths};
use testimony_engine::plan::virtual_lab::{CodeAddress, Fingerprint, SEARCH_PATHS};
use testimony_engine::proof::BreakOff;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{NodeName, Plan};
use testimony_report::RunOutcome;

use crate::files::disk;
use crate::files::disk::scratch::ScratchFolder;
use crate::files::run_folder::{RunEnd, RunFolder};
use crate::judge::decided_run::DecidedRun;
use crate::running::secrets;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::{self, StoredFailure};
use crate::shell::{console, program};
use surroundings::Surroundings;
use watcher::Watcher;

/// The hidden subcommands that start the box's supervisor, and the harness inside the box.
const SUPERVISOR: &str = "__box";
const HARNESS: &str = "__boxed";
/// A disk with fewer free bytes than this is full.
const FREE_BYTES_MIN: u64 = 100_000;
/// The subfolder for the second run of a failed plan. It is kept only if that run differs from the
/// first.
const SECOND: &str = "second";
/// The environment variable that makes each run write a list of its system calls.
const TRACE: &str = "TESTIMONY_TRACE";
/// The real time in which a campaign's interrupted run may heal and read its keys.
const WORKER_GRACE: Duration = Duration::from_secs(25);
/// The reason given for a run that was ended before the harness in the box wrote its summary.
const CUT_OFF: &str = "the run was interrupted, and was ended before it had healed its faults; its \
                       history is judged as far as it goes";

/// A plan that is ready to run in the virtual lab's sandbox.
#[derive(Clone)]
pub(crate) struct VirtualRun {
    /// The plan, with its working folder and environment settled, and without a fingerprint.
    pub(crate) plan: Plan,
    surroundings: Surroundings,
    secrets: Secrets,
    /// The fingerprint of an earlier run of exactly this plan.
    recorded: Option<Fingerprint>,
    /// How many instructions the first run single-steps, and for how long at most.
    sample: Option<u64>,
    sample_time: Option<Duration>,
    interrupted: Cell<bool>,
}

impl VirtualRun {
    /// Prepares a plan for the virtual lab. The project's files come from this machine, or else
    /// from the folder of the `earlier` run.
    pub(crate) fn prepare(plan: &Plan, earlier: Option<&RunFolder>) -> Result<Self, Failure> {
        let stored = earlier.and_then(|folder| folder.plan().ok());
        let fingerprint = stored
            .as_ref()
            .and_then(|plan| plan.virtual_lab.ran.clone());
        let secrets = secrets::look_up(plan)?;
        let (surroundings, settled) =
            Surroundings::find(plan, &secrets, earlier, fingerprint.as_ref())?;
        // Compare with the earlier run only if the command-line options have not changed its plan.
        let is_same_plan =
            |stored: Plan| stored.without_secrets() == plan.clone().without_secrets();
        let recorded = match fingerprint {
            Some(fingerprint) if stored.is_some_and(is_same_plan) => Some(fingerprint),
            _ => None,
        };

        let mut idle_keys = Vec::new();
        let settled = settled.with_virtual_lab(|virtual_lab| {
            idle_keys = virtual_lab.drop_idle_keys();
            virtual_lab.assertions = true;
            virtual_lab.ran = None;
            virtual_lab.sample = None;
            virtual_lab.sample_time = None;
        });
        if !idle_keys.is_empty() {
            console::tell(&format!(
                "the virtual lab has one behaviour, so it ignores {}",
                idle_keys.join(", ")
            ));
        }
        Ok(VirtualRun {
            recorded,
            plan: settled,
            sample: plan.virtual_lab.sample,
            sample_time: plan.virtual_lab.sample_time,
            surroundings,
            secrets,
            interrupted: Cell::new(false),
        })
    }

    /// Runs the test in the deterministic sandbox, records it in `folder`, and passes the result to
    /// `judge` for a verdict.
    ///
    /// If `may_replay` is set, a failed run is replayed to confirm it and to collect backtraces.
    pub(crate) fn run_and_judge(
        &self,
        folder: &RunFolder,
        may_replay: bool,
        judge: impl FnOnce(RunEnd) -> Result<DecidedRun, Failure>,
    ) -> Result<DecidedRun, Failure> {
        let execution = match self.run_first_time(folder) {
            Ok(execution) => execution,
            Err(failure) => return judge(end_on_full_disk(folder).ok_or(failure)?),
        };

        // A busy-wait loop is only deterministic if the sandbox knows it in advance, so start over.
        if let Ending::FoundLoop(address) = &execution.ending {
            let retry = self.with_loop(address);
            folder.start_over(&retry.plan)?;
            return retry.run_and_judge(folder, may_replay, judge);
        }

        // The fingerprint is the run's hash and dependencies. Later replays are compared with it.
        let mut fingerprint = self.save_execution(folder, &execution);

        // Collect the evidence of any crash first, because the verdict quotes it.
        let mut error_report = take_error_report(folder);
        if may_replay && !self.was_interrupted() {
            self.add_crash_backtraces(folder, error_report.as_mut(), &execution);
        }
        let result = self
            .prepare_for_judging(folder, &execution, error_report)
            .or_else(|failure| end_on_full_disk(folder).ok_or(failure))?;
        let mut verdict = judge(result)?;

        // The user will want to reproduce a violation, so confirm it and keep the files it needs.
        if self.is_uninterrupted_violation(&verdict) {
            if may_replay {
                fingerprint.repeated = self.is_repeatable(folder, &fingerprint);
            }
            console::warn_on_error(self.copy_files_for_replay(&fingerprint, folder));
        }

        // The report tells how to replay the run, so it needs the plan with the final fingerprint.
        let final_plan = self.write_plan(folder, &fingerprint);
        verdict.complete(final_plan)?;

        // The sandbox pauses threads to provoke races. If that exposed the bug, show where.
        if may_replay && self.is_uninterrupted_violation(&verdict) {
            self.add_backtrace_of_paused_thread(&mut verdict, &execution);
        }
        Ok(verdict)
    }

    /// Makes the run that is recorded, as opposed to its replays.
    fn run_first_time(&self, folder: &RunFolder) -> Result<Account, Failure> {
        self.run_in_box(folder, &self.first_order(folder)?, true)
    }

    /// Saves a run's held threads and its fingerprint, and says how it compares with a recorded
    /// run of the same plan.
    fn save_execution(&self, folder: &RunFolder, account: &Account) -> Fingerprint {
        console::warn_on_error(holds::record(account, folder));
        let fingerprint = dependencies::fingerprint(account, &self.surroundings);
        if let Some(recorded) = &self.recorded {
            dependencies::tell_comparison(recorded, &fingerprint);
        }
        self.write_plan(folder, &fingerprint);
        fingerprint
    }

    /// Adds a backtrace to the run's first crash, and to the `failure` of a node to start.
    fn add_crash_backtraces(
        &self,
        folder: &RunFolder,
        failure: Option<&mut StoredFailure>,
        account: &Account,
    ) {
        self.add_backtrace(folder, account);
        if let Some(failure) = failure {
            self.add_backtrace_at_start(folder, failure, account);
        }
    }

    /// Returns the run's summary without secrets, and puts its model program in place.
    fn prepare_for_judging(
        &self,
        folder: &RunFolder,
        account: &Account,
        failure: Option<StoredFailure>,
    ) -> Result<RunEnd, Failure> {
        let end = secrets::redact(run_end(folder, account, failure), &self.secrets)?;
        self.pass_on_carried_model(folder)?;
        Ok(end)
    }

    /// Whether the run found a violation, and the user has not asked to stop.
    fn is_uninterrupted_violation(&self, run: &DecidedRun) -> bool {
        run.outcome() == RunOutcome::Violation && !self.was_interrupted()
    }

    /// The same run, in which the box knows one more loop from the start.
    fn with_loop(&self, instruction: &CodeAddress) -> Self {
        console::progress(&format!(
            "a thread waits in a loop at {instruction}: starting over, so that the run is repeatable"
        ));
        let mut informed = self.clone();
        informed.plan = self
            .plan
            .with_virtual_lab(|virtual_lab| virtual_lab.loops.push(instruction.clone()));
        informed.recorded = None;
        informed
    }

    /// If this run uses an earlier run's copies of the project, copies them into its own folder,
    /// where the judge looks for the model program.
    fn pass_on_carried_model(&self, folder: &RunFolder) -> Result<(), Failure> {
        if !self.surroundings.is_carried || self.plan.model_program().is_none() {
            return Ok(());
        }
        self.surroundings.carry_all(folder)
    }

    /// Copies the files of the project that a replay needs into the run's folder: those that the
    /// run has read, and those of its model program.
    fn copy_files_for_replay(
        &self,
        fingerprint: &Fingerprint,
        folder: &RunFolder,
    ) -> Result<(), Failure> {
        let mut needed = fingerprint.clone();
        if let Some(command) = self.plan.model_program() {
            if self.surroundings.is_carried {
                // `pass_on_carried_model` has already copied all these files into the run's folder.
                return Ok(());
            }
            match model_files::try_model(supervisor()?, command, &self.order(folder)?) {
                Ok(account) => {
                    let read = dependencies::fingerprint(&account, &self.surroundings);
                    needed.files.extend(read.files);
                }
                Err(error) => console::warn(&format!(
                    "the run's folder does not carry the model program: {error}"
                )),
            }
        }
        self.surroundings.carry(&needed, folder)
    }

    /// Whether the user has interrupted a run of this plan.
    fn was_interrupted(&self) -> bool {
        self.interrupted.get()
    }

    /// Whether running the plan again gives an identical run. `None` if that cannot be told.
    fn is_repeatable(&self, folder: &RunFolder, fingerprint: &Fingerprint) -> Option<bool> {
        // A run in which a thread was preempted depends on real time, so a rerun proves nothing.
        if !fingerprint.preempted.is_empty() {
            return None;
        }
        // A run that equals an earlier recording has been repeated already.
        if let Some(recorded) = &self.recorded
            && recorded.digest == fingerprint.digest
        {
            return Some(true);
        }
        self.rerun_and_compare(folder, fingerprint)
    }

    /// Runs the plan again, and returns whether that run equals the one in `folder`. `None` if it
    /// fails or is interrupted.
    fn rerun_and_compare(&self, folder: &RunFolder, fingerprint: &Fingerprint) -> Option<bool> {
        console::progress("a finding: running it again, to see whether it is repeatable");
        let second = RunFolder::make_at(&folder.file(SECOND), &self.plan).ok()?;
        let account = self
            .run_in_box(&second, &self.order(&second).ok()?, false)
            .inspect_err(console::tell_failure);
        let is_same = match account {
            Ok(account) if !self.was_interrupted() => Some(
                dependencies::hex(account.digest) == fingerprint.digest
                    && account.preempted.is_empty()
                    && read_history(folder) == read_history(&second),
            ),
            _ => None,
        };

        // A second run that differs is kept, so that the user can compare the two.
        let differs = is_same == Some(false);
        if !differs {
            console::warn_on_error(disk::remove(second.path()));
        }
        is_same
    }

    fn write_plan(&self, folder: &RunFolder, fingerprint: &Fingerprint) -> Plan {
        let plan = self
            .plan
            .clone()
            .without_secrets()
            .with_virtual_lab(|virtual_lab| virtual_lab.ran = Some(fingerprint.clone()));
        console::warn_on_error(folder.write("plan.toml", plan.to_toml().as_bytes()));
        plan
    }

    /// The box's settings for the run that is recorded. Only that one takes a sample, and looks for
    /// loops.
    fn first_order(&self, folder: &RunFolder) -> Result<Order, Failure> {
        let mut order = self.order(folder)?;
        order.finds_loops = true;
        order.sample_time = self.sample_time;
        order.sampling = self.sample.map(|steps| Sampling {
            steps,
            over: self.plan.warm_up + self.plan.time,
        });
        Ok(order)
    }

    /// Builds the sandbox's settings for a run of this plan in `folder`.
    fn order(&self, folder: &RunFolder) -> Result<Order, Failure> {
        let mut settings = order(&["--quiet", HARNESS], folder.path())?;
        self.configure_execution(&mut settings);
        self.configure_environment(&mut settings);
        self.configure_files(&mut settings);

        settings.trace = std::env::var_os(TRACE).is_some();
        if program::is_delegate() {
            settings.grace = WORKER_GRACE;
        }
        if let Some(patience) = self.plan.keys.findings.patience {
            settings.patience = settings.patience.max(patience);
        }
        Ok(settings)
    }

    /// Sets what decides the course of the run, such as its seed and the order of its threads.
    fn configure_execution(&self, settings: &mut Order) {
        let virtual_lab = &self.plan.virtual_lab;
        settings.seed = self.plan.seed;
        settings.interleaving = virtual_lab.interleaving;
        settings.lean = virtual_lab.lean == Some(true);
        settings.breakpoints = virtual_lab.breakpoints().to_vec();
        settings.hit = virtual_lab.hit;
        settings.loops.clone_from(&virtual_lab.loops);
        settings.has_addresses = self.plan.has_addresses();
    }

    /// Sets the environment variables of the programs in the sandbox.
    fn configure_environment(&self, settings: &mut Order) {
        settings.environment = surroundings::fixed_environment();
        settings
            .environment
            .extend(self.plan.virtual_lab.environment.clone());
        // Secrets may go into these settings, because they reach the box through a pipe and not a
        // file.
        settings
            .environment
            .extend(self.surroundings.secret_values.clone());
    }

    /// Sets which folders the sandbox keeps in memory, and which of this machine's it shows.
    fn configure_files(&self, settings: &mut Order) {
        let servers = [self.plan.node_names(), self.plan.service_names()].concat();
        settings.in_memory = servers
            .into_iter()
            .map(|node| format!("nodes/{node}/data").into())
            .collect();
        settings.project.clone_from(&self.surroundings.project);
        settings
            .shown
            .clone_from(&self.surroundings.visible_temp_paths);
    }

    fn run_in_box(
        &self,
        folder: &RunFolder,
        order: &Order,
        is_first: bool,
    ) -> Result<Account, Failure> {
        let mut watcher = Watcher::new(&self.plan, folder.path(), &self.secrets);
        if !is_first {
            watcher.warnings = None;
        }
        let account = testimony_box::run(supervisor()?, order, &mut watcher);
        watcher.tell_warnings();
        secrets::remove_from(folder.path(), &self.secrets);
        self.interrupted
            .set(self.was_interrupted() || watcher.interrupts > 0);
        let broke_off = || format!("the run in {} broke off", folder.path().display());
        account.with_context(broke_off).map_err(Failure::Broken)
    }
}

/// The plan without what ties it to this machine, so that it runs in any checkout of its project.
pub(crate) fn portable(plan: &Plan) -> Plan {
    if !plan.lab_kind().row().has_interleavings {
        return plan.clone();
    }
    plan.with_virtual_lab(|settings| {
        settings.folder = None;
        settings.ran = None;
        settings
            .environment
            .retain(|name, _| !SEARCH_PATHS.contains(&name.as_str()));
    })
}

/// Why this machine cannot run the virtual lab, in one line, if it cannot.
pub(crate) fn obstacle() -> Option<String> {
    let tried = || -> Result<Ending, Failure> {
        let folder = ScratchFolder::new()?;
        let order = order(&["--version"], folder.path())?;
        Ok(testimony_box::run(supervisor()?, &order, &mut ())?.ending)
    };
    match tried() {
        Ok(Ending::Exited(0)) => None,
        Ok(ending) => Some(format!(
            "this program does not run in virtual time: {ending:?}"
        )),
        Err(Failure::Broken(error) | Failure::Usage { error, .. }) => Some(format!("{error:#}")),
    }
}

/// The box's settings for running this program with the arguments `words`.
fn order(words: &[&str], folder: &Path) -> Result<Order, Failure> {
    let command = [paths::PROGRAM]
        .iter()
        .chain(words)
        .map(|word| (*word).to_owned());
    let mut order = Order::new(command.collect(), folder.to_owned());
    order.program = Some(program::path()?);
    Ok(order)
}

fn supervisor() -> Result<Command, Failure> {
    #[expect(clippy::disallowed_methods, reason = "the supervisor is this program")]
    let mut command = Command::new(program::path()?);
    command.arg(SUPERVISOR);
    Ok(command)
}

/// Reads and removes the failure that the harness left inside the box, and translates its paths to
/// this machine's.
fn take_error_report(folder: &RunFolder) -> Option<StoredFailure> {
    // The warnings in this file have been printed already.
    let _ = fs::remove_file(folder.file(paths::OUTPUT));
    let mut failure = StoredFailure::take(&folder.file(stored::FILE))?;
    failure.why = failure
        .why
        .replace(paths::FOLDER, &folder.path().display().to_string());
    if let Some(broke_off) = &mut failure.broke_off {
        broke_off.folder = Some(folder.path().to_owned());
    }
    Some(failure)
}

/// Converts the way in which the sandbox ended into the summary of a test run.
///
/// A run that ended early is still worth checking if it recorded events. Otherwise it is an error.
fn run_end(
    folder: &RunFolder,
    account: &Account,
    failure: Option<StoredFailure>,
) -> Result<RunEnd, Failure> {
    let has_events =
        fs::metadata(folder.file("history.jsonl")).is_ok_and(|history| history.len() > 0);

    if matches!(account.ending, Ending::Exited(0)) {
        return folder.run_end().map_err(Failure::Broken);
    }
    if has_events && let Some(end) = partial_run_end(&account.ending) {
        return Ok(end);
    }
    let cause = explain_early_end(&account.ending, failure);
    Err(with_differences(cause, account))
}

/// The summary of a run that has failed while its disk is full. The disk is measured, since the box
/// cannot write down why it has failed.
fn end_on_full_disk(folder: &RunFolder) -> Option<RunEnd> {
    let is_full = disk::free(folder.path())? < FREE_BYTES_MIN;
    is_full.then(|| RunEnd {
        shortage: Some("its files cannot be written, because the disk is full".to_owned()),
        ..RunEnd::default()
    })
}

/// The summary of a run that stalled, ran out of time or was interrupted. `None` for any other.
fn partial_run_end(ending: &Ending) -> Option<RunEnd> {
    let mut end = RunEnd::default();
    match ending {
        Ending::Stalled(why) => {
            end.why_broken.push(why.clone());
            end.broke_off = Some(BreakOff::VirtualLab);
        }
        Ending::Overrun { host, thread } => {
            let node = breakpoints::node_on(*host);
            end.why_broken.push(describe_overrun(&node, thread));
            end.broke_off = Some(BreakOff::VirtualLab);
            end.spinning = Some(node);
        }
        Ending::Interrupted => {
            end.why_broken.push(CUT_OFF.to_owned());
            end.summary.interrupted = true;
        }
        _ => return None,
    }
    Some(end)
}

/// Says why a run left nothing to judge. `reported` is what the harness in the sandbox said.
fn explain_early_end(ending: &Ending, reported: Option<StoredFailure>) -> StoredFailure {
    match ending {
        Ending::Stalled(why) => StoredFailure::broken(why.clone()),
        Ending::Overrun { host, thread } => {
            StoredFailure::broken(describe_overrun(&breakpoints::node_on(*host), thread))
        }
        Ending::Interrupted => {
            let mut failure =
                StoredFailure::broken("it was interrupted before its first call".to_owned());
            failure.broke_off.get_or_insert_default().was_interrupted = true;
            failure
        }
        _ => reported.unwrap_or_else(|| {
            StoredFailure::broken(format!("the harness in the virtual lab ended: {ending:?}"))
        }),
    }
}

/// The message for a run whose real time was used up by a busy `thread`.
fn describe_overrun(node: &NodeName, thread: &str) -> String {
    format!(
        "the run has used up its real time, because on {node} {thread} made system calls \
         without a pause. If it is meant to, raise `findings.patience`"
    )
}

fn read_history(folder: &RunFolder) -> Option<Vec<u8>> {
    fs::read(folder.file("history.jsonl")).ok()
}

/// Appends to a failure where the box behaved differently from Linux. That may be the cause, so
/// even a usage error becomes a broken run.
fn with_differences(failure: StoredFailure, account: &Account) -> Failure {
    let mut broken = StoredFailure::broken(failure.why);
    broken.broke_off = failure.broke_off;
    if let Some(hint) = failure.hint {
        broken.why += &format!("\nhint: {hint}");
    }
    for difference in &account.differences {
        broken.why += &format!("\nunlike on Linux, {difference}");
    }
    if !account.unknown_calls.is_empty() {
        let unknown = Vec::from_iter(account.unknown_calls.iter().cloned()).join(", ");
        broken.why += &format!("\nthe virtual lab does not support these system calls: {unknown}");
    }
    broken.into()
}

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
use testimony_engine::plan::virtual_lab::{CodeAddress, Fingerprint};
use testimony_engine::proof::BreakOff;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{NodeName, RunSpec};
use testimony_report::RunOutcome;

use crate::files::disk;
use crate::files::run_folder::project::CARRIED;
use crate::files::run_folder::{RunEnd, RunFolder};
use crate::judge::decided_run::DecidedRun;
use crate::running::secrets;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::{self, StoredFailure};
use crate::shell::{console, program};
use surroundings::{SEARCH_PATHS, Surroundings};
use watcher::Watcher;

/// The hidden subcommands that start the box's supervisor, and the harness inside the box.
const SUPERVISOR: &str = "__box";
const HARNESS: &str = "__boxed";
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
    pub(crate) plan: RunSpec,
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
    pub(crate) fn prepare(plan: &RunSpec, earlier: Option<&RunFolder>) -> Result<Self, Failure> {
        let stored = earlier.and_then(|folder| folder.plan().ok());
        let fingerprint = stored
            .as_ref()
            .and_then(|plan| plan.virtual_lab().ran.clone());
        let (surroundings, settled) = Surroundings::find(plan, earlier, fingerprint.as_ref())?;
        // Compare with the earlier run only if the command-line options have not changed its plan.
        let is_same_plan =
            |stored: RunSpec| stored.without_secrets() == plan.clone().without_secrets();
        let recorded = match fingerprint {
            Some(fingerprint) if stored.is_some_and(is_same_plan) => Some(fingerprint),
            _ => None,
        };
        Ok(VirtualRun {
            recorded,
            plan: settled.with_virtual_lab(|virtual_lab| {
                virtual_lab.ran = None;
                virtual_lab.sample = None;
                virtual_lab.sample_time = None;
            }),
            sample: plan.virtual_lab().sample,
            sample_time: plan.virtual_lab().sample_time,
            surroundings,
            secrets: secrets::look_up(plan)?,
            interrupted: Cell::new(false),
        })
    }

    /// Runs the plan in `folder`, and has `judge` judge it. With `repeats_findings`, a violation is
    /// run again to see whether it is repeatable.
    pub(crate) fn perform(
        &self,
        folder: &RunFolder,
        repeats_findings: bool,
        judge: impl FnOnce(RunEnd) -> Result<DecidedRun, Failure>,
    ) -> Result<DecidedRun, Failure> {
        let account = self.run_in_box(folder, &self.first_order(folder)?, true)?;
        if let Ending::FoundLoop(instruction) = &account.ending {
            // The run is repeatable only if the box knows this waiting loop from the start.
            let informed = self.with_loop(instruction);
            folder.start_over(&informed.plan)?;
            return informed.perform(folder, repeats_findings, judge);
        }

        console::warn_on_error(holds::record(&account, folder));
        let mut fingerprint =
            dependencies::fingerprint(&account, &self.surroundings, &self.secrets);
        if let Some(recorded) = &self.recorded {
            dependencies::tell_comparison(recorded, &fingerprint);
        }
        self.write_plan(folder, &fingerprint);

        let mut failure = take_failure(folder);
        if repeats_findings && !self.was_interrupted() {
            self.add_backtrace(folder, &account);
            if let Some(failure) = &mut failure {
                self.add_backtrace_at_start(folder, failure, &account);
            }
        }

        let run_end = secrets::redact(run_end(folder, &account, failure), &self.secrets)?;
        self.pass_on_carried_model(folder)?;
        let mut decided = judge(run_end)?;

        if decided.outcome() == RunOutcome::Violation && !self.was_interrupted() {
            if repeats_findings {
                fingerprint.repeated = self.repeats(folder, &fingerprint);
            }
            console::warn_on_error(self.carry(&fingerprint, folder));
        }
        decided.complete(self.write_plan(folder, &fingerprint))?;

        if repeats_findings && decided.outcome() == RunOutcome::Violation && !self.was_interrupted()
        {
            self.add_frames_of_hold(&mut decided, &account);
        }
        Ok(decided)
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
        let Some(project) = &self.surroundings.project else {
            return Ok(());
        };
        if !self.surroundings.is_carried || self.plan.model_program().is_none() {
            return Ok(());
        }
        let copy = folder.file(CARRIED);
        model_files::copy_folder(&project.source, &copy)
            .with_context(|| format!("{} cannot be written", copy.display()))
            .map_err(Failure::Broken)
    }

    /// Copies the files of the project that a replay needs into the run's folder: those that the
    /// run has read, and those of its model program.
    fn carry(&self, fingerprint: &Fingerprint, folder: &RunFolder) -> Result<(), Failure> {
        let mut needed = fingerprint.clone();
        if let Some(command) = self.plan.model_program() {
            if self.surroundings.is_carried {
                // `pass_on_carried_model` has already copied all these files into the run's folder.
                return Ok(());
            }
            match model_files::try_model(supervisor()?, command, &self.order(folder)?) {
                Ok(account) => {
                    let read =
                        dependencies::fingerprint(&account, &self.surroundings, &self.secrets);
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

    /// Runs the plan a second time, unless it already matched a recorded run, and returns whether
    /// both runs are identical. `None` if that cannot be told.
    fn repeats(&self, folder: &RunFolder, fingerprint: &Fingerprint) -> Option<bool> {
        if !fingerprint.preempted.is_empty() {
            return None;
        }
        if let Some(recorded) = &self.recorded
            && recorded.digest == fingerprint.digest
        {
            return Some(true);
        }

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
        if is_same != Some(false) {
            console::warn_on_error(disk::remove(second.path()));
        }
        is_same
    }

    fn write_plan(&self, folder: &RunFolder, fingerprint: &Fingerprint) -> RunSpec {
        let plan = self
            .plan
            .clone()
            .without_secrets()
            .with_virtual_lab(|virtual_lab| virtual_lab.ran = Some(fingerprint.clone()));
        console::warn_on_error(folder.replace("plan.toml", plan.to_toml().as_bytes()));
        plan
    }

    /// The box's settings for the run that is recorded. Only that one takes a sample, and looks for
    /// loops.
    fn first_order(&self, folder: &RunFolder) -> Result<Order, Failure> {
        let mut order = self.order(folder)?;
        order.finds_loops = self.plan.behaviours().finds_loops;
        order.sample_time = self.sample_time;
        order.sampling = self.sample.map(|steps| Sampling {
            steps,
            over: self.plan.warm_up + self.plan.time,
        });
        Ok(order)
    }

    /// The box's settings for a run of this plan in `folder`: its seed, interleaving, environment
    /// and visible files.
    fn order(&self, folder: &RunFolder) -> Result<Order, Failure> {
        let virtual_lab = self.plan.virtual_lab();
        let mut order = order(&["--quiet", HARNESS], folder.path())?;
        order.seed = self.plan.seed;
        order.interleaving = virtual_lab.interleaving;

        order.environment = surroundings::fixed_environment();
        order.environment.extend(virtual_lab.environment.clone());
        // Secrets may go into these settings, because they reach the box through a pipe and not a
        // file.
        order.environment.extend(self.secrets.values().clone());

        order.lean = self.plan.behaviours().is_lean;
        order.revision = self.plan.behaviours().revision;
        order.breakpoints = virtual_lab.breakpoints().to_vec();
        order.hit = virtual_lab.hit;
        order.loops.clone_from(&virtual_lab.loops);
        order.has_addresses = self.plan.has_addresses();

        let with_data = [self.plan.node_names(), self.plan.service_names()].concat();
        order.in_memory = with_data
            .into_iter()
            .map(|node| format!("nodes/{node}/data").into())
            .collect();
        order.project.clone_from(&self.surroundings.project);
        order.shown.clone_from(&self.surroundings.shown);

        order.trace = std::env::var_os(TRACE).is_some();
        if program::is_delegate() {
            order.grace = WORKER_GRACE;
        }
        if let Some(patience) = self.plan.keys().findings.patience {
            order.patience = order.patience.max(patience);
        }
        Ok(order)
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
pub(crate) fn portable(plan: &RunSpec) -> RunSpec {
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
        let folder = tempfile::tempdir()?;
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
fn take_failure(folder: &RunFolder) -> Option<StoredFailure> {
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

/// Derives a run's summary from how its sandbox ended. A run that stalled counts as broken, but its
/// history is still judged.
fn run_end(
    folder: &RunFolder,
    account: &Account,
    failure: Option<StoredFailure>,
) -> Result<RunEnd, Failure> {
    let has_events =
        fs::metadata(folder.file("history.jsonl")).is_ok_and(|history| history.len() > 0);

    let why = match &account.ending {
        Ending::Exited(0) => return folder.run_end().map_err(Failure::Broken),
        Ending::Stalled(why) if has_events => {
            return Ok(RunEnd {
                untested_reasons: vec![why.clone()],
                broke_off: Some(BreakOff::VirtualLab),
                ..RunEnd::default()
            });
        }
        Ending::Overrun { host, thread } => {
            let node = NodeName::numbered(host.0.into());
            let why = format!(
                "the run has used up its real time, because on {node} {thread} made system calls \
                 without a pause. If it is meant to, raise `findings.patience`"
            );
            if has_events {
                return Ok(RunEnd {
                    untested_reasons: vec![why],
                    broke_off: Some(BreakOff::VirtualLab),
                    spinning: Some(node),
                    ..RunEnd::default()
                });
            }
            why
        }
        Ending::Interrupted if has_events => {
            let mut end = RunEnd::default();
            end.summary.interrupted = true;
            end.untested_reasons.push(CUT_OFF.to_owned());
            return Ok(end);
        }
        Ending::Interrupted => {
            let mut failure =
                StoredFailure::broken("it was interrupted before its first call".to_owned());
            failure.broke_off.get_or_insert_default().was_interrupted = true;
            return Err(with_differences(failure, account));
        }
        Ending::Stalled(why) => why.clone(),
        ending => match failure {
            Some(failure) => return Err(with_differences(failure, account)),
            None => format!("the harness in the virtual lab ended: {ending:?}"),
        },
    };
    Err(with_differences(StoredFailure::broken(why), account))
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

//! The loop of a run: it passes signals to the conductor and carries out the conductor's commands.

mod ending;
mod held_calls;
mod hold_switch;
mod value_trial;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::run::host::command::Shell;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use testimony_box::inside;
use testimony_engine::finding::printable;
use testimony_engine::journal::Journal;
use testimony_engine::power::refusal_in_words;
use testimony_engine::proof::EndRecord;
use testimony_engine::trigger::StrikeLog;
use testimony_engine::{
    Action, BoxFuture, ClusterStatus, Command, Conductor, FaultKind, Nanos, NodeName, NodeSource,
    NodeStatus, Plan, Role, RunSummary, Signal, Stretch, span,
};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, sleep_until};

use super::injections::Injections;
use super::logs::LogFollower;
use super::node_watch::NodeWatch;
use super::observer::{self, Observer};
use super::options::{BuildLab, BuiltLab, LabOptions};
use super::own_test::context::TestContext;
use super::own_test::programs::TestPrograms;
use super::processes::Processes;
use super::progress::{Progress, Tally};
use crate::lab::death::Death;
use crate::lab::error::LabError;
use crate::lab::events::EventSink;
use crate::lab::verification::Seen;
use crate::lab::{Lab, RunChannels};
use crate::os::clock::Clock;
use crate::os::open_files;
use crate::recording::folder::Folder;
use crate::recording::history::Recording;
use held_calls::HeldCalls;
use hold_switch::HoldSwitch;
use value_trial::ValueTrial;

/// The run warns if the cluster does not serve after this time, since a mistake in the scenario
/// looks like a slow start.
const START_WARNING_DELAY: Duration = Duration::from_secs(15);
/// If no call completes in a run that gets past its warm-up, the lab hints at a cause only if at
/// least this many were made. A shrunk plan may have so few that a sound cluster completes none.
const CALLS_FOR_A_CLUE: u64 = 10;

/// The state of one run in real time.
pub(super) struct RunLoop {
    _guard: DestroyOnDrop,
    _log_reporter: JoinSet<()>,
    clock: Clock,
    conductor: Conductor,
    node_names: Vec<NodeName>,
    /// The nodes, and the services that have a data folder as they do.
    data_folder_owners: Vec<NodeName>,
    folder: Folder,
    options: LabOptions,
    lab: Arc<dyn Lab>,
    /// Runs the commands of the user, if there are any.
    shell: Option<Arc<Shell>>,
    injections: Injections,
    held_calls: Option<HeldCalls>,
    fault_tasks: FuturesUnordered<BoxFuture<'static, FaultReport>>,
    recording: Recording,
    journal: Journal<File>,
    journal_path: PathBuf,
    observer: Observer,
    node_watch: NodeWatch,
    programs: Option<TestPrograms>,
    processes: Processes,
    /// The test write of a padded value. It is taken when it is made.
    value_trial: Option<ValueTrial>,
    signals: mpsc::UnboundedReceiver<Signal>,
    death_receiver: mpsc::UnboundedReceiver<Death>,
    fatal_errors: mpsc::UnboundedReceiver<LabError>,
    deaths: Vec<Death>,
    hold_switch: HoldSwitch,
    tally: Tally,
    next_wake_up: Option<Nanos>,
    ticks: Interval,
}

/// Ends all nodes at once when a run is dropped in the middle, by a panic or by its caller. Tasks
/// that still hold the lab would otherwise keep them for a moment.
struct DestroyOnDrop(Arc<dyn Lab>);

impl Drop for DestroyOnDrop {
    fn drop(&mut self) {
        self.0.destroy();
    }
}

/// An injection or a heal that the lab has finished.
enum FaultReport {
    Injected(u64, Seen),
    Healed(u64, Seen),
}

/// An event that wakes the run loop.
enum LoopEvent {
    Signal(Signal),
    Work(FaultReport),
    Death(Death),
    Break(LabError),
    Tick,
    Interrupt,
}

impl RunLoop {
    /// Sets up a test run: creates its output folder and files, builds the lab (the environment in
    /// which the cluster runs), and starts the cluster's nodes.
    pub(super) async fn start(
        plan: &Plan,
        build_lab: BuildLab,
        mut options: LabOptions,
    ) -> Result<Self, LabError> {
        // If the limit stays too low, `check_resources` notices that.
        let _ = open_files::raise_limit();
        let clock = Clock::start();
        let node_names = plan.node_names();
        let data_folder_owners = names_with_data_folders(plan);
        let folder = Folder::create(&options.folder, &data_folder_owners)?;

        // Build the lab, with channels on which it reports crashed nodes and its own errors. The
        // guard tears it down if a later step fails.
        let (death_sender, death_receiver) = mpsc::unbounded_channel();
        let (error_sender, fatal_errors) = mpsc::unbounded_channel();
        let (sighting_sender, sightings) = mpsc::unbounded_channel();
        let channels = RunChannels {
            clock,
            deaths: death_sender,
            sightings: sighting_sender,
            fatal_errors: error_sender,
        };
        let BuiltLab { lab, shell } =
            build_lab(plan, options.launcher.clone(), &folder, channels).await?;
        let guard = DestroyOnDrop(Arc::clone(&lab));

        // Prepare for the user's own test programs, if there are any. All the user's commands share
        // one shell: the lab's if it has one, or else the one made for these programs.
        let test_context =
            TestContext::from_plan(plan, &lab, &folder, shell.clone(), options.launcher.clone())?;
        let test_shell = test_context.as_ref().map(|test| Arc::clone(&test.shell));
        let shell = shell.or(test_shell);

        // Open the files that record client operations and injected faults.
        let recording = Recording::create(&folder, plan, clock)?;
        let journal_path = folder.file("injections.jsonl");
        let journal = create_fault_journal(&journal_path, &recording, plan)?;

        start_nodes(&*lab, &mut options).await?;

        // The conductor schedules operations and faults. Forward the nodes' events to it only if
        // they can trigger a fault.
        let (signal_sender, signals) = mpsc::unbounded_channel();
        let recorder = Arc::clone(recording.recorder());
        let conductor = Conductor::new(plan);
        let event_sink = EventSink::new(&node_names, signal_sender.clone());
        let event_sink = conductor.wants_events().then_some(event_sink);
        let logs = LogFollower::new(&folder, &node_names);
        let log_reporter = report_events(&*lab, logs, event_sink.as_ref(), plan);

        Ok(RunLoop {
            ticks: polling_timer(),
            _guard: guard,
            _log_reporter: log_reporter,
            clock,
            conductor,
            options,
            programs: test_context.clone().map(TestPrograms::new),
            injections: Injections::new(Arc::clone(&lab), plan.verify_timeout)
                .with_user_faults(test_context),
            held_calls: HeldCalls::from_plan(plan, &lab, event_sink.as_ref()),
            fault_tasks: FuturesUnordered::new(),
            recording,
            journal,
            journal_path,
            observer: Observer::create(&folder, &node_names, &lab)?,
            node_watch: NodeWatch::new(&lab, &folder, plan, sightings),
            processes: Processes::new(Arc::clone(&lab), plan, recorder, signal_sender, event_sink)?,
            value_trial: ValueTrial::of(plan),
            node_names,
            data_folder_owners,
            folder,
            lab,
            shell,
            signals,
            death_receiver,
            fatal_errors,
            deaths: Vec::new(),
            hold_switch: HoldSwitch::default(),
            tally: Tally::default(),
            next_wake_up: None,
        })
    }

    /// Takes in the last findings, before the lab stops the nodes.
    async fn finish_watching(&mut self, now: Nanos) -> Result<(), LabError> {
        let monitor = self.conductor.monitor();
        if let Some(programs) = &mut self.programs {
            programs.abandon(now, monitor).await;
            self.node_watch.assertions.read(now, monitor);
            programs.collect(now, &self.node_watch.assertions, &mut self.conductor);
        }
        self.node_watch.finish(now, &mut self.conductor)
    }

    /// Turns an error into a warning if the user's own test has already found a violation. A failed
    /// assertion stands, even if its program then broke the run off.
    fn ignore_error_after_violation(
        &mut self,
        performed: Result<(), LabError>,
    ) -> Result<(), LabError> {
        let findings = self.conductor.monitor().findings();
        let has_failed = findings
            .iter()
            .any(|finding| finding.kind.is_own() && finding.is_violation());
        performed.or_else(|error| match error {
            // A failed test write of a padded value stays an error: the client program may only
            // have asserted that its values are numbers.
            LabError::Write { .. } | LabError::ValueSize { .. } | LabError::ValueSlow { .. } => {
                Err(error)
            }
            _ if !has_failed => Err(error),
            _ => {
                tracing::warn!("the run broke off after its finding: {error}");
                Ok(())
            }
        })
    }

    /// Forms the cluster, waits until it serves, runs the conductor, and then the final steps.
    async fn run_phases(&mut self) -> Result<(), LabError> {
        let lab = Arc::clone(&self.lab);
        let Some((target, cluster)) = lab.target() else {
            self.await_service().await?;
            self.conduct().await?;
            return self.examine().await;
        };
        self.await_setup_step(target.form(cluster), LabError::Form)
            .await?;
        self.await_service().await?;
        self.await_setup_step(lab.set_up(), LabError::SetUp).await?;
        self.try_padding().await?;
        self.conduct().await?;
        self.examine().await?;
        tokio::select! {
            biased;
            vouched = target.vouch() => vouched.map_err(LabError::Client),
            // After a second interrupt, do not wait for the client program's final answer.
            () = async {}, if !self.conductor.summary().finished => Ok(()),
        }
    }

    /// Waits for a step before the first call. A node's death is a better reason than the timeout
    /// of a command that needs the node.
    async fn await_setup_step<T>(
        &mut self,
        step: BoxFuture<'_, Result<T, String>>,
        failed: fn(String) -> LabError,
    ) -> Result<T, LabError> {
        tokio::select! {
            biased;
            Some(death) = self.death_receiver.recv() => Err(LabError::DiedAtStart(Box::new(death))),
            Some(error) = self.fatal_errors.recv() => Err(error),
            done = step => done.map_err(failed),
            Some(()) = self.options.interrupts.recv() => Err(LabError::Interrupted),
        }
    }

    /// Runs the main loop: passes events to the conductor and executes its commands, until it
    /// finishes.
    async fn conduct(&mut self) -> Result<(), LabError> {
        // Forget the set-up's failures to start a program, which may not have been ready yet.
        if let Some(shell) = &self.shell {
            shell.take_unstarted();
        }
        self.node_watch.begin(&mut self.conductor);
        if let Some(programs) = &mut self.programs {
            programs.start_workload(self.clock.now());
        }

        let mut commands = self.signal(Signal::Started);
        loop {
            for command in commands {
                if command == Command::Finish {
                    return Ok(());
                }
                self.carry_out(command);
            }
            let event = self.next_event().await;
            commands = self.handle_event(event)?;
        }
    }

    /// Passes an event to the conductor, and returns the commands with which it responds.
    fn handle_event(&mut self, event: LoopEvent) -> Result<Vec<Command>, LabError> {
        match event {
            LoopEvent::Signal(signal) => Ok(self.signal(signal)),
            LoopEvent::Work(work) => self.finish_fault_work(work),
            LoopEvent::Tick => {
                let status = self.poll()?;
                Ok(self.signal(Signal::Status(status)))
            }
            LoopEvent::Interrupt => Ok(self.signal(Signal::Interrupted)),
            LoopEvent::Death(death) => {
                self.record_death(death);
                Ok(Vec::new())
            }
            LoopEvent::Break(error) => Err(error),
        }
    }

    fn record_death(&mut self, death: Death) {
        let now = self.clock.now();
        let is_explained = self.node_watch.died(now, &mut self.conductor, &death);
        self.journal.exited(now, &death.node, is_explained);
        if is_explained {
            return;
        }
        if self.lab.investigates(&death.node) {
            self.conductor.end_faults();
        }
        self.deaths.push(death);
    }

    /// Waits until the cluster is ready: every node answers, and one leads if the system has a
    /// leader. Fails if a node dies or the start deadline passes.
    async fn await_service(&mut self) -> Result<(), LabError> {
        let deadline = Instant::now() + self.options.start_deadline;
        let warn_at = Instant::now() + START_WARNING_DELAY;
        let mut may_warn = warn_at < deadline;

        loop {
            self.await_tick_during_start().await?;
            let status = self.poll()?;
            if self.serves(&status) {
                let startup_time = self.clock.now().into();
                self.derive_time_limits(startup_time);
                return Ok(());
            }

            // A mistake in the scenario looks like a slow start, so warn once before the deadline.
            if may_warn && (Instant::now() > warn_at || has_wrong_port(&*self.lab, &status)) {
                may_warn = false;
                self.warn_of_slow_start(&status);
            }
            if Instant::now() > deadline {
                return Err(self.start_timeout_error(&status));
            }
        }
    }

    /// Waits until it is time to poll the starting cluster. Fails if the run cannot go on.
    async fn await_tick_during_start(&mut self) -> Result<(), LabError> {
        loop {
            match self.next_event().await {
                LoopEvent::Tick => return Ok(()),
                LoopEvent::Signal(_) | LoopEvent::Work(_) => {}
                LoopEvent::Death(death) => return Err(LabError::DiedAtStart(Box::new(death))),
                LoopEvent::Break(error) => return Err(error),
                LoopEvent::Interrupt => return Err(LabError::Interrupted),
            }
        }
    }

    /// Tells the user that the cluster is not ready yet, and how long it may take.
    fn warn_of_slow_start(&self, status: &ClusterStatus) {
        let seen = self.describe_start(status);
        let limit = span::format(self.options.start_deadline);
        tracing::warn!("the cluster does not serve yet ({seen}); it gets {limit}");
    }

    /// What the nodes of a cluster that is not ready show, with the lab's hints at a cause.
    fn describe_start(&self, status: &ClusterStatus) -> String {
        let seen = describe_status(&*self.lab, status);
        let is_silent = |node: &NodeStatus| !node.alive && node.trouble.is_none();
        let mut clauses = vec![seen.as_str()];
        if status.nodes.values().all(is_silent) {
            clauses.extend(self.lab.clue_to_silence());
        }
        clauses.extend(self.lab.clue());
        clauses.join("; ")
    }

    /// The error for a cluster that was not ready in time.
    fn start_timeout_error(&self, status: &ClusterStatus) -> LabError {
        let nodes = self.folder.nodes();
        LabError::NotServing {
            waited: self.options.start_deadline,
            seen: self.describe_start(status),
            nodes,
        }
    }

    /// Derives the limits of the run from the time that the cluster took to serve.
    fn derive_time_limits(&mut self, first_start: Duration) {
        self.conductor = self.conductor.clone().in_real_time(first_start);
        if let Some(stretch) = self.conductor.stretch() {
            self.injections.timeout = stretch.verify_timeout;
        }
    }

    fn serves(&self, status: &ClusterStatus) -> bool {
        if self.lab.is_leaderless() {
            let answers = |name| status.nodes.get(name).is_some_and(|node| node.alive);
            return self.node_names.iter().all(answers);
        }
        one_leads(status)
    }

    async fn next_event(&mut self) -> LoopEvent {
        let wake = self.next_wake_up.map(|point| self.clock.instant(point));
        tokio::select! {
            Some(signal) = self.signals.recv() => LoopEvent::Signal(signal),
            Some(work) = self.fault_tasks.next() => LoopEvent::Work(work),
            Some(death) = self.death_receiver.recv() => LoopEvent::Death(death),
            Some(error) = self.fatal_errors.recv() => LoopEvent::Break(error),
            Some(()) = self.options.interrupts.recv() => LoopEvent::Interrupt,
            () = wait_until(wake) => {
                self.next_wake_up = None;
                LoopEvent::Signal(Signal::Woke)
            }
            _ = self.ticks.tick() => LoopEvent::Tick,
        }
    }

    fn signal(&mut self, signal: Signal) -> Vec<Command> {
        if let Signal::Replied { ending, .. } = &signal {
            self.tally.count(ending);
        }
        if let Some(held) = &mut self.held_calls {
            held.note(&signal);
        }
        let commands = self.conductor.step(self.clock.now(), signal);
        if let Some(held) = &mut self.held_calls {
            held.follow(&self.conductor);
        }
        self.hold_switch.follow(self.conductor.phase());
        commands
    }

    /// Breaks the run off once the lab cannot make connections, before the nodes look stalled.
    fn check_resources(&self) -> Result<(), LabError> {
        if inside::is_inside() {
            return Ok(());
        }
        match self.lab.shortage() {
            Some(error) => Err(LabError::Shortage(error)),
            None => open_files::check_room().map_err(LabError::Shortage),
        }
    }

    fn observe(&mut self, now: Nanos) -> Result<ClusterStatus, LabError> {
        self.check_resources()?;
        let status = self.observer.sample(now)?;
        let answers = self.observer.new_answers();
        self.conductor.note_saving_nodes(self.lab.saving_nodes());
        self.node_watch.awaited_program_pid = self
            .programs
            .as_ref()
            .and_then(TestPrograms::awaited_process);
        self.node_watch.poll(now, &mut self.conductor, &answers)?;
        let answers = answers
            .into_iter()
            .map(|answer| (answer.node, answer.status));
        let written = self.journal.answered(now, &Vec::from_iter(answers));
        written.map_err(LabError::write(&self.journal_path))?;
        if let Some(programs) = &mut self.programs {
            programs.poll(now, &status, &mut self.conductor);
        }
        Ok(status)
    }

    fn poll(&mut self) -> Result<ClusterStatus, LabError> {
        let now = self.clock.now();
        let status = self.observe(now)?;
        let phase = self.conductor.phase();
        let faults = self.journal.active().collect();
        (self.options.progress)(&Progress {
            leaderless: self.lab.is_leaderless(),
            ..self.tally.progress(now, phase, &status, faults)
        });
        Ok(status)
    }

    fn carry_out(&mut self, command: Command) {
        match command {
            Command::Invoke {
                process,
                node,
                call,
            } => self.processes.invoke(process, node, call),
            Command::Retire { process } => self.processes.retire(process),
            Command::WakeAt(point) => self.next_wake_up = Some(point),
            Command::Inject {
                injection,
                kind,
                action,
            } => self.inject(injection, kind, action),
            Command::Heal { injection } => self.heal(injection),
            Command::Finish => {}
        }
    }

    fn inject(&mut self, injection: u64, kind: FaultKind, action: Action) {
        tracing::info!(injection, %kind, %action, "injecting");
        self.journal
            .requested(injection, kind, action.clone(), self.clock.now());

        let mut restarted = Vec::new();
        if kind.is_among(&self.conductor.monitor().rules().needs_restart) && !action.restarts() {
            // A fault of a service hits every node, since each may have been using it.
            let touched = action.touched();
            let hits_no_node = self.node_names.iter().all(|node| !touched.contains(node));
            restarted.clone_from(&self.node_names);
            restarted.retain(|node| hits_no_node || touched.contains(node));
        }

        let injections = self.injections.clone();
        self.fault_tasks.push(Box::pin(async move {
            let seen = injections
                .inject_restarting(injection, &action, restarted)
                .await;
            FaultReport::Injected(injection, seen)
        }));
    }

    fn heal(&mut self, injection: u64) {
        tracing::info!(injection, "healing");
        let injections = self.injections.clone();
        let work = async move { FaultReport::Healed(injection, injections.heal(injection).await) };
        self.fault_tasks.push(Box::pin(work));
    }

    /// Records a finished injection or heal, and reports it to the conductor.
    fn finish_fault_work(&mut self, work: FaultReport) -> Result<Vec<Command>, LabError> {
        // An exit that a fault has provoked has to reach the monitor while that fault lasts.
        self.node_watch
            .collect_sightings(self.clock.now(), &mut self.conductor);

        let signal = match work {
            FaultReport::Injected(injection, seen) => {
                // ZooKeeper, for one, refuses a client that has seen more than the server has.
                let mut in_effect = self.conductor.in_effect();
                if in_effect.any(|(.., action)| matches!(action, Action::Wipe { .. })) {
                    self.processes.renew_clients();
                }
                let written = self.journal.injected(injection, &seen);
                written.map_err(LabError::write(&self.journal_path))?;
                match seen {
                    Ok(_) => Signal::Injected { injection },
                    Err(reason) => Signal::InjectFailed { injection, reason },
                }
            }
            FaultReport::Healed(injection, seen) => {
                if let Some(idle) = self.injections.take_idleness(injection)
                    && self.conductor.note_idle_fault(injection, idle)
                {
                    self.journal.was_idle(injection);
                }
                let written = self.journal.healed(injection, &seen);
                written.map_err(LabError::write(&self.journal_path))?;
                match seen {
                    Ok(_) => Signal::Healed { injection },
                    Err(reason) => Signal::HealFailed { injection, reason },
                }
            }
        };
        Ok(self.signal(signal))
    }
}

/// Creates the file at `path` that records each injected fault.
fn create_fault_journal(
    path: &Path,
    recording: &Recording,
    plan: &Plan,
) -> Result<Journal<File>, LabError> {
    let file = File::create(path).map_err(LabError::write(path))?;
    Ok(Journal::new(file, Arc::clone(recording.recorder())).following_exits(plan))
}

/// Starts the nodes. An interrupt ends this, because a command that prepares a node may never end.
async fn start_nodes(lab: &dyn Lab, options: &mut LabOptions) -> Result<(), LabError> {
    tokio::select! {
        started = lab.start() => started,
        Some(()) = options.interrupts.recv() => Err(LabError::Interrupted),
    }
}

/// The timer for polling the cluster. It does not catch up on missed ticks.
fn polling_timer() -> Interval {
    let mut ticks = interval(observer::INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// A client program often dies because its node did, so its error names the nodes' exits first.
fn with_deaths(error: LabError, deaths: &[Death]) -> LabError {
    let LabError::Client(why) = error else {
        return error;
    };
    let mut sentences = Death::in_sentences(deaths);
    sentences.push(why);
    LabError::Client(sentences.join("\n"))
}

/// Names the system calls that the lab has refused, if they can be the cause of the error.
fn with_refused_calls(error: LabError, calls: Vec<String>) -> LabError {
    // The history of a failed client program is distrusted, which depends on the variant.
    match error {
        _ if calls.is_empty() => error,
        LabError::Write { .. } | LabError::Shortage(_) | LabError::Interrupted => error,
        LabError::Client(why) => LabError::Client(format!("{why}\n{}", refusal_in_words(&calls))),
        failure => LabError::RefusedCalls {
            calls,
            failure: Box::new(failure),
        },
    }
}

fn record_ending(folder: &Folder, ending: &EndRecord) -> Result<(), LabError> {
    let path = folder.file(EndRecord::FILE);
    let written = std::fs::write(&path, ending.to_json());
    if written.is_err() {
        // A torn file would keep every command from reading the run.
        let _ = std::fs::remove_file(&path);
    }
    written.map_err(LabError::write(&path))
}

/// Has the lab and the logs report the nodes' events, if triggers wait for any.
fn report_events(
    lab: &dyn Lab,
    logs: LogFollower,
    sink: Option<&EventSink>,
    plan: &Plan,
) -> JoinSet<()> {
    let mut reporter = JoinSet::new();
    if let Some(sink) = sink {
        lab.report_events(sink);
        reporter.spawn(logs.report_to(sink.clone(), plan.clone()));
    }
    reporter
}

fn record_conductor_logs(folder: &Folder, conductor: &Conductor) -> Result<(), LabError> {
    if let Some(strikes) = conductor.strike_log() {
        let path = folder.file(StrikeLog::FILE);
        std::fs::write(&path, strikes.to_json()).map_err(LabError::write(&path))?;
    }
    let Some(stretch) = conductor.stretch() else {
        return Ok(());
    };
    let path = folder.file(Stretch::FILE);
    let text = serde_json::to_string_pretty(&stretch).expect("durations are words") + "\n";
    std::fs::write(&path, text).map_err(LabError::write(&path))
}

async fn wait_until(time: Option<Instant>) {
    match time {
        Some(time) => sleep_until(time).await,
        None => std::future::pending().await,
    }
}

/// Every node answers, and one of them leads the others.
fn one_leads(status: &ClusterStatus) -> bool {
    let leader = status.leader();
    let follows = |(name, node): (&NodeName, &NodeStatus)| {
        node.alive && (Some(name) == leader || node.role != Some(Role::Leader))
    };
    leader.is_some() && status.nodes.iter().all(follows)
}

/// Whether every node listens on other ports only. A server may still open the right one later.
fn has_wrong_port(lab: &dyn Lab, status: &ClusterStatus) -> bool {
    !status.nodes.is_empty() && status.nodes.keys().all(|node| lab.has_wrong_port(node))
}

/// Describes the nodes' status for an error message.
fn describe_status(lab: &dyn Lab, status: &ClusterStatus) -> String {
    let describe = |(name, node): (&NodeName, &NodeStatus)| match node.role {
        _ if !node.alive => {
            let trouble = node.trouble.as_deref();
            format!("{name} {}", trouble.unwrap_or("does not answer"))
        }
        Some(role) => {
            let term = node.term.map(|term| format!(" in term {term}"));
            format!("{name} is {role:?}{}", term.unwrap_or_default())
        }
        None => format!("{name} answers"),
    };
    let nodes: Vec<String> = status.nodes.iter().map(describe).collect();
    let leaderless = status.leader().is_none() && status.nodes.values().all(|node| node.alive);
    let hint = if leaderless {
        "; no node reports that it leads: for a system of your own, check [system.leader], whose \
         `leads` has to be exactly what the leader answers"
    } else if has_wrong_port(lab, status) {
        "; if clients are to call such a port, correct `port`"
    } else {
        ""
    };
    printable(&nodes.join(", ")) + hint
}

/// Lists the nodes, and the services if the lab starts them itself.
fn names_with_data_folders(plan: &Plan) -> Vec<NodeName> {
    let mut names = plan.node_names();
    if plan.lab_kind().row().nodes == NodeSource::Started {
        names.extend(plan.service_names());
    }
    names
}

/// Waits for `work`, unless the user interrupts the run first.
async fn until_interrupt(work: impl Future<Output = ()>, options: &mut LabOptions) {
    tokio::select! {
        () = work => {}
        Some(()) = options.interrupts.recv() => {}
    }
}

/// Heals the faults that would outlive the run, and stops the nodes. Returns warnings for the user,
/// with the lab's hint at a cause if no call has completed.
async fn stop_lab(lab: &dyn Lab, injections: Injections, summary: &RunSummary) -> Vec<String> {
    // The lab's hint may depend on the running nodes.
    let clue = lab.clue();
    let mut remarks = injections.finish().await;
    remarks.extend(lab.stop().await);
    let has_tried = summary.invoked() >= CALLS_FOR_A_CLUE || !summary.reached_faults;
    let completed_nothing = summary.completed() == 0 && summary.invoked() > 0 && has_tried;
    if completed_nothing && !summary.interrupted {
        remarks.extend(clue.map(str::to_owned));
    }
    remarks
}

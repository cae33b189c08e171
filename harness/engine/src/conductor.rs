//! The state machine that carries a plan out: it takes signals and returns commands.
//!
//! ```text
//!              Signal (what happened, and when)
//!   lab  ───────────────────────────────────────────►  Conductor
//!        ◄───────────────────────────────────────────  phases, processes, injections
//!              Command (call, break, heal, wake me)
//! ```
//!
//! The phases: *starting* until the cluster serves; *warm-up*, clients only; *faults*; *healing*,
//! in which everything is undone and then every node has to lead to a completed operation; *final
//! reads* of every key; *done*. Every wait has a deadline, and the next one is always announced
//! with [`Command::WakeAt`], so a lab that does nothing but answer cannot make a run hang.

mod calls;
mod final_reads;
mod injections;
mod monitoring;
mod pace;
mod processes;
mod quiet;
mod real_time;
mod recovery;
pub mod signal;
mod tally;
mod warm_up;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use testimony_core::{Call, Ending, Value};

use crate::chance::Chance;
use crate::cluster::node::{NodeName, ProcessId};
use crate::cluster::status::ClusterStatus;
use crate::fault::FaultKind;
use crate::fault::action::Action;
use crate::fault::idleness::Idleness;
use crate::finding::{Monitor, TakeAway};
use crate::plan::{CALL_GRACE, Plan, Tempo};
use crate::recording::summary::RunSummary;
use crate::trigger::StrikeLog;
use crate::units::nanos::Nanos;
use crate::workload::{CallSource, Workload};
use calls::Calls;
use final_reads::FinalReads;
use final_reads::limits::ReadingTimes;
use final_reads::readers::PastReads;
use injections::Injections;
use pace::Pace;
use pace::focus::{Focus, FocusEvent};
use processes::{Caller, OpenCall, Processes, Purpose};
use real_time::RealTime;
use recovery::load::LoadLimit;
use recovery::majorities::Majorities;
use signal::{Command, Phase, Signal};

/// The delay before retrying work that is due but blocked, for example because all clients are
/// busy.
const WAKE_MIN: Duration = Duration::from_millis(1);

/// Carries one plan out, once.
#[derive(Clone, Debug)]
pub struct Conductor {
    plan: Plan,
    nodes: Vec<NodeName>,
    phase: Phase,
    /// The time of the latest signal.
    now: Nanos,
    started_at: Nanos,
    /// The deadline of the current phase, or of its current step if the phase has two.
    deadline: Nanos,
    /// The planned length of the warm-up. It is set only while the run waits for its first
    /// completed operation.
    planned_warm_up: Option<Duration>,
    workload: Workload,
    processes: Processes,
    pace: Pace,
    focus: Option<Focus>,
    load: LoadLimit,
    /// `sim.patience`, if the plan has one.
    patience: Option<Duration>,
    /// The calls that the plan lists. `None` if the workload draws them at random.
    calls: Option<Calls>,
    /// Whether a program of the user's makes all calls, so that the conductor makes none.
    has_program: bool,
    injections: Injections,
    status: Option<ClusterStatus>,
    /// The last leader, and its term.
    leader: Option<(NodeName, Option<u64>)>,
    /// When the last heal was over.
    healed_at: Option<Nanos>,
    /// How long after the last heal every node had served.
    recovered_after: Option<Duration>,
    /// How the run leaves a bare majority, if it does.
    take_away: Option<TakeAway>,
    /// The control or the check of the bare majorities, while one is under way.
    majorities: Option<Majorities>,
    /// The sets of followers without which the cluster has served before the faults.
    served_without: BTreeSet<BTreeSet<NodeName>>,
    /// `recovered_after` as it was before the check of the bare majorities, once that has begun.
    first_recovery: Option<Duration>,
    /// When each node first served after a fault began or ended.
    settled_at: BTreeMap<NodeName, Nanos>,
    /// The calls that no fault has disturbed, by the name of their function.
    calm_calls: BTreeMap<String, monitoring::calm_calls::CalmCallsOfFunction>,
    /// The nodes through which an update has completed since the last heal. A read counts if the
    /// workload has no updates.
    served_nodes: BTreeSet<NodeName>,
    /// When each node got its first update after the last heal, or its first call that failed.
    first_request_at: BTreeMap<NodeName, Nanos>,
    /// The outcomes of the workload's reads, which can add final reads.
    past_reads: PastReads,
    /// The final reads, once the workload's last calls have ended.
    final_reads: Option<FinalReads>,
    /// The keys that were written only to make a node fall behind.
    written_once: Vec<Value>,
    reading: ReadingTimes,
    /// The time of the pending [`Command::WakeAt`], if there is one.
    next_wake_up: Option<Nanos>,
    interruptions: u32,
    /// Whether the faults are to end at the next step, whatever the schedule says.
    ends_faults: bool,
    /// The planned time from which clients only read. `is_quiet` says whether it has come.
    updates_until: Option<Duration>,
    is_quiet: bool,
    /// The rules for prolonging faults until the cluster has reacted. Only a run in real time uses
    /// them.
    tempo: Option<Tempo>,
    real_time: Option<RealTime>,
    monitor: Monitor,
    summary: RunSummary,
}

impl Conductor {
    /// Creates the state machine that drives the run of a plan: it makes client calls, injects
    /// faults, heals them, and finally reads all data. The run begins with [`Signal::Started`].
    pub fn new(given: &Plan) -> Self {
        // The monitor may require more time for recovery, so it comes with an adjusted plan.
        let (plan, monitor) = &monitoring::prepare(given);
        let settings = &given.keys;

        Conductor {
            // What to run.
            plan: plan.clone(),
            nodes: plan.node_names(),

            // How far the run has come.
            phase: Phase::Starting,
            now: Nanos::ZERO,
            started_at: Nanos::ZERO,
            deadline: Nanos::ZERO,
            planned_warm_up: None,
            next_wake_up: None,
            interruptions: 0,
            real_time: None,

            // Which calls the clients make.
            workload: given.generator(),
            has_program: given.workload_program().is_some(),
            processes: Processes::new(given),
            calls: Calls::new(given), // Is `None` unless the plan lists the calls.
            updates_until: settings.updates_until,
            is_quiet: false, // From `updates_until` on, the clients only read.

            // How fast they make them.
            pace: Pace::new(plan),    // Spaces out the bursts of calls.
            focus: Focus::new(given), // Slows down between faults.
            load: LoadLimit::new(given),
            patience: settings.sim.patience,

            // The faults.
            injections: Injections::new(given),
            tempo: settings.tempo.clone(), // Prolongs a fault until the cluster reacts.
            ends_faults: false,            // Ends the faults ahead of schedule once it is set.

            // What is known of the cluster and its recovery.
            status: None,
            leader: None,
            healed_at: None,
            recovered_after: None,
            settled_at: BTreeMap::new(),
            calm_calls: BTreeMap::new(),
            served_nodes: BTreeSet::new(),
            first_request_at: BTreeMap::new(),

            // Whether each node counts towards a majority.
            take_away: given.take_away(),
            majorities: None,
            served_without: BTreeSet::new(),
            first_recovery: None,

            // The final reads and the results.
            past_reads: PastReads::default(),
            final_reads: None,
            written_once: Vec::new(),
            reading: ReadingTimes::default(),
            monitor: monitor.clone(),
            summary: tally::blank(given),
        }
    }

    /// Has the clients call the operations of a Rust test in place of the plan's.
    pub fn draw_calls_from(&mut self, source: CallSource) {
        self.workload = Workload::supplied(self.plan.seed, &self.plan.workload, source);
        self.summary.mix = source.mix();
    }

    /// Handles `signal`, and returns the commands for the lab. A time before the last one counts as
    /// the last one. After [`Command::Finish`] nothing is asked for any more.
    pub fn step(&mut self, now: Nanos, signal: Signal) -> Vec<Command> {
        // The time in which a backlog grows does not count towards the time of faults.
        if self.phase == Phase::Faults && self.injections.backlog().is_some() {
            self.deadline = self.deadline + now.since(self.now);
        }
        self.now = self.now.max(now);
        self.next_wake_up = self.next_wake_up.filter(|armed| *armed > self.now);
        if self.phase == Phase::Done {
            return Vec::new();
        }
        // A cluster has thousands of events in a second, and few of them change anything.
        if let Signal::Observed { node, event } = &signal
            && !self.injections.observe(self.now, *node, event)
        {
            return Vec::new();
        }
        self.keep_time();
        self.monitor_signal(&signal);
        let mut commands = self.handle_signal(signal);
        self.follow_excuses();
        self.advance(&mut commands);
        self.monitor.observations().failover = self.injections.failover();
        self.monitor_commands(&commands);
        commands.extend(self.arm());
        commands
    }

    /// Ends the time of faults at the next step. The run then heals and reads as usual.
    pub fn end_faults(&mut self) {
        if self.phase == Phase::Faults {
            self.ends_faults = true;
        }
    }

    /// Says whether a connected majority has yet to serve or to catch up under the present faults.
    /// While it has, a trigger with `holds` keeps them.
    pub fn await_majority(&mut self, is_awaited: bool) {
        self.injections.hold.is_awaited = is_awaited;
    }

    /// Says which nodes have synced or written a data file since the cluster first served. The
    /// faults of disks go to those.
    pub fn note_saving_nodes(&mut self, nodes: BTreeSet<NodeName>) {
        self.injections.note_saving_nodes(nodes);
    }

    /// The present phase of the run.
    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// When the present phase is over at the latest, as far as that is known.
    pub fn deadline(&self) -> Option<Nanos> {
        (!matches!(self.phase, Phase::Starting | Phase::Done)).then_some(self.deadline)
    }

    /// The leader that the last status told.
    pub fn leader(&self) -> Option<&NodeName> {
        self.status.as_ref()?.leader()
    }

    /// The injections that were asked for and are not known to be undone.
    pub fn in_effect(&self) -> impl Iterator<Item = (u64, FaultKind, &Action)> {
        self.injections.in_effect()
    }

    /// Whether the plan has triggers that may still strike, so that [`Signal::Observed`] is of use.
    pub fn wants_events(&self) -> bool {
        self.injections.wants_events()
    }

    /// Whether the lab has to keep holding a call that it has
    /// [reported](crate::trigger::NodeEvent::Before). Any step may end that.
    pub fn holds_call(&self, node: usize, id: u64) -> bool {
        self.injections.holds_call(node, id)
    }

    /// The log of the plan's triggers; `None` if it has none.
    pub fn strike_log(&self) -> Option<StrikeLog> {
        self.injections.strike_log()
    }

    /// Operations that were answered so far.
    pub fn completed(&self) -> u64 {
        self.summary.completed()
    }

    /// Recounts `answered` dequeues as completed. They were reported as unknown before their
    /// answers came.
    pub fn count_late_dequeues(&mut self, answered: u64) {
        if answered > 0 {
            let counts = self
                .summary
                .counts_of(&testimony_core::Function::Dequeue, None);
            counts.unknown = counts.unknown.saturating_sub(answered);
            counts.completed += answered;
        }
    }

    /// Notes that a fault has hit nothing, just before its [`Signal::Healed`]. Returns whether
    /// that takes it out of the verified faults.
    pub fn note_idle_fault(&mut self, injection: u64, idle: Idleness) -> bool {
        self.injections.was_idle(injection, idle)
    }

    /// The summary of the run so far.
    pub fn summary(&self) -> RunSummary {
        let mut summary = self.summary.clone();
        summary.injections.clone_from(self.injections.counts());
        summary.troubles = self.injections.troubles().to_vec();
        summary.injections_cut_off = self.injections.cut_off();
        let reads = self.final_reads.clone().unwrap_or_default();
        summary.final_reads = reads.counts(self.keys_to_read(), |key| self.must_be_read(key));
        summary
    }

    /// Updates the run's state for one signal from the lab, and returns the commands that follow
    /// directly from it.
    fn handle_signal(&mut self, signal: Signal) -> Vec<Command> {
        match signal {
            Signal::Started => self.start(),
            Signal::Woke => self.clear_expired_timer(),
            Signal::Replied {
                process,
                call,
                ending,
                is_misread,
            } => {
                if is_misread {
                    tally::misread(&mut self.summary, &call, &ending);
                }
                return self.replied(process, &ending).into_iter().collect();
            }
            // A retry shows as a second effect only if a read has seen the first.
            Signal::CallHit => {
                for update in self.processes.note_hit() {
                    self.workload.read_back(&update, self.now);
                }
            }
            Signal::Injected { injection } => self.on_fault_injected(injection),
            Signal::InjectFailed { injection, reason } => {
                return self.injections.inject_failed(injection, &reason, self.now);
            }
            Signal::Healed { injection } => self.on_fault_healed(injection),
            Signal::HealFailed { injection, reason } => {
                self.injections.heal_failed(injection, &reason, self.now);
            }
            Signal::Status(status) => self.note_status(status),
            Signal::Observed { .. } => {}
            Signal::Interrupted => return self.interrupted(),
            Signal::Step { act, kind, places } => return self.take_step(act, kind, &places),
        }
        Vec::new()
    }

    /// Forgets the requested wake-up if it is due. A timer may round down, so one that is slightly
    /// early counts too.
    fn clear_expired_timer(&mut self) {
        self.next_wake_up = self
            .next_wake_up
            .filter(|armed| *armed > self.now + WAKE_MIN);
    }

    /// Notes that a fault has taken effect, and has the clients read recent updates back.
    fn on_fault_injected(&mut self, injection: u64) {
        let was_awaited = self.injections.injected(injection, self.now);
        if was_awaited {
            self.focus_on(FocusEvent::Fault);
            self.look_back();
        }
    }

    /// Notes that a fault was undone, and has the clients read recent updates back.
    fn on_fault_healed(&mut self, injection: u64) {
        let was_awaited = self.injections.healed(injection);
        if was_awaited {
            self.follow_failed_writes(injection);
            self.focus_on(FocusEvent::Heal);
            self.look_back();
        }
    }

    /// Has the clients read recent updates back. In rounds, the steps say when they read.
    fn look_back(&mut self) {
        if !self.is_in_rounds() {
            self.workload.look_back(self.now);
        }
    }

    fn start(&mut self) {
        if self.phase == Phase::Starting {
            self.phase = Phase::WarmUp;
            self.started_at = self.now;
            self.deadline = self.now + self.plan.warm_up;
            self.focus_on(FocusEvent::Start);
        }
    }

    fn note_status(&mut self, status: ClusterStatus) {
        let term = |name| status.nodes.get(name).and_then(|node| node.term);
        let leader = status.leader().map(|name| (name.clone(), term(name)));
        if leader.is_some() {
            self.injections.leader_seen();
        }
        if leader.is_some() && leader != self.leader {
            if self.leader.is_some() {
                self.summary.leader_changes += 1;
                self.focus_on(FocusEvent::Election);
                self.look_back();
            }
            self.leader = leader;
        }
        self.injections.observe_status(self.now, &status);
        self.note_present(&status);
        self.status = Some(status);
    }

    fn interrupted(&mut self) -> Vec<Command> {
        self.interruptions += 1;
        self.summary.interrupted = true;
        match self.phase {
            // The control first brings its nodes back, and the warm-up then ends the run.
            Phase::WarmUp if self.majorities.is_some() && self.interruptions < 2 => Vec::new(),
            Phase::WarmUp | Phase::Faults => self.heal(),
            Phase::Healing | Phase::FinalReads if self.interruptions < 2 => Vec::new(),
            Phase::Starting | Phase::Healing | Phase::FinalReads => {
                self.injections.abandon("the run was interrupted twice");
                self.finish()
            }
            Phase::Done => Vec::new(),
        }
    }

    /// Handles the outcome of a client's request to the cluster. Returns a command to replace the
    /// client process if the outcome is unknown, as after a timeout.
    fn replied(&mut self, process: ProcessId, outcome: &Ending) -> Option<Command> {
        let request = self.processes.end(process)?;
        self.record_call_statistics(process, &request, outcome);

        // Not every success shows that its node serves: a cluster that has lost its quorum may
        // still answer reads.
        let has_served = matches!(outcome, Ending::Ok(_)) && self.shows_service(&request.call);
        if has_served {
            self.record_served_call(&request.call, outcome);
        }
        self.pass_outcome_to_issuer(process, &request, outcome);
        if let Some(majorities) = &mut self.majorities {
            majorities.note_call(&request, outcome, has_served);
        }

        // Only a call that began after the last heal shows that the node has recovered.
        let began_after_heal = self.healed_at.is_some_and(|at| request.invoked_at >= at);
        if has_served && began_after_heal {
            self.served_nodes.insert(request.node);
        }

        // A call whose outcome is unknown may still take effect, so its process makes no other.
        if matches!(outcome, Ending::Info(_)) {
            self.processes.retire(process);
            self.summary.processes_retired += 1;
            return Some(Command::Retire { process });
        }
        None
    }

    /// Reports a finished call to the summary, the monitor and the control of the call rate.
    fn record_call_statistics(&mut self, process: ProcessId, request: &OpenCall, outcome: &Ending) {
        tally::ended(&mut self.summary, &request.call, outcome);
        // A silent stream gives an empty answer, which says nothing about its node.
        if request.purpose == Purpose::Subscription {
            return;
        }
        self.monitor_call(process, request, outcome);
        if matches!(outcome, Ending::Ok(_)) && self.phase == Phase::Faults {
            self.summary.completed_during_faults += 1;
        }
    }

    /// Tells the triggers and the plan's list of calls that the cluster has served `call`.
    fn record_served_call(&mut self, call: &Call, outcome: &Ending) {
        if self.injections.wants_events() {
            self.injections.note_update(self.now);
        }
        if let Some(calls) = &mut self.calls
            && let Ending::Ok(answer) = outcome
        {
            calls.note_update(call, answer);
        }
    }

    /// Passes a call's outcome to the workload or to the final reads, whichever made the call.
    fn pass_outcome_to_issuer(&mut self, process: ProcessId, request: &OpenCall, outcome: &Ending) {
        let completed = matches!(outcome, Ending::Ok(_));
        match request.purpose {
            Purpose::Work => {
                self.workload.observe(process, &request.call, outcome);
                if request.may_be_hit {
                    self.workload.read_back(&request.call, self.now);
                }
                self.note_read(request, outcome);
                if completed {
                    self.note_completed(&request.call);
                }
            }
            Purpose::Subscription => self.workload.observe(process, &request.call, outcome),
            Purpose::FinalRead(index) => {
                if let Some(reads) = &mut self.final_reads {
                    reads.end(index, outcome, self.now, &self.workload);
                }
                if completed {
                    self.note_final_read();
                }
            }
        }
    }

    /// Goes on to the next phases as far as they have come, and does what is due in the present
    /// one.
    fn advance(&mut self, commands: &mut Vec<Command>) {
        loop {
            let before = (self.phase, self.healed_at, self.final_reads.is_some());
            commands.extend(self.next_phase());
            if before == (self.phase, self.healed_at, self.final_reads.is_some()) {
                break;
            }
        }
        match self.phase {
            Phase::Starting | Phase::Done => {}
            Phase::WarmUp if self.majorities.is_none() => self.work(commands),
            Phase::WarmUp | Phase::Faults | Phase::Healing => {
                commands.extend(self.injections.advance(self.now, self.status.as_ref()));
                self.work(commands);
            }
            Phase::FinalReads => self.read(commands),
        }
    }

    fn next_phase(&mut self) -> Vec<Command> {
        match self.phase {
            Phase::WarmUp | Phase::Healing if self.majorities.is_some() => {
                return self.advance_majorities();
            }
            Phase::WarmUp => return self.warm_up(),
            Phase::Faults => return self.end_faults_if_over(),
            Phase::Healing => self.advance_healing(),
            Phase::FinalReads => return self.advance_final_reads(),
            Phase::Starting | Phase::Done => {}
        }
        Vec::new()
    }

    fn end_faults_if_over(&mut self) -> Vec<Command> {
        if self.ends_faults {
            self.injections.end_early();
            return self.heal();
        }
        let is_over =
            self.is_late() && !self.injections.need_more_time() && !self.injections.hold.is_on();
        if is_over || self.injections.run_out_of_time() {
            self.heal()
        } else {
            Vec::new()
        }
    }

    fn is_late(&self) -> bool {
        self.now >= self.deadline
    }

    fn plan_final_reads(&self, begin: Nanos) -> FinalReads {
        let mut chance = Chance::new(self.plan.seed, "final reads");
        let is_everywhere = self.plan.quiet_time().is_some();
        let reads = FinalReads::new(
            self.keys_to_read(),
            &self.remaining(),
            (!is_everywhere).then_some(self.plan.workload.final_reads),
            &mut chance,
            begin,
        );
        self.insist_on_answers(reads.on_real_servers(self.real_time.is_some()))
            .sweeping(&self.written_once, self.plan.clients, begin)
    }

    fn finish(&mut self) -> Vec<Command> {
        self.phase = Phase::Done;
        vec![Command::Finish]
    }

    /// Starts the workload's operations that are due.
    fn work(&mut self, commands: &mut Vec<Command>) {
        self.call_as_planned(commands);
        self.focus_on_next_fault();
        if !self.draws() {
            return;
        }

        while self.next_call_at() <= self.now
            && let Some(caller) = self.pick()
        {
            self.pace_call();
            if self.processes.is_subscriber(&caller) {
                let call = self.workload.next_of_subscriber(caller.process, self.now);
                commands.push(self.invoke(&caller, call, Purpose::Subscription));
            } else {
                let call = self.draw_call(caller.process);
                commands.push(self.invoke(&caller, call, Purpose::Work));
            }
        }
    }

    /// Notes that a drawn call starts, and times the next one by the rate that holds now.
    fn pace_call(&mut self) {
        if let Some(focus) = &mut self.focus {
            focus.note_call();
        }

        let backlog = self.injections.backlog();
        let backlog_rate = backlog.and_then(|(backlog, _)| backlog.rate);
        if backlog.is_none()
            && let Some(calm_rate) = self.calm_rate()
        {
            self.pace.set_rate(calm_rate);
            self.pace.started_alone(self.now);
            return;
        }

        self.pace.set_rate(backlog_rate.unwrap_or(self.plan.rate));
        self.pace.started(self.now);
    }

    fn next_call_at(&self) -> Nanos {
        self.pace.due().max(self.load.resumes_at())
    }

    /// Picks the process and the node of the next call. While the run waits for nodes to serve,
    /// every second call goes to one of them.
    fn pick(&mut self) -> Option<Caller> {
        let awaited = if self.phase == Phase::Healing && self.healed_at.is_some() {
            self.unserved_nodes()
        } else if self.injections.is_held {
            self.monitor.suspects()
        } else {
            Vec::new()
        };
        let turn = usize::try_from(self.summary.invoked()).unwrap_or(0);
        let is_due = turn.is_multiple_of(2) || self.calls.is_some();
        if is_due && !awaited.is_empty() {
            return self.processes.pick_for(&awaited[turn / 2 % awaited.len()]);
        }

        // Clients that wait for the node that is away would add nothing to its backlog.
        if let Some((_, away)) = self.injections.backlog() {
            let leader = self
                .status
                .as_ref()
                .and_then(|status| status.leader_among(|node| node != away));
            if let Some(node) = leader.or(self.nodes.iter().find(|node| *node != away)) {
                return self.processes.pick_for(node);
            }
        }
        self.processes.pick()
    }

    /// Starts the final reads that can start.
    fn read(&mut self, commands: &mut Vec<Command>) {
        while !self.is_late()
            && let Some(reads) = &self.final_reads
            && let Some((index, call, node)) = reads.next(self.now, &self.workload)
            && let Some(caller) = self.processes.pick_for(node)
        {
            self.final_reads
                .as_mut()
                .expect("just looked at")
                .begin(index);
            commands.push(self.invoke(&caller, call, Purpose::FinalRead(index)));
        }
    }

    fn invoke(&mut self, caller: &Caller, call: Call, purpose: Purpose) -> Command {
        tally::invoked(&mut self.summary, &call);
        if self.healed_at.is_some() && self.shows_service(&call) {
            self.first_request_at
                .entry(caller.node.clone())
                .or_insert(self.now);
        }
        self.processes.begin(caller, &call, self.now, purpose);
        Command::Invoke {
            process: caller.process,
            node: caller.node.clone(),
            call,
        }
    }

    /// The [`Command::WakeAt`] for the next deadline, unless the lab will wake the conductor by
    /// then.
    fn arm(&mut self) -> Option<Command> {
        // Future work runs at its exact time, whatever happens just before, so that a plan with
        // listed calls reproduces the run.
        let due = self.wake()?;
        let next = if due > self.now {
            due
        } else {
            self.now + WAKE_MIN
        };
        if self.next_wake_up.is_some_and(|armed| armed <= next) {
            return None;
        }
        self.next_wake_up = Some(next);
        Some(Command::WakeAt(next))
    }

    /// The next time at which a call, a fault, a final read or the phase's deadline is due.
    fn wake(&self) -> Option<Nanos> {
        let idle = self.processes.any_idle();
        let drawn = (idle && self.draws()).then(|| self.next_call_at());
        let calls = self.calls.as_ref();
        let planned = calls.and_then(|calls| calls.wake(self.started_at, self.now));
        let work = drawn.or(planned);
        let injections = self.injections.wake(self.now);
        let due = match self.phase {
            Phase::Starting | Phase::Done => return None,
            Phase::WarmUp => [work, None],
            Phase::Faults | Phase::Healing => [work, injections],
            Phase::FinalReads if idle => [self.wake_to_read(), None],
            Phase::FinalReads => [None, None],
        };
        let is_waiting = self.injections.is_stopped() || self.injections.hold.is_on();
        let deadline = if self.phase == Phase::Faults && is_waiting {
            self.now + self.plan.verify_timeout
        } else {
            self.wake_at_deadline()
        };
        let due = due.into_iter().flatten();
        due.chain(self.next_focus_at()).chain([deadline]).min()
    }

    fn wake_to_read(&self) -> Option<Nanos> {
        if self.is_late() {
            return None;
        }
        self.final_reads.as_ref()?.wake()
    }

    /// The phase's deadline. Final reads that are still open after it get one more call timeout.
    fn wake_at_deadline(&self) -> Nanos {
        let late = self.phase == Phase::FinalReads && self.is_late();
        let grace = if late {
            self.plan.call_timeout + CALL_GRACE
        } else {
            Duration::ZERO
        };
        self.deadline + grace
    }
}

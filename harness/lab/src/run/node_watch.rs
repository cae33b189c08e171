//! Tells the monitor what the nodes do by themselves, and writes its findings down.

mod machine;
mod members;
mod scheduling;
mod services;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use testimony_engine::finding::{Convergence, Finding, FindingKind, Monitor, Shortage};
use testimony_engine::proof::{Proof, Unchecked};
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{Conductor, Nanos, NodeName, NodeSource, Phase, Plan};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinSet;

use super::logs::LogFollower;
use super::logs::sifting::Sieve;
use super::observer::StatusAnswer;
use super::own_test::assertions::AssertionWatch;
use super::replicas::{ReplicaReader, StatePart};
use crate::lab::Lab;
use crate::lab::death::Death;
use crate::lab::error::LabError;
use crate::lab::sighting::Sighting;
use crate::os::process::secrets_of;
use crate::recording::folder::Folder;
use machine::MachineWatch;
use members::RejoinRequests;
use scheduling::SchedulingWatch;
use services::ServiceWatch;

/// Watches the nodes' logs, status and processes for the monitor, and records its findings.
pub(super) struct NodeWatch {
    lab: Arc<dyn Lab>,
    logs: LogFollower,
    /// What the monitor looks for in a flood of output. It is made at the first read.
    sieve: Option<Sieve>,
    secrets: Secrets,
    pub(super) assertions: AssertionWatch,
    /// The nodes that have to agree on fields of their status.
    nodes_that_must_agree: Vec<NodeName>,
    /// The nodes whose last log line is searched for patterns even if it lacks a newline.
    nodes_with_log_patterns: Vec<NodeName>,
    /// Whether the nodes have no terminal, so that a searched line can stay in a buffer.
    may_buffer: bool,
    /// Whether time is virtual, so that the load of the machine cannot matter.
    is_virtual: bool,
    sees_processes: bool,
    /// Measures shortages of memory and disk. `None` in virtual time, where a run must not depend
    /// on the machine.
    machine: Option<MachineWatch>,
    rejoin_requests: RejoinRequests,
    scheduling: SchedulingWatch,
    /// `None` if the system has no services.
    services: Option<ServiceWatch>,
    sightings: UnboundedReceiver<Sighting>,
    /// The process of the workload program or the check, while the run waits for its end.
    pub(super) awaited_program_pid: Option<u32>,
    /// The nodes whose replicas are compared, each with the convergence that it promises.
    promised_convergence: BTreeMap<NodeName, Convergence>,
    replica_reader: Option<ReplicaReader>,
    awaits_convergence: bool,
    is_finished: bool,
    restarts: JoinSet<()>,
    findings_path: PathBuf,
    written_findings: Vec<Finding>,
}

impl NodeWatch {
    /// Creates the watcher that looks for trouble in the cluster's nodes during a test run: in
    /// their logs, their replicated data and their processes. `plan` selects the checks.
    pub(super) fn new(
        lab: &Arc<dyn Lab>,
        folder: &Folder,
        plan: &Plan,
        sightings: UnboundedReceiver<Sighting>,
    ) -> Self {
        let nodes = &plan.node_names();
        let is_virtual = runs_in_virtual_time(plan);
        let has_services = !plan.service_names().is_empty();

        NodeWatch {
            lab: Arc::clone(lab),
            is_virtual,

            // What to watch.
            logs: LogFollower::new(folder, nodes),
            sieve: None,
            secrets: secrets_of(plan).unwrap_or_default(),
            nodes_that_must_agree: nodes_that_must_agree(plan, nodes),
            nodes_with_log_patterns: nodes_with_log_patterns(plan, nodes),
            may_buffer: plan.lab_kind().row().nodes == NodeSource::Containers,
            promised_convergence: promised_convergence(lab.as_ref(), nodes),
            assertions: AssertionWatch::new(plan, folder),
            // A virtual run must not depend on the real machine's free memory and disk space.
            machine: (!is_virtual).then(|| MachineWatch::new(folder.nodes())),
            rejoin_requests: RejoinRequests::default(),
            sees_processes: nodes.iter().all(|node| lab.processes(node).is_some()),
            scheduling: SchedulingWatch::default(),
            services: has_services.then(ServiceWatch::default),
            sightings,
            findings_path: folder.file(Finding::FILE),

            // Nothing has happened yet.
            awaited_program_pid: None,
            replica_reader: None,
            awaits_convergence: false,
            is_finished: false,
            restarts: JoinSet::new(),
            written_findings: Vec::new(),
        }
    }

    /// Starts reading the nodes' replicas to compare them, when the clients begin. If the
    /// comparison is off or there are fewer than two, the run does not owe it.
    pub(super) fn begin(&mut self, conductor: &mut Conductor) {
        if !conductor.monitor().rules().divergence || self.promised_convergence.len() < 2 {
            conductor.monitor().cannot_check(Unchecked::Replicas);
            return self.promised_convergence.clear();
        }
        let nodes = self.promised_convergence.keys().cloned().collect();
        self.replica_reader = Some(ReplicaReader::start(
            Arc::clone(&self.lab),
            nodes,
            StatePart::Replica,
        ));
    }

    /// Starts the final comparison of the replicas, which must become equal now that the clients
    /// have stopped. Skips it if the cluster has not recovered.
    pub(super) fn begin_to_settle(&mut self, conductor: &Conductor) {
        self.replica_reader = None;
        if conductor.has_recovered() && !self.promised_convergence.is_empty() {
            let nodes = self.promised_convergence.keys().cloned();
            let keys = conductor.used_keys();
            let lab = Arc::clone(&self.lab);
            self.replica_reader = Some(ReplicaReader::start(
                lab,
                nodes.collect(),
                StatePart::FinalReplica(keys),
            ));
            self.awaits_convergence = true;
        }
    }

    /// Starts comparing the status fields of `findings.agree`, which must become equal on the
    /// nodes. This follows the final comparison of the replicas.
    pub(super) fn begin_to_agree(&mut self, conductor: &mut Conductor) {
        self.nodes_that_must_agree
            .retain(|node| conductor.awaited_nodes().contains(node));
        if self.nodes_that_must_agree.is_empty() {
            conductor.monitor().saw(Proof::Agreement);
        } else if conductor.has_recovered() {
            conductor.monitor().turn_to_statuses();
            let nodes = self.nodes_that_must_agree.clone();
            self.promised_convergence = nodes
                .iter()
                .map(|node| (node.clone(), Convergence::Eventually))
                .collect();
            self.replica_reader = Some(ReplicaReader::start(
                Arc::clone(&self.lab),
                nodes,
                StatePart::Status,
            ));
            self.awaits_convergence = true;
        }
    }

    /// Whether the run still waits for the nodes' replicas or status fields to become equal.
    pub(super) fn is_settling(&self) -> bool {
        self.awaits_convergence
    }

    /// Runs the periodic health checks of the cluster's nodes. It is called ten times a second.
    pub(super) fn poll(
        &mut self,
        now: Nanos,
        conductor: &mut Conductor,
        statuses: &[StatusAnswer],
    ) -> Result<(), LabError> {
        // Pass all news to the monitor, which decides what counts as a problem.
        conductor.monitor().tick(now);
        self.read_logs(now, conductor, None);
        self.collect_sightings(now, conductor);
        self.check_scheduling(now, conductor);
        self.poll_services_and_members(now, conductor);
        self.check_leaders(now, conductor, statuses);
        self.compare_replicas(now, conductor.monitor());

        // Act on its conclusions.
        if let Some(notice) = conductor.monitor().take_notice() {
            tracing::warn!("{notice}");
        }
        self.restart_nodes(now, conductor);
        self.write_findings(conductor)
    }

    /// Tells the monitor about the services that the nodes use, and about the cluster's members.
    fn poll_services_and_members(&mut self, now: Nanos, conductor: &mut Conductor) {
        if let Some(services) = &mut self.services {
            services.poll(now, conductor.monitor(), &self.lab);
        }
        if let Some(time_limits) = conductor.stretch() {
            let limit = time_limits.verify_timeout;
            self.rejoin_requests
                .poll(now, conductor.monitor(), &self.lab, limit);
        }
    }

    /// Passes the statuses of a started cluster to the monitor, if it promises one leader per term.
    fn check_leaders(&self, now: Nanos, conductor: &mut Conductor, statuses: &[StatusAnswer]) {
        let Some((target, _)) = self.lab.target() else {
            return;
        };
        if conductor.phase() != Phase::Starting && target.has_one_leader_per_term() {
            let monitor = conductor.monitor();
            for answer in statuses {
                if answer.is_follow_up {
                    monitor.answered_again(now, &answer.node, &answer.status);
                } else {
                    monitor.answered(now, &answer.node, &answer.status);
                }
            }
        }
    }

    /// Passes the latest states of the replicas to the monitor. Once the clients have stopped, the
    /// run waits until these states are equal.
    fn compare_replicas(&mut self, now: Nanos, monitor: &mut Monitor) {
        match self.replica_reader.as_mut().and_then(ReplicaReader::take) {
            Some(states) if self.awaits_convergence => {
                self.awaits_convergence =
                    !monitor.settle(now, self.promised_convergence.clone(), states);
            }
            Some(states) => monitor.compare(now, states),
            None => {}
        }
    }

    fn restart_nodes(&mut self, now: Nanos, conductor: &mut Conductor) {
        for node in conductor.monitor().take_restarts(now) {
            let lab = Arc::clone(&self.lab);
            self.restarts.spawn(async move {
                if let Err(why) = lab.restart(&node).await {
                    tracing::warn!("{node} cannot be restarted after its exit: {why}");
                }
            });
        }
    }

    /// A node has ended by itself. Returns whether the scenario or a fault explains it.
    pub(super) fn died(&mut self, now: Nanos, conductor: &mut Conductor, death: &Death) -> bool {
        self.read_logs(now, conductor, Some(&death.node));
        let monitor = conductor.monitor();
        let is_explained = monitor.exited(now, &death.node, Some(death.exit), self.shortage());
        self.restart_nodes(now, conductor);
        is_explained
    }

    /// Tells the monitor what the lab has seen while it worked on the nodes.
    pub(super) fn collect_sightings(&mut self, now: Nanos, conductor: &mut Conductor) {
        for call in self.lab.refused_calls() {
            conductor.monitor().refused_call(now, call);
        }
        while let Ok(sighting) = self.sightings.try_recv() {
            self.sighted(now, conductor, sighting);
        }
    }

    pub(super) fn sighted(&mut self, now: Nanos, conductor: &mut Conductor, sighting: Sighting) {
        match sighting {
            Sighting::Exit {
                node,
                exit,
                occasion,
            } => {
                if !self.is_finished {
                    self.read_logs(now, conductor, Some(&node));
                }
                conductor
                    .monitor()
                    .exited_on(occasion, now, &node, exit, self.shortage());
            }
            Sighting::SilentAfterDisk { node } => conductor.monitor().silent_after_disk(now, node),
            Sighting::WentOnAfterDisk { node } => conductor.monitor().went_on_after_disk(node),
        }
    }

    fn shortage(&self) -> Shortage {
        self.machine
            .as_ref()
            .map_or(Shortage::default(), MachineWatch::measure)
    }

    /// Writes the last findings. What nodes log while the lab stops them does not count.
    pub(super) fn finish(&mut self, now: Nanos, conductor: &mut Conductor) -> Result<(), LabError> {
        self.logs.stop_following();
        self.read_logs(now, conductor, None);
        self.collect_sightings(now, conductor);
        if !self.nodes_with_log_patterns.is_empty() && self.logs.are_empty() {
            conductor.monitor().saw_no_output();
        }
        for node in std::mem::take(&mut self.nodes_with_log_patterns) {
            self.read_logs(now, conductor, Some(&node));
            if self.may_buffer && self.logs.seems_to_buffer(&node) {
                let text = format!(
                    "{node} has logged nothing, or writes its stdout in blocks, so `findings.log` \
                     may have missed buffered lines: flush each line, and log one at the start."
                );
                let finding = Finding::untested(FindingKind::Log, now, text);
                conductor.monitor().report(finding);
            }
        }
        if self.awaits_convergence {
            conductor.monitor().leave_unsettled(now);
        }
        conductor.monitor().saw(Proof::Logs);
        conductor.monitor().finish();
        self.replica_reader = None;
        self.is_finished = true;
        self.services = None;
        self.restarts.abort_all();
        self.rejoin_requests = RejoinRequests::default();
        self.write_findings(conductor)
    }

    /// Reads the last assertions, also unfinished lines, once all programs have ended.
    pub(super) fn close(&mut self, now: Nanos, conductor: &mut Conductor) -> Result<(), LabError> {
        self.collect_sightings(now, conductor);
        self.assertions.finish(now, conductor.monitor())?;
        conductor.monitor().saw(Proof::Assertions);
        self.write_findings(conductor)
    }

    pub(super) fn read_logs(
        &mut self,
        now: Nanos,
        conductor: &mut Conductor,
        ended: Option<&NodeName>,
    ) {
        let monitor = conductor.monitor();
        // Read the assertions first: a failed one says more than the log line or the exit that
        // follows it.
        self.assertions.read(now, monitor);
        let sieve = self.sieve.get_or_insert_with(|| {
            let wanted = monitor.line_sieve();
            let secrets = self.secrets.clone();
            Arc::new(move |line| wanted.reason_to_keep(&secrets.restore(line)))
        });
        self.logs.read(ended, sieve, |node, stream, line| {
            // Ask only now, since the call may have failed just before the line was written.
            if let Some(at) = self.lab.last_failed_disk_call(node) {
                monitor.disk_call_failed(at, node);
            }
            monitor.logged(now, node, stream, line, &self.secrets.restore(line));
        });
    }

    /// Tells the monitor, once in a [`WINDOW`], which of the nodes that the run waits for have no
    /// process, or get too little processor time.
    fn check_scheduling(&mut self, now: Nanos, conductor: &mut Conductor) {
        if self.sees_processes && self.scheduling.is_due(now) {
            let mut awaited = self.awaited_processes(conductor);
            if conductor.monitor().asks_services(now) {
                let processes = self.lab.service_processes();
                if !processes.is_empty() {
                    awaited.insert(NodeName::new("services"), processes);
                }
            }
            self.scheduling.end_window(now, awaited, self.is_virtual);
        }
        self.scheduling.report(conductor);
    }

    fn awaited_processes(&self, conductor: &Conductor) -> BTreeMap<NodeName, Vec<u32>> {
        let mut awaited = BTreeMap::new();
        for node in conductor.awaited_nodes() {
            let processes = self.lab.processes(&node).unwrap_or_default();
            awaited.insert(node, processes);
        }
        // Also watch the workload or check program, which delays the run as a node does if it gets
        // no processor time.
        awaited.extend(
            self.awaited_program_pid
                .map(|process| (NodeName::new("program"), vec![process])),
        );
        awaited
    }

    /// Writes the findings whenever they change, so that they survive a kill of the harness. A run
    /// without findings has no file.
    fn write_findings(&mut self, conductor: &mut Conductor) -> Result<(), LabError> {
        let findings = conductor.monitor().findings();
        if findings != self.written_findings {
            // Warn of a panic at once, because the node may now hang and the run take long to end.
            let is_new = |finding: &&Finding| {
                self.written_findings
                    .iter()
                    .all(|known| known.cause != finding.cause)
            };
            for panic in findings
                .iter()
                .filter(|finding| finding.kind == FindingKind::Panic && finding.excuse.is_none())
                .filter(is_new)
            {
                // Print the log lines, and not the finding's text. That says that the node kept
                // running, but it may still exit.
                for node in &panic.nodes {
                    tracing::warn!("{node} logged a panic: {}", panic.lines.join(" "));
                }
            }
            let written = std::fs::write(&self.findings_path, Finding::to_lines(&findings));
            written.map_err(LabError::write(&self.findings_path))?;
            self.written_findings = findings;
        }
        Ok(())
    }
}

/// Whether the plan runs in virtual time, as it does in every lab whose runs are repeatable.
fn runs_in_virtual_time(plan: &Plan) -> bool {
    plan.lab_kind().row().repeatable
}

/// The nodes that serve clients, if the plan names status fields on which they have to agree.
fn nodes_that_must_agree(plan: &Plan, nodes: &[NodeName]) -> Vec<NodeName> {
    if plan.keys.findings.agree.is_empty() {
        return Vec::new();
    }
    let Some(system) = &plan.system else {
        return Vec::new();
    };
    nodes
        .iter()
        .filter(|node| system.serves_clients(node))
        .cloned()
        .collect()
}

/// All nodes if the plan has patterns to search their logs for, and otherwise none.
fn nodes_with_log_patterns(plan: &Plan, nodes: &[NodeName]) -> Vec<NodeName> {
    if plan.keys.findings.log.is_empty() {
        Vec::new()
    } else {
        nodes.to_vec()
    }
}

/// The nodes that promise that their replicas converge, each with its promise.
fn promised_convergence(lab: &dyn Lab, nodes: &[NodeName]) -> BTreeMap<NodeName, Convergence> {
    let mut promises = BTreeMap::new();
    for node in nodes {
        if let Some((target, _)) = lab.target()
            && let Some(convergence) = target.convergence(node)
        {
            promises.insert(node.clone(), convergence);
        }
    }
    promises
}

//! The packet switch, sync supervisors and private disks that a plan's faults need.
//!
//! The lab sets up only the equipment that the plan needs. By default packets bypass the switch, no
//! sync is intercepted, and data lie on the machine's own disk.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use testimony_engine::labs::Capability;
use testimony_engine::power::RuleEffect;
use testimony_engine::trigger::{CallPattern, EventPattern, NodeEvent};
use testimony_engine::{DiskRule, FaultKind, NodeName, Plan};
use tokio::task::spawn_blocking;

use crate::lab::events::EventSink;
use crate::namespaces::disks::{SmallDisk, Supervisor, VolatileDisk};
use crate::recording::folder::Folder;

/// The size of a node's private disk. The systems that were tried need less than a third of it.
const DISK_BYTES: u64 = 512 << 20;

/// The sync supervisors and private disks that a plan's faults and triggers need.
#[derive(Debug, Default)]
pub(crate) struct Equipment {
    /// Each node has its own supervisor, so that its syncs do not wait while another node's data is
    /// copied.
    supervisors: BTreeMap<NodeName, Arc<Supervisor>>,
    disks: BTreeMap<NodeName, SmallDisk>,
    /// The file that records what the scenario's `disk` rules changed, if it has any.
    effects_file: Option<PathBuf>,
    /// The system calls that `before` triggers wait for.
    awaited_calls: Vec<CallPattern>,
}

/// The seed of the switch's decisions on packets, if the plan needs a switch.
pub(crate) fn switch_seed(plan: &Plan) -> Option<u64> {
    let treats = |kind| {
        matches!(
            kind,
            FaultKind::SlowLinks
                | FaultKind::SlowService
                | FaultKind::Throttle
                | FaultKind::LossyLinks
                | FaultKind::CorruptLinks
        )
    };
    // Only the switch sees what nodes send. Without it, triggers still have the other events.
    let machine_has_switch = !plan.keys.left_out.iter().copied().any(treats);
    let awaits_sends = machine_has_switch && !plan.keys.triggers.is_empty();
    (has_fault(plan, treats) || awaits_sends).then_some(plan.seed)
}

fn has_fault(plan: &Plan, which: impl Fn(FaultKind) -> bool) -> bool {
    plan.fault_kinds().any(which)
}

impl Equipment {
    /// Mounts the disks and starts the sync supervisors that the plan needs, if its lab supports
    /// disk faults.
    pub(crate) fn set_up(plan: &Plan, folder: &Folder) -> io::Result<Self> {
        let mut equipment = Equipment::default();
        if !plan.lab_kind().can(Capability::Disks) {
            return Ok(equipment);
        }

        if needs_private_disks(plan) {
            for node in plan.node_names() {
                let disk = SmallDisk::mount(&folder.data(&node), DISK_BYTES)?;
                equipment.disks.insert(node, disk);
            }
        }

        let disk_rules = &plan.keys.disk;
        if !disk_rules.is_empty() {
            equipment.effects_file = Some(folder.file(RuleEffect::FILE));
        }

        equipment.awaited_calls = calls_awaited_by_triggers(plan);
        if needs_sync_interception(plan)
            || needs_write_interception(plan)
            || !equipment.awaited_calls.is_empty()
        {
            equipment.start_supervisors(plan, folder)?;
        }
        Ok(equipment)
    }

    /// Starts a supervisor for each node, which intercepts system calls such as `fsync`.
    fn start_supervisors(&mut self, plan: &Plan, folder: &Folder) -> io::Result<()> {
        let disk_rules = &plan.keys.disk;
        // To discard unsynced data, the supervisor has to track what is durable.
        let tracks_durability = loses_unsynced_data(plan);

        for node in plan.node_names() {
            let data = folder.data(&node);
            let supervisor = if tracks_durability {
                Supervisor::of_disk(VolatileDisk::new(&data, disk_rules.clone())?)?
            } else {
                Supervisor::start()?
            };
            if !self.awaited_calls.is_empty() {
                supervisor.intercept_renames();
            }
            if needs_write_interception(plan) {
                supervisor.intercept_writes(&data, disk_rules.clone());
            }
            self.supervisors.insert(node, Arc::new(supervisor));
        }
        Ok(())
    }

    /// The supervisor that intercepts a node's syncs, if it has one, and the node's name.
    pub(crate) fn supervisor(&self, node: &NodeName) -> Option<(Arc<Supervisor>, NodeName)> {
        let supervisor = self.supervisors.get(node)?;
        Some((Arc::clone(supervisor), node.clone()))
    }

    /// From now on reports the syncs of the nodes that have a supervisor.
    pub(crate) fn report_syncs(&self, sink: &EventSink) {
        for supervisor in self.supervisors.values() {
            let sink = sink.clone();
            supervisor.watch(move |node| sink.report(node.as_str(), NodeEvent::Sync { bytes: 0 }));
        }
    }

    /// From now on blocks and reports each system call of the node that a trigger waits for.
    pub(crate) fn hold_calls(&self, node: &NodeName, data: &Path, sink: EventSink) {
        let Some((supervisor, node)) = self.supervisor(node) else {
            return;
        };
        let data = data.canonicalize().unwrap_or_else(|_| data.to_owned());
        let patterns = self.awaited_calls.clone();
        supervisor.hold(move |id, call, paths| {
            // Shorten the paths, so that a trigger's pattern cannot match the name of the run's
            // folder.
            let short = |path: &PathBuf| match path.strip_prefix(&data) {
                Ok(below) => below.display().to_string(),
                Err(_) => path.file_name().unwrap_or_default().display().to_string(),
            };
            let files = Vec::from_iter(paths.iter().map(short));
            let is_awaited = patterns.iter().any(|pattern| pattern.counts(call, &files));
            if is_awaited {
                sink.report(node.as_str(), NodeEvent::Before { id, call, files });
            }
            is_awaited
        });
    }

    /// Releases all system calls that are blocked for triggers, and blocks no further calls.
    pub(crate) fn stop_holding(&self) {
        self.supervisors
            .values()
            .for_each(|supervisor| supervisor.stop_holding());
    }

    /// The system calls that were refused to any node.
    pub(crate) fn refused_calls(&self) -> BTreeSet<&'static str> {
        let supervisors = self.supervisors.values();
        supervisors.flat_map(|one| one.refused_calls()).collect()
    }

    /// Forgets what the nodes have saved so far. Even a node without data may write as it starts.
    pub(crate) fn forget_saves(&self) {
        self.supervisors
            .values()
            .for_each(|supervisor| supervisor.forget_saves());
    }

    /// The nodes that have synced or written a data file since [`Self::forget_saves`].
    pub(crate) fn saving_nodes(&self) -> BTreeSet<NodeName> {
        let saving = self
            .supervisors
            .iter()
            .filter(|(_, supervisor)| supervisor.has_saved());
        saving.map(|(node, _)| node.clone()).collect()
    }

    /// Counts a node's folder as synced, if the node can lose power.
    pub(crate) fn mark_all_synced(&self, node: &NodeName) -> io::Result<()> {
        let disk = self
            .supervisors
            .get(node)
            .and_then(|supervisor| supervisor.disk());
        disk.map_or(Ok(()), VolatileDisk::settle)
    }

    /// Tells a node's disk that the node serves or has ended, if the node can lose power. The disk
    /// then reads the node's folder.
    pub(crate) async fn tell_disk(
        &self,
        node: &NodeName,
        note: fn(&VolatileDisk) -> io::Result<()>,
    ) {
        let supervisor = self.supervisors.get(node).cloned();
        let Some(supervisor) = supervisor.filter(|supervisor| supervisor.disk().is_some()) else {
            return;
        };
        let noted = spawn_blocking(move || supervisor.disk().map_or(Ok(()), note)).await;
        // A start must not fail of this. The next power loss reads the folder too, and reports it.
        if let Ok(Err(error)) = noted {
            tracing::warn!(%node, %error, "cannot see whether the node writes to its data folder");
        }
    }

    /// Unmounts the disks, when no node runs any more. What is on them is left in the folders if
    /// it is to be kept.
    pub(crate) fn put_away(&self, keep: bool) {
        if let Err(error) = self.record_effects() {
            tracing::warn!(%error, "cannot record what the disks' rules have changed");
        }
        for (node, disk) in &self.disks {
            if let Err(error) = disk.put_away(keep) {
                tracing::warn!(%node, %error, "cannot unmount the disk or keep its data");
            }
        }
    }

    /// Writes what the scenario's `disk` rules changed on each node, as JSON lines.
    fn record_effects(&self) -> io::Result<()> {
        let Some(file) = &self.effects_file else {
            return Ok(());
        };
        let mut text = String::new();
        for (node, supervisor) in &self.supervisors {
            let mut effects = supervisor.write_effects();
            if let Some(disk) = supervisor.disk() {
                effects.extend(disk.effects()?);
            }
            for (rule, paths) in effects {
                let paths = paths.iter().map(|path| path.display().to_string());
                let effect = RuleEffect::new(node.clone(), rule, paths.collect());
                text += &(serde_json::to_string(&effect)? + "\n");
            }
        }
        fs::write(file, text)
    }

    /// The disk of a node's own, if it has one.
    pub(crate) fn disk(&self, node: &NodeName) -> Option<&SmallDisk> {
        self.disks.get(node)
    }
}

/// Whether the plan has a fault of a whole file system, which must spare the machine's own.
fn needs_private_disks(plan: &Plan) -> bool {
    has_fault(plan, |kind| {
        matches!(kind, FaultKind::FullDisk | FaultKind::ReadOnlyDisk)
    })
}

/// The system calls that the plan's `before` triggers wait for.
fn calls_awaited_by_triggers(plan: &Plan) -> Vec<CallPattern> {
    let mut calls = Vec::new();
    for trigger in &plan.keys.triggers {
        if let EventPattern::Before(pattern) = &trigger.on {
            calls.push(pattern.clone());
        }
    }
    calls
}

/// Whether a fault or a trigger of the plan has to see the nodes' calls of `fsync`.
fn needs_sync_interception(plan: &Plan) -> bool {
    let delays_or_fails_syncs = has_fault(plan, |kind| {
        matches!(kind, FaultKind::SlowDisk | FaultKind::DiskFailure)
    });
    let triggers = &plan.keys.triggers;
    let awaits_syncs = triggers
        .iter()
        .any(|trigger| trigger.on == EventPattern::Sync);
    loses_unsynced_data(plan) || delays_or_fails_syncs || awaits_syncs
}

/// Whether the plan has a fault that counts only if a write of the node has failed, or that has to
/// know which nodes write.
fn needs_write_interception(plan: &Plan) -> bool {
    needs_private_disks(plan) || has_fault(plan, |kind| kind == FaultKind::WriteFailure)
}

/// Whether the plan has a fault that discards data which a node has written but not synced.
fn loses_unsynced_data(plan: &Plan) -> bool {
    let failed_syncs_drop_pages = plan.keys.disk.has(DiskRule::FailedSyncs)
        && has_fault(plan, |kind| kind == FaultKind::DiskFailure);
    has_fault(plan, FaultKind::is_of_power) || failed_syncs_drop_pages
}

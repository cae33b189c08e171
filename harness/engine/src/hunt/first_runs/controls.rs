//! The controls of a hunt: two brief runs which show that its faults reach the system.
//!
//! A lab verifies that it has cut its links, or that it has dropped what was written to `{data}`.
//! It cannot know whether the system uses those. So each control takes all of them away, which no
//! system can hide from its clients.

mod evidence;
mod operations;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_core::Model;

use crate::cluster::node::NodeName;
use crate::fault::{Fault, FaultKind, PlannedInjection, Selector};
use crate::finding::{FindingRules, PanicRule};
use crate::hunt::Hunt;
use crate::labs::{Capability, NodeSource};
use crate::plan::Plan;
use crate::plan::Scenario;
use crate::workload::WorkloadKind;

pub use evidence::ControlRecording;

/// A control needs only a few dozen calls, and in the virtual lab each costs milliseconds.
const RATE_MAX: u32 = 50;
/// The warm-up goes on beyond this until a call has completed.
const WARM_UP: Duration = Duration::from_millis(100);
const CALLS_BEFORE_FAULT: u32 = 25;
const CALLS_IN_CUT: u32 = 60;
/// No part of a control lasts longer, however low the rate is.
const PART_MAX: Duration = Duration::from_secs(8);
const WIPE_TIME: Duration = Duration::from_millis(100);
/// The heal of a wipe also runs the set-up, which a restart does not.
const SET_UP_TIME: Duration = Duration::from_secs(10);
/// How long the new cluster gets to serve, and then to answer the final reads. A run stretches
/// that for a cluster that starts slowly.
const SERVING_TIME: Duration = Duration::from_secs(5);
/// How long a control waits for what it does not need, such as the recovery from its cut.
const BRIEF_WAIT: Duration = Duration::from_secs(1);

/// A run that shows whether one group of faults reaches the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Control {
    /// Every node is cut off from all others. No value may get from one to another.
    Cut,
    /// All nodes are killed, their data folders are emptied, and the cluster is set up anew. No
    /// earlier value may come back.
    Wipe,
}

/// What a control has shown. Of those of several shards, the greatest counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub enum ControlOutcome {
    /// The control could not be made, or could not have failed.
    Unchecked {
        /// What was lacking.
        why: String,
    },
    /// The faults reach the system.
    Held,
    /// The system has no use for what the faults hit, so the hunt leaves them out.
    LeftOut {
        /// What the system does instead.
        why: String,
    },
    /// The faults miss the system, so the hunt cannot pass.
    Failed {
        /// What was seen, and what to change.
        why: String,
    },
}

impl ControlOutcome {
    /// The outcome of a control that could not be made.
    pub fn unchecked(why: impl Into<String>) -> Self {
        ControlOutcome::Unchecked { why: why.into() }
    }
}

impl Control {
    /// Whether this control shows that the kind of fault reaches the system.
    pub fn covers(self, kind: FaultKind) -> bool {
        use Capability::{DataFiles, Disks, Mounts, Power, Writes};
        match self {
            Control::Cut => kind.is_of_links(),
            Control::Wipe => matches!(kind.needs(), DataFiles | Disks | Mounts | Power | Writes),
        }
    }
}

impl Hunt {
    /// The controls for the faults that the hunt may draw. A simulated node has no links and no
    /// disk but the simulator's, and needs none.
    pub fn controls(&self) -> Vec<Control> {
        if self.is_simulated() {
            return Vec::new();
        }
        let kinds = self.fault_kinds();
        let mut controls = vec![Control::Cut, Control::Wipe];
        controls.retain(|control| kinds.iter().any(|kind| control.covers(*kind)));
        controls
    }

    /// The run of a control.
    ///
    /// # Errors
    /// The control's outcome, if no run could show anything.
    pub fn draft_of_control(
        &self,
        control: Control,
        seed: u64,
    ) -> Result<Scenario, ControlOutcome> {
        if !has_values(&self.usual) {
            let why = "the workload has no values that a control could follow";
            return Err(ControlOutcome::unchecked(why));
        }
        if self.usual.lab_kind().row().nodes == NodeSource::Stdio {
            let why = "the lab's own services may carry values across any cut";
            return Err(ControlOutcome::unchecked(why));
        }

        let mut run = self.without_triggers(seed);
        run.lab = Some(self.usual.lab.clone());
        self.quicken_failover(&mut run);
        let rate = self.lighten_load(&mut run);
        look_for_nothing(&mut run);

        let time_for = |calls| (Duration::from_secs(1) * calls / rate).min(PART_MAX);
        let at = time_for(CALLS_BEFORE_FAULT);
        let nodes = match (control, self.small_cluster_nodes) {
            (Control::Cut, 1) => self.largest_size(),
            (_, nodes) => nodes,
        };
        let all = (1..=nodes).map(|number| Selector::Node(NodeName::numbered(number)));
        let injection = match control {
            Control::Cut => {
                run.recovery = Some(BRIEF_WAIT);
                run.final_reads = Some(BRIEF_WAIT);
                // The reads that follow a fault would occupy all clients, and none would update.
                run.workload.get_or_insert_default().read_back = Some(0);
                let groups = all.map(|node| vec![node]).collect();
                PlannedInjection {
                    id: 1,
                    at,
                    duration: time_for(CALLS_IN_CUT),
                    kind: FaultKind::Halves,
                    fault: Fault::Partition { groups },
                }
            }
            Control::Wipe => {
                run.verify_timeout = Some(self.usual.verify_timeout.max(SET_UP_TIME));
                run.recovery = Some(SERVING_TIME);
                run.final_reads = Some(SERVING_TIME);
                // A later update would hide the value that has come back.
                run.keys.updates_until = self.usual.can_only_read().then_some(at);
                let nodes = all.collect();
                PlannedInjection {
                    id: 1,
                    at,
                    duration: WIPE_TIME,
                    kind: FaultKind::KillAll,
                    fault: Fault::Wipe { nodes },
                }
            }
        };

        run.nodes = Some(nodes);
        run.warm_up = Some(WARM_UP);
        run.time = Some(at + injection.duration);
        run.injections = Some(vec![injection]);
        Ok(run)
    }

    /// Gives a control drawn calls at a low and even rate, which it returns. Half of them are
    /// reads, since a control needs both updates and reads among its few calls.
    fn lighten_load(&self, run: &mut Scenario) -> u32 {
        let most = self.load.pace.unwrap_or(RATE_MAX).min(RATE_MAX);
        let rate = self.usual.rate.clamp(1, most);
        run.rate = Some(rate);
        run.script = None;
        run.keys.calm_rate = None;
        run.keys.updates_until = None;

        let mut mix = self.usual.workload.mix;
        if mix.read > 0 {
            mix.read = u32::try_from(mix.total() - u64::from(mix.read)).unwrap_or(mix.read);
        }
        let workload = run.workload.get_or_insert_default();
        workload.name = Some(self.usual.workload.name);
        workload.mix = Some(mix);
        rate
    }
}

/// Whether the workload's updates store values that its reads return.
fn has_values(plan: &Plan) -> bool {
    use Model::{CasRegister, Kv, Log, Queue, Register, Set, Txn};
    let has_rows_or_sums = matches!(
        plan.workload.name,
        WorkloadKind::Bank | WorkloadKind::Predicate
    );
    matches!(
        plan.model(),
        Kv | Register | CasRegister | Set | Queue | Log | Txn
    ) && !has_rows_or_sums
        && plan.keys.own_test.workload.is_none()
}

/// Switches off the checks that would only make a control longer. No system has promised anything
/// under its fault, so its findings count for nothing.
fn look_for_nothing(run: &mut Scenario) {
    let keys = &mut run.keys;
    keys.findings = FindingRules {
        divergence: false,
        two_leaders: false,
        panic: PanicRule::Ignore,
        patience: Some(BRIEF_WAIT),
        assertions: keys.findings.assertions,
        expected_exits: std::mem::take(&mut keys.findings.expected_exits),
        ..FindingRules::default()
    };
    keys.require_recovery = None;
    keys.require_progress = None;
    keys.require_availability = None;
    keys.tempo = None;
    keys.own_test.check = None;
}

//! The types with which a run is decided: the checks that it needs in order to pass, and the
//! reasons why a symptom may be no violation.

mod excuse;
mod observations;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::cluster::node::NodeName;
pub use excuse::{Blame, Excuse, Sign};
pub use observations::{
    CalmCalls, FailoverRecord, LoweredLoad, MajorityRecord, Observations, Unchecked,
};

/// One thing that a run has to show before it passes. Later releases may add more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Proof {
    /// The run came to its end, and its recording is whole.
    Recording,
    /// The history keeps its property.
    History,
    /// Enough calls completed.
    Calls,
    /// Enough faults took effect.
    Faults,
    /// Every fault was healed.
    Heals,
    /// Every node stayed up.
    Uptime,
    /// No term had two leaders.
    Leaders,
    /// The simulator's audit saw no invariant violated.
    Invariants,
    /// Every node that a fault had removed is a member again.
    Members,
    /// The cluster served when it had to, and every node did after the last heal.
    Service,
    /// Every key was read at the end.
    Keys,
    /// All replicas were compared at the end.
    Replicas,
    /// The nodes agreed on the fields of `findings.agree`.
    Agreement,
    /// Every log was searched to its end.
    Logs,
    /// Every file of assertions was read to its end.
    Assertions,
    /// The workload program succeeded.
    Workload,
    /// The user's check program succeeded after the last heal.
    Check,
}

/// What a lab saw at the end of a run: the content of `ending.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EndRecord {
    /// The required checks that the lab has completed.
    pub seen: BTreeSet<Proof>,
    /// The nodes whose replicas were left out, because a fault damaged them or took them for good.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub left_out: BTreeSet<NodeName>,
    /// Whether the machine starved the run for much of the time after the last heal.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub starved: bool,
    /// The first command of the user's that its shell could not start, with the shell's words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unstarted: Option<String>,
    /// The last state of each node, if a simulation left keys unread or was broken off.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub states: Vec<String>,
    /// What else the run has seen and adjusted.
    #[serde(skip_serializing_if = "Observations::is_empty")]
    pub observations: Observations,
}

impl EndRecord {
    /// The name of the file in a run's folder. Runs before 0.1.4 have none.
    pub const FILE: &'static str = "ending.json";

    /// The content of `ending.json`.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a record is words") + "\n"
    }
}

/// Why a lab ended a run before the conductor did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BreakOff {
    /// A simulation used up its events, as a loop of messages does.
    EventLimit,
    /// The virtual lab could not carry the run on, or ran out of real time.
    VirtualLab,
}

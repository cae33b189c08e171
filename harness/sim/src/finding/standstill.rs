//! Where a simulated run can stop, and what its replicas hold there.

use testimony_consensus::replica::View;
use testimony_engine::{Nanos, NodeName, ProcessId};

/// Where a simulated run is to stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Breakpoint {
    /// Before the first event at this time or later.
    Time(Nanos),
    /// Stop just before a node sends its last answer to this process between these two times.
    Answer(ProcessId, [Nanos; 2]),
    /// Stop when this node, or any node for `None`, first logs a line that contains this text.
    Log(Option<NodeName>, String),
}

/// A simulated run at its breakpoint.
#[derive(Clone, Debug)]
pub struct Standstill {
    /// The virtual time.
    pub time: Nanos,
    /// The node whose answer or log line hit the breakpoint. `None` for a breakpoint at a time.
    pub node: Option<NodeName>,
    /// The replicas, in the order of the plan.
    pub replicas: Vec<StoppedReplica>,
}

/// The state of one replica.
#[derive(Clone, Debug)]
pub struct StoppedReplica {
    /// The replica's node.
    pub node: NodeName,
    /// Whether a fault has paused the node.
    pub is_paused: bool,
    /// The replica's role and progress; `None` while it is down.
    pub view: Option<View>,
    /// The replica's state machine as JSON, if it is up and its protocol shows one.
    pub store: Option<String>,
    /// What the replica has saved, as JSON.
    pub disk: Option<String>,
}

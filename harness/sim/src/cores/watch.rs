//! Lets another thread see that a run goes on. The simulator has no clock, so it cannot itself
//! notice a core that never returns.

use std::fmt;
use std::panic::RefUnwindSafe;

use testimony_consensus::NodeId;
use testimony_engine::RunSpec;

/// Follows the runs of a [`Simulator`](crate::Simulator), and changes none.
pub trait RunWatcher: fmt::Debug + RefUnwindSafe + Sync {
    /// A run begins on this thread. It calls the returned function before each start and each step
    /// of a node, and drops the function at its end.
    fn watch(&self, plan: &RunSpec) -> Box<dyn Fn(NodeId)>;
}

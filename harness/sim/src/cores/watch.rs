//! Reports the nodes' activities to an observer. The simulator reads no real clock, so it cannot
//! itself notice protocol code that never returns.

use std::fmt;
use std::panic::RefUnwindSafe;

use testimony_consensus::NodeId;
use testimony_engine::{Nanos, RunSpec};

/// Sees each activity of the nodes before it begins. A run drops it at its end.
pub type Observer = Box<dyn Fn(&NodeActivity<'_>)>;

/// Follows the runs of a [`Simulator`](crate::Simulator), and changes none.
pub trait RunWatcher: fmt::Debug + RefUnwindSafe + Sync {
    /// Called when a run begins on this thread. Returns the observer of that run.
    fn watch(&self, plan: &RunSpec) -> Observer;
}

/// Something that a node does.
#[derive(Debug)]
#[doc(hidden)]
pub struct NodeActivity<'a> {
    /// The node that acts.
    pub node: NodeId,
    /// The virtual time.
    pub time: Nanos,
    /// The activity's kind.
    pub kind: Activity,
    /// What the node does, as a sentence without its subject. It is formatted only if it is
    /// written.
    pub words: fmt::Arguments<'a>,
}

/// The kind of a [`NodeActivity`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Activity {
    /// A start, a message, a request or a save.
    Input,
    /// A tick, or a look at the node's view or state.
    Routine,
    /// An output of the last input or tick.
    Output,
    /// The node has panicked on its last input or tick.
    Panic,
}

impl fmt::Display for NodeActivity<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.time.since(Nanos::ZERO).as_secs_f64();
        write!(out, "{seconds:.6} s  {} {}", self.node, self.words)
    }
}

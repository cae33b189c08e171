//! Reports the nodes' activities to an observer. The simulator reads no real clock, so it cannot
//! itself notice protocol code that never returns.

use std::fmt;
use std::panic::RefUnwindSafe;

use testimony_engine::{Nanos, Plan};

use crate::finding::{SimError, SimRun};

/// Sees each activity of the nodes before it begins. A run drops it at its end.
pub type Observer = Box<dyn Fn(&NodeActivity<'_>)>;

/// Follows the runs of a [`Simulator`](crate::Simulator), and changes none.
pub trait RunWatcher: fmt::Debug + RefUnwindSafe + Sync {
    /// Makes the run of `plan`, by calling `run` with an observer on a thread of its choice.
    ///
    /// # Errors
    /// Those of `run`.
    fn watch(
        &self,
        plan: &Plan,
        run: &(dyn Fn(Observer) -> Result<SimRun, SimError> + Sync),
    ) -> Result<SimRun, SimError>;
}

/// Something that a node does.
#[derive(Debug)]
pub struct NodeActivity<'a> {
    /// The index in the plan of the node that acts.
    pub place: usize,
    /// What reports call that node.
    pub name: &'a str,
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
pub enum Activity {
    /// A start, a message, a request or a save.
    Input,
    /// A tick, or a look at the node's view or state.
    Routine,
    /// The node runs its tasks of `spawn_blocking`.
    BlockingTasks,
    /// An output of the last input or tick.
    Output,
    /// The node has panicked on its last input or tick.
    Panic,
    /// The node's state in a run that ends with an error.
    State,
}

impl fmt::Display for NodeActivity<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", line_start(self.time, self.name), self.words)
    }
}

/// How a line of a trace begins: `7.097000 s  n2`.
pub fn line_start(time: Nanos, node: &str) -> String {
    let seconds = time.since(Nanos::ZERO).as_secs_f64();
    format!("{seconds:.6} s  {node}")
}

//! What a run in the virtual lab records of its search for races between two instructions.

use serde::{Deserialize, Serialize};

use crate::cluster::node::NodeName;
use crate::plan::virtual_lab::CodeAddress;
use crate::units::nanos::Nanos;

/// A thread that has stood still at a breakpoint while the others went on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThreadHold {
    /// When the thread reached the breakpoint.
    pub from: Nanos,
    /// When the thread went on.
    pub until: Nanos,
    /// The thread's node.
    pub node: NodeName,
    /// The instruction that the thread was about to execute.
    pub at: CodeAddress,
    /// The function and the line of that instruction, and its callers. Only the hold that the
    /// report names has them, and only if the program has symbols.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub frames: Vec<String>,
}

impl ThreadHold {
    /// The file of a run that has one hold on each line.
    pub const FILE: &str = "holds.jsonl";

    /// A hold without frames.
    pub fn new(from: Nanos, until: Nanos, node: NodeName, at: CodeAddress) -> Self {
        ThreadHold {
            from,
            until,
            node,
            at,
            frames: Vec::new(),
        }
    }
}

/// What a run has learnt by single-stepping its nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeSample {
    /// The instructions before which another thread could get in the way: atomic ones, and stores
    /// to shared memory that the thread has just read, also within one instruction.
    pub candidates: Vec<CodeAddress>,
    /// Whether much of the code was compiled at run time. Such code gets no breakpoints.
    pub has_generated_code: bool,
    /// Whether a breakpoint failed to fire, because the machine has no debug registers.
    pub lacks_debug_registers: bool,
}

impl CodeSample {
    /// The file of a run that has taken a sample.
    pub const FILE: &str = "sample.json";
}

//! A lab's services for a target that runs the user's programs. Only the lab starts processes.

use std::sync::Arc;

use super::BoxFuture;
use crate::cluster::node::NodeName;

/// The lab, as a target sees it. No process that it starts outlives the run.
pub trait Host: Send + Sync {
    /// Runs a shell command to its end, or until the future is dropped.
    ///
    /// # Errors
    /// The command, its exit code and the end of its output.
    fn run<'a>(&'a self, command: &'a str) -> BoxFuture<'a, Result<(), String>>;

    /// Starts a client program, in the network namespace of the node `beside` if one is given.
    ///
    /// # Errors
    /// If the program cannot be started.
    fn converse<'a>(
        &'a self,
        command: &'a [String],
        beside: Option<&'a NodeName>,
    ) -> BoxFuture<'a, Result<Arc<dyn Conversation>, String>>;

    /// Reserves the extra port `number`, from 0, of one node.
    ///
    /// # Errors
    /// If no port is free.
    fn extra_port(&self, number: u16) -> Result<u16, String>;

    /// Ends the run without a verdict, because the client's answers cannot be trusted.
    fn break_off(&self, why: String);
}

/// The standard input and output of a client program.
pub trait Conversation: Send + Sync {
    /// Queues a line for the program. It never waits.
    fn send(&self, line: String);

    /// Waits for the program's next line.
    ///
    /// # Errors
    /// Why no line will come, as the predicate of a sentence about the program.
    fn receive(&self) -> BoxFuture<'_, Result<String, String>>;

    /// The file that keeps the program's lines.
    fn transcript(&self) -> String;
}

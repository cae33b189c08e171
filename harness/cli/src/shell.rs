//! The program as a process: its console, exit codes, limits, clock and chance.

pub(crate) mod chance;
pub(crate) mod console;
pub(crate) mod deadline;
pub(crate) mod escaping;
pub(crate) mod failure;
pub(crate) mod interrupts;
pub(crate) mod limits;
pub(crate) mod memory;
pub(crate) mod pool;
pub(crate) mod processor;
pub(crate) mod program;
pub(crate) mod stopwatch;

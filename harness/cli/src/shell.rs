//! The program as a process: arguments, standard streams, exit codes, limits, clock and chance.

pub(crate) mod args;
pub(crate) mod chance;
pub(crate) mod deadline;
mod escaping;
pub(crate) mod failure;
pub(crate) mod interrupts;
pub(crate) mod limits;
pub(crate) mod memory;
pub(crate) mod pool;
pub(crate) mod stopwatch;
pub(crate) mod terminal;

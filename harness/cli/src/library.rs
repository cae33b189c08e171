//! The functions that a Rust test calls. They stand beside the commands, on the same lower floors.

pub(crate) mod checking;
pub(crate) mod operations;
pub(crate) mod options;
mod protocol;
pub(crate) mod report;
pub(crate) mod simulating;
mod tracing;
mod watchdog;

//! The commands that run clusters or work on their runs.

pub(crate) mod client;
pub(crate) mod dry_run;
pub(crate) mod hunt;
pub(crate) mod namespaces;
mod next_test;
pub(crate) mod node;
pub(crate) mod output;
pub(crate) mod replay;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod shrink_run;

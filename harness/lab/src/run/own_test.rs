//! Runs the user's own faults, workload program and check, and reads their assertions, alike in
//! every lab that runs programs.

pub(super) mod assertions;
pub(crate) mod context;
pub(super) mod faults;
mod history;
mod program;
pub(super) mod programs;
mod service;

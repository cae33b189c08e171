//! Carries out the parts of a test that its user writes, alike in every lab that runs programs.

pub(super) mod assertions;
pub(crate) mod context;
pub(super) mod faults;
mod history;
mod program;
pub(super) mod programs;
mod service;

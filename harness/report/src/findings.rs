//! The results of a check or a run, before a format lays them out.

pub mod check_report;
pub(crate) mod consistency;
pub(crate) mod errors;
pub(crate) mod isolation;
pub mod order;
pub mod outcome;
pub mod promise;
pub mod run_report;
pub mod stopped_early;
pub mod story;
pub mod understanding;
pub(crate) mod virtual_lab;

//! The results of a check or a run, before a format lays them out.

pub(crate) mod consistency;
pub(crate) mod errors;
pub(crate) mod figures;
pub(crate) mod file;
pub(crate) mod property;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod stopped_early;
pub(crate) mod story;
pub mod understanding;
pub(crate) mod virtual_lab;

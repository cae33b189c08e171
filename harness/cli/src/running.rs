//! Takes a scenario to a plan, and a plan to a finished run.

#[cfg(feature = "cli")]
#[cfg(feature = "cli")]
pub(crate) mod labs;
#[cfg(feature = "cli")]
pub(crate) mod machine;
pub(crate) mod planning;
pub(crate) mod rendered_run;
pub(crate) mod runner;
pub(crate) mod scenario_file;
pub(crate) mod secrets;
pub(crate) mod simulation;
#[cfg(feature = "cli")]
pub(crate) mod stopping;
#[cfg(feature = "cli")]
pub(crate) mod virtual_lab;
pub(crate) mod warnings;

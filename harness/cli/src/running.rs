//! Takes a scenario to a plan, and a plan to a finished run.

pub(crate) mod labs;
pub(crate) mod namespaces;
pub(crate) mod output;
pub(crate) mod planning;
pub(crate) mod progress;
pub(crate) mod runner;
pub(crate) mod scenario_file;
pub(crate) mod secrets;
pub(crate) mod simulation;
pub(crate) mod stop_on_violation;
pub(crate) mod virtual_lab;
pub(crate) mod warnings;

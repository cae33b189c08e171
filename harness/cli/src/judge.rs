//! Takes a history to its report. Every command goes the same way: a `HistoryFile` is judged by
//! its row in [`properties`], [`checked`] holds the result, and the report gives the outcome.

pub(crate) mod ambiguity;
pub(crate) mod checked;
mod judged;
pub(crate) mod judged_run;
#[cfg(feature = "cli")]
pub(crate) mod live;
mod losses;
pub(crate) mod own_coverage;
mod properties;
pub(crate) mod rate;
mod run_facts;
mod simplest_key;
pub(crate) mod simulated;

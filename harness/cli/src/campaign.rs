//! Many runs: their seeds, the loop that makes them, and what their shards add up to.
//!
//! `run`, `hunt` and `simulate` each make one [`sweep`] over the seeds of one shard. Its
//! [`results`] can be merged with those of other shards, which a [`cluster`] may have run.

pub(crate) mod account;
#[cfg(feature = "cli")]
pub(crate) mod cluster;
pub(crate) mod decision;
#[cfg(feature = "cli")]
pub(crate) mod merging;
#[cfg(feature = "cli")]
pub(crate) mod page;
pub(crate) mod regressions;
pub(crate) mod repetition;
pub(crate) mod results;
pub(crate) mod run_result;
pub(crate) mod schedule;
pub(crate) mod subject;
pub(crate) mod sweep;
pub(crate) mod workers;

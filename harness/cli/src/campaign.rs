//! Many runs: their seeds, the loop that makes them, and what their shards add up to.
//!
//! Every command that makes many runs does so with a [`sweep`], which enters them into one ledger,
//! the [`results`]. Those add up with the results of other shards, which a [`cluster`] may have
//! run. A [`review`] draws conclusions from the ledger, and the [`views`] show both.

pub(crate) mod account;
#[cfg(feature = "cli")]
pub(crate) mod cluster;
pub(crate) mod decision;
pub(crate) mod merging;
pub(crate) mod races;
pub(crate) mod regressions;
pub(crate) mod repetition;
pub(crate) mod results;
pub(crate) mod review;
pub(crate) mod run_result;
pub(crate) mod schedule;
pub(crate) mod subject;
pub(crate) mod sweep;
pub(crate) mod views;
pub(crate) mod workers;

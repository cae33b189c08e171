//! The generators that the rows of the table of workloads name.

pub(super) mod bank;
pub(super) mod barrier;
pub(super) mod declared;
mod live_keys;
pub(super) mod objects;
pub(super) mod single;
pub(super) mod streams;
pub(super) mod supplied;
pub(super) mod transactions;
pub(super) mod watchers;

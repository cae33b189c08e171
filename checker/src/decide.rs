//! Decides the partitions of a history: which algorithm runs next, and with how many steps.

pub(crate) mod agenda;
pub(crate) mod equal_timestamps;
pub(crate) mod hints;
pub(crate) mod keys;
pub(crate) mod monotone;
pub(crate) mod passes;
pub(crate) mod portfolio;
mod refutation;
pub(crate) mod rounds;
pub(crate) mod solution;
pub(crate) mod stretch;
pub(crate) mod timeline;

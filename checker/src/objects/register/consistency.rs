//! Staleness and session guarantees of a register, from the versions of its value.

pub(crate) mod attribution;
mod blocks;
pub(crate) mod delta;
mod order;
mod ranges;
mod sequence;
pub(crate) mod sessions;
pub(crate) mod staleness;
pub(crate) mod versions;

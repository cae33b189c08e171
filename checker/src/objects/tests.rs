//! Every bundled object against brute force.

mod algorithms;
pub(crate) mod arbitrary;
pub(crate) mod excerpts;
mod explained;
pub(crate) mod folded;
mod laws;
pub(crate) mod lines;

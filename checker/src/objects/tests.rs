//! Every bundled object against brute force.

mod algorithms;
pub(crate) mod arbitrary;
pub(crate) mod excerpts;
mod explanations;
pub(crate) mod folds;
mod laws;
pub(crate) mod lines;

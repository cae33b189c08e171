//! How the history of a log shrinks.

pub(crate) mod excerpt;
pub(crate) mod folding;

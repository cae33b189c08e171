//! How the history of a queue shrinks.

pub(crate) mod suspects;
pub(crate) mod turns;

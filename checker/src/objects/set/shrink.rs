//! How the history of a set shrinks.

pub(crate) mod late_start;
pub(crate) mod suspects;

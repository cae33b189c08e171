//! Searches for a finding, and then for the smallest plan that shows it.

pub(crate) mod hunt;
pub(crate) mod shrink;

//! Counters.

pub(crate) mod consistency;
mod decide;
pub(crate) mod divisor;
pub(crate) mod explain;
pub(crate) mod leap;
pub mod model;

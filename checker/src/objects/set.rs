//! Sets.

mod consistency;
mod decide;
pub(crate) mod explain;
pub mod model;
pub(crate) mod shrink;

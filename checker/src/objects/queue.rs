//! Queues: first in, first out.

pub(crate) mod decide;
pub(crate) mod explain;
pub mod model;
pub(crate) mod online;
pub(crate) mod shrink;

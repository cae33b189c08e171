//! Mutexes, with or without fencing tokens.

pub(crate) mod decide;
pub(crate) mod explain;
pub mod model;
pub(crate) mod unheld;

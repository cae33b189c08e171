//! The commands that read a history.

pub(crate) mod check;
pub(crate) mod convert;
mod elle;
pub(crate) mod follow;
pub(crate) mod shrink;

//! Registers, compare-and-set registers and the keys of a map: one value that may be absent.

pub(crate) mod columns;
pub(crate) mod consistency;
mod decide;
pub(crate) mod explain;
pub mod model;
pub(crate) mod online;
pub(crate) mod zones;

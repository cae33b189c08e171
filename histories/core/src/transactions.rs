//! Puts transactions into columns, from recorded operations or from the steps that a reader scans.

mod beginning;
pub(crate) mod builder;
pub(crate) mod operations;
pub mod retrofit;
mod rows;

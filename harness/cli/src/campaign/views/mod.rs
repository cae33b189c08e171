//! The texts, the JSON and the page of many runs. Each is made from the ledger alone.

pub(crate) mod files;
pub(crate) mod json;
pub(crate) mod junit;
mod list;
pub(crate) mod page;
mod summary;

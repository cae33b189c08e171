//! A history: invocations paired with their outcomes.

pub mod builder;
pub mod history;
pub(crate) mod naming;
pub(crate) mod processes;
pub(crate) mod spelling;

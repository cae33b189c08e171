//! A history: invocations paired with their outcomes.

pub(crate) mod builder;
pub(crate) mod history;
pub(crate) mod naming;
pub(crate) mod processes;
pub(crate) mod spelling;

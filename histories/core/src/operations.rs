//! A history: invocations paired with their outcomes.

pub mod builder;
pub mod history;
pub(crate) mod naming;
#[doc(hidden)]
pub mod processes;
pub(crate) mod spelling;

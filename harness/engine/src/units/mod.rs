//! Points in time, spans, numbers and values, with their written forms.

pub mod json;
pub mod nanos;
pub mod number;
pub(crate) mod pattern;
pub(crate) mod setting;
pub(crate) mod shell;
pub mod span;

//! Points in time, spans, numbers and values, with their written forms.

pub mod json;
pub mod nanos;
pub mod number;
pub mod span;

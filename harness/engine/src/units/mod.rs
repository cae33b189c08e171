//! Points in time, spans and numbers, with their written forms.

pub mod nanos;
pub mod number;
pub mod span;

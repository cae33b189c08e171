//! The parts that the readers of all formats share: options, errors, encodings, dates.

pub(crate) mod errors;
pub(crate) mod mismatch;
pub(crate) mod options;

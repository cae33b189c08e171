//! The parts that the readers of all formats share: options, errors, encodings, dates.

pub(crate) mod date;
pub(crate) mod encoding;
pub(crate) mod entries;
pub(crate) mod errors;
pub(crate) mod gather;
pub(crate) mod mismatch;
pub(crate) mod options;
pub(crate) mod strings;

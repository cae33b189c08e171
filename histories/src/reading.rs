//! The parts that the readers of all formats share: readings, options, encodings.

pub(crate) mod date;
pub(crate) mod definition;
pub(crate) mod encoding;
pub(crate) mod fields;
pub(crate) mod gather;
pub(crate) mod options;
pub(crate) mod outcomes;
pub(crate) mod relay;
pub(crate) mod window;

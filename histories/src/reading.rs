//! How a file is to be read: the user's options and reading, and the familiar names and words.

pub(crate) mod definition;
pub(crate) mod fields;
pub(crate) mod options;
pub(crate) mod outcomes;
pub(crate) mod recording_builder;

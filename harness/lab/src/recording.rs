//! Writes the folder of a run: its history and its journal of injections.

pub(crate) mod folder;
pub(crate) mod history;
pub(crate) mod messages;
pub(crate) mod secrets;

//! The figures of a run that depend on every event.

pub(crate) mod samples;
pub(crate) mod waits;

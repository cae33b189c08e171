//! The records of a run beside its history: injections, the story of a simulation, the summary.

pub(crate) mod exits;
pub mod journal;
pub(crate) mod log_kinds;
pub(crate) mod output;
pub mod power;
pub(crate) mod races;
pub(crate) mod record;
pub(crate) mod served;
pub mod story;
pub(crate) mod stretch;
pub(crate) mod summary;

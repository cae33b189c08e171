//! The labs: the places in which a cluster runs and faults are injected.

pub mod compose;
pub mod external;
pub(crate) mod local;
pub mod maelstrom;

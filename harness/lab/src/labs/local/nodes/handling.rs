//! What the lab is doing to a node, which decides where the node's exit is reported.

use std::sync::{Arc, Mutex, PoisonError};

use testimony_engine::finding::Occasion;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Handling {
    /// An exit is a death, which the run deals with.
    #[default]
    None,
    /// A fault sees to the node's next start, and an exit is a sighting.
    Fault(Occasion),
    /// The check after a power loss starts the node, and reports how each start ends.
    RestartCheck,
}

impl Handling {
    /// The occasion of an exit at this time, of a process that was started under `at_start`.
    pub(super) fn occasion(self, at_start: Handling) -> Option<Occasion> {
        match self {
            Handling::Fault(Occasion::HealedDisk) if at_start != self => Some(Occasion::BrokenDisk),
            Handling::Fault(occasion) => Some(occasion),
            Handling::None | Handling::RestartCheck => None,
        }
    }
}

/// A node shares this with the tasks that wait for its processes.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedHandling(Arc<Mutex<Handling>>);

impl SharedHandling {
    pub(super) fn get(&self) -> Handling {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set(&self, handling: Handling) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = handling;
    }
}

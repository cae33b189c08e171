//! Keeps what a lab sees of its nodes while it works on them, until the run collects it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use testimony_engine::NodeName;
use testimony_engine::finding::{Exit, Occasion};

/// A symptom after which the lab goes on by itself. Whether it is harmless is not the lab's to say.
#[derive(Debug)]
pub(crate) enum Sighting {
    Exit {
        node: NodeName,
        exit: Exit,
        occasion: Occasion,
    },
    /// The node did not answer once its disk was healed, so the lab has killed it.
    SilentAfterDisk { node: NodeName },
    /// The node has written and answered again after the heal of its failing writes.
    WentOnAfterDisk { node: NodeName },
}

/// Clones share the list. It is no channel, since waking the run would change stored virtual runs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sightings(Arc<Mutex<Vec<Sighting>>>);

impl Sightings {
    pub(crate) fn add(&self, sighting: Sighting) {
        self.list().push(sighting);
    }

    pub(crate) fn add_exit(&self, node: &NodeName, exit: Exit, occasion: Occasion) {
        self.add(Sighting::Exit {
            node: node.clone(),
            exit,
            occasion,
        });
    }

    pub(crate) fn take(&self) -> Vec<Sighting> {
        std::mem::take(&mut *self.list())
    }

    fn list(&self) -> MutexGuard<'_, Vec<Sighting>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

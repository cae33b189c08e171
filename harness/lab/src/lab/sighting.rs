//! What a lab sees of its nodes while it works on them.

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

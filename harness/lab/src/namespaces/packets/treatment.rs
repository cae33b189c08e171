//! The packet faults in force on one link.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_engine::Flaws;

/// The faults applied to the frames of one link. The default has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Treatment {
    /// How much later every frame arrives.
    pub delay: Duration,
    /// The largest random delay on top of `delay`. Frames keep their order.
    pub jitter: Duration,
    /// The link's bandwidth, if it is throttled.
    pub bytes_per_second: Option<u64>,
    /// The shares of frames that are lost, duplicated or reordered.
    pub flaws: Flaws,
    /// The percentage of frames that are corrupted.
    pub damaged: u32,
}

impl Treatment {
    /// Combines two treatments. Delays add up, and of every other field the worse value holds.
    pub fn with(self, other: Treatment) -> Treatment {
        let rates = self
            .bytes_per_second
            .into_iter()
            .chain(other.bytes_per_second);
        Treatment {
            delay: self.delay + other.delay,
            jitter: self.jitter + other.jitter,
            bytes_per_second: rates.min(),
            flaws: Flaws {
                lost: self.flaws.lost.max(other.flaws.lost),
                doubled: self.flaws.doubled.max(other.flaws.doubled),
                late: self.flaws.late.max(other.flaws.late),
                lateness: self.flaws.lateness.max(other.flaws.lateness),
            },
            damaged: self.damaged.max(other.damaged),
        }
    }
}

//! The election and snapshot settings of protocols with an elected leader.

use std::ops::Range;

use crate::bug::Bug;
use crate::replica::{Setup, StartError, TICK};

/// The settings of one node. Durations are in ticks.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// A node that hears no leader campaigns after a time drawn from this. A node that heard its
    /// leader more recently than the start of the range supports no candidate.
    pub(crate) election: Range<u64>,
    /// A leader sends to every follower at least this often.
    pub(crate) heartbeat: u64,
    /// Take a snapshot when this many positions were applied since the last one; 0: on request
    /// only.
    pub(crate) snapshot_every: u64,
    /// The planted bug that is turned on, if any.
    pub(crate) bug: Option<Bug>,
}

impl Settings {
    /// Times are set in milliseconds: `heartbeat`, and `election` as MIN-MAX.
    pub(crate) fn new(setup: &Setup) -> Result<Self, StartError> {
        let settings = Settings {
            election: election(setup)?,
            heartbeat: ticks(setup.number("heartbeat", 50)?),
            snapshot_every: setup.number("snapshot-every", 1000)?,
            bug: setup.bug,
        };
        if settings.heartbeat >= settings.election.start {
            return Err(setup.refuse("heartbeats do not fit into an election timeout"));
        }
        Ok(settings)
    }
}

/// Parses the setting `election` into a range of ticks.
fn election(setup: &Setup) -> Result<Range<u64>, StartError> {
    let usual = "150-300".to_owned();
    let text = setup.settings.get("election").unwrap_or(&usual);
    let range = text.split_once('-').and_then(|(min, max)| {
        let range = ticks(min.parse().ok()?)..ticks(max.parse().ok()?);
        (!range.is_empty()).then_some(range)
    });
    range.ok_or_else(|| setup.refuse(format!("setting `election` is `{text}`, not MIN-MAX")))
}

fn ticks(ms: u64) -> u64 {
    let tick = u64::try_from(TICK.as_millis()).expect("a tick is short");
    (ms / tick).max(1)
}

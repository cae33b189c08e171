//! The figures of a run that depend on every event. They are gathered event by event, so that the
//! events of a long run need not be held.

pub(crate) mod samples;
pub(crate) mod waits;

use testimony_core::Event;

use crate::findings::errors::ErrorCounts;
use samples::Samples;
use waits::Waits;

/// The latencies, outages and errors of a run. Start from the default, and add each event in order.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    pub(crate) samples: Samples,
    pub(crate) waits: Waits,
    pub(crate) errors: ErrorCounts,
}

impl Figures {
    pub(crate) fn from_events(events: &[Event]) -> Self {
        let mut figures = Figures::default();
        for event in events {
            figures.add(event);
        }
        figures
    }

    /// Takes the next event of the run.
    pub fn add(&mut self, event: &Event) {
        self.samples.add(event);
        self.waits.add(event);
        self.errors.add(event);
    }
}

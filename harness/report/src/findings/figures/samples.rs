//! The operations of a recording as points in time: when each was called, how long it took, how it
//! ended. Tolerant where the reader of histories is strict: a drawing needs no verdict.

use std::collections::HashMap;

use testimony_core::{Event, Function, Kind, Process};

/// How an operation ended, as a drawing tells them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Ending {
    /// Completed with an answer.
    Ok,
    /// Certainly did not happen.
    Failed,
    /// The outcome is unknown.
    Unknown,
}

impl Ending {
    /// All endings, in the order in which they are drawn: the rarer above the more common.
    pub(crate) const ALL: [Ending; 3] = [Ending::Ok, Ending::Failed, Ending::Unknown];

    /// The ending's word, which is also its class in the style sheet.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Ending::Ok => "completed",
            Ending::Failed => "failed",
            Ending::Unknown => "unknown",
        }
    }

    fn of(kind: Kind) -> Option<Self> {
        match kind {
            Kind::Invoke => None,
            Kind::Ok => Some(Ending::Ok),
            Kind::Fail => Some(Ending::Failed),
            Kind::Info => Some(Ending::Unknown),
        }
    }
}

/// One operation with both its times, in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sample {
    pub(crate) f: Function,
    /// When the operation was called.
    pub(crate) called: u64,
    /// When the operation completed, failed or was given up.
    pub(crate) returned: u64,
    /// Whether the operation completed, failed or has an unknown outcome.
    pub(crate) ending: Ending,
}

/// The operations that have both times. Those without a completion are not among them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Samples {
    /// When each process made the call that it waits for.
    open: HashMap<u64, u64>,
    pub(crate) ended: Vec<Sample>,
}

impl Samples {
    pub(super) fn add(&mut self, event: &Event) {
        let (Process::Client(process), Some(time)) = (&event.process, event.time) else {
            return;
        };
        let Some(ending) = Ending::of(event.kind) else {
            self.open.insert(*process, time);
            return;
        };
        if let Some(called) = self.open.remove(process) {
            let returned = time.max(called);
            self.ended.push(Sample {
                f: event.f.clone(),
                called,
                returned,
                ending,
            });
        }
    }
}

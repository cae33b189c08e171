//! Finds operations whose times give another order than their lines.

use super::{Concern, Doubt};
use crate::events::recording::Order;
use crate::reading::definition::Entry;

/// Compares the two orders while it is shown the events, in the order of their lines.
#[derive(Default)]
pub(crate) struct Disagreements {
    /// The latest return and the latest call of the operations that have completed.
    returned: u64,
    called: u64,
    /// The first call that its time does not put behind all that the lines end before it.
    overlaps: Option<u32>,
    /// The first operation that its times put wholly before one that the lines end before it.
    precedes: Option<u32>,
}

/// A call, and the latest call of the operations that the lines end before it.
#[derive(Clone, Copy)]
pub(crate) struct Called {
    time: u64,
    line: u32,
    latest: u64,
}

impl Disagreements {
    pub(crate) fn call(&mut self, time: u64, line: u32) -> Called {
        if time < self.returned {
            self.overlaps.get_or_insert(line);
        }
        let latest = self.called;
        Called { time, line, latest }
    }

    pub(crate) fn complete(&mut self, call: Called, time: u64) {
        if time < call.latest {
            self.precedes = Some(self.precedes.map_or(call.line, |it| it.min(call.line)));
        }
        (self.returned, self.called) = (self.returned.max(time), self.called.max(call.time));
    }

    /// Times that overlap may explain a violation, and times that precede may show one.
    pub(crate) fn doubts(&self) -> impl Iterator<Item = Doubt> + use<> {
        let lines = [
            (Concern::Violation, self.overlaps),
            (Concern::Pass, self.precedes),
        ];
        lines.into_iter().filter_map(|(concern, line)| {
            let question = "the times give another order than the lines".to_owned();
            let doubt = Doubt::new(concern, line?, question, Entry::Order(Order::Time));
            Some(doubt.confirmed_by(Entry::Order(Order::Lines)))
        })
    }
}

//! Clocks too coarse to tell an order.
//!
//! Events of different processes with equal times are concurrent. Where a clock shows seconds, that
//! is nearly everything: every answer can then be explained, and a PASS would say nothing.

use rustc_hash::FxHashMap;

use crate::events::event::{Event, Kind, Process};
use crate::events::recording::Warning;

/// A warning if the times of most operations tell no order. `clients` is how many the file names.
/// O(n).
pub(super) fn warning(events: &[Event], clients: usize) -> Option<Warning> {
    let mut open: FxHashMap<&Process, u64> = FxHashMap::default();
    let mut tick = Tick::default();
    let mut operations = 0;
    let mut concurrent = 0;
    let mut largest = 0;
    for event in events.iter().filter(|event| event.is_of_client()) {
        let time = event.time?;
        if event.kind == Kind::Invoke {
            open.insert(&event.process, time);
            continue;
        }
        let called = open.get(&event.process);
        if event.kind != Kind::Ok {
            continue;
        }
        operations += 1;
        if called != Some(&time) {
            continue;
        }
        if tick.time != time {
            concurrent += tick.close(clients);
            tick.time = time;
        }
        tick.instants += 1;
        largest = largest.max(tick.instants);
    }
    concurrent += tick.close(clients);
    let concurrent = concurrent.max(if 2 * largest > operations { largest } else { 0 });
    let matters = open.len() > 1 && operations > 1 && 2 * concurrent > operations;
    matters.then_some(Warning::MostlyConcurrent {
        concurrent,
        operations,
    })
}

/// What began and ended at one time.
#[derive(Default)]
struct Tick {
    time: u64,
    instants: u64,
}

impl Tick {
    /// How many operations of it are concurrent only for want of a finer clock: more than there are
    /// clients cannot have been open at once.
    fn close(&mut self, clients: usize) -> u64 {
        let instants = std::mem::take(&mut self.instants);
        if instants > clients as u64 {
            instants
        } else {
            0
        }
    }
}

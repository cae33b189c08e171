//! Clocks too coarse to tell an order.
//!
//! Events of different processes with equal times are concurrent. Where a clock shows seconds, that
//! is nearly everything: every answer can then be explained, and a PASS would say nothing.

use testimony_core::{Kind, Process, Warning};

use super::Packed;

impl Packed {
    /// A warning if the times of most operations tell no order. `clients` is how many the file
    /// names. O(n).
    pub(crate) fn coarseness(&self, clients: usize) -> Option<Warning> {
        let mut first_caller = None;
        let mut has_several = false;
        let mut tick = Tick::default();
        let mut operations = 0;
        let mut concurrent = 0;
        let mut largest = 0;
        for step in &self.steps {
            let slot = self.slot(*step);
            if let Process::Named(_) = self.processes[slot.process as usize]
                && slot.kinds[0].is_none()
            {
                continue;
            }
            if !step.is_end() {
                slot.time(false)?;
                has_several |= *first_caller.get_or_insert(slot.process) != slot.process;
                continue;
            }
            if slot.kinds[1] != Some(Kind::Ok) {
                continue;
            }
            let time = slot.time(true)?;
            operations += 1;
            if slot.time(false) != Some(time) {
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
        let matters = has_several && operations > 1 && 2 * concurrent > operations;
        matters.then_some(Warning::MostlyConcurrent {
            concurrent,
            operations,
        })
    }
}

/// Counts the operations that both began and ended at one timestamp.
#[derive(Default)]
struct Tick {
    time: u64,
    instants: u64,
}

impl Tick {
    /// Resets the count, and returns it if it exceeds the number of clients. So many operations
    /// cannot have been open at once, and only seem concurrent because the clock is coarse.
    fn close(&mut self, clients: usize) -> u64 {
        let instants = std::mem::take(&mut self.instants);
        if instants > clients as u64 {
            instants
        } else {
            0
        }
    }
}

//! Clocks too coarse to tell an order.
//!
//! Events of different processes with equal times are concurrent. Where a clock shows seconds, that
//! is nearly everything: every answer can then be explained, and a PASS would say nothing.

use testimony_core::{Kind, Process, Warning};

use super::Packed;

impl Packed {
    /// A warning if the clock is so coarse that most operations seem concurrent, and a pass would
    /// say little. A tick is one timestamp. If more operations begin and end in it than the file
    /// has `clients`, they cannot all have been open at once. O(n).
    pub(crate) fn coarseness(&self, clients: usize) -> Option<Warning> {
        let mut first_caller = None;
        let mut has_several_callers = false;
        let mut tick = Tick::default();
        let mut operations = 0;
        let mut concurrent = 0;
        let mut largest_tick = 0;

        for step in &self.steps {
            let slot = self.slot(*step);
            let [call_kind, end_kind] = slot.kinds;
            if let Process::Named(_) = self.processes[slot.process as usize]
                && call_kind.is_none()
            {
                continue;
            }

            let call_time = slot.time(false);
            if !step.is_end() {
                // A call without a time leaves no clock to warn about.
                call_time?;
                has_several_callers |= *first_caller.get_or_insert(slot.process) != slot.process;
                continue;
            }

            if end_kind != Some(Kind::Ok) {
                continue;
            }
            let end_time = slot.time(true)?;
            operations += 1;

            // Only an operation that began and ended in the same tick shows a coarse clock.
            if call_time != Some(end_time) {
                continue;
            }
            if tick.time != end_time {
                concurrent += tick.close(clients);
                tick.time = end_time;
            }
            tick.instants += 1;
            largest_tick = largest_tick.max(tick.instants);
        }
        concurrent += tick.close(clients);

        // A tick that holds most operations counts, however many clients there are.
        if 2 * largest_tick > operations {
            concurrent = concurrent.max(largest_tick);
        }

        if !has_several_callers || operations <= 1 || 2 * concurrent <= operations {
            return None;
        }
        Some(Warning::MostlyConcurrent {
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

//! Clocks too coarse to tell an order.
//!
//! Events of different processes with equal times are concurrent. Where a clock shows seconds, that
//! is nearly everything: every answer can then be explained, and a PASS would say nothing.

use testimony_core::{Kind, Process, Warning};

use super::Packed;

impl Packed {
    /// Returns a warning if the clock is so coarse that most operations seem concurrent, so that a
    /// pass would say little. O(n).
    ///
    /// It counts the operations that begin and end in the same tick, which is one timestamp. If a
    /// tick has more of them than the file has `clients`, only the clock makes them seem
    /// concurrent.
    pub(crate) fn coarse_clock_warning(&self, clients: usize) -> Option<Warning> {
        let mut first_caller = None;
        let mut has_several_callers = false;
        let mut tick = Tick::default();
        let mut operations = 0;
        let mut concurrent = 0;
        let mut largest_tick = 0;

        for step in &self.steps {
            let slot = self.slot(*step);
            let [call_kind, end_kind] = slot.kinds;
            // A nemesis's note is no operation.
            if let Process::Named(_) = self.processes[slot.process as usize]
                && call_kind.is_none()
            {
                continue;
            }

            let call_time = slot.call_time();
            if !step.is_end() {
                // A call without a time leaves no clock to warn about.
                call_time?;
                let first_process = *first_caller.get_or_insert(slot.process);
                has_several_callers |= slot.process != first_process;
                continue;
            }

            if end_kind != Some(Kind::Ok) {
                continue;
            }
            let end_time = slot.end_time()?;
            operations += 1;

            // Only an operation that began and ended in the same tick shows a coarse clock.
            if call_time != Some(end_time) {
                continue;
            }
            if tick.time != end_time {
                concurrent += tick.take_count_if_above(clients);
                tick.time = end_time;
            }
            tick.operation_count += 1;
            largest_tick = largest_tick.max(tick.operation_count);
        }
        concurrent += tick.take_count_if_above(clients);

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
    operation_count: u64,
}

impl Tick {
    /// Resets the count, and returns it if it exceeds the number of clients. So many operations
    /// cannot have been open at once, and only seem concurrent because the clock is coarse.
    fn take_count_if_above(&mut self, clients: usize) -> u64 {
        let operation_count = std::mem::take(&mut self.operation_count);
        if operation_count > clients as u64 {
            operation_count
        } else {
            0
        }
    }
}

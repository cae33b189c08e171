//! Clocks too coarse to tell an order.
//!
//! Events of different processes with equal times are concurrent. Where a clock shows seconds, that
//! is nearly everything: every answer can then be explained, and a PASS would say nothing.

use testimony_core::{Kind, Process, Warning};

use super::Packed;

impl Packed {
    /// Returns a warning if the clock is so coarse that most operations seem concurrent, so that a
    /// pass would say little. O(n).
    pub(crate) fn coarse_clock_warning(&self, clients: usize) -> Option<Warning> {
        let counter = self.count_operations_by_tick(clients)?;
        let operations = counter.successes;
        let concurrent = counter.seemingly_concurrent();

        let can_overlap = counter.has_several_callers && operations > 1;
        if can_overlap && concurrent > operations / 2 {
            Some(Warning::MostlyConcurrent {
                concurrent,
                operations,
            })
        } else {
            None
        }
    }

    /// Counts the successful operations within each tick of the clock. Returns `None` if a time is
    /// missing, since there is then no clock to warn about.
    fn count_operations_by_tick(&self, clients: usize) -> Option<TickCounter> {
        let mut counter = TickCounter {
            clients: clients as u64,
            ..TickCounter::default()
        };
        for step in &self.steps {
            let slot = self.slot(*step);
            let [call_kind, end_kind] = slot.kinds;
            // A nemesis's note is no operation.
            if let Process::Named(_) = self.processes[slot.process as usize]
                && call_kind.is_none()
            {
                continue;
            }

            if !step.is_end() {
                slot.call_time()?;
                counter.count_caller(slot.process);
            } else if end_kind == Some(Kind::Ok) {
                counter.count_success(slot.call_time(), slot.end_time()?);
            }
        }
        counter.finish_tick();
        Some(counter)
    }
}

/// Counts the operations that both began and ended in one tick, which is one timestamp.
#[derive(Default)]
struct TickCounter {
    clients: u64,
    first_caller: Option<u32>,
    has_several_callers: bool,
    /// All successful operations, however long they took.
    successes: u64,
    current_time: u64,
    in_current_tick: u64,
    in_largest_tick: u64,
    /// The operations of the ticks that have more of them than there are clients. So many cannot
    /// have been open at once, and only seem concurrent because the clock is coarse.
    in_overfull_ticks: u64,
}

impl TickCounter {
    /// Notes that a process has made a call.
    fn count_caller(&mut self, process: u32) {
        let first_caller = *self.first_caller.get_or_insert(process);
        self.has_several_callers |= process != first_caller;
    }

    /// Counts the next successful operation, in the order of completion.
    fn count_success(&mut self, call_time: Option<u64>, end_time: u64) {
        self.successes += 1;

        // Only an operation that began and ended in the same tick shows a coarse clock.
        if call_time != Some(end_time) {
            return;
        }
        if self.current_time != end_time {
            self.finish_tick();
            self.current_time = end_time;
        }
        self.in_current_tick += 1;
    }

    /// Adds the current tick to the totals, and resets its count.
    fn finish_tick(&mut self) {
        let count = std::mem::take(&mut self.in_current_tick);
        self.in_largest_tick = self.in_largest_tick.max(count);
        if count > self.clients {
            self.in_overfull_ticks += count;
        }
    }

    /// How many operations the clock makes seem concurrent.
    fn seemingly_concurrent(&self) -> u64 {
        // A tick that holds most operations counts, however many clients there are.
        if self.in_largest_tick > self.successes / 2 {
            self.in_overfull_ticks.max(self.in_largest_tick)
        } else {
            self.in_overfull_ticks
        }
    }
}

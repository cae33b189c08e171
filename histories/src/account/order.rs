//! Finds operations whose times give another order than their lines.

use testimony_core::{Kind, Order};

use super::{Concern, Doubt};
use crate::reading::definition::Entry;

/// Compares the order of times with the order of lines. It takes the events line by line.
#[derive(Default)]
pub(crate) struct Disagreements {
    /// The latest return and the latest call of the operations that have completed.
    returned: u64,
    called: u64,
    /// The line of the first call whose time is before a completion on an earlier line.
    overlaps: Option<u32>,
    /// The line of the first operation that precedes another by time, but follows it by lines.
    precedes: Option<u32>,
}

/// An open call. `latest` is the latest call time of the operations completed on earlier lines.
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
            self.precedes = Some(self.precedes.map_or(call.line, |line| line.min(call.line)));
        }
        self.returned = self.returned.max(time);
        self.called = self.called.max(call.time);
    }

    /// The doubts about the order. If operations overlap by time, a violation may disappear under
    /// that order. If the times reverse two operations, a pass may become a violation.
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

/// Finds the lines on which the times or indices of events start again, which suggests that another
/// run begins. A restart counts only if a single process goes back, because threads log a little
/// out of order, and the joined files of several clients each begin early.
#[derive(Default)]
pub(crate) struct Restarts {
    pub(crate) lines: Vec<u32>,
    /// The first and the latest number of this run, and the latest of each of its processes.
    run_start: Option<i64>,
    latest: i64,
    latest_by_process: Vec<Option<i64>>,
    deepest_fall: Option<Fall>,
}

/// A place where the time or the index falls back into the first half of the current run.
struct Fall {
    depth: u64,
    line: u32,
}

impl Restarts {
    /// Looks for the start of another test run in the same file, given the time or the index of the
    /// next event as `number`. `process` is the dense code of the event's process.
    ///
    /// The sign of a new run is a fall: the numbers drop back into the first half of the current
    /// run, as in 1, 2, ..., 100, 1. The line of the fall is added to `self.lines`.
    #[inline]
    pub(crate) fn observe(&mut self, number: u64, process: u32, kind: Kind, line: u32) {
        let number = number.cast_signed();
        let process = process as usize;
        if self.run_start.is_none() {
            self.latest = number;
        }
        let run_start = *self.run_start.get_or_insert(number);

        // If a new run turns out to have begun, it began at the deepest fall.
        if number < self.latest && number <= run_start.midpoint(self.latest) {
            let depth = self.latest.abs_diff(number);
            if self
                .deepest_fall
                .as_ref()
                .is_none_or(|fall| fall.depth < depth)
            {
                self.deepest_fall = Some(Fall { depth, line });
            }
        }
        self.latest = number;

        // Threads log a little out of order, so a fall counts only when one process goes back.
        if let Some(&Some(previous_in_process)) = self.latest_by_process.get(process)
            && number < previous_in_process
            && kind == Kind::Invoke
            && let Some(fall) = self.deepest_fall.take()
        {
            self.lines.push(fall.line);
            self.run_start = Some(number);
            self.latest_by_process.clear();
        }

        if self.latest_by_process.len() <= process {
            self.latest_by_process.resize(process + 1, None);
        }
        self.latest_by_process[process] = Some(number);
    }
}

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
        match self.run_start {
            Some(run_start) => self.update_deepest_fall(run_start, number, line),
            None => self.run_start = Some(number),
        }

        // Threads log a little out of order, so a fall counts only when one process goes back.
        if kind == Kind::Invoke
            && self.goes_back(process, number)
            && let Some(fall) = self.deepest_fall.take()
        {
            self.lines.push(fall.line);
            self.run_start = Some(number);
            self.latest_by_process.clear();
        }

        self.set_latest(process, number);
    }

    /// Remembers the step to `number` if it is the deepest fall so far. If a new run turns out to
    /// have begun, it began there.
    #[inline]
    fn update_deepest_fall(&mut self, run_start: i64, number: i64, line: u32) {
        let is_fall = number < self.latest && number <= run_start.midpoint(self.latest);
        if !is_fall {
            return;
        }
        let depth = self.latest.abs_diff(number);
        let deepest = self.deepest_fall.as_ref();
        if deepest.is_none_or(|fall| fall.depth < depth) {
            self.deepest_fall = Some(Fall { depth, line });
        }
    }

    /// Whether `number` is below the previous number of the same process.
    #[inline]
    fn goes_back(&self, process: usize, number: i64) -> bool {
        let previous = self.latest_by_process.get(process).copied().flatten();
        previous.is_some_and(|previous| number < previous)
    }

    /// Records `number` as the latest of the run and of its process.
    #[inline]
    fn set_latest(&mut self, process: usize, number: i64) {
        self.latest = number;
        if self.latest_by_process.len() <= process {
            self.latest_by_process.resize(process + 1, None);
        }
        self.latest_by_process[process] = Some(number);
    }
}

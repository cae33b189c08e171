//! The holds of a mutex: which process had it, between which places, in which order.

use rustc_hash::FxHashMap;

use super::MutexOp;
use crate::decide::timeline::{NEVER, Point, Timeline};
use crate::objects::mutex::anomaly::{Held, MutexAnomaly};
use crate::objects::mutex::model::{MutexInput, MutexOutput};
use crate::sorting::Sorting;
use crate::spec::partition::narrow;

/// A grant and the release that ended it.
#[derive(Clone, Debug)]
struct Hold {
    grant: u32,
    release: Option<u32>,
    token: Option<i64>,
    /// The places of the grant's call and return.
    grant_called: u32,
    grant_returned: u32,
    /// The places of the release's call and return; [`NEVER`] if there is none.
    release_called: u32,
    release_returned: u32,
}

impl Hold {
    /// Whether this hold certainly began before `other` ended, and so has to come first.
    fn precedes(&self, other: &Hold) -> bool {
        self.grant_returned < other.release_called
    }

    /// Whether this hold must come before `next`, and the two do not overlap.
    fn yields_to(&self, next: &Hold) -> bool {
        self.precedes(next) && !next.precedes(self)
    }

    fn operations(&self) -> Held {
        Held {
            grant: self.grant as usize,
            release: self.release.map(|op| op as usize),
        }
    }
}

/// The state of one process after its operations so far.
#[derive(Default)]
struct Process {
    last: Option<u32>,
    open_hold: Option<usize>,
    last_release: Option<usize>,
    /// The place on the timeline from which the process may have had two operations open. An
    /// operation of unknown outcome stays open.
    overlaps_from: Option<u32>,
}

/// The operations of a mutex as holds and refusals.
///
/// A process that continues after an unknown outcome is treated as a new one that holds nothing. An
/// order found that way explains the history. A contradiction counts only if it appears before the
/// process continues.
pub(super) struct Holds<'a> {
    ops: &'a [MutexOp],
    timeline: Timeline,
    processes: FxHashMap<u64, Process>,
    /// The holds, in the order of their grants' returns. The last may be the unknown acquisition
    /// that was called first: if it takes effect, the mutex is held for good.
    holds: Vec<Hold>,
    refused: Vec<u32>,
    /// The anomalies found on the assumption that no process has overlapping operations.
    suspected: Vec<MutexAnomaly>,
    /// Whether each completed operation returned before its process called the next, and made
    /// sense.
    is_covered: bool,
}

pub(super) fn process(op: &MutexOp) -> u64 {
    let (MutexInput::Acquire { process } | MutexInput::Release { process }) = op.input;
    process
}

impl<'a> Holds<'a> {
    /// Pairs grants with releases, and collects the suspected anomalies. O(n log n).
    pub(super) fn new(ops: &'a [MutexOp]) -> Self {
        let mut all = Holds {
            ops,
            timeline: Timeline::new(ops),
            processes: FxHashMap::default(),
            holds: Vec::new(),
            refused: Vec::new(),
            suspected: Vec::new(),
            is_covered: true,
        };
        let mut unknown_acquire = None;
        for number in 0..narrow(ops.len()) {
            all.add(number, &mut unknown_acquire);
        }
        all.holds.order_by(|hold| hold.grant_returned);
        all.compare_holds();
        let is_released = all
            .holds
            .last()
            .is_none_or(|hold| hold.release_returned != NEVER);
        if is_released {
            all.holds.extend(unknown_acquire);
        }
        all.suspected.extend(all.needless_refusal());
        all
    }

    /// Records the next operation in call order. A grant begins a hold, and the next release by its
    /// process ends it. `unknown_acquire` receives the first acquire of unknown outcome that may
    /// have been granted.
    fn add(&mut self, number: u32, unknown_acquire: &mut Option<Hold>) {
        self.note_overlap_within_process(number);

        let op = &self.ops[number as usize];
        match (op.input, op.seen) {
            (MutexInput::Acquire { .. }, Some(MutexOutput::Granted(token))) => {
                self.begin_hold(number, token);
            }
            (MutexInput::Acquire { .. }, Some(MutexOutput::Refused)) => self.refused.push(number),
            (MutexInput::Acquire { .. }, None) => {
                // A process that holds the mutex can only have been refused.
                let open_hold = self.process_of(number).open_hold.take();
                if open_hold.is_none() {
                    unknown_acquire.get_or_insert(self.new_hold(number, None));
                }
            }
            (MutexInput::Release { .. }, None | Some(MutexOutput::Released)) => {
                self.end_hold(number);
            }
            // The answer does not fit the kind of call.
            (_, Some(_)) => self.is_covered = false,
        }
    }

    /// The state of the process that called the operation `number`.
    fn process_of(&mut self, number: u32) -> &mut Process {
        let id = process(&self.ops[number as usize]);
        self.processes.entry(id).or_default()
    }

    /// Makes `number` the last operation of its process, and notes if it overlaps the one before.
    fn note_overlap_within_process(&mut self, number: u32) {
        let Some(previous) = self.process_of(number).last.replace(number) else {
            return;
        };
        let called = self.timeline.calls[number as usize];
        let previous_returned = self.timeline.returns[previous as usize];
        if previous_returned <= called || self.ops[number as usize].after == Some(previous) {
            return;
        }

        self.process_of(number).overlaps_from.get_or_insert(called);
        // The algorithm covers such an overlap only after an unknown outcome.
        if previous_returned != NEVER {
            self.is_covered = false;
        }
    }

    /// A hold that begins with `grant`, and has not been released.
    fn new_hold(&self, grant: u32, token: Option<i64>) -> Hold {
        Hold {
            grant,
            release: None,
            token,
            grant_called: self.timeline.calls[grant as usize],
            grant_returned: self.timeline.returns[grant as usize],
            release_called: NEVER,
            release_returned: NEVER,
        }
    }

    /// Records a grant. It is a suspected anomaly if its process already holds the mutex.
    fn begin_hold(&mut self, grant: u32, token: Option<i64>) {
        let hold = self.new_hold(grant, token);
        let index = self.holds.len();
        if let Some(open_hold) = self.process_of(grant).open_hold.replace(index) {
            let first = self.holds[open_hold].operations();
            self.suspected
                .push(MutexAnomaly::HeldTwice(first, hold.operations()));
        }
        self.holds.push(hold);
    }

    /// Records a release. It is a suspected anomaly if it succeeded without a hold.
    fn end_hold(&mut self, number: u32) {
        let release = number as usize;
        let process = self.process_of(number);
        let since = process.last_release.replace(release);
        if let Some(open_hold) = process.open_hold.take() {
            let hold = &mut self.holds[open_hold];
            hold.release = Some(number);
            hold.release_called = self.timeline.calls[release];
            hold.release_returned = self.timeline.returns[release];
        } else if self.ops[release].seen.is_some() {
            self.suspected
                .push(MutexAnomaly::NotHeld { release, since });
        }
    }

    /// Records the holds that overlap, or whose fencing tokens do not rise.
    fn compare_holds(&mut self) {
        let mut longest = None::<&Hold>;
        let mut highest = None::<&Hold>;
        for hold in &self.holds {
            if let Some(first) =
                longest.filter(|first| first.precedes(hold) && hold.precedes(first))
            {
                self.suspected.push(MutexAnomaly::HeldTwice(
                    first.operations(),
                    hold.operations(),
                ));
            } else if let Some(first) = highest
                && hold.token.is_some()
                && (hold.token == first.token || hold.token < first.token && first.precedes(hold))
            {
                self.suspected.push(MutexAnomaly::StaleToken(
                    first.operations(),
                    hold.operations(),
                ));
            }
            longest = longest
                .filter(|earlier| earlier.release_called > hold.release_called)
                .or(Some(hold));
            highest = highest
                .filter(|earlier| earlier.token > hold.token)
                .or(Some(hold));
        }
    }

    /// The first refusal at whose time the mutex was free.
    fn needless_refusal(&self) -> Option<MutexAnomaly> {
        let unheld = self.refused.iter().filter(|&&op| self.held(op).is_none());
        let refusal = *unheld.min_by_key(|&&op| self.timeline.returns[op as usize])? as usize;
        let call = self.timeline.calls[refusal];
        let end = self.timeline.returns[refusal];
        // Bisection may miss a hold where holds clash, or a coarse clock leaves their order open.
        let mut begun = (0..self.holds.len()).filter(|&hold| self.earliest_start(hold) <= end);
        let since = begun
            .clone()
            .next_back()
            .and_then(|hold| self.holds[hold].operations().release);
        begun
            .all(|hold| self.latest_end(hold) < call)
            .then_some(MutexAnomaly::NotBusy { refusal, since })
    }

    /// The suspected anomalies that are proven: they appear before their processes have overlapping
    /// operations.
    pub(super) fn anomalies(&self) -> Vec<MutexAnomaly> {
        let is_proven = |anomaly: &MutexAnomaly| {
            let answers = anomaly.answers();
            let visible_at = answers.iter().map(|&op| self.timeline.returns[op]).max();
            let is_sequential = |process: &Process| {
                process
                    .overlaps_from
                    .is_none_or(|from| visible_at < Some(from))
            };
            match anomaly {
                // Later holds tell how long earlier ones can have lasted.
                MutexAnomaly::NotBusy { .. } => self
                    .processes
                    .values()
                    .all(|process| process.overlaps_from.is_none()),
                _ => answers
                    .iter()
                    .all(|&op| is_sequential(&self.processes[&process(&self.ops[op])])),
            }
        };
        self.suspected.iter().copied().filter(is_proven).collect()
    }

    /// A linearization that ignores `after` links; `None` if an anomaly is suspected or the
    /// algorithm does not cover the history.
    pub(super) fn order(mut self) -> Option<Vec<u32>> {
        if !self.is_covered || !self.suspected.is_empty() {
            return None;
        }
        let mut refusals = Vec::with_capacity(self.refused.len());
        let mut needs_unknown = false;
        for &op in &self.refused {
            let (place, hold) = self.held(op)?;
            needs_unknown |= self.holds[hold].grant_returned == NEVER;
            refusals.push(Point { place, op });
        }
        self.holds
            .pop_if(|hold| hold.grant_returned == NEVER && !needs_unknown);
        Some(self.timeline.in_order(&self.arranged(&refusals)))
    }

    /// The first place at which the mutex can be held while an operation is under way, and by which
    /// hold.
    fn held(&self, op: u32) -> Option<(u32, usize)> {
        let call = self.timeline.calls[op as usize];
        let end = self.timeline.returns[op as usize];
        let mut low = 0;
        let mut high = self.holds.len();
        while low < high {
            let middle = (low + high) / 2;
            if self.latest_end(middle) < call {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        let place = (low < self.holds.len()).then(|| self.earliest_start(low).max(call))?;
        (place <= end).then_some((place, low))
    }

    /// The first place at which a hold can have begun.
    fn earliest_start(&self, number: usize) -> u32 {
        let hold = &self.holds[number];
        let before = self.holds[..number]
            .last()
            .filter(|before| before.yields_to(hold));
        hold.grant_called
            .max(before.map_or(0, |before| before.release_called))
    }

    /// The last place at which a hold can have ended.
    fn latest_end(&self, number: usize) -> u32 {
        let hold = &self.holds[number];
        let next = self
            .holds
            .get(number + 1)
            .filter(|next| hold.yields_to(next));
        hold.release_returned
            .min(next.map_or(NEVER, |next| next.grant_returned))
    }

    /// The linearization points of all operations. At one place, a handover of the mutex comes
    /// first, then the refusals, and then a release that leaves the mutex free.
    fn arranged(&self, refusals: &[Point]) -> Vec<Point> {
        let mut points = Vec::new();
        let mut late = Vec::new();
        for (number, hold) in self.holds.iter().enumerate() {
            let Some(op) = hold.release else { continue };
            let last = self.latest_end(number);
            let taken_over = (number + 1 < self.holds.len())
                .then(|| self.earliest_start(number + 1))
                .filter(|&place| place <= last);
            match taken_over {
                Some(place) => points.push(Point { place, op }),
                None if last != NEVER => late.push(Point { place: last, op }),
                None => {}
            }
        }
        points.extend((0..self.holds.len()).map(|number| Point {
            place: self.earliest_start(number),
            op: self.holds[number].grant,
        }));
        points.extend_from_slice(refusals);
        points.extend(late);
        points
    }
}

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
    /// The grant is not before, and not after.
    from: u32,
    certain_from: u32,
    /// The release is not before, and not after.
    certain_until: u32,
    until: u32,
}

impl Hold {
    /// Whether it began before the other ended, and so has to come first.
    fn precedes(&self, other: &Hold) -> bool {
        self.certain_from < other.certain_until
    }

    /// Whether it has to come first, and can.
    fn yields_to(&self, next: &Hold) -> bool {
        self.precedes(next) && !next.precedes(self)
    }

    fn held(&self) -> Held {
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
    holding: Option<usize>,
    released: Option<usize>,
    /// The place from which it may have had two operations under way. An operation of unknown
    /// outcome stays under way.
    overlaps_from: Option<u32>,
}

/// The operations of a mutex as holds and refusals.
///
/// A process that goes on after an unknown outcome is taken for another one, which has nothing of
/// what the one before it may have got. An order of that explains the history; a contradiction
/// counts only if it shows before.
pub(super) struct Holds<'a> {
    ops: &'a [MutexOp],
    timeline: Timeline,
    processes: FxHashMap<u64, Process>,
    /// In the order of their grants' returns. The last may be the unknown acquisition that was
    /// called first: if it takes effect, the mutex is held for good.
    holds: Vec<Hold>,
    refused: Vec<u32>,
    /// Contradictions, if every process did one thing after the other.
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
    /// O(n log n).
    pub(super) fn of(ops: &'a [MutexOp]) -> Self {
        let mut all = Holds {
            ops,
            timeline: Timeline::of(ops),
            processes: FxHashMap::default(),
            holds: Vec::new(),
            refused: Vec::new(),
            suspected: Vec::new(),
            is_covered: true,
        };
        let mut last_resort = None;
        for number in 0..narrow(ops.len()) {
            all.add(number, &mut last_resort);
        }
        all.holds.order_by(|hold| hold.certain_from);
        all.compare_holds();
        let is_released = all.holds.last().is_none_or(|hold| hold.until != NEVER);
        all.holds.extend(last_resort.filter(|_| is_released));
        all.suspected.extend(all.needless_refusal());
        all
    }

    fn add(&mut self, number: u32, last_resort: &mut Option<Hold>) {
        let (op, returns) = (&self.ops[number as usize], &self.timeline.returns);
        let (call, end) = (
            self.timeline.calls[number as usize],
            returns[number as usize],
        );
        let process = self.processes.entry(process(op)).or_default();
        if let Some(last) = process.last.replace(number)
            && returns[last as usize] > call
            && op.after != Some(last)
        {
            process.overlaps_from.get_or_insert(call);
            self.is_covered &= returns[last as usize] == NEVER;
        }
        let hold = |token| Hold {
            grant: number,
            release: None,
            token,
            from: call,
            certain_from: end,
            certain_until: NEVER,
            until: NEVER,
        };
        match (op.input, op.seen) {
            (MutexInput::Acquire { .. }, Some(MutexOutput::Granted(token))) => {
                if let Some(held) = process.holding.replace(self.holds.len()) {
                    self.suspected.push(MutexAnomaly::HeldTwice(
                        self.holds[held].held(),
                        hold(token).held(),
                    ));
                }
                self.holds.push(hold(token));
            }
            (MutexInput::Acquire { .. }, Some(MutexOutput::Refused)) => self.refused.push(number),
            // A process that holds the mutex can only have been refused.
            (MutexInput::Acquire { .. }, None) => {
                if process.holding.take().is_none() {
                    last_resort.get_or_insert(hold(None));
                }
            }
            (MutexInput::Release { .. }, None | Some(MutexOutput::Released)) => {
                let release = number as usize;
                let since = process.released.replace(release);
                if let Some(hold) = process.holding.take() {
                    let hold = &mut self.holds[hold];
                    (hold.release, hold.certain_until, hold.until) = (Some(number), call, end);
                } else if op.seen.is_some() {
                    self.suspected
                        .push(MutexAnomaly::NotHeld { release, since });
                }
            }
            (_, Some(_)) => self.is_covered = false,
        }
    }

    /// Holds must follow each other, with rising tokens.
    fn compare_holds(&mut self) {
        let (mut longest, mut highest) = (None::<&Hold>, None::<&Hold>);
        for hold in &self.holds {
            if let Some(first) =
                longest.filter(|first| first.precedes(hold) && hold.precedes(first))
            {
                self.suspected
                    .push(MutexAnomaly::HeldTwice(first.held(), hold.held()));
            } else if let Some(first) = highest
                && hold.token.is_some()
                && (hold.token == first.token || hold.token < first.token && first.precedes(hold))
            {
                self.suspected
                    .push(MutexAnomaly::StaleToken(first.held(), hold.held()));
            }
            longest = longest
                .filter(|it| it.certain_until > hold.certain_until)
                .or(Some(hold));
            highest = highest.filter(|it| it.token > hold.token).or(Some(hold));
        }
    }

    /// The first refusal at whose time the mutex was free.
    fn needless_refusal(&self) -> Option<MutexAnomaly> {
        let unheld = self.refused.iter().filter(|&&op| self.held(op).is_none());
        let refusal = *unheld.min_by_key(|&&op| self.timeline.returns[op as usize])? as usize;
        let (call, end) = (self.timeline.calls[refusal], self.timeline.returns[refusal]);
        // Bisection may miss a hold where holds clash, or a coarse clock leaves their order open.
        let mut begun = (0..self.holds.len()).filter(|&hold| self.first(hold) <= end);
        let since = begun
            .clone()
            .next_back()
            .and_then(|hold| self.holds[hold].held().release);
        begun
            .all(|hold| self.last(hold) < call)
            .then_some(MutexAnomaly::NotBusy { refusal, since })
    }

    /// The contradictions that show while their processes do one thing after the other.
    pub(super) fn anomalies(&self) -> Vec<MutexAnomaly> {
        let is_proven = |anomaly: &MutexAnomaly| {
            let answers = anomaly.answers();
            let shows = answers.iter().map(|&op| self.timeline.returns[op]).max();
            let is_plain =
                |process: &Process| process.overlaps_from.is_none_or(|from| shows < Some(from));
            match anomaly {
                // Later holds tell how long earlier ones can have lasted.
                MutexAnomaly::NotBusy { .. } => {
                    self.processes.values().all(|it| it.overlaps_from.is_none())
                }
                _ => answers
                    .iter()
                    .all(|&op| is_plain(&self.processes[&process(&self.ops[op])])),
            }
        };
        self.suspected.iter().copied().filter(is_proven).collect()
    }

    /// An order of operations without links, unless a contradiction is suspected.
    pub(super) fn order(mut self) -> Option<Vec<u32>> {
        if !self.is_covered || !self.suspected.is_empty() {
            return None;
        }
        let mut refusals = Vec::with_capacity(self.refused.len());
        let mut needs_unknown = false;
        for &op in &self.refused {
            let (place, hold) = self.held(op)?;
            needs_unknown |= self.holds[hold].certain_from == NEVER;
            refusals.push(Point { place, op });
        }
        self.holds
            .pop_if(|hold| hold.certain_from == NEVER && !needs_unknown);
        Some(self.timeline.in_order(&self.arranged(&refusals)))
    }

    /// The first place at which the mutex can be held while an operation is under way, and by which
    /// hold.
    fn held(&self, op: u32) -> Option<(u32, usize)> {
        let (call, end) = (
            self.timeline.calls[op as usize],
            self.timeline.returns[op as usize],
        );
        let (mut low, mut high) = (0, self.holds.len());
        while low < high {
            let middle = (low + high) / 2;
            if self.last(middle) < call {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        let place = (low < self.holds.len()).then(|| self.first(low).max(call))?;
        (place <= end).then_some((place, low))
    }

    /// The first place at which a hold can have begun.
    fn first(&self, number: usize) -> u32 {
        let hold = &self.holds[number];
        let before = self.holds[..number]
            .last()
            .filter(|before| before.yields_to(hold));
        hold.from
            .max(before.map_or(0, |before| before.certain_until))
    }

    /// The last place at which a hold can have ended.
    fn last(&self, number: usize) -> u32 {
        let hold = &self.holds[number];
        let next = self
            .holds
            .get(number + 1)
            .filter(|next| hold.yields_to(next));
        hold.until.min(next.map_or(NEVER, |next| next.certain_from))
    }

    /// All points; at one place a mutex is taken over before anyone is refused, and released for
    /// good after.
    fn arranged(&self, refusals: &[Point]) -> Vec<Point> {
        let (mut points, mut late) = (Vec::new(), Vec::new());
        for (number, hold) in self.holds.iter().enumerate() {
            let Some(op) = hold.release else { continue };
            let last = self.last(number);
            let taken_over = (number + 1 < self.holds.len())
                .then(|| self.first(number + 1))
                .filter(|&place| place <= last);
            match taken_over {
                Some(place) => points.push(Point { place, op }),
                None if last != NEVER => late.push(Point { place: last, op }),
                None => {}
            }
        }
        points.extend((0..self.holds.len()).map(|number| Point {
            place: self.first(number),
            op: self.holds[number].grant,
        }));
        points.extend_from_slice(refusals);
        points.extend(late);
        points
    }
}

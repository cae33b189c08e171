//! The states and moves of the search that pairs dequeues with enqueues.

use rustc_hash::FxHashMap;

use super::lane::{DequeueReturn, EMPTY, LaneOp, Lanes, NONE, Progress};
use crate::decide::timeline::Point;
use crate::spec::partition::narrow;

/// The operations that have taken effect, and the earliest points for the rest.
#[derive(Clone, Debug)]
pub(super) struct PairState {
    pub(super) enqueues: Progress,
    pub(super) dequeues: Progress,
    /// The linearization point of the last enqueue.
    pub(super) in_from: u32,
    /// The linearization point of the last dequeue.
    pub(super) out_from: u32,
    /// How many of the completed dequeues have happened.
    pub(super) dequeued: u32,
    /// The unknown operations that have happened.
    pub(super) used: Vec<u64>,
}

/// One move of the search: the next dequeue, and the enqueue that it is paired with.
#[derive(Clone, Copy, Debug)]
pub(super) struct DequeueMove {
    /// How many values are first removed by dequeues of unknown outcome.
    pub(super) takes: u32,
    /// The operation that dequeues; [`NONE`] for the next unknown dequeue.
    pub(super) dequeue: u32,
    pub(super) from: From,
}

/// The enqueue that a dequeue is paired with.
#[derive(Clone, Copy, Debug)]
pub(super) enum From {
    /// A completed enqueue or an initial value, by its index in [`Lanes::enqueues`].
    Lane(u32),
    /// The next unused enqueue of the value that has an unknown outcome.
    Spare,
    /// No enqueue: the dequeue found the queue empty.
    Nowhere,
}

/// The return of the dequeue that a state has to get past next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NextReturn {
    place: u32,
    pub(super) op: u32,
}

impl NextReturn {
    pub(super) const ABSENT: NextReturn = NextReturn { place: 0, op: NONE };
}

impl PairState {
    /// The approximate heap size of a state.
    pub(super) const USUAL_BYTES: usize = 256;

    pub(super) fn start(lanes: &Lanes) -> Self {
        PairState {
            enqueues: Progress::start(&lanes.enqueues),
            dequeues: Progress::start(&lanes.dequeues),
            in_from: 0,
            out_from: 0,
            dequeued: 0,
            used: vec![0; lanes.unknown.div_ceil(64)],
        }
    }

    /// Whether everything was dequeued that must be.
    pub(super) fn is_final(&self) -> bool {
        self.dequeues.is_over()
    }

    /// The key of this state in the table of visited ones. The unknown operations used are not in
    /// it.
    pub(super) fn key(&self) -> Box<[u32]> {
        let PairState {
            enqueues, dequeues, ..
        } = self;
        let split = narrow(enqueues.waiting.len());
        let head = [
            self.in_from,
            self.out_from,
            enqueues.called,
            dequeues.called,
            split,
        ];
        let waiting = enqueues.waiting.iter().chain(&dequeues.waiting);
        head.into_iter().chain(waiting.copied()).collect()
    }

    /// The earliest return of a dequeue that has not happened.
    pub(super) fn returns_next(&self, lanes: &Lanes) -> NextReturn {
        let first = self.dequeues.first(&lanes.dequeues);
        let first = first.map(|at| lanes.dequeues[at as usize]);
        first.map_or(NextReturn::ABSENT, |operation| NextReturn {
            place: operation.end,
            op: operation.op,
        })
    }

    /// Makes a move that was listed for this state, and emits the point of each operation in it.
    pub(super) fn make(&mut self, next: DequeueMove, lanes: &Lanes, emit: &mut impl FnMut(Point)) {
        for _ in 0..next.takes {
            self.take(lanes, emit);
        }
        let dequeue = match next.dequeue {
            NONE => self.use_unknown_dequeue(lanes),
            at => lanes.dequeues[at as usize],
        };
        let enqueue = match next.from {
            From::Lane(at) => {
                self.enqueues.happens(at, &lanes.enqueues);
                lanes.enqueues[at as usize]
            }
            From::Spare => self.use_unknown_enqueue(dequeue.value, lanes),
            From::Nowhere => return self.find_nothing(next.dequeue, lanes, emit),
        };
        self.pair(enqueue, dequeue, emit);
        if next.dequeue != NONE {
            self.dequeued += 1;
            self.dequeues.happens(next.dequeue, &lanes.dequeues);
        }
    }

    /// Emits the linearization points of the enqueues whose values stay in the queue.
    pub(super) fn emit_remaining(&self, lanes: &Lanes, emit: &mut impl FnMut(Point)) {
        let waiting = self.enqueues.waiting.iter().copied();
        for at in waiting.chain(self.enqueues.called..narrow(lanes.enqueues.len())) {
            let LaneOp { op, call, .. } = lanes.enqueues[at as usize];
            let place = call.max(self.in_from);
            emit(Point { place, op });
        }
    }

    fn pair(&mut self, enqueue: LaneOp, dequeue: LaneOp, emit: &mut impl FnMut(Point)) {
        self.in_from = self.in_from.max(enqueue.call);
        self.out_from = self.out_from.max(self.in_from).max(dequeue.call);
        for (place, op) in [(self.in_from, enqueue.op), (self.out_from, dequeue.op)] {
            emit(Point { place, op });
        }
    }

    /// An unknown dequeue takes the value whose enqueue returns first. `None` if there is nothing
    /// to take, or no dequeue to take it.
    fn take(&mut self, lanes: &Lanes, emit: &mut impl FnMut(Point)) -> Option<LaneOp> {
        let number = self.unused(0, lanes.unknown_dequeues.len())?;
        let at = self.enqueues.first(&lanes.enqueues)?;
        let taken = lanes.enqueues[at as usize];
        self.mark(number);
        self.enqueues.happens(at, &lanes.enqueues);
        self.pair(taken, lanes.unknown_dequeues[number], emit);
        Some(taken)
    }

    fn use_unknown_dequeue(&mut self, lanes: &Lanes) -> LaneOp {
        let number = self.unused(0, lanes.unknown_dequeues.len());
        let number = number.expect("a move is listed only if what it uses is there");
        self.mark(number);
        lanes.unknown_dequeues[number]
    }

    fn use_unknown_enqueue(&mut self, value: u32, lanes: &Lanes) -> LaneOp {
        let spares = &lanes.spares[value as usize];
        let first = lanes.first_spare[value as usize];
        let number = self.unused(first, spares.len());
        let number = number.expect("a move is listed only if what it uses is there");
        self.mark(number);
        spares[number - first]
    }

    /// Applies a dequeue that found the queue empty, and all others that can do so at the same
    /// point.
    fn find_nothing(&mut self, empty_dequeue: u32, lanes: &Lanes, emit: &mut impl FnMut(Point)) {
        let lane = &lanes.dequeues;
        let place = self.empty_from(lane[empty_dequeue as usize]);
        self.in_from = place;
        self.out_from = place;
        let finds = |&at: &u32| lane[at as usize].value == EMPTY && lane[at as usize].call <= place;
        while let Some(at) = self.dequeues.waiting.iter().copied().find(finds) {
            let op = lane[at as usize].op;
            emit(Point { place, op });
            self.dequeued += 1;
            self.dequeues.happens(at, lane);
        }
    }

    /// The earliest point at which a dequeue can find the queue empty.
    fn empty_from(&self, empty_dequeue: LaneOp) -> u32 {
        self.in_from.max(self.out_from).max(empty_dequeue.call)
    }

    /// The first unused unknown operation in `first..first + count`.
    pub(super) fn unused(&self, first: usize, count: usize) -> Option<usize> {
        (first..first + count).find(|&at| self.used[at / 64] >> (at % 64) & 1 == 0)
    }

    fn mark(&mut self, number: usize) {
        self.used[number / 64] |= 1 << (number % 64);
    }

    /// Whether the move `by`, made from `before`, leaves enough copies of each value that it
    /// touched: by each dequeue's return, no more may be needed than were enqueued.
    pub(super) fn has_enough_values(
        &self,
        before: &PairState,
        by: DequeueMove,
        lanes: &Lanes,
    ) -> bool {
        let gone = before
            .enqueues
            .waiting
            .iter()
            .filter(|at| !self.enqueues.waiting.contains(at));
        let gone = gone.map(|&at| lanes.enqueues[at as usize].value);
        let wanted = lanes.dequeues[by.dequeue as usize].value;
        gone.chain([wanted])
            .filter(|&value| value != EMPTY)
            .all(|value| self.has_enough(value, lanes))
    }

    /// Whether enough copies of `value` are enqueued in time for each remaining dequeue that
    /// returned it.
    ///
    /// If not, the search can abandon this state. Spares, the enqueues of unknown outcome, count as
    /// copies too.
    fn has_enough(&self, value: u32, lanes: &Lanes) -> bool {
        let balance = &lanes.values[value as usize];
        let spares = &lanes.spares[value as usize];

        // Count the copies that have entered so far, and those that completed dequeues took.
        let first_spare = lanes.first_spare[value as usize];
        let used_spares = self
            .unused(first_spare, spares.len())
            .map_or(spares.len(), |at| at - first_spare);
        let enqueued = self
            .enqueues
            .happened(&balance.enqueues, &lanes.enqueues, value)
            + used_spares;
        let dequeued = self
            .dequeues
            .happened(&balance.dequeues, &lanes.dequeues, value);

        // Go through the value's dequeues by their returns. `passed_dequeues` counts those that
        // have happened, which includes all that returned before the point of the last dequeue.
        let mut passed_dequeues = balance
            .ends
            .partition_point(|dequeue| dequeue.end < self.out_from);
        let mut needed_copies = dequeued;
        for &DequeueReturn {
            end,
            at,
            least_surplus,
        } in &balance.ends[passed_dequeues..]
        {
            // Past all dequeues that have happened, the precomputed surplus covers the rest.
            if passed_dequeues == dequeued {
                return least_surplus >= enqueued as i64 - dequeued as i64;
            }
            let has_happened = at < self.dequeues.called && !self.dequeues.waiting.contains(&at);
            if has_happened {
                passed_dequeues += 1;
                continue;
            }

            needed_copies += 1;
            let completed_enqueues = balance
                .enqueues
                .partition_point(|&at| lanes.enqueues[at as usize].call <= end);
            let unknown_enqueues = spares.partition_point(|operation| operation.call <= end);
            // `enqueued - dequeued` copies went to unknown dequeues, and are no longer available.
            if completed_enqueues + unknown_enqueues < enqueued - dequeued + needed_copies {
                return false;
            }
        }
        true
    }

    /// The moves that the pruning rules allow. The one whose dequeue returns first is last.
    pub(super) fn moves(&self, lanes: &Lanes) -> Vec<DequeueMove> {
        let mut moves = Vec::new();
        self.list_pairs(lanes, &mut moves);
        self.list_empty(lanes, &mut moves);
        moves.sort_by_key(|next| std::cmp::Reverse(lanes.dequeues[next.dequeue as usize].end));
        moves
    }

    /// Lists the pairs of a dequeue and an enqueue that can come next, after unknown dequeues have
    /// removed no value, one value, and so on.
    fn list_pairs(&self, lanes: &Lanes, moves: &mut Vec<DequeueMove>) {
        let deadline = self.dequeues.deadline(&lanes.dequeues);
        let mut next_dequeues = self.dequeues.undominated(&lanes.dequeues, self.out_from);
        next_dequeues.retain(|&at| lanes.dequeues[at as usize].value != EMPTY);

        // `takes` counts the removed values. After a removal, only those enqueues are paired that
        // could not be next before it.
        let mut after_takes = self.clone();
        let mut takes = 0;
        let mut first_new_enqueue = 0;
        let mut last_taken_end = None;
        while !next_dequeues.is_empty() {
            let next_enqueues = after_takes
                .enqueues
                .undominated(&lanes.enqueues, after_takes.in_from);
            for &dequeue in &next_dequeues {
                let value = lanes.dequeues[dequeue as usize].value;
                for from in after_takes.matching_enqueues(
                    value,
                    &next_enqueues,
                    first_new_enqueue,
                    last_taken_end,
                    lanes,
                ) {
                    // Try the pair on a copy: it must leave each waiting dequeue time to happen.
                    let next = DequeueMove {
                        takes: 0,
                        dequeue,
                        from,
                    };
                    let mut after_pair = after_takes.clone();
                    after_pair.make(next, lanes, &mut |_| {});
                    if after_pair.out_from <= deadline {
                        moves.push(DequeueMove { takes, ..next });
                    }
                }
            }

            // Let an unknown dequeue remove one more value, so that further enqueues can be next.
            first_new_enqueue = after_takes.enqueues.called;
            let Some(taken) = after_takes.take(lanes, &mut |_| {}) else {
                break;
            };
            if after_takes.out_from > deadline {
                break;
            }

            // A dequeue that wants the removed value could have taken it itself.
            next_dequeues.retain(|&at| lanes.dequeues[at as usize].value != taken.value);
            takes += 1;
            last_taken_end = Some(taken.end);
        }
    }

    /// The enqueues of a value that can be next. After an unknown dequeue has removed a value, only
    /// those count that could not be next before: from index `new` on, or called after `since`.
    fn matching_enqueues(
        &self,
        value: u32,
        best: &[u32],
        new: u32,
        since: Option<u32>,
        lanes: &Lanes,
    ) -> Vec<From> {
        let lane = &lanes.enqueues;
        let of_value = |&&at: &&u32| at >= new && lane[at as usize].value == value;
        let best = best.iter().filter(of_value);
        let mut matching_enqueues: Vec<From> = best.map(|&at| From::Lane(at)).collect();
        let first = lanes.first_spare[value as usize];
        let spares = &lanes.spares[value as usize];
        let spare = self
            .unused(first, spares.len())
            .map(|at| spares[at - first]);
        if let Some(spare) = spare
            && since.is_none_or(|since| spare.call > since)
            && spare.call <= self.enqueues.deadline(lane)
            && !self.enqueues.dominates(spare, lane, self.in_from)
        {
            matching_enqueues.push(From::Spare);
        }
        matching_enqueues
    }

    /// Lists the moves in which a dequeue finds the queue empty, after dequeues of unknown outcome
    /// have removed the values that must be gone.
    fn list_empty(&self, lanes: &Lanes, moves: &mut Vec<DequeueMove>) {
        let deadline = self.dequeues.deadline(&lanes.dequeues);
        let from = self.in_from.max(self.out_from);
        for dequeue in self.dequeues.undominated(&lanes.dequeues, from) {
            let empty_dequeue = lanes.dequeues[dequeue as usize];
            if empty_dequeue.value != EMPTY {
                continue;
            }
            let mut then = self.clone();
            let mut takes = 0;
            while then.enqueues.deadline(&lanes.enqueues) < then.empty_from(empty_dequeue)
                && then.take(lanes, &mut |_| {}).is_some()
            {
                takes += 1;
            }
            let place = then.empty_from(empty_dequeue);
            if place <= deadline && place <= then.enqueues.deadline(&lanes.enqueues) {
                moves.push(DequeueMove {
                    takes,
                    dequeue,
                    from: From::Nowhere,
                });
            }
        }
    }
}

impl Progress {
    /// How many operations on a value have happened.
    fn happened(&self, of_value: &[u32], lane: &[LaneOp], value: u32) -> usize {
        let called = of_value.partition_point(|&at| at < self.called);
        let waits = |at: &&u32| lane[**at as usize].value == value;
        called - self.waiting.iter().filter(waits).count()
    }

    /// The waiting operations, except those for which another with the same value can happen as
    /// early and returns sooner.
    pub(super) fn undominated(&self, lane: &[LaneOp], from: u32) -> Vec<u32> {
        let mut ends: FxHashMap<u32, u32> = FxHashMap::default();
        let mut is_first = |&at: &u32| {
            let LaneOp { value, end, .. } = lane[at as usize];
            let first = ends.entry(value).or_insert(end);
            *first = end.min(*first);
            *first == end
        };
        // Operations called by `from` can all happen equally early, so record their returns first.
        let early = |at: &&u32| lane[**at as usize].call <= from;
        self.waiting.iter().take_while(early).for_each(|at| {
            is_first(at);
        });
        self.waiting.iter().copied().filter(is_first).collect()
    }

    /// Whether a waiting operation with the value of `other` can happen as early, and returns
    /// sooner.
    fn dominates(&self, other: LaneOp, lane: &[LaneOp], from: u32) -> bool {
        self.waiting.iter().any(|&at| {
            let operation = lane[at as usize];
            let sooner =
                operation.end < other.end && operation.call.max(from) <= other.call.max(from);
            operation.value == other.value && sooner
        })
    }
}

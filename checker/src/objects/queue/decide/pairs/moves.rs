//! The states and moves of the search that pairs dequeues with enqueues.

use rustc_hash::FxHashMap;

use super::lane::{EMPTY, LaneOp, Lanes, NONE, Progress};
use crate::decide::timeline::Point;
use crate::spec::partition::narrow;

/// The operations that have taken effect, and the earliest points for the rest.
#[derive(Clone, Debug)]
pub(super) struct PairState {
    pub(super) enqueues: Progress,
    pub(super) dequeues: Progress,
    /// The linearization point of the last enqueue.
    pub(super) last_enqueue_point: u32,
    /// The linearization point of the last dequeue.
    pub(super) last_dequeue_point: u32,
    /// How many of the completed dequeues have happened.
    pub(super) dequeued: u32,
    /// The unknown operations that have happened.
    pub(super) used: Vec<u64>,
}

/// One move of the search: the next dequeue, and the enqueue that it is paired with.
#[derive(Clone, Copy, Debug)]
pub(super) struct DequeueMove {
    /// How many values are first removed by dequeues of unknown outcome.
    pub(super) removals: u32,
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
            last_enqueue_point: 0,
            last_dequeue_point: 0,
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
            self.last_enqueue_point,
            self.last_dequeue_point,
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
    pub(super) fn apply(&mut self, next: DequeueMove, lanes: &Lanes, emit: &mut impl FnMut(Point)) {
        for _ in 0..next.removals {
            self.remove_by_unknown_dequeue(lanes, emit);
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
            let place = call.max(self.last_enqueue_point);
            emit(Point { place, op });
        }
    }

    fn pair(&mut self, enqueue: LaneOp, dequeue: LaneOp, emit: &mut impl FnMut(Point)) {
        self.last_enqueue_point = self.last_enqueue_point.max(enqueue.call);
        self.last_dequeue_point = self
            .last_dequeue_point
            .max(self.last_enqueue_point)
            .max(dequeue.call);
        for (place, op) in [
            (self.last_enqueue_point, enqueue.op),
            (self.last_dequeue_point, dequeue.op),
        ] {
            emit(Point { place, op });
        }
    }

    /// An unknown dequeue takes the value whose enqueue returns first. `None` if there is nothing
    /// to take, or no dequeue to take it.
    fn remove_by_unknown_dequeue(
        &mut self,
        lanes: &Lanes,
        emit: &mut impl FnMut(Point),
    ) -> Option<LaneOp> {
        let number = self.first_unused(0, lanes.unknown_dequeues.len())?;
        let at = self.enqueues.first(&lanes.enqueues)?;
        let taken = lanes.enqueues[at as usize];
        self.mark(number);
        self.enqueues.happens(at, &lanes.enqueues);
        self.pair(taken, lanes.unknown_dequeues[number], emit);
        Some(taken)
    }

    fn use_unknown_dequeue(&mut self, lanes: &Lanes) -> LaneOp {
        let number = self.first_unused(0, lanes.unknown_dequeues.len());
        let number = number.expect("a move is listed only if what it uses is there");
        self.mark(number);
        lanes.unknown_dequeues[number]
    }

    fn use_unknown_enqueue(&mut self, value: u32, lanes: &Lanes) -> LaneOp {
        let spares = &lanes.spares[value as usize];
        let first = lanes.first_spare[value as usize];
        let number = self.first_unused(first, spares.len());
        let number = number.expect("a move is listed only if what it uses is there");
        self.mark(number);
        spares[number - first]
    }

    /// Applies a dequeue that found the queue empty, and all others that can do so at the same
    /// point.
    fn find_nothing(&mut self, empty_dequeue: u32, lanes: &Lanes, emit: &mut impl FnMut(Point)) {
        let lane = &lanes.dequeues;
        let place = self.empty_from(lane[empty_dequeue as usize]);
        self.last_enqueue_point = place;
        self.last_dequeue_point = place;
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
        self.last_enqueue_point
            .max(self.last_dequeue_point)
            .max(empty_dequeue.call)
    }

    /// The first unused unknown operation in `first..first + count`.
    pub(super) fn first_unused(&self, first: usize, count: usize) -> Option<usize> {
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

    /// Checks that enough copies of `value` are enqueued in time for each remaining dequeue that
    /// returned it. If not, the search can abandon this state. Enqueues of unknown outcome count as
    /// copies too.
    fn has_enough(&self, value: u32, lanes: &Lanes) -> bool {
        let enqueued = self.enqueued_copies(value, lanes);
        let dequeued = self.dequeued_copies(value, lanes);
        // The search pairs every enqueue with a dequeue, so unknown dequeues took the difference.
        let lost_copies = enqueued as i64 - dequeued as i64;

        // Skip the dequeues that returned before the last one took effect, since all have happened.
        let by_return = &lanes.values[value as usize].ends;
        let skipped = by_return.partition_point(|dequeue| dequeue.end < self.last_dequeue_point);

        let mut happened_so_far = skipped;
        let mut needed_copies = enqueued;
        for dequeue in &by_return[skipped..] {
            if happened_so_far == dequeued {
                // None of the rest has happened, so their precomputed surplus gives the answer.
                return dequeue.least_surplus >= lost_copies;
            }
            if self.dequeues.has_happened(dequeue.at) {
                happened_so_far += 1;
            } else {
                needed_copies += 1;
                if lanes.enqueues_called_by(value, dequeue.end) < needed_copies {
                    return false;
                }
            }
        }
        true
    }

    /// How many of the dequeues that returned `value` have happened.
    fn dequeued_copies(&self, value: u32, lanes: &Lanes) -> usize {
        let completed = &lanes.values[value as usize].dequeues;
        self.dequeues
            .count_happened(completed, &lanes.dequeues, value)
    }

    /// How many enqueues of `value` have happened, including those of unknown outcome.
    fn enqueued_copies(&self, value: u32, lanes: &Lanes) -> usize {
        let spare_count = lanes.spares[value as usize].len();
        let first_spare = lanes.first_spare[value as usize];
        let used_spares = match self.first_unused(first_spare, spare_count) {
            Some(first_unused) => first_unused - first_spare,
            None => spare_count,
        };
        let completed = &lanes.values[value as usize].enqueues;
        self.enqueues
            .count_happened(completed, &lanes.enqueues, value)
            + used_spares
    }

    /// The moves that the pruning rules allow. The one whose dequeue returns first is last.
    pub(super) fn moves(&self, lanes: &Lanes) -> Vec<DequeueMove> {
        let mut moves = Vec::new();
        self.list_pairs(lanes, &mut moves);
        self.list_empty(lanes, &mut moves);
        moves.sort_by_key(|next| std::cmp::Reverse(lanes.dequeues[next.dequeue as usize].end));
        moves
    }

    /// Appends to `moves` the ways to pair a dequeue with an enqueue of the value that it returned.
    ///
    /// Other values may be ahead in the queue. So each round of the loop lets a dequeue of unknown
    /// outcome remove one more of them, and lists the pairs that this makes possible.
    fn list_pairs(&self, lanes: &Lanes, moves: &mut Vec<DequeueMove>) {
        let deadline = self.dequeues.deadline(&lanes.dequeues);
        let mut dequeues = self
            .dequeues
            .undominated(&lanes.dequeues, self.last_dequeue_point);
        dequeues.retain(|&index| lanes.dequeues[index as usize].value != EMPTY);

        let mut round = RemovalRound::first(self.clone());
        while !dequeues.is_empty() {
            round.list_new_pairs(&dequeues, deadline, lanes, moves);

            let Some(removed_value) = round.remove_next_value(deadline, lanes) else {
                break;
            };
            // Drop the dequeues that want the removed value, since they could have taken it.
            dequeues.retain(|&index| lanes.dequeues[index as usize].value != removed_value);
        }
    }

    /// The linearization point that `dequeue` would get if it came next, paired with the enqueue
    /// `from`.
    fn dequeue_point(&self, dequeue: u32, from: From, lanes: &Lanes) -> u32 {
        let mut after_pair = self.clone();
        after_pair.apply(
            DequeueMove {
                removals: 0,
                dequeue,
                from,
            },
            lanes,
            &mut |_| {},
        );
        after_pair.last_dequeue_point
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
            .first_unused(first, spares.len())
            .map(|at| spares[at - first]);
        if let Some(spare) = spare
            && since.is_none_or(|since| spare.call > since)
            && spare.call <= self.enqueues.deadline(lane)
            && !self
                .enqueues
                .dominates(spare, lane, self.last_enqueue_point)
        {
            matching_enqueues.push(From::Spare);
        }
        matching_enqueues
    }

    /// Lists the moves in which a dequeue finds the queue empty, after dequeues of unknown outcome
    /// have removed the values that must be gone.
    fn list_empty(&self, lanes: &Lanes, moves: &mut Vec<DequeueMove>) {
        let deadline = self.dequeues.deadline(&lanes.dequeues);
        let from = self.last_enqueue_point.max(self.last_dequeue_point);
        for dequeue in self.dequeues.undominated(&lanes.dequeues, from) {
            let empty_dequeue = lanes.dequeues[dequeue as usize];
            if empty_dequeue.value != EMPTY {
                continue;
            }
            let mut then = self.clone();
            let mut removals = 0;
            while then.enqueues.deadline(&lanes.enqueues) < then.empty_from(empty_dequeue)
                && then.remove_by_unknown_dequeue(lanes, &mut |_| {}).is_some()
            {
                removals += 1;
            }
            let place = then.empty_from(empty_dequeue);
            if place <= deadline && place <= then.enqueues.deadline(&lanes.enqueues) {
                moves.push(DequeueMove {
                    removals,
                    dequeue,
                    from: From::Nowhere,
                });
            }
        }
    }
}

/// A state of the search after dequeues of unknown outcome have removed some values.
struct RemovalRound {
    state: PairState,
    removals: u32,
    /// The index of the first enqueue that could not be next before the last removal.
    first_new_enqueue: u32,
    /// When the enqueue of the last removed value returned.
    last_removed_end: Option<u32>,
}

impl RemovalRound {
    /// The round in which no value has been removed yet.
    fn first(state: PairState) -> Self {
        RemovalRound {
            state,
            removals: 0,
            first_new_enqueue: 0,
            last_removed_end: None,
        }
    }

    /// Pairs `dequeues` with the enqueues that could not be next in an earlier round. A pair must
    /// take effect by `deadline`, to leave each waiting dequeue time to happen.
    fn list_new_pairs(
        &self,
        dequeues: &[u32],
        deadline: u32,
        lanes: &Lanes,
        moves: &mut Vec<DequeueMove>,
    ) {
        let state = &self.state;
        let enqueues = state
            .enqueues
            .undominated(&lanes.enqueues, state.last_enqueue_point);
        for &dequeue in dequeues {
            for from in self.new_enqueues_for(dequeue, &enqueues, lanes) {
                if state.dequeue_point(dequeue, from, lanes) <= deadline {
                    moves.push(DequeueMove {
                        removals: self.removals,
                        dequeue,
                        from,
                    });
                }
            }
        }
    }

    /// The enqueues that can supply `dequeue` in this round, but could not in an earlier one.
    fn new_enqueues_for(&self, dequeue: u32, candidates: &[u32], lanes: &Lanes) -> Vec<From> {
        let value = lanes.dequeues[dequeue as usize].value;
        self.state.matching_enqueues(
            value,
            candidates,
            self.first_new_enqueue,
            self.last_removed_end,
            lanes,
        )
    }

    /// Lets a dequeue of unknown outcome remove one more value, and returns that value. Returns
    /// `None` if none can do so by `deadline`.
    fn remove_next_value(&mut self, deadline: u32, lanes: &Lanes) -> Option<u32> {
        self.first_new_enqueue = self.state.enqueues.called;
        let removed = self.state.remove_by_unknown_dequeue(lanes, &mut |_| {})?;
        if self.state.last_dequeue_point > deadline {
            return None;
        }
        self.removals += 1;
        self.last_removed_end = Some(removed.end);
        Some(removed.value)
    }
}

impl Progress {
    fn has_happened(&self, index: u32) -> bool {
        index < self.called && !self.waiting.contains(&index)
    }

    /// How many operations on a value have happened.
    fn count_happened(&self, of_value: &[u32], lane: &[LaneOp], value: u32) -> usize {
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

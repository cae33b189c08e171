//! Queues in which values repeat: searched pair by pair, in the order in which they are dequeued.
//!
//! A search that applies operations one after the other has to choose the order of two enqueues
//! long before their values are dequeued, and carries every possible content along. Here the first
//! dequeue is paired with the first enqueue, the second with the second, and so on: what is still
//! in the queue need not be known.
//!
//! # When there is an order
//!
//! Let every operation have a point between its call and its return. Enqueues happen in some order,
//! each not before the one before it; so do dequeues; each dequeue happens not before the enqueue
//! it is paired with; and an operation that found the queue empty comes after all earlier pairs and
//! before all later ones. These demands only say "not before", so each operation takes the earliest
//! point that they leave it, and there is an order exactly if none returns before its own. Values
//! that no operation dequeued follow, each at its call or at the last enqueue, whichever is later.
//!
//! So a search has to choose which dequeue comes next, and which enqueue of its value it is paired
//! with. It is dead if something that must happen would be too late.
//!
//! # What is not tried, and why nothing is lost
//!
//! Of the ways to go on choose one that uses the fewest operations with unknown outcome; then one
//! in which unknown dequeues take what they take as late as possible; then one in which empty
//! answers come first; then one in which what returns first goes first. It obeys these rules:
//!
//! - An unknown dequeue takes no value of an unknown enqueue: both are left out.
//! - An unknown dequeue takes a value only if that one's enqueue had returned before the next
//!   pair's was called, or before the queue was found empty. Else it can change places with that
//!   pair.
//! - Nor does it take a value that the next dequeue wants as well: the two change places.
//! - Of two enqueues of a value the next pair has the one that returns first, unless the other one
//!   can happen sooner; and so of two dequeues. They, too, would change places.
//! - An operation that can have found the queue empty just when another did, did so.
//!
//! A state is given up as well if by the return of some dequeue more of a value are wanted than
//! were enqueued and are left.
//!
//! A counterexample is confirmed by the same search without these rules; see [`MoveSelection`].

mod lane;
mod moves;
mod plain;

use testimony_core::Value;

use super::QueueOp;
use crate::decide::agenda::Agenda;
use crate::decide::timeline::Timeline;
use crate::search::table::Settled;
use crate::search::{Found, Limits, SearchAnswer, Work};
use lane::{Lanes, NONE};
use moves::{DequeueMove, NextReturn, PairState};

/// Which moves the search tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MoveSelection {
    /// Only the moves that the pruning rules allow.
    Pruned,
    /// All moves, without pruning.
    Exhaustive,
}

/// Looks for an order of the operations of a queue. Positions must say all about order.
pub(super) fn search(
    initial: &[Value],
    ops: &[QueueOp],
    selection: MoveSelection,
    limits: Limits<'_>,
) -> Found {
    let timeline = Timeline::new(ops);
    let lanes = Lanes::new(initial, ops, &timeline);
    PairSearch {
        visited: Settled::new(lanes.unknown),
        lanes: &lanes,
        selection,
        nodes: Vec::new(),
        agenda: Agenda::default(),
        steps: 0,
        furthest: NextReturn::ABSENT,
    }
    .run(&timeline, limits)
}

/// The search for pairs. An [agenda](crate::decide::agenda) chooses the state to expand next.
struct PairSearch<'a> {
    lanes: &'a Lanes,
    selection: MoveSelection,
    visited: Settled,
    nodes: Vec<PairNode>,
    agenda: Agenda,
    steps: u64,
    /// The furthest return that any state has reached.
    furthest: NextReturn,
}

/// A state, and the move that led to it from another node.
struct PairNode {
    state: PairState,
    by: Option<(u32, DequeueMove)>,
}

impl PairSearch<'_> {
    /// Searches for an order of a queue's operations. Each move pairs the next dequeue with the
    /// enqueue that supplied its value, until all completed dequeues have happened.
    fn run(mut self, timeline: &Timeline, limits: Limits<'_>) -> Found {
        self.visit(PairState::start(self.lanes), None);

        let mut iterations = 0;
        while let Some(node) = self.agenda.next() {
            iterations += 1;
            if let Some(reason) = limits.exhausted(self.steps, iterations, || self.bytes()) {
                return self.found(SearchAnswer::GaveUp(reason));
            }

            let state = &self.nodes[node as usize].state;
            if state.is_final() {
                let order = self.order(timeline, node);
                return self.found(SearchAnswer::Order(order));
            }

            // Remember how far the search came, to locate the violation if there is no order.
            self.furthest = self.furthest.max(state.returns_next(self.lanes));
            self.visit_successors(node);
        }

        self.found(SearchAnswer::NoOrder)
    }

    /// Queues the states that are one move away from `node`.
    fn visit_successors(&mut self, node: u32) {
        let state = &self.nodes[node as usize].state;
        let moves = match self.selection {
            MoveSelection::Pruned => state.moves(self.lanes),
            MoveSelection::Exhaustive => state.every_move(self.lanes),
        };
        for next_move in moves {
            let before = &self.nodes[node as usize].state;
            let mut after = before.clone();
            after.apply(next_move, self.lanes, &mut |_| {});
            self.steps += 1;

            // The search that confirms a counterexample does not rely on this pruning.
            if self.selection == MoveSelection::Exhaustive
                || after.has_enough_values(before, next_move, self.lanes)
            {
                self.visit(after, Some((node, next_move)));
            }
        }
    }

    /// Queues a state for expansion, unless it has been visited.
    fn visit(&mut self, state: PairState, by: Option<(u32, DequeueMove)>) {
        if self.visited.contains(state.key(), &state.used) {
            return;
        }
        self.visited.insert(state.key(), &state.used);
        let used: u32 = state.used.iter().map(|word| word.count_ones()).sum();
        self.agenda.add(state.dequeued, used);
        self.nodes.push(PairNode { state, by });
    }

    fn bytes(&self) -> u64 {
        let nodes: usize = self.nodes.capacity() * (size_of::<PairNode>() + PairState::USUAL_BYTES);
        self.visited.bytes() + (nodes + self.agenda.bytes()) as u64
    }

    fn found(&self, answer: SearchAnswer) -> Found {
        let furthest = self.furthest.op;
        Found {
            answer,
            work: Work {
                steps: self.steps,
                stored: self.visited.sets(),
            },
            furthest: Some(furthest).filter(|&op| op != NONE),
            states: self.visited.asked(),
        }
    }

    /// Builds the order of operations by replaying the moves that lead to the node `last`.
    fn order(&self, timeline: &Timeline, last: u32) -> Vec<u32> {
        let by = |&(node, _): &(u32, DequeueMove)| self.nodes[node as usize].by;
        let moves = std::iter::successors(self.nodes[last as usize].by, by);
        let mut moves: Vec<DequeueMove> = moves.map(|(_, made)| made).collect();
        moves.reverse();
        let mut points = Vec::new();
        let mut state = PairState::start(self.lanes);
        for next in moves {
            state.apply(next, self.lanes, &mut |point| points.push(point));
        }
        state.emit_remaining(self.lanes, &mut |point| points.push(point));
        // Initial elements have points too, but are not operations.
        points.retain(|point| point.op != NONE);
        let shift = self.lanes.initial_length;
        points.iter_mut().for_each(|point| point.place -= shift);
        timeline.in_order(&points)
    }
}

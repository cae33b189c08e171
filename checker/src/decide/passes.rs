//! Looks for a likely path through levels of choices, without trying to rule out the others.
//!
//! A depth-first search tries everything after a wrong guess before it revises that guess. This
//! search keeps the untried moves of each level in a queue, the most plausible first. A *pass*
//! takes one move from each level, and goes on until it gets stuck. The next pass starts a few
//! levels before the furthest one, every second pass twice as far back, every fourth four times as
//! far, and so on. Each distance thus gets the same share of the work.
//!
//! The search proves nothing if it fails. So it may take two states with one fingerprint for the
//! same, and its callers may leave out unlikely moves.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use crate::search::Limits;
use crate::search::found::LOOKS_PER_STEP;
use crate::spec::verdict::Reason;

/// How many levels before the furthest one the shortest passes start.
const SHORTEST_PASS: usize = 2;

/// The states and moves of a problem.
pub(crate) trait Course {
    type State;
    type Move;

    /// Lists moves from a state. If a greater `effort` may find more, returns the penalty for
    /// asking again.
    fn offer(
        &mut self,
        state: &Self::State,
        effort: u32,
        offers: &mut Vec<Offer<Self::Move>>,
    ) -> Option<u64>;

    fn after(&mut self, state: &Self::State, chosen: &Self::Move) -> Self::State;

    fn is_goal(&self, state: &Self::State) -> bool;

    /// How often an operation has been looked at.
    fn looks(&self) -> u64;

    /// The memory that the states and moves so far have allocated.
    fn bytes(&self) -> usize;
}

/// A move, and how plausible it is.
pub(crate) struct Offer<M> {
    pub(crate) choice: M,
    /// Whether the move leads to the next level, or stays on its own.
    pub(crate) advances: bool,
    /// What the move uses up. It counts against every later move of the path too.
    pub(crate) price: u64,
    /// How unlikely the resulting state is. It counts against this move only.
    pub(crate) penalty: u64,
    /// The hash of the resulting state.
    pub(crate) fingerprint: u64,
}

/// A move that waits in a queue. The order of the fields is the order of the queue.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct QueuedMove {
    rank: Reverse<u64>,
    node: usize,
    effort: u32,
}

struct PathNode<M> {
    /// The move that leads here; the start has none.
    choice: Option<M>,
    parent: usize,
    /// The prices of all moves up to here.
    debt: u64,
    /// The index in `states`, once the move has been taken. Most never are.
    state: Option<usize>,
}

#[derive(Default)]
struct PassLevel {
    queue: BinaryHeap<QueuedMove>,
    /// The least debt with which each fingerprint was offered.
    debts: FxHashMap<u64, u64>,
}

pub(crate) struct Passes<C: Course> {
    pub(crate) course: C,
    nodes: Vec<PathNode<C::Move>>,
    states: Vec<C::State>,
    levels: Vec<PassLevel>,
    /// How many moves wait on all levels.
    queued_moves: usize,
    /// Falls with each pass, and is part of the rank of each new move. Otherwise the many near
    /// misses of an old guess would keep the moves after a new guess waiting.
    base_rank: u64,
    turns: u64,
}

impl<C: Course> Passes<C> {
    pub(crate) fn new(course: C, start: C::State) -> Self {
        let mut passes = Passes {
            course,
            nodes: vec![PathNode {
                choice: None,
                parent: 0,
                debt: 0,
                state: Some(0),
            }],
            states: vec![start],
            levels: vec![PassLevel::default()],
            queued_moves: 0,
            base_rank: u64::MAX / 2,
            turns: 0,
        };
        passes.enqueue(0, 0, 0, passes.base_rank);
        passes
    }

    /// Searches a tree of moves for a goal, and returns the moves that lead to it. Gives up after
    /// `patience` steps without getting any deeper.
    ///
    /// Each pass goes down the tree greedily. When it gets stuck, the next one starts higher up.
    /// Each level of the tree has a queue of moves to try, which lasts from pass to pass.
    pub(crate) fn run(
        &mut self,
        limits: Limits<'_>,
        patience: u64,
    ) -> Result<Vec<C::Move>, Reason> {
        let mut level = 0;
        let mut failed_passes = 0_u64;
        let mut last_progress_step = 0;
        while self.queued_moves > 0 && self.steps() - last_progress_step <= patience {
            self.charge_one_iteration(limits)?;

            // A level exists only once a move has led to it. If this one does not, the pass is
            // stuck, so back up to revise an earlier guess.
            let known_depth = self.levels.len();
            let is_stuck = level == known_depth;
            if is_stuck {
                failed_passes += 1;
                level = self.backtrack(failed_passes);
            }

            // The more passes have failed, the harder we look for further moves.
            let effort = max_effort(failed_passes);
            if let Some(goal) = self.expand_best_move(level, effort) {
                return Ok(self.path_to(goal));
            }

            // Expanding a move on the last level may have added a level, which is progress.
            let is_deeper_than_ever = self.levels.len() > known_depth;
            if is_deeper_than_ever {
                failed_passes = 0;
                last_progress_step = self.steps();
            }
            level += 1;
        }

        // The search leaves out unlikely moves, so running out of moves proves no more than
        // running out of steps. Report both alike.
        Err(Reason::Steps)
    }

    /// Counts one iteration of the search, and fails if a limit is exhausted.
    fn charge_one_iteration(&mut self, limits: Limits<'_>) -> Result<(), Reason> {
        self.turns += 1;
        match limits.exhausted(self.steps(), self.turns, || self.bytes()) {
            Some(reason) => Err(reason),
            None => Ok(()),
        }
    }

    /// Begins a new pass, and returns the level at which it starts.
    fn backtrack(&mut self, failed_passes: u64) -> usize {
        // Lower ranks go first, so the moves of a new pass gain on the older ones.
        self.base_rank -= 1;
        self.levels
            .len()
            .saturating_sub(levels_to_go_back(failed_passes))
    }

    /// Takes the most plausible move of a level, unless it needs more than `most_effort`. Returns
    /// its node if that is a goal.
    fn expand_best_move(&mut self, level: usize, most_effort: u32) -> Option<usize> {
        let queue = &mut self.levels[level].queue;
        if queue.peek()?.effort > most_effort {
            return None;
        }
        let QueuedMove {
            node,
            effort,
            rank: Reverse(rank),
        } = queue.pop()?;
        self.queued_moves -= 1;

        let state = self.state_of(node);
        if self.course.is_goal(&self.states[state]) {
            return Some(node);
        }

        let mut offers = Vec::new();
        if let Some(penalty) = self.course.offer(&self.states[state], effort, &mut offers) {
            self.enqueue(level, node, effort + 1, rank + penalty);
        }
        for offer in offers {
            self.accept(level + usize::from(offer.advances), node, offer);
        }
        None
    }

    fn state_of(&mut self, node: usize) -> usize {
        let PathNode {
            choice,
            parent,
            state,
            ..
        } = &self.nodes[node];
        if let Some(state) = state {
            return *state;
        }

        let before = self.nodes[*parent]
            .state
            .expect("its state has offered the move");
        let choice = choice.as_ref().expect("only the start has no move");
        self.states
            .push(self.course.after(&self.states[before], choice));
        self.nodes[node].state = Some(self.states.len() - 1);
        self.states.len() - 1
    }

    /// Queues a move, unless its state has been offered as cheaply before.
    fn accept(&mut self, level: usize, parent: usize, offer: Offer<C::Move>) {
        if level == self.levels.len() {
            self.levels.push(PassLevel::default());
        }

        let debt = self.nodes[parent].debt + offer.price;
        let least = self.levels[level]
            .debts
            .entry(offer.fingerprint)
            .or_insert(u64::MAX);
        if *least <= debt {
            return;
        }
        *least = debt;

        self.nodes.push(PathNode {
            choice: Some(offer.choice),
            parent,
            debt,
            state: None,
        });
        self.enqueue(
            level,
            self.nodes.len() - 1,
            0,
            self.base_rank + debt + offer.penalty,
        );
    }

    fn enqueue(&mut self, level: usize, node: usize, effort: u32, rank: u64) {
        let rank = Reverse(rank);
        self.levels[level]
            .queue
            .push(QueuedMove { rank, node, effort });
        self.queued_moves += 1;
    }

    fn path_to(&mut self, mut node: usize) -> Vec<C::Move> {
        let mut path = Vec::new();
        while let Some(choice) = self.nodes[node].choice.take() {
            path.push(choice);
            node = self.nodes[node].parent;
        }
        path.reverse();
        path
    }

    pub(crate) fn steps(&self) -> u64 {
        (self.turns + self.course.looks()) / LOOKS_PER_STEP
    }

    /// Memory in use, counting what growing would add.
    fn bytes(&self) -> u64 {
        let node = size_of::<PathNode<C::Move>>() + size_of::<QueuedMove>() + size_of::<[u64; 2]>();
        let own =
            self.nodes.len() * node + size_of_val(&self.states[..]) + size_of_val(&self.levels[..]);
        (3 * own + self.course.bytes()) as u64
    }
}

/// How far back the next pass starts: 1, 2, 1, 4, 1, 2, 1, 8, ... times the shortest distance. Each
/// distance thus gets the same share of the work.
fn levels_to_go_back(failed_passes: u64) -> usize {
    SHORTEST_PASS << failed_passes.trailing_zeros()
}

/// The effort that a pass may spend on listing moves. Each further unit costs twice as much, so the
/// effort rises after 1, 2, 4, 8, ... failed passes.
fn max_effort(failed_passes: u64) -> u32 {
    (2 * failed_passes + 1).ilog2()
}

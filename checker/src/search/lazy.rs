//! The search with lazy writes: depth first, for any model, and the first to run.
//!
//! Operations are of three kinds: *pure* ones, *writes* ([`overwrites`](crate::Model::overwrites)),
//! and other *updates*, such as a compare-and-set. As in the general search, operations take effect
//! only when a return forces them to. A configuration also knows the *past*: the operations that
//! were open when the last write took effect. A write in the past may have happened just before
//! that one, with the pure operations that saw it, and no answer can tell. So the search does not
//! decide that until one of them returns, and never tries the orders of writes that no read saw.
//!
//! At the return of an operation *r* that has not happened, these moves are tried:
//!
//! - *Now.* An open update happens; or a write that is *r*, makes *r* legal, or is followed at once
//!   by an update.
//! - *Hidden* ([`Move::BeforeLastWrite`]). If *r* is in the past: a write in the past that is *r*,
//!   or makes *r* legal, goes before the last write, with every pure operation in the past that
//!   fits.
//!
//! # Why nothing is lost
//!
//! Take an order, and cut what happens at one return into units that begin with a write. A unit
//! with an update is made of moves *now*, and so is the last unit, which ends with *r*. Any other
//! unit is a write and pure operations, all open when the next write happens. They stay in the past
//! as long as they are open, so the unit can be *hidden* when the first of them returns. The rules
//! *eager* and *alike* of the [general search](super) hold as there; [`dead`] has dominance.
//!
//! # Windows
//!
//! A stale read would send the search back through the whole history. So when it stalls, it starts
//! some returns earlier from every state that the object may have had, with open pure operations
//! done, open writes in the past, each selection of the open updates done, and no unknown operation
//! used. One of these dominates whatever was possible there. If none gets past the furthest return,
//! no order exists. In a window an unknown operation may happen again after each return: that only
//! allows more, and saves trying which of forty were used.

pub(crate) mod arithmetic;
pub(crate) mod bridged;
mod dead;
mod moves;
mod position;
mod returns;
mod rules;
#[cfg(test)]
mod tests;
mod trail;

use testimony_core::compact::NEVER;

use super::automaton::{Automaton, Labelled};
use super::{Found, Limits, SearchAnswer, Work, unless_model_is_faulty};
use crate::spec::partition::narrow;
use crate::spec::verdict::Reason;
use arithmetic::{Arithmetic, Formula};
use dead::Dead;
use moves::Move;
use position::{Here, Walker};
pub(crate) use rules::Row;
use rules::{Rules, Tabled};

/// The steps without progress after which the search first tries to refute a window.
const PATIENCE: u64 = 32;
/// The factor by which the allowed steps grow with each further stall at the same return.
const PATIENCE_GROWTH: u64 = 4;
/// An attempt to refute a window gets this many times the steps allowed without progress.
const REFUTATION_FACTOR: u64 = 2;
/// After this many steps without progress the search gives up, because other algorithms are more
/// promising.
const MOST_STALLED_STEPS: u64 = 512;
/// Before giving up, the search allows one step for this many returns that it has already passed.
const RETURNS_PER_STALLED_STEP: u64 = 32;
/// With more updates of unknown outcome than this, the search does not try to refute a window,
/// which would seldom finish. The simplified search drops most of those updates.
const MANY_UNKNOWN: u8 = 16;
/// The fewest returns in a window, the recent part of the history that a stalled search tries to
/// prove illegal.
const SMALLEST: u32 = 8;
/// The most open updates at the start of a window that the search tries to refute. Every subset of
/// them has to be tried.
const MOST_UPDATES: u32 = 2;

/// Searches operations without links, in the order of their calls. `None` if more than 64 are open
/// at once, or more than 64 updates have an unknown outcome.
pub(crate) fn search_formulas(
    object: Arithmetic,
    rows: &[Row<Formula>],
    limits: Limits<'_>,
) -> Option<Found> {
    with_patience(object, rows, limits, PATIENCE, SMALLEST)
}

/// Like [`search_formulas`], but for any model, through its automaton.
pub(crate) fn search_lazily(
    automaton: &mut Automaton<'_>,
    ops: &[Labelled],
    limits: Limits<'_>,
) -> Option<Found> {
    by_table(automaton, ops, limits, PATIENCE, SMALLEST)
}

fn by_table(
    automaton: &mut Automaton<'_>,
    ops: &[Labelled],
    limits: Limits<'_>,
    patience: u64,
    smallest: u32,
) -> Option<Found> {
    let row = |op: &Labelled| Row {
        called: op.called,
        returned: op.returned.unwrap_or(NEVER),
        label: op.input,
    };
    let rows: Vec<_> = ops.iter().map(row).collect();
    let found = with_patience(Tabled::new(automaton), &rows, limits, patience, smallest)?;
    Some(Found {
        answer: unless_model_is_faulty(automaton, found.answer),
        states: automaton.states(),
        ..found
    })
}

/// Searches depth first for an order, and places a write only when a return forces it to. After
/// `patience` steps without progress, it tries to prove that the latest returns, at least
/// `smallest_window` of them, have no order.
///
/// Returns `None` if too many operations are open or unknown, or one returns before its call.
fn with_patience<R: Rules>(
    rules: R,
    rows: &[Row<R::Label>],
    limits: Limits<'_>,
    patience: u64,
    smallest_window: u32,
) -> Option<Found> {
    let mut search = LazySearch::new(Walker::new(rules, rows)?, limits);
    let outcome = search.decide(patience, smallest_window);
    Some(search.into_result(outcome))
}

struct LazySearch<'a, R: Rules> {
    walker: Walker<'a, R>,
    limits: Limits<'a>,
    dead_ends: Dead,
    /// The backtracking stack. It omits configurations that certainly have no second move.
    frames: Vec<LazyFrame>,
    /// The untried moves of all frames. The last one is tried next.
    moves: Vec<Move>,
    steps: u64,
    furthest: u32,
    steps_at_progress: u64,
    /// False once the start states of a window could not be listed. No more windows are tried then.
    has_windows: bool,
}

#[derive(Clone, Copy)]
struct LazyFrame {
    here: Here,
    trail: u32,
    moves: u32,
    /// The move that was guessed; the others are listed only when it fails.
    guess: Option<Move>,
    is_listed: bool,
}

#[derive(PartialEq)]
enum End {
    Reached,
    Dead,
    Stalled,
    Exhausted(Reason),
}

impl<'a, R: Rules> LazySearch<'a, R> {
    /// Creates a search that has taken no step yet.
    fn new(walker: Walker<'a, R>, limits: Limits<'a>) -> Self {
        const MOST_RESERVED_FRAMES: usize = 512;

        LazySearch {
            limits,
            dead_ends: Dead::default(),
            frames: Vec::with_capacity((walker.rows.len() / 2).min(MOST_RESERVED_FRAMES)),
            moves: Vec::new(),
            steps: 0,
            furthest: 0,
            steps_at_progress: 0,
            has_windows: true,
            walker,
        }
    }

    /// The answer and the cost of a search that has ended with `outcome`.
    fn into_result(self, outcome: End) -> Found {
        Found {
            work: Work {
                steps: self.total_steps(),
                stored: self.dead_ends.len() as u64,
            },
            furthest: self.walker.returning_at(self.furthest),
            states: 0,
            answer: match outcome {
                End::Reached => SearchAnswer::Order(self.walker.trail.order()),
                End::Dead => SearchAnswer::NoOrder,
                End::Stalled => SearchAnswer::GaveUp(Reason::Steps),
                End::Exhausted(reason) => SearchAnswer::GaveUp(reason),
            },
        }
    }

    /// Alternates between searching for a legal order and trying to prove that there is none. It
    /// first switches after `first_patience` steps without progress.
    fn decide(&mut self, first_patience: u64, smallest_window: u32) -> End {
        let mut patience = StallPatience::new(first_patience);
        loop {
            let outcome = self.run_until_stalled(&patience);
            if outcome != End::Stalled {
                return outcome;
            }

            // Give up after a long stall, because other algorithms are then more promising.
            if patience.steps_at(self.furthest) > self.max_patience(first_patience) {
                return End::Stalled;
            }
            patience.increase_at(self.furthest);

            // A violation may be the cause of the stall, so look for one in the recent operations.
            let step_limit = self.steps + REFUTATION_FACTOR * patience.steps_at(self.furthest);
            if self.may_refute() && self.refute(smallest_window, step_limit) {
                return End::Dead;
            }
            self.steps_at_progress = self.steps;
        }
    }

    /// Continues the search towards the end of the history, for as long as `patience` allows.
    fn run_until_stalled(&mut self, patience: &StallPatience) -> End {
        self.run(self.walker.returns(), |search| {
            search.steps_at_progress + patience.steps_at(search.furthest)
        })
    }

    /// Whether an attempt to refute a window is likely to finish.
    fn may_refute(&self) -> bool {
        self.has_windows && self.walker.here.unknown <= MANY_UNKNOWN
    }

    /// The steps without progress after which other algorithms are more promising. A search that
    /// has come far may stall longer.
    fn max_patience(&self, first_patience: u64) -> u64 {
        let least = if self.may_refute() {
            MOST_STALLED_STEPS
        } else {
            first_patience
        };
        least.max(u64::from(self.furthest) / RETURNS_PER_STALLED_STEP)
    }

    /// Searches depth first for a legal order of the history up to its first `end` returns. It
    /// pauses with `End::Stalled` once it exceeds `step_limit`.
    fn run(&mut self, end: u32, step_limit: impl Fn(&Self) -> u64) -> End {
        while let Some(returning_slot) = self.walker.advance(end) {
            self.record_progress();
            if self.steps > step_limit(self) {
                return End::Stalled;
            }
            if let Some(reason) = self.exhausted_limit() {
                return End::Exhausted(reason);
            }

            // Guess first, because backtracking has to list all possible moves.
            self.steps += 1;
            let has_moved = self.try_guessed_move(returning_slot) || self.backtrack();
            if !has_moved {
                return End::Dead;
            }
        }
        End::Reached
    }

    /// Notes the position and the step count if the search is further than ever before.
    #[inline(always)]
    fn record_progress(&mut self) {
        if self.walker.here.position > self.furthest {
            self.furthest = self.walker.here.position;
            self.steps_at_progress = self.steps;
        }
    }

    /// The steps that count against the budget, including updates that needed no search.
    #[inline(always)]
    fn total_steps(&self) -> u64 {
        self.steps + self.walker.sequential_updates
    }

    /// The resource limit that forbids another step, if any.
    #[inline(always)]
    fn exhausted_limit(&self) -> Option<Reason> {
        let turn = self.steps + 1;
        self.limits
            .exhausted(self.total_steps(), turn, || self.bytes())
    }

    /// Makes the most likely move, and pushes a frame to backtrack to if there may be others.
    /// Returns false at a known dead end, or if there is no guess.
    #[inline(always)]
    fn try_guessed_move(&mut self, returning_slot: u8) -> bool {
        if self.dead_ends.contains(&self.walker.here) {
            return false;
        }

        let guess = self.walker.guess(returning_slot);
        if guess.is_none() || self.walker.has_choice(returning_slot) {
            self.frames.push(LazyFrame {
                here: self.walker.here,
                trail: self.walker.trail.len(),
                moves: narrow(self.moves.len()),
                guess,
                is_listed: false,
            });
        }

        let Some(guess) = guess else {
            return false;
        };
        self.walker.make(guess, returning_slot);
        true
    }

    /// Makes the next move of the last frame that has one.
    fn backtrack(&mut self) -> bool {
        while let Some(frame) = self.frames.last_mut() {
            let slot = self.walker.go_back(&frame.here);
            self.walker.trail.truncate(frame.trail);
            if !std::mem::replace(&mut frame.is_listed, true) {
                self.walker.list(slot, frame.guess, &mut self.moves);
            }
            if self.moves.len() > frame.moves as usize
                && let Some(next) = self.moves.pop()
            {
                self.walker.make(next, slot);
                return true;
            }
            // After `needs_update` only some moves were tried, so the configuration need not be
            // dead.
            if !frame.here.needs_update {
                self.dead_ends.insert(&frame.here);
            }
            self.frames.pop();
        }
        false
    }

    /// Tries to prove the history illegal from a window of recent operations alone, which saves
    /// backtracking through all of it. Returns whether that succeeded.
    fn refute(&mut self, smallest_window: u32, step_limit: u64) -> bool {
        // Save the main search, because the windows reuse its walker and its stacks.
        let frames = std::mem::take(&mut self.frames);
        let moves = std::mem::take(&mut self.moves);
        let here = self.walker.here;
        let open = self.walker.open;
        let trail = std::mem::take(&mut self.walker.trail);

        // Let unknown operations happen again after each return, to save tracking which are used.
        self.walker.stays_used_mask = 0;
        let is_refuted = self.has_illegal_window(&frames, smallest_window, step_limit);
        self.walker.stays_used_mask = u64::MAX;

        self.frames = frames;
        self.moves = moves;
        self.walker.here = here;
        self.walker.open = open;
        self.walker.trail = trail;
        is_refuted
    }

    /// Searches ever longer windows, each from one of `frames` to the furthest return reached.
    /// Returns whether it finds one that has no order from any state.
    fn has_illegal_window(
        &mut self,
        frames: &[LazyFrame],
        mut min_length: u32,
        step_limit: u64,
    ) -> bool {
        for frame in frames.iter().rev() {
            let start = &frame.here;
            let is_too_short = start.position + min_length > self.furthest;
            let is_too_costly = start.updates.count_ones() > MOST_UPDATES;
            if is_too_short || is_too_costly {
                continue;
            }

            match self.search_window(start, step_limit) {
                End::Dead => return true,
                End::Stalled | End::Exhausted(_) => return false,
                // This window is legal, so try one that is at least twice as long.
                End::Reached => min_length = (self.furthest - start.position).saturating_mul(2),
            }
        }
        false
    }

    /// Searches the window from `start` to the furthest return, without assuming how the history
    /// got to `start`. So it tries every subset of the open updates as done, and every possible
    /// state. Returns `End::Dead` only if none of these has an order.
    fn search_window(&mut self, start: &Here, step_limit: u64) -> End {
        for done_updates in subsets_of(start.updates) {
            let Some(states) = self.possible_states_at(start, done_updates) else {
                // There are too many states to try, so do without windows from now on.
                self.has_windows = false;
                return End::Stalled;
            };

            for state in states {
                self.restart_at(start, done_updates, state);
                let outcome = self.run(self.furthest + 1, |_| step_limit);
                if outcome != End::Dead {
                    return outcome;
                }
            }
        }
        End::Dead
    }

    /// Goes back to `start`, and lists the states to try there if exactly `done_updates` of the
    /// open updates have happened. Returns `None` if there are too many.
    fn possible_states_at(&mut self, start: &Here, done_updates: u64) -> Option<Vec<u64>> {
        self.walker.go_back(start);
        let opening = self.walker.opening(done_updates, self.furthest);
        self.walker.rules.starts(&opening)
    }

    /// Begins a new search at `start`, with the assumptions that allow the most: pure operations
    /// are done, writes may have been overwritten unseen, and no unknown operation is used.
    fn restart_at(&mut self, start: &Here, done_updates: u64, state: u64) {
        self.walker.go_back(&Here {
            state,
            done: start.pure | done_updates,
            open_at_last_write: start.writes,
            used: 0,
            unknown_at_last_write: start.unknown,
            needs_update: false,
            ..*start
        });
        self.frames.clear();
        self.moves.clear();
        self.walker.trail.truncate(0);
    }

    /// Memory in use, counting what growing would add.
    fn bytes(&self) -> u64 {
        let stacks = self.frames.capacity() * size_of::<LazyFrame>()
            + self.moves.capacity() * size_of::<Move>();
        (3 * stacks + self.dead_ends.bytes() + self.walker.bytes()) as u64
    }
}

/// How many steps the search may take without progress. It gets more only at the return where it
/// last stalled.
struct StallPatience {
    usual_steps: u64,
    stalled_at: u32,
    steps_at_stall: u64,
}

impl StallPatience {
    fn new(usual_steps: u64) -> Self {
        StallPatience {
            usual_steps,
            stalled_at: 0,
            steps_at_stall: usual_steps,
        }
    }

    /// The steps that are allowed for getting past the return at `position`.
    #[inline]
    fn steps_at(&self, position: u32) -> u64 {
        if position == self.stalled_at {
            self.steps_at_stall
        } else {
            self.usual_steps
        }
    }

    /// Allows more steps at `position`, and the usual number everywhere else.
    fn increase_at(&mut self, position: u32) {
        self.steps_at_stall = self.steps_at(position) * PATIENCE_GROWTH;
        self.stalled_at = position;
    }
}

/// Every subset of a bit set, by counting down under its mask.
fn subsets_of(set: u64) -> impl Iterator<Item = u64> {
    std::iter::successors(Some(set), move |subset| Some(subset.checked_sub(1)? & set))
}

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
/// `smallest_window` of them, have no order. `None` if too many operations are open or unknown, or
/// one returns before its call.
fn with_patience<R: Rules>(
    rules: R,
    rows: &[Row<R::Label>],
    limits: Limits<'_>,
    patience: u64,
    smallest_window: u32,
) -> Option<Found> {
    let mut search = LazySearch {
        walker: Walker::new(rules, rows)?,
        limits,
        dead_ends: Dead::default(),
        frames: Vec::with_capacity((rows.len() / 2).min(512)),
        moves: Vec::new(),
        steps: 0,
        furthest: 0,
        steps_at_progress: 0,
        has_windows: true,
    };
    let end = search.decide(patience, smallest_window);

    Some(Found {
        work: Work {
            steps: search.steps + search.walker.sequential_updates,
            stored: search.dead_ends.len() as u64,
        },
        furthest: search.walker.returning_at(search.furthest),
        states: 0,
        answer: match end {
            End::Reached => SearchAnswer::Order(search.walker.trail.order()),
            End::Dead => SearchAnswer::NoOrder,
            End::Stalled => SearchAnswer::GaveUp(Reason::Steps),
            End::Exhausted(reason) => SearchAnswer::GaveUp(reason),
        },
    })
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

impl<R: Rules> LazySearch<'_, R> {
    /// Alternates between searching for an order and trying to prove that there is none.
    ///
    /// The search stalls when it takes `patience` steps without getting past another return. A
    /// short window of the history before that return may then have no order from any state, which
    /// refutes the whole history. If not, the search resumes with more patience, up to a limit.
    fn decide(&mut self, first_patience: u64, smallest_window: u32) -> End {
        let mut patience = first_patience;
        let mut stalled_at = 0;
        loop {
            let outcome = self.run(self.walker.returns(), |search| {
                // The longer patience holds only at the return where the search last stalled.
                let allowed = if search.furthest == stalled_at {
                    patience
                } else {
                    first_patience
                };
                search.steps_at_progress + allowed
            });
            if outcome != End::Stalled {
                return outcome;
            }
            if stalled_at != self.furthest {
                patience = first_patience;
                stalled_at = self.furthest;
            }

            if patience > self.max_patience(first_patience) {
                return End::Stalled;
            }

            patience *= PATIENCE_GROWTH;
            let step_limit = self.steps + 2 * patience;
            if self.may_refute() && self.refute(smallest_window, step_limit) {
                return End::Dead;
            }
            self.steps_at_progress = self.steps;
        }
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

    /// Searches depth first until it has passed `end` returns, or has taken the steps that
    /// `step_limit` allows. A configuration is dead if every move from it has failed.
    fn run(&mut self, end: u32, step_limit: impl Fn(&Self) -> u64) -> End {
        while let Some(returning_slot) = self.walker.advance(end) {
            if self.walker.here.position > self.furthest {
                self.furthest = self.walker.here.position;
                self.steps_at_progress = self.steps;
            }

            if self.steps > step_limit(self) {
                return End::Stalled;
            }
            let total_steps = self.steps + self.walker.sequential_updates;
            if let Some(reason) = self
                .limits
                .exhausted(total_steps, self.steps + 1, || self.bytes())
            {
                return End::Exhausted(reason);
            }

            // The operation in `returning_slot` returns and has not happened. Guess a move, and
            // keep a frame only if there may be another.
            self.steps += 1;
            if !self.dead_ends.contains(&self.walker.here) {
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
                if let Some(guess) = guess {
                    self.walker.make(guess, returning_slot);
                    continue;
                }
            }

            // The configuration is dead, or it has no guess and its new frame must list its moves.
            if !self.backtrack() {
                return End::Dead;
            }
        }
        End::Reached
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

    /// Tries to prove the history illegal without backtracking through all of it. Returns whether
    /// some window, the returns from an earlier frame to the furthest one reached, has no order
    /// from any state.
    fn refute(&mut self, smallest_window: u32, step_limit: u64) -> bool {
        // The windows reuse the walker and the stacks, so the main search is saved and restored.
        let frames = std::mem::take(&mut self.frames);
        let moves = std::mem::take(&mut self.moves);
        let here = self.walker.here;
        let open = self.walker.open;
        let trail = std::mem::take(&mut self.walker.trail);

        // A window starts at a frame. If it has an order, try one that is at least twice as long.
        let mut min_returns = smallest_window;
        let mut outcome = End::Reached;
        for frame in frames.iter().rev() {
            let is_too_short = frame.here.position + min_returns > self.furthest;
            if is_too_short || frame.here.updates.count_ones() > MOST_UPDATES {
                continue;
            }

            // Within a window, an unknown operation may happen again after each return.
            self.walker.stays_used_mask = 0;
            outcome = self.search_window(&frame.here, step_limit);
            self.walker.stays_used_mask = u64::MAX;
            if outcome != End::Reached {
                break;
            }
            min_returns = (self.furthest - frame.here.position).saturating_mul(2);
        }

        self.frames = frames;
        self.moves = moves;
        self.walker.here = here;
        self.walker.open = open;
        self.walker.trail = trail;
        outcome == End::Dead
    }

    /// Searches the window from `start` to the furthest return, without assuming how the history
    /// got to `start`. So it tries every subset of the open updates as done, and every possible
    /// state. Returns `End::Dead` only if none of these has an order.
    fn search_window(&mut self, start: &Here, step_limit: u64) -> End {
        for done_updates in subsets_of(start.updates) {
            self.walker.go_back(start);
            let opening = self.walker.opening(done_updates, self.furthest);
            let Some(states) = self.walker.rules.starts(&opening) else {
                self.has_windows = false;
                return End::Stalled;
            };

            for state in states {
                // Start from the configuration that allows the most: pure operations are done,
                // writes may have been overwritten unseen, and no unknown operation is used.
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

                let end = self.run(self.furthest + 1, |_| step_limit);
                if end != End::Dead {
                    return end;
                }
            }
        }
        End::Dead
    }

    /// Memory in use, counting what growing would add.
    fn bytes(&self) -> u64 {
        let stacks = self.frames.capacity() * size_of::<LazyFrame>()
            + self.moves.capacity() * size_of::<Move>();
        (3 * stacks + self.dead_ends.bytes() + self.walker.bytes()) as u64
    }
}

/// Every subset of a bit set, by counting down under its mask.
fn subsets_of(set: u64) -> impl Iterator<Item = u64> {
    std::iter::successors(Some(set), move |subset| Some(subset.checked_sub(1)? & set))
}

//! The general search: windowed, depth-first, good for any model.
//!
//! A configuration is a position (the next return to get past), the set of open operations that
//! have already happened, the optional operations used, and the object's state. It stands for
//! exactly one set of operations that have happened (see [`window`]), at the price of a few words.
//! From each configuration the search tries to let one more operation happen; a configuration from
//! which everything failed is remembered as dead, and compared whole, never by its hash. The stack
//! is explicit and is the witness when the end is reached. Lowe (2017) calls this just-in-time
//! linearization; the cache is Wing and Gong's and Lowe's, with a smaller key.
//!
//! # What is pruned, and why nothing is lost
//!
//! Call an order of the remaining operations a *completion*. Among the completions of a
//! configuration choose one that is least by: length; then pairs of an optional operation before a
//! required one; then the places of pure ones; then the returns in the order of their places. Each
//! rule below says that the least completion obeys it, so all of them may be used at once.
//!
//! - *Eager.* A pure operation that is legal now happens now. Moved to the front, it changes no
//!   state, everything that must precede it has happened, and it can be too early for nothing.
//! - *Alike.* Of two open operations with the same label the one that returns first goes first, a
//!   required one before an optional one. Swapping the two in a completion changes no state, and
//!   each is at a place that its own times allow. Operations with an `after` link are left alone.
//! - *Affected.* An optional operation happens only if it changes the state, and is followed at
//!   once by an open operation that could not have come before it to the same effect: one that
//!   would have been illegal, or would have led to another state. Any other follower moves in front
//!   of it, or makes it superfluous so that it is dropped; either makes the completion less.
//! - *Lookahead.* Where objects only grow, a state that is no beginning of what must still be seen
//!   has no completion at all; see [`lookahead`].
//! - *Dominance.* What is dead with some optional operations used is dead with more of them used.

pub(crate) mod automaton;
mod breadth;
mod candidates;
pub(crate) mod found;
pub(crate) mod lazy;
pub(crate) mod limits;
mod lookahead;
pub(crate) mod plain;
mod priced_unknowns;
pub(crate) mod table;
mod window;

use crate::spec::model::Model;
use crate::spec::partition::Op;
use crate::spec::verdict::Reason;
use automaton::{Automaton, Problem, StateId};
use breadth::Breadth;
use candidates::Lister;
use found::LOOKS_PER_STEP;
pub(crate) use found::{Found, SearchAnswer, Work};
pub(crate) use limits::{Limits, Prunings};
use lookahead::Lookahead;
pub(crate) use priced_unknowns::search_priced;
use table::DeadTable;
use window::configuration::Configuration;
use window::{Alike, NONE, Window};

/// Searches for an order of the operations that the model accepts, depth first.
pub(crate) fn search<M: Model>(
    model: &M,
    ops: &[Op<M::Input, M::Output>],
    prunings: Prunings,
    limits: Limits<'_>,
) -> Found {
    depth_first(Problem::new(model, Vec::new(), ops), prunings, limits)
}

fn depth_first(problem: Problem<'_>, prunings: Prunings, limits: Limits<'_>) -> Found {
    let mut automaton = problem.automaton;
    match Window::new(&problem.ops, &automaton, Alike::Unlinked) {
        Some(window) => Search::new(&window, &mut automaton, prunings, limits).run(),
        None => Found::impossible(),
    }
}

/// The same as [`search`], breadth first: memory is bounded by the configurations at one position
/// rather than by those that are dead.
pub(crate) fn search_breadth<M: Model>(
    model: &M,
    ops: &[Op<M::Input, M::Output>],
    prunings: Prunings,
    limits: Limits<'_>,
) -> Found {
    sweep(model, vec![model.init()], ops, prunings, limits)
}

/// Searches breadth first for an order that begins in any of the states `starts`.
pub(crate) fn sweep<M: Model>(
    model: &M,
    starts: Vec<M::State>,
    ops: &[Op<M::Input, M::Output>],
    prunings: Prunings,
    limits: Limits<'_>,
) -> Found {
    breadth_first(Problem::new(model, starts, ops), prunings, limits)
}

fn breadth_first(problem: Problem<'_>, prunings: Prunings, limits: Limits<'_>) -> Found {
    let mut automaton = problem.automaton;
    match Window::new(&problem.ops, &automaton, Alike::Unlinked) {
        Some(window) => {
            Breadth::new(&window, &mut automaton, prunings, limits).run(&problem.starts)
        }
        None => Found::impossible(),
    }
}

/// Passes the answer on, or gives up if the model wrongly called an operation pure or an overwrite.
fn unless_model_is_faulty(automaton: &Automaton<'_>, answer: SearchAnswer) -> SearchAnswer {
    match automaton.false_claim() {
        Some(how) => SearchAnswer::GaveUp(Reason::EvidenceFailed(how)),
        None => answer,
    }
}

struct Search<'a, 'm> {
    window: &'a Window,
    automaton: &'a mut Automaton<'m>,
    prunings: Prunings,
    limits: Limits<'a>,
    here: Configuration<'a>,
    lister: Lister<'a>,
    lookahead: Lookahead,
    dead: DeadTable,
    /// Positions at which some configuration is dead.
    any_dead: Vec<bool>,
    frames: Vec<Frame>,
    /// The `done` sets of the frames, one after the other.
    saved: Vec<u64>,
    /// The candidates of the frames, one after the other; the next to try is last.
    candidates: Vec<u32>,
    /// The operations that have happened, in order.
    trail: Vec<u32>,
    steps: u64,
    turns: u64,
    furthest: u32,
    /// Scratch: the key of a configuration.
    key: Vec<u64>,
}

/// A configuration from which the search is trying candidates.
struct Frame {
    position: u32,
    state: StateId,
    /// How many operations had been linearized when the frame was pushed.
    trail: usize,
    /// The index in the search's `candidates` at which this frame's candidates start.
    candidates: usize,
    /// The operation that led to the next frame.
    applied: u32,
    /// If an optional operation led here, the state before it. The next operation must then be
    /// affected by that change of state.
    before: Option<StateId>,
    stage: FrameProgress,
}

/// The candidates that a frame has tried.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FrameProgress {
    Nothing,
    /// Only the operation that returns next has been tried.
    Returning,
    /// The other candidates have been listed; those still in the list have not been tried.
    Others,
}

impl<'a, 'm> Search<'a, 'm> {
    fn new(
        window: &'a Window,
        automaton: &'a mut Automaton<'m>,
        prunings: Prunings,
        limits: Limits<'a>,
    ) -> Self {
        let here = Configuration::start(window);
        let slot_words = here.words();
        let used_words = here.used.len();
        Search {
            window,
            prunings,
            limits,
            here,
            lister: Lister::new(window, prunings, limits.budget, automaton.labels()),
            lookahead: Lookahead::new(window, automaton, prunings),
            automaton,
            dead: DeadTable::new(1 + slot_words, used_words, prunings.dominance),
            any_dead: vec![false; window.returns.len()],
            frames: Vec::new(),
            saved: Vec::new(),
            candidates: Vec::new(),
            trail: Vec::with_capacity(window.len()),
            steps: 0,
            turns: 0,
            furthest: 0,
            key: Vec::new(),
        }
    }

    /// Searches for a legal order of the operations, depth first with backtracking.
    fn run(&mut self) -> Found {
        if self.advance() == Advanced::ToEnd {
            return self.found_order();
        }

        self.push_frame(None);
        while !self.frames.is_empty() {
            if let Some(reason) = self.exhausted() {
                return self.found(SearchAnswer::GaveUp(reason));
            }
            let Some(op) = self.next_candidate() else {
                self.record_dead_end();
                continue;
            };
            if self.try_candidate(op) == Advanced::ToEnd {
                return self.found_order();
            }
        }

        // A search that was interrupted may have missed candidates, so its failure proves nothing.
        if self.lister.stopped {
            return self.found(SearchAnswer::GaveUp(Reason::Stopped));
        }
        self.found(SearchAnswer::NoOrder)
    }

    /// Appends `op` to the order and pushes a frame to continue from there, unless `op` is illegal
    /// or is known to lead nowhere.
    #[inline]
    fn try_candidate(&mut self, op: u32) -> Advanced {
        let state_before = self.here.state;
        if !self.apply(op) {
            return Advanced::ToChoice;
        }

        let order_length = self.trail.len();
        if self.advance() == Advanced::ToEnd {
            return Advanced::ToEnd;
        }
        let enabled_no_read = self.trail.len() == order_length;

        if self.is_known_dead_end() || self.is_hopeless() {
            self.restore_top_frame();
        } else if self.prunings.affected && self.window.is_optional(op) && enabled_no_read {
            // Nothing has needed `op` so far, so require the next operation to depend on it.
            self.push_frame(Some(state_before));
        } else {
            self.push_frame(None);
        }
        Advanced::ToChoice
    }

    fn found_order(&mut self) -> Found {
        let order = std::mem::take(&mut self.trail);
        self.found(SearchAnswer::Order(order))
    }

    fn found(&self, answer: SearchAnswer) -> Found {
        let answer = unless_model_is_faulty(self.automaton, answer);
        let furthest = self.window.returns.get(self.furthest as usize).copied();
        Found {
            answer,
            work: Work {
                steps: self.steps(),
                stored: self.dead.sets(),
            },
            furthest,
            states: self.automaton.states(),
        }
    }

    fn exhausted(&mut self) -> Option<Reason> {
        self.turns += 1;
        let limits = self.limits;
        let bytes = || self.bytes();
        limits.exhausted(self.steps(), self.turns, bytes)
    }

    /// The steps taken. Lookups of transitions count too, as many open operations make them costly.
    fn steps(&self) -> u64 {
        self.steps + self.automaton.looked() / LOOKS_PER_STEP
    }

    /// Memory in use, counting what the next growth of each part would add.
    fn bytes(&self) -> u64 {
        let frames = self.frames.capacity() * size_of::<Frame>();
        let words = self.saved.capacity() * size_of::<u64>();
        let numbers = (self.candidates.capacity() + self.trail.capacity()) * size_of::<u32>();
        let stacks = (frames + words + numbers) * 3;
        (stacks + self.dead.bytes() + self.automaton.bytes() + self.window.bytes()) as u64
    }

    /// The next operation to try from the top frame, or `None` if all have been tried.
    fn next_candidate(&mut self) -> Option<u32> {
        // Try the operation that returns next first, because that needs no list of candidates.
        self.take_returning_candidate()
            .or_else(|| self.take_other_candidate())
    }

    /// The operation that returns next, unless the top frame has tried it or it can be pruned.
    #[inline]
    fn take_returning_candidate(&mut self) -> Option<u32> {
        let frame = self.frames.last_mut()?;
        if frame.stage != FrameProgress::Nothing {
            return None;
        }
        frame.stage = FrameProgress::Returning;

        // An operation of unknown outcome may only be followed by one that its change affects.
        let op = self.here.returning();
        let may_follow = frame.before.is_none_or(|before| {
            self.lister
                .is_affected(&self.here, self.automaton, op, before, frame.state)
        });
        (may_follow && self.lister.may_try(&self.here, op)).then_some(op)
    }

    /// Pops one of the top frame's remaining candidates. The first call lists them.
    #[inline]
    fn take_other_candidate(&mut self) -> Option<u32> {
        let frame = self.frames.last_mut()?;
        if frame.stage == FrameProgress::Returning {
            frame.stage = FrameProgress::Others;
            self.lister.list(
                &self.here,
                self.automaton,
                frame.before,
                &mut self.candidates,
            );
        }

        // All frames share one stack of candidates, so leave those of earlier frames on it.
        if self.candidates.len() > frame.candidates {
            self.candidates.pop()
        } else {
            None
        }
    }

    /// Lets an operation happen, if it is legal.
    fn apply(&mut self, op: u32) -> bool {
        let Some(next) = self.automaton.step(self.here.state, self.here.label(op)) else {
            return false;
        };
        if let Some(frame) = self.frames.last_mut() {
            frame.applied = op;
        }
        self.steps += 1;
        self.here.state = next;
        self.here.mark(op);
        self.trail.push(op);
        true
    }

    /// Applies the legal pure operations, and moves past every return whose operation has happened.
    fn advance(&mut self) -> Advanced {
        if self.prunings.eager {
            self.apply_pure();
        }
        while !self.here.at_end() {
            if !self.here.has_happened(self.here.returning()) {
                self.furthest = self.furthest.max(self.here.position);
                return Advanced::ToChoice;
            }
            self.here.pass_return();
            if self.prunings.eager {
                self.apply_newly_called_pure();
            }
        }
        Advanced::ToEnd
    }

    /// Applies every open pure operation that is legal. It repeats after a linked operation, which
    /// may have unblocked its successor.
    fn apply_pure(&mut self) {
        let mut again = true;
        while again {
            again = false;
            for word in 0..self.here.words() {
                let mut slots = self.here.pending_pure(word);
                while slots != 0 {
                    let op = self.here.take(word, &mut slots);
                    if self.apply_if_legal(op) {
                        again |= self.window.linked[op as usize];
                    }
                }
            }
        }
    }

    /// Applies the legal pure operations after moving past a return. The state is unchanged, so
    /// without links only newly called operations need a look.
    fn apply_newly_called_pure(&mut self) {
        if self.window.has_links {
            self.apply_pure();
            return;
        }
        for op in self.here.arrivals() {
            if self.window.pure[op as usize] && !self.window.is_optional(op) {
                self.apply_if_legal(op);
            }
        }
    }

    fn apply_if_legal(&mut self, op: u32) -> bool {
        let legal = self.here.precursor_done(op)
            && self
                .automaton
                .step(self.here.state, self.here.label(op))
                .is_some();
        if legal {
            self.here.mark(op);
            self.trail.push(op);
        }
        legal
    }

    fn push_frame(&mut self, before: Option<StateId>) {
        self.saved.extend_from_slice(&self.here.done);
        self.frames.push(Frame {
            position: self.here.position,
            state: self.here.state,
            trail: self.trail.len(),
            candidates: self.candidates.len(),
            applied: NONE,
            before,
            stage: FrameProgress::Nothing,
        });
    }

    /// Goes back to the top frame's configuration.
    fn restore_top_frame(&mut self) {
        let Some(frame) = self.frames.last() else {
            return;
        };
        self.here.state = frame.state;
        self.trail.truncate(frame.trail);
        self.here.rewind(frame.position);
        let start = self.saved.len() - self.here.done.len();
        self.here.done.copy_from_slice(&self.saved[start..]);
        self.here.unmark_optional(frame.applied);
    }

    /// Pops the exhausted top frame. Its configuration is recorded as dead, unless only the
    /// operations that an optional one affects were tried from it.
    fn record_dead_end(&mut self) {
        if self
            .frames
            .pop()
            .is_some_and(|frame| frame.before.is_none())
        {
            self.write_key();
            self.dead.insert(&self.key, &self.here.used);
            self.any_dead[self.here.position as usize] = true;
        }
        self.saved.truncate(self.saved.len() - self.here.done.len());
        self.restore_top_frame();
    }

    fn is_known_dead_end(&mut self) -> bool {
        if !self.any_dead[self.here.position as usize] {
            return false;
        }
        self.write_key();
        self.dead.contains(&self.key, &self.here.used)
    }

    /// Whether the lookahead shows that a required operation can no longer become legal.
    fn is_hopeless(&mut self) -> bool {
        let blocked = self
            .lookahead
            .blocked_return(self.window, &self.here, self.automaton);
        self.furthest = self.furthest.max(blocked.unwrap_or(0));
        blocked.is_some()
    }

    fn write_key(&mut self) {
        self.key.clear();
        self.key
            .push(u64::from(self.here.position) << 32 | u64::from(self.here.state));
        self.key.extend_from_slice(&self.here.done);
    }
}

/// How far the search has got through the history.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Advanced {
    /// It has to choose which operation happens next.
    ToChoice,
    /// It has passed the last return, so the order is complete.
    ToEnd,
}

#[cfg(test)]
mod tests;

//! The search in breadth: all configurations at one position, then all at the next.
//!
//! It keeps only the configurations at the present position, so its memory is bounded by how many
//! of them there are, however long the history. It begins in any number of states, which is what
//! the refutation of a window needs. A configuration is let go on only until the operation that
//! returns next has happened (Lowe 2017, just-in-time linearization).
//!
//! The prunings are those of the depth-first search, by the same arguments: each says that the
//! least completion of a configuration obeys it, and says so of one configuration at a time.
//! Dominance holds among the configurations of a position as it holds among dead ones: what can be
//! completed with some optional operations used can be completed with fewer used.

use super::automaton::{Automaton, StateId};
use super::candidates::Lister;
use super::found::LOOKS_PER_STEP;
use super::lookahead::Lookahead;
use super::table::DeadTable;
use super::window::configuration::Configuration;
use super::window::trails::Trails;
use super::window::{NONE, Window};
use super::{Found, Limits, Prunings, SearchAnswer, Work, unless_model_is_faulty};
use crate::spec::verdict::Reason;

/// The search for an order in breadth.
pub(super) struct Breadth<'a, 'm> {
    window: &'a Window,
    automaton: &'a mut Automaton<'m>,
    prunings: Prunings,
    limits: Limits<'a>,
    here: Configuration<'a>,
    lister: Lister<'a>,
    lookahead: Lookahead,
    /// Configurations at the present position that have yet to be expanded.
    frontier: ConfigurationRows,
    /// Configurations at the next position.
    next_frontier: ConfigurationRows,
    /// Configurations at the present position that have been expanded.
    seen: DeadTable,
    trails: Trails,
    candidates: Vec<u32>,
    key: Vec<u64>,
    /// The furthest return at which the lookahead has ruled out a configuration.
    blocked: u32,
    steps: u64,
    /// How many configurations were expanded, at all positions together.
    stored: u64,
    turns: u64,
}

/// The part of a configuration other than its set of linearized operations.
#[derive(Clone, Copy)]
struct Head {
    state: StateId,
    /// The state before the optional operation that led here, if what follows must be affected by
    /// it; or `NONE`.
    before: StateId,
    /// The last link in the chain of operations that led to this configuration.
    trail: u32,
}

/// Configurations: heads, and the sets of operations that have happened.
#[derive(Default)]
struct ConfigurationRows {
    heads: Vec<Head>,
    done: Vec<u64>,
    used: Vec<u64>,
}

impl<'a, 'm> Breadth<'a, 'm> {
    pub(super) fn new(
        window: &'a Window,
        automaton: &'a mut Automaton<'m>,
        prunings: Prunings,
        limits: Limits<'a>,
    ) -> Self {
        let here = Configuration::start(window);
        let slot_words = here.words();
        let used_words = here.used.len();
        Breadth {
            window,
            prunings,
            limits,
            here,
            lister: Lister::new(window, prunings, limits.budget, automaton.labels()),
            lookahead: Lookahead::new(window, automaton, prunings),
            automaton,
            frontier: ConfigurationRows::default(),
            next_frontier: ConfigurationRows::default(),
            seen: DeadTable::new(1 + slot_words, used_words, prunings.dominance),
            trails: Trails::default(),
            candidates: Vec::new(),
            key: Vec::new(),
            blocked: 0,
            steps: 0,
            stored: 0,
            turns: 0,
        }
    }

    /// Searches breadth first for a legal order of the operations, from any of the states `starts`.
    pub(super) fn run(mut self, starts: &[StateId]) -> Found {
        self.seed_frontier(starts);

        // At each return, keep only the paths on which the returning operation has taken effect.
        while !self.here.at_end() {
            if let Some(reason) = self.expand_position() {
                return self.found(SearchAnswer::GaveUp(reason));
            }
            if self.next_frontier.heads.is_empty() {
                return self.found(SearchAnswer::NoOrder);
            }
            self.move_to_next_return();
        }

        // Every path that is left is a legal order, so take the first.
        let answer = match self.frontier.heads.first() {
            Some(head) => SearchAnswer::Order(self.trails.trail(head.trail)),
            None => SearchAnswer::NoOrder,
        };
        self.found(answer)
    }

    /// Adds an empty path to the frontier for each start state.
    fn seed_frontier(&mut self, starts: &[StateId]) {
        for &state in starts {
            let head = Head {
                state,
                before: NONE,
                trail: NONE,
            };
            self.frontier.push(head, &self.here.done, &self.here.used);
        }
    }

    /// Makes the next frontier the current one, and now and then frees the abandoned paths.
    fn move_to_next_return(&mut self) {
        self.here.pass_return();
        std::mem::swap(&mut self.frontier, &mut self.next_frontier);
        self.seen.clear();
        if self.trails.needs_collection() {
            let heads = self.frontier.heads.iter_mut();
            self.trails
                .collect(heads.map(|head| &mut head.trail).collect());
        }
    }

    /// Expands every configuration at the present position. Returns a reason if it gives up.
    fn expand_position(&mut self) -> Option<Reason> {
        while let Some(mut head) = self.frontier.pop(&mut self.here) {
            if let Some(reason) = self.exhausted() {
                return Some(reason);
            }
            if self.prunings.eager && self.apply_pure(&mut head) {
                head.before = NONE;
            }
            let returning = self.here.returning();
            if self.here.has_happened(returning) {
                self.keep_for_next_position(head, returning);
            } else if !self.is_hopeless(head) && self.is_new(head) {
                self.expand(head, returning);
            }
        }
        self.lister.stopped.then_some(Reason::Stopped)
    }

    /// Keeps a configuration for the next position.
    fn keep_for_next_position(&mut self, head: Head, returning: u32) {
        self.here.free(returning);
        self.next_frontier
            .push(head, &self.here.done, &self.here.used);
    }

    /// Whether the lookahead shows that a required operation can no longer become legal.
    fn is_hopeless(&mut self, head: Head) -> bool {
        self.here.state = head.state;
        let blocked = self
            .lookahead
            .blocked_return(self.window, &self.here, self.automaton);
        self.blocked = self.blocked.max(blocked.unwrap_or(0));
        blocked.is_some()
    }

    fn is_new(&mut self, head: Head) -> bool {
        self.key.clear();
        self.key
            .push(u64::from(head.before) << 32 | u64::from(head.state));
        self.key.extend_from_slice(&self.here.done);
        let known = self.seen.contains(&self.key, &self.here.used);
        if !known {
            self.seen.insert(&self.key, &self.here.used);
            self.stored += 1;
        }
        !known
    }

    /// Pushes a successor for each candidate. The operation that returns next is pushed last, so
    /// that it is expanded first.
    fn expand(&mut self, head: Head, returning: u32) {
        let before = (head.before != NONE).then_some(head.before);
        self.candidates.clear();
        let Breadth {
            lister,
            here,
            automaton,
            candidates,
            ..
        } = self;
        lister.list(here, automaton, before, candidates);
        let affected = before.is_none_or(|before| {
            lister.is_affected(here, automaton, returning, before, head.state)
        });
        if affected && lister.may_try(here, returning) {
            candidates.push(returning);
        }
        for at in 0..self.candidates.len() {
            self.apply(head, self.candidates[at]);
        }
    }

    fn apply(&mut self, head: Head, op: u32) {
        let Some(state) = self.automaton.step(head.state, self.here.label(op)) else {
            return;
        };
        self.steps += 1;
        let must_affect = self.prunings.affected && self.window.is_optional(op);
        let next = Head {
            state,
            before: if must_affect { head.state } else { NONE },
            trail: self.trails.push(head.trail, op),
        };
        self.here.mark(op);
        self.frontier.push(next, &self.here.done, &self.here.used);
        self.here.unmark(op);
    }

    /// Applies every open pure operation that is legal. Returns whether there was any.
    fn apply_pure(&mut self, head: &mut Head) -> bool {
        let mut any = false;
        let mut again = true;
        while again {
            again = false;
            for word in 0..self.here.words() {
                let mut slots = self.here.pending_pure(word);
                while slots != 0 {
                    let op = self.here.take(word, &mut slots);
                    let legal = self.here.precursor_done(op)
                        && self
                            .automaton
                            .step(head.state, self.here.label(op))
                            .is_some();
                    if legal {
                        self.here.mark(op);
                        head.trail = self.trails.push(head.trail, op);
                        any = true;
                        again |= self.window.linked[op as usize];
                    }
                }
            }
        }
        any
    }

    fn exhausted(&mut self) -> Option<Reason> {
        self.turns += 1;
        let limits = self.limits;
        let bytes = || self.bytes();
        limits.exhausted(self.steps(), self.turns, bytes)
    }

    fn steps(&self) -> u64 {
        self.steps + (self.automaton.looked() + self.seen.looked()) / LOOKS_PER_STEP
    }

    fn bytes(&self) -> u64 {
        let rows = self.frontier.bytes() + self.next_frontier.bytes() + self.trails.bytes();
        let tables = self.seen.bytes() + self.automaton.bytes();
        (rows + tables + self.window.bytes()) as u64
    }

    fn found(&self, answer: SearchAnswer) -> Found {
        let position = self.here.position.max(self.blocked) as usize;
        Found {
            answer: unless_model_is_faulty(self.automaton, answer),
            work: Work {
                steps: self.steps(),
                stored: self.stored,
            },
            furthest: self.window.returns.get(position).copied(),
            states: self.automaton.states(),
        }
    }
}

impl ConfigurationRows {
    fn push(&mut self, head: Head, done: &[u64], used: &[u64]) {
        self.heads.push(head);
        self.done.extend_from_slice(done);
        self.used.extend_from_slice(used);
    }

    /// Pops the last configuration and loads it into `here`.
    fn pop(&mut self, here: &mut Configuration<'_>) -> Option<Head> {
        let head = self.heads.pop()?;
        let done = self.done.len() - here.done.len();
        let used = self.used.len() - here.used.len();
        here.load(head.state, &self.done[done..], &self.used[used..]);
        self.done.truncate(done);
        self.used.truncate(used);
        Some(head)
    }

    /// Bytes, counting what growing would add.
    fn bytes(&self) -> usize {
        let words = self.done.capacity() + self.used.capacity();
        (self.heads.capacity() * size_of::<Head>() + words * size_of::<u64>()) * 3
    }
}

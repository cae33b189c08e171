//! The plain search of Wing and Gong (1993), with the cache of Lowe (2017).
//!
//! It tries the operations in the order of their calls, and prunes nothing but configurations that
//! it has met. An operation of unknown outcome thus happens as early as it can, where the other
//! searches put it off. That is the better guess on some histories, so they share their budget.

use super::automaton::{Automaton, Labelled, Problem, StateId};
use super::found::LOOKS_PER_STEP;
use super::table::Interner;
use super::{Found, Limits, SearchAnswer, Work, unless_model_is_faulty};

/// Searches for an order of the operations that the model accepts.
pub(crate) fn search_in_call_order(mut problem: Problem<'_>, limits: Limits<'_>) -> Found {
    let mut search = PlainSearch {
        automaton: &mut problem.automaton,
        ops: &problem.ops,
        state: 0,
        waiting: Vec::new(),
        called: 0,
        frames: Vec::new(),
        met: Interner::new(),
        met_bytes: 0,
        looks: 0,
        turns: 0,
        furthest: None,
    };
    let answer = search.run(limits);
    Found {
        answer: unless_model_is_faulty(search.automaton, answer),
        work: Work {
            steps: search.steps(),
            stored: search.met.len() as u64,
        },
        furthest: search.furthest,
        states: search.automaton.states(),
    }
}

struct PlainSearch<'a, 'm> {
    automaton: &'a mut Automaton<'m>,
    ops: &'a [Labelled],
    state: StateId,
    /// The operations among the first `called` that have not happened, in the order of their calls.
    /// This says which have happened in a few words, where a bit for each would take quadratic
    /// memory.
    waiting: Vec<u32>,
    called: u32,
    frames: Vec<PlainFrame>,
    met: Interner<Box<[u32]>>,
    met_bytes: usize,
    looks: u64,
    turns: u64,
    furthest: Option<u32>,
}

/// An operation that has happened, and the configuration before it.
struct PlainFrame {
    op: u32,
    /// The operation's index in `waiting` before it happened.
    place: usize,
    state: StateId,
    called: u32,
}

impl PlainSearch<'_, '_> {
    fn run(&mut self, limits: Limits<'_>) -> SearchAnswer {
        while let Some(returning) = self.admit_calls() {
            let returned = |op: u32| self.ops[op as usize].returned;
            if returned(returning) > self.furthest.and_then(returned) {
                self.furthest = Some(returning);
            }
            self.turns += 1;
            if let Some(reason) = limits.exhausted(self.steps(), self.turns, || self.bytes()) {
                return SearchAnswer::GaveUp(reason);
            }
            let mut goes_on = self.is_new() && self.apply_from(0);
            while !goes_on {
                let Some(place) = self.undo() else {
                    return SearchAnswer::NoOrder;
                };
                goes_on = self.apply_from(place + 1);
            }
        }
        SearchAnswer::Order(self.frames.iter().map(|frame| frame.op).collect())
    }

    /// Adds the operations called by the next return to `waiting`. Returns the operation that
    /// returns then, or `None` if all completed ones have happened.
    fn admit_calls(&mut self) -> Option<u32> {
        let ops = self.ops;
        let end = |op: u32| Some((ops[op as usize].returned?, op));
        let mut first = self.waiting.iter().filter_map(|&op| end(op)).min();
        while let Some(next) = ops.get(self.called as usize)
            && first.is_none_or(|(returned, _)| next.called <= returned)
        {
            first = first.into_iter().chain(end(self.called)).min();
            self.waiting.push(self.called);
            self.called += 1;
        }
        self.looks += self.waiting.len() as u64;
        first.map(|(_, op)| op)
    }

    fn is_new(&mut self) -> bool {
        let key = [&[self.state, self.called], &self.waiting[..]].concat();
        let bytes = size_of_val(&key[..]) + size_of::<Box<[u32]>>();
        let (_, is_new) = self.met.intern(key.into_boxed_slice());
        if is_new {
            self.met_bytes += bytes;
        }
        is_new
    }

    /// Applies the first legal operation of `waiting[first..]`. Returns whether there was one.
    fn apply_from(&mut self, first: usize) -> bool {
        for place in first..self.waiting.len() {
            let op = &self.ops[self.waiting[place] as usize];
            if op
                .after
                .is_some_and(|before| self.must_still_happen(before))
            {
                continue;
            }
            if let Some(next) = self.automaton.step(self.state, op.input) {
                self.frames.push(PlainFrame {
                    op: self.waiting.remove(place),
                    place,
                    state: self.state,
                    called: self.called,
                });
                self.state = next;
                return true;
            }
        }
        false
    }

    fn must_still_happen(&self, op: u32) -> bool {
        self.ops[op as usize].returned.is_some()
            && (op >= self.called || self.waiting.binary_search(&op).is_ok())
    }

    /// Takes back the last operation, and returns its place among the waiting ones.
    fn undo(&mut self) -> Option<usize> {
        let frame = self.frames.pop()?;
        let admitted = (self.called - frame.called) as usize;
        self.waiting.truncate(self.waiting.len() - admitted);
        self.waiting.insert(frame.place, frame.op);
        self.state = frame.state;
        self.called = frame.called;
        Some(frame.place)
    }

    fn steps(&self) -> u64 {
        self.turns + self.looks / LOOKS_PER_STEP
    }

    /// Memory in use, counting what growing would add.
    fn bytes(&self) -> u64 {
        let frames = self.frames.capacity() * size_of::<PlainFrame>();
        (3 * frames + self.met_bytes + self.met.bytes() + self.automaton.bytes()) as u64
    }
}

//! Finds the cheapest path past all returns, where each use of an unknown operation has a price.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use super::prices::Prices;
use crate::search::automaton::{Automaton, Label, StateId};
use crate::search::found::LOOKS_PER_STEP;
use crate::search::window::trails::Trails;
use crate::search::window::{NONE, Window};
use crate::search::{Limits, Prunings, Work};
use crate::spec::verdict::Reason;

/// The most operations that may be open at once: each has a bit of a number.
pub(super) const MOST_OPEN: usize = u128::BITS as usize;
/// How many visited paths count as one step of the budget.
const WAYS_PER_STEP: u64 = 4;

/// How a walk ended.
pub(super) enum WalkEnd {
    /// The walk passed every return. For each optional operation, this counts how often its class
    /// was used while it was the latest one called.
    Affordable(Vec<i64>),
    /// Every path past this operation's return costs more than all unknown operations called by
    /// then, so no order exists.
    TooExpensive(u32),
    GaveUp(Reason),
}

/// A configuration at the current return: a node of the graph that the walk searches.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct WalkPlace {
    state: StateId,
    /// The open required operations that have happened, by slot.
    done: u128,
}

/// An operation that must happen, was called, and has not returned.
#[derive(Clone, Copy)]
struct Open {
    op: u32,
    label: Label,
    /// The operation's bit in the set of those that have happened.
    bit: u128,
    /// Whether the operation is pure, and is applied as soon as it is legal.
    is_eager: bool,
    /// The bits of the open operations that must happen before this one.
    waits_for: u128,
}

impl Open {
    /// Whether the operation is not yet in `done`, but all that it waits for are.
    fn may_happen(&self, done: u128) -> bool {
        done & self.bit == 0 && self.waits_for & !done == 0
    }
}

/// The cheapest known path to a configuration.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Way {
    cost: i64,
    /// The end of the trail of optional operations used.
    uses: u32,
}

/// A search for the cheapest path. At each return it expands the configurations in the order of
/// their cost (Dijkstra 1959).
pub(super) struct Walk<'a, 'm> {
    window: &'a Window,
    automaton: &'a mut Automaton<'m>,
    prices: &'a Prices<'a>,
    prunings: Prunings,
    position: usize,
    /// The required operations that are open, in the order of their calls.
    open: Vec<Open>,
    /// How many operations have been called.
    arrived: u32,
    /// The total price of the optional operations called so far.
    afforded: i64,
    /// The classes of optional operations in which at least one has been called.
    offered: Vec<u32>,
    /// By class, the optional operation that was called last.
    latest: Vec<u32>,
    here: FxHashMap<WalkPlace, Way>,
    /// The configurations that have yet to be expanded, cheapest first.
    queue: BinaryHeap<Reverse<(Way, WalkPlace)>>,
    /// The cheapest path to each configuration that has passed the next return.
    next: FxHashMap<WalkPlace, Way>,
    trails: Trails,
    steps: u64,
    stored: u64,
    turns: u64,
    limits: Limits<'a>,
    /// How many transitions the automaton had looked up before this search began.
    looked: u64,
}

impl<'a, 'm> Walk<'a, 'm> {
    /// A walk of a window with no more than [`MOST_OPEN`] slots.
    pub(super) fn new(
        window: &'a Window,
        automaton: &'a mut Automaton<'m>,
        prices: &'a Prices<'a>,
        prunings: Prunings,
        limits: Limits<'a>,
    ) -> Self {
        Walk {
            window,
            looked: automaton.looked(),
            limits,
            automaton,
            prices,
            prunings,
            position: 0,
            open: Vec::new(),
            arrived: 0,
            afforded: 0,
            offered: Vec::new(),
            latest: vec![NONE; window.classes.len()],
            here: FxHashMap::default(),
            queue: BinaryHeap::new(),
            next: FxHashMap::default(),
            trails: Trails::default(),
            steps: 0,
            stored: 0,
            turns: 0,
        }
    }

    /// Walks from these states.
    pub(super) fn run(mut self, starts: &[StateId]) -> (WalkEnd, Work) {
        let free = Way {
            cost: 0,
            uses: NONE,
        };
        self.next = starts
            .iter()
            .map(|&state| (WalkPlace { state, done: 0 }, free))
            .collect();
        let end = self.walk().unwrap_or_else(WalkEnd::GaveUp);
        let work = Work {
            steps: self.steps(),
            stored: self.stored,
        };
        (end, work)
    }

    fn walk(&mut self) -> Result<WalkEnd, Reason> {
        while let Some(&returning) = self.window.returns.get(self.position) {
            self.arrive();
            self.begin()?;
            while let Some(Reverse((way, place))) = self.queue.pop() {
                self.check_limits()?;
                if self.here[&place] == way {
                    self.expand(place, way);
                }
            }
            if self.next.is_empty() {
                return Ok(WalkEnd::TooExpensive(returning));
            }
            self.close(returning);
            self.position += 1;
        }
        let cheapest = self.next.values().min();
        Ok(WalkEnd::Affordable(
            self.uses(cheapest.map_or(NONE, |way| way.uses)),
        ))
    }

    /// Opens what was called since the last return.
    fn arrive(&mut self) {
        while self.arrived < self.window.calls_by_return[self.position] {
            match self.window.class[self.arrived as usize] {
                NONE => self.open(self.arrived),
                class => self.offer(self.arrived, class),
            }
            self.arrived += 1;
        }
    }

    /// Lets an optional operation happen from now on, instead of an earlier one of its class.
    fn offer(&mut self, op: u32, class: u32) {
        self.afforded += self.prices.of(op);
        if std::mem::replace(&mut self.latest[class as usize], op) == NONE {
            self.offered.push(class);
        }
    }

    /// Opens an operation that must happen.
    fn open(&mut self, op: u32) {
        let window = self.window;
        let number = |op: u32| 1 << window.slot[op as usize];
        let precursor = window.after[op as usize];
        let mut opened = Open {
            op,
            bit: number(op),
            label: window.label[op as usize],
            is_eager: self.prunings.eager && window.pure[op as usize],
            waits_for: 0,
        };
        for open in &mut self.open {
            if open.op == precursor {
                opened.waits_for |= open.bit;
            }
            let is_alike = open.label == opened.label;
            let any_linked = window.linked[op as usize] || window.linked[open.op as usize];
            if self.prunings.alike && !opened.is_eager && is_alike && !any_linked {
                if window.rank[open.op as usize] < window.rank[op as usize] {
                    opened.waits_for |= open.bit;
                } else {
                    open.waits_for |= opened.bit;
                }
            }
        }
        self.open.push(opened);
    }

    /// Forgets an operation that has happened.
    fn close(&mut self, returned: u32) {
        let bit = 1 << self.window.slot[returned as usize];
        self.open.retain(|open| open.op != returned);
        for open in &mut self.open {
            open.waits_for &= !bit;
        }
    }

    /// Starts a new position from the configurations that passed the last return.
    fn begin(&mut self) -> Result<(), Reason> {
        // Use a new map, because clearing one that was once large is slow every time.
        self.here = FxHashMap::default();
        let mut next = std::mem::take(&mut self.next);
        if self.trails.needs_collection() {
            let ends = next.values_mut().map(|way| &mut way.uses);
            self.trails.collect(ends.collect());
        }
        for (place, way) in next {
            self.check_limits()?;
            self.reach(place, way);
        }
        Ok(())
    }

    /// Tries each open operation from a configuration, and each affordable optional one.
    fn expand(&mut self, place: WalkPlace, way: Way) {
        let WalkPlace { state, done } = place;
        for at in 0..self.open.len() {
            let open = self.open[at];
            if open.may_happen(done)
                && let Some(state) = self.automaton.step(state, open.label)
            {
                let done = done | open.bit;
                self.reach(WalkPlace { state, done }, way);
            }
        }
        for at in 0..self.offered.len() {
            let op = self.latest[self.offered[at] as usize];
            let cost = way.cost + self.prices.of(op);
            if cost <= self.afforded
                && let Some(next) = self.automaton.step(state, self.window.label[op as usize])
                && next != state
                && self.is_cheaper(WalkPlace { state: next, done }, cost)
            {
                let uses = self.trails.push(way.uses, op);
                self.reach(WalkPlace { state: next, done }, Way { cost, uses });
            }
        }
    }

    /// Records `path` if it is the cheapest so far to `node`, as in Dijkstra's algorithm.
    fn reach(&mut self, mut node: WalkPlace, path: Way) {
        self.steps += 1;

        // A pure operation changes no state, so nothing is lost by applying it at once.
        self.apply_legal_pure(&mut node);

        // Once the returning operation has happened, the node belongs to the next return, where
        // that operation's slot is free.
        let returning_bit = 1 << self.window.slot[self.window.returns[self.position] as usize];
        let has_returned = node.done & returning_bit != 0;
        if has_returned {
            node.done &= !returning_bit;
            if insert_if_cheaper(&mut self.next, node, path) {
                self.stored += 1;
            }
        } else if insert_if_cheaper(&mut self.here, node, path) {
            self.stored += 1;
            self.queue.push(Reverse((path, node)));
        }
    }

    /// Marks the open pure operations that are legal at `node` as done, if that pruning is on.
    #[inline]
    fn apply_legal_pure(&mut self, node: &mut WalkPlace) {
        for open in &self.open {
            if open.is_eager
                && open.may_happen(node.done)
                && self.automaton.step(node.state, open.label).is_some()
            {
                node.done |= open.bit;
            }
        }
    }

    fn is_cheaper(&self, place: WalkPlace, cost: i64) -> bool {
        self.here.get(&place).is_none_or(|known| cost < known.cost)
    }

    /// How often each operation is used on a trail.
    fn uses(&self, trail: u32) -> Vec<i64> {
        let mut uses = vec![0; self.window.len()];
        for op in self.trails.trail(trail) {
            uses[op as usize] += 1;
        }
        uses
    }

    fn check_limits(&mut self) -> Result<(), Reason> {
        self.turns += 1;
        let bytes = || self.bytes();
        let exhausted = self.limits.exhausted(self.steps(), self.turns, bytes);
        exhausted.map_or(Ok(()), Err)
    }

    fn steps(&self) -> u64 {
        self.steps / WAYS_PER_STEP + (self.automaton.looked() - self.looked) / LOOKS_PER_STEP
    }

    fn bytes(&self) -> u64 {
        let ways = self.here.capacity() + self.next.capacity() + self.queue.capacity();
        let known = ways * size_of::<(Way, WalkPlace)>() + self.trails.bytes();
        (known * 2 + self.automaton.bytes() + self.window.bytes()) as u64
    }
}

/// Stores `path` if it is cheaper than the known path to `node`, and returns whether it is.
#[inline]
fn insert_if_cheaper(paths: &mut FxHashMap<WalkPlace, Way>, node: WalkPlace, path: Way) -> bool {
    const UNREACHED: Way = Way {
        cost: i64::MAX,
        uses: NONE,
    };

    let best = paths.entry(node).or_insert(UNREACHED);
    let is_cheaper = path.cost < best.cost;
    if is_cheaper {
        *best = path;
    }
    is_cheaper
}

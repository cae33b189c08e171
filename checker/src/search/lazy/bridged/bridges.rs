//! Finds bridges: the shortest chains of unknown updates (spares) that make an operation legal.

use rustc_hash::FxHashSet;

use super::spares::{Blame, Claim, Spares};
use crate::search::lazy::arithmetic::Arithmetic;
use crate::search::lazy::position::{Walker, slots_of};

/// If an operation needs any write of unknown outcome and none is left, the failure is attributed
/// to the writes among this many most recently used updates.
const BLAMED_LAST: usize = 8;

/// A chain of updates of unknown outcome that makes an open operation, the goal, legal.
pub(super) struct Bridge {
    /// The slot of an open write that must precede the chain, to give the register the value that
    /// the chain starts from.
    pub(super) write: Option<u8>,
    pub(super) classes: Vec<usize>,
    pub(super) goal: Goal,
}

/// The open operation that a chain of unknown updates is to make legal.
#[derive(Clone, Copy)]
pub(super) struct Goal {
    pub(super) slot: u8,
    /// Whether the chain and its operation are linearized just before the last write, rather than
    /// now.
    pub(super) is_before_last_write: bool,
    /// How many operations had been called at the chain's place in the order. Only those may be
    /// part of it.
    pub(super) called: u32,
}

/// One unknown update of a chain: its class, and the index of the next hop towards the goal.
struct Hop {
    class: usize,
    next: Option<usize>,
}

/// Finds the chains of unknown updates that make open operations legal in one configuration.
pub(super) struct BridgeFinder<'a> {
    pub(super) walker: &'a Walker<'a, Arithmetic>,
    pub(super) spares: &'a Spares,
    /// The classes of unknown updates not to use here, because a later operation ran out of them
    /// when that was tried.
    pub(super) avoided: &'a [usize],
    pub(super) blame: &'a mut Blame,
    pub(super) bridges: Vec<Bridge>,
    /// Collects the unknown updates that were needed but unavailable, if the search has stalled
    /// here.
    pub(super) claims: Option<&'a mut Vec<Claim>>,
    /// How many classes of unknown updates were examined; this counts against the step budget.
    pub(super) looks: u64,
}

impl BridgeFinder<'_> {
    /// Collects the chains of unknown updates that make the operation `goal` legal.
    pub(super) fn add(&mut self, goal: Goal) {
        match self.walker.at(goal.slot).label.needed() {
            Some(value) => self.reach_value(value, goal),
            None => self.reach_another_value(goal),
        }
    }

    /// Whether an update of unknown outcome from `class` is available to help make `goal` legal. If
    /// none is left, it records that as a cause of failure (`blame`). If the search is stuck here,
    /// it also asks that one be reserved for `goal` on a retry (`claims`).
    fn may_spend(&mut self, class: usize, goal: Goal) -> bool {
        self.looks += 1;
        if self.spares.has_left(class, goal.called, self.blame) {
            return !self.avoided.contains(&class);
        }
        if self.claims.is_some()
            && self.is_near(class, goal)
            && let Some(claims) = &mut self.claims
        {
            claims.extend(
                self.spares
                    .claims(class, goal.called, self.walker.op(goal.slot)),
            );
        }
        false
    }

    /// Whether a chain of unknown updates can start with `class`, or with one other update before
    /// it.
    fn is_near(&self, class: usize, goal: Goal) -> bool {
        let from = self.spares.classes[class].from;
        let mut before = from.iter().flat_map(|&value| self.spares.leading_to(value));
        self.empty_bridge_from(from, goal).is_some()
            || before.any(|&other| {
                self.empty_bridge_from(self.spares.classes[other].from, goal)
                    .is_some()
                    && self
                        .spares
                        .has_left(other, goal.called, &mut Blame::default())
            })
    }

    /// Collects the chains of unknown updates that leave the value `wanted` in the register. It
    /// searches backwards from that value, breadth first.
    fn reach_value(&mut self, wanted: u64, goal: Goal) {
        let mut tree = HopTree::new(wanted);
        let mut value = wanted;
        loop {
            self.add_hops_to(value, &mut tree, goal);

            // A write can start a chain in every state, so longer chains are not needed.
            if tree.has_write {
                return;
            }
            match tree.dequeue_value(self.spares) {
                Some(earlier_value) => value = earlier_value,
                None => return,
            }
        }
    }

    /// Extends `tree` by the available updates that write `value`, and collects each chain that
    /// can start with one of them.
    fn add_hops_to(&mut self, value: u64, tree: &mut HopTree, goal: Goal) {
        for &class in self.spares.leading_to(value) {
            let expected = self.spares.classes[class].from;
            if tree.has_visited(expected) || !self.may_spend(class, goal) {
                continue;
            }
            tree.enqueue(class, expected);

            if let Some(mut bridge) = self.empty_bridge_from(expected, goal) {
                bridge.classes.extend(tree.newest_chain());
                self.bridges.push(bridge);
            }
        }
    }

    /// An empty chain of unknown updates that starts at the value `from`, or at any value if that
    /// is `None`. Returns `None` if the register neither has that value nor gets it from an open
    /// write.
    fn empty_bridge_from(&self, from: Option<u64>, goal: Goal) -> Option<Bridge> {
        let here = &self.walker.here;
        let mut bridge = Bridge {
            write: None,
            classes: Vec::new(),
            goal,
        };
        if from.is_none() || from == Some(here.state) && !goal.is_before_last_write {
            return Some(bridge);
        }
        let mut writes = here.writes & !here.done;
        if goal.is_before_last_write {
            writes &= here.open_at_last_write;
        }
        let fitting = slots_of(writes).filter(|&slot| self.walker.at(slot).label.written() == from);
        bridge.write = Some(fitting.min_by_key(|&slot| self.walker.at(slot).returned)?);
        Some(bridge)
    }

    /// Finds single unknown updates that make `goal` legal if it accepts all values but one, as a
    /// mismatched compare-and-set does. Of the writes it takes the oldest, which is the least
    /// likely to be needed later.
    fn reach_another_value(&mut self, goal: Goal) {
        let spares = self.spares;
        let formula = self.walker.at(goal.slot).label;
        let helps = |class: usize| formula.is_legal_at(spares.classes[class].to);
        let bridge = |class| Bridge {
            write: None,
            classes: vec![class],
            goal,
        };
        let mut writes = spares.writes(goal.called);
        if let Some(class) = writes.find(|&class| self.may_spend(class, goal) && helps(class)) {
            self.bridges.push(bridge(class));
        } else {
            for &spare in spares.spent.iter().rev().take(BLAMED_LAST) {
                if spares.classes[spare.class].from.is_none() {
                    self.blame.add(spare);
                }
            }
        }
        if goal.is_before_last_write {
            return;
        }
        for &class in spares.leading_from(self.walker.here.state) {
            if helps(class) && self.may_spend(class, goal) {
                self.bridges.push(bridge(class));
            }
        }
    }
}

/// The state of a breadth-first search, backwards from the value `wanted`.
struct HopTree {
    wanted: u64,
    /// The values that the hops expect. `None` stands for a write, which expects nothing.
    visited: FxHashSet<Option<u64>>,
    /// All hops found so far. Those after `current` are the queue.
    hops: Vec<Hop>,
    /// The hop that was dequeued last, to which new hops lead.
    current: Option<usize>,
    has_write: bool,
}

impl HopTree {
    fn new(wanted: u64) -> Self {
        HopTree {
            wanted,
            visited: FxHashSet::default(),
            hops: Vec::new(),
            current: None,
            has_write: false,
        }
    }

    /// Whether a way from `expected` to the wanted value is already known.
    fn has_visited(&self, expected: Option<u64>) -> bool {
        expected == Some(self.wanted) || self.visited.contains(&expected)
    }

    /// Adds an update of `class` that leads from `expected` to the current hop.
    fn enqueue(&mut self, class: usize, expected: Option<u64>) {
        self.visited.insert(expected);
        self.hops.push(Hop {
            class,
            next: self.current,
        });
        self.has_write |= expected.is_none();
    }

    /// Moves on to the next hop in the queue, and returns the value that it expects.
    fn dequeue_value(&mut self, spares: &Spares) -> Option<u64> {
        let index = self.current.map_or(0, |current| current + 1);
        let hop = self.hops.get(index)?;
        self.current = Some(index);
        spares.classes[hop.class].from
    }

    /// The classes of the updates that lead from the newest hop to the wanted value.
    fn newest_chain(&self) -> impl Iterator<Item = usize> {
        let chain = std::iter::successors(self.hops.last(), move |hop| Some(&self.hops[hop.next?]));
        chain.map(|hop| hop.class)
    }
}

//! The edges that a promise demands before any answer is looked at.
//!
//! Node `op` is an operation's effect. Under sequential and causal consistency it is also its view.
//! A session guarantee passes on only effects or only views, so each operation has two more nodes:
//! its view, and what its session hands to it.

use testimony_core::{Contents, Promise};

use super::graph::{EdgeReason, ViewEdge, ViewGraph};
use crate::consistency::need::Ending;
use crate::promises::attempt::{Attempt, predecessors};
use crate::promises::joint::{Pair, in_real_time};
use crate::promises::needs::OperationFacts;
use crate::spec::operations::{Recorded, precedes};
use crate::spec::partition::narrow;

/// The two values of [`ViewEdge::shows`]: what the later node of an edge does with the earlier one.
const SEES: bool = true;
const ONLY_FOLLOWS: bool = false;

/// A promise, and the history that it is applied to.
pub(super) struct PromiseRules<'a> {
    pub(super) promise: Promise,
    pub(super) all: &'a [Recorded],
    pub(super) facts: Vec<OperationFacts>,
}

pub(crate) fn spans_keys(promise: Promise) -> bool {
    matches!(promise, Promise::Sequential | Promise::Causal)
}

pub(crate) fn heeds_real_time(promise: Promise) -> bool {
    matches!(
        promise,
        Promise::ReadYourWrites
            | Promise::MonotonicReads
            | Promise::Stale(_)
            | Promise::Linearizable
    )
}

impl PromiseRules<'_> {
    /// The node of an operation's view.
    pub(super) fn view_node(&self, op: u32) -> u32 {
        op + u32::from(!spans_keys(self.promise)) * narrow(self.all.len())
    }

    /// The graph node that passes the effects or views of a session's earlier operations on to
    /// `op`.
    fn session_node(&self, op: u32) -> u32 {
        op + 2 * narrow(self.all.len())
    }

    /// The operation that a node belongs to.
    pub(super) fn operation(&self, node: u32) -> u32 {
        node % narrow(self.all.len())
    }

    /// Whether one operation returned before another was invoked.
    pub(super) fn precedes(&self, first: u32, then: u32) -> bool {
        first < then && precedes(self.all, first as usize, then as usize)
    }

    /// Rearranges `order` so that each operation follows its client's previous one and the updates
    /// that its answer shows. Inserting edges would do the same far more slowly, one operation at a
    /// time.
    pub(super) fn with_sources_first(&self, order: &[u32]) -> Vec<u32> {
        let before = predecessors(self.all);
        let mut is_met = vec![false; order.len()];
        let mut open: Vec<(u32, bool)> = order.iter().rev().map(|&op| (op, false)).collect();
        let mut sorted = Vec::with_capacity(order.len());
        while let Some((op, is_ready)) = open.pop() {
            if is_ready {
                sorted.push(op);
            } else if !std::mem::replace(&mut is_met[op as usize], true) {
                open.push((op, true));
                let needs = self.facts[op as usize].needs.iter();
                let sources = needs
                    .filter_map(|need| need.as_ending())
                    .flat_map(Ending::shown);
                let earlier = sources.rev().chain(before[op as usize]);
                open.extend(earlier.map(|source| (source, false)));
            }
        }
        sorted
    }

    /// The graph of the edges that the promise demands before any answer is looked at, with its
    /// nodes as close to `order` as those allow. Every edge orders two nodes, and some also make
    /// the later node see the earlier one, with all that this sees.
    pub(super) fn graph<'a>(
        &self,
        attempt: &'a Attempt<'a>,
        mut order: Vec<u32>,
        pairs: Option<&[Pair]>,
    ) -> ViewGraph<'a> {
        // Under a session guarantee, an operation is three nodes: what its session hands to it, its
        // view, and its effect.
        if !spans_keys(self.promise) {
            order = order
                .iter()
                .flat_map(|&op| [self.session_node(op), self.view_node(op), op])
                .collect();
        }
        let mut graph = ViewGraph::new(attempt, order, &|node| {
            let facts = self.facts.get(node as usize)?;
            self.is_update(node).then_some(facts.key.number)
        });
        let mut link =
            |from, to, shows| graph.insert(ViewEdge { from, to, shows }, EdgeReason::Promised);

        // Given pairs take the place of the sessions.
        if let Some(pairs) = pairs {
            // If the budget runs out here, the missing edges do no harm: the search gives up at its
            // first step.
            for &(first, then) in pairs.iter().take_while(|_| attempt.may_go_on().is_ok()) {
                link(first, then, SEES);
            }
            return graph;
        }

        let is_timed = heeds_real_time(self.promise);
        for (op, previous) in (0..).zip(predecessors(self.all)) {
            // An update that has an answer takes effect after its view.
            if !spans_keys(self.promise)
                && !self.facts[op as usize].needs.is_empty()
                && self.is_update(op)
            {
                link(self.view_node(op), op, ONLY_FOLLOWS);
            }

            // The promise says what a session passes on from one operation to the next.
            let Some(previous) = previous else { continue };
            let (from, to) = match self.promise {
                Promise::ReadYourWrites => (previous, self.view_node(op)),
                Promise::MonotonicReads => (self.view_node(previous), self.view_node(op)),
                Promise::MonotonicWrites => (previous, op),
                Promise::WritesFollowReads => (self.view_node(previous), op),
                _ => {
                    link(previous, op, SEES);
                    continue;
                }
            };
            link(self.session_node(previous), self.session_node(op), SEES);
            link(from, self.session_node(op), SEES);
            link(self.session_node(op), to, SEES);
            if is_timed && matches!(attempt.model.contents(), Contents::Value | Contents::Set) {
                link(previous, op, ONLY_FOLLOWS);
            }
        }

        if is_timed && attempt.model.contents() == Contents::Value {
            self.link_updates_in_real_time(attempt, &mut link);
        }
        graph
    }

    fn is_update(&self, op: u32) -> bool {
        self.facts[op as usize]
            .key
            .updates
            .binary_search(&op)
            .is_ok()
    }

    /// Orders the updates of the only key by real time.
    fn link_updates_in_real_time(
        &self,
        attempt: &Attempt<'_>,
        link: &mut dyn FnMut(u32, u32, bool),
    ) {
        let updates = (0..narrow(self.all.len())).filter(|&op| self.is_update(op));
        // If the budget runs out here, the missing edges do no harm: the search gives up at its
        // first step.
        for (first, then) in in_real_time(attempt, self.all, updates).unwrap_or_default() {
            link(first, then, ONLY_FOLLOWS);
        }
    }
}

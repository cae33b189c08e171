//! The edges that a promise demands before any answer is looked at.
//!
//! Node `op` is an operation's effect. Under sequential and causal consistency it is also its view.
//! A session guarantee passes on only effects or only views, so each operation has two more nodes:
//! its view, and what its session hands to it.

use std::rc::Rc;

use testimony_core::{Contents, Promise};

use super::graph::{EdgeReason, ViewEdge, ViewGraph};
use crate::consistency::need::Ending;
use crate::promises::attempt::{Attempt, predecessors};
use crate::promises::joint::{Pair, in_real_time};
use crate::promises::needs::OperationFacts;
use crate::spec::operations::{Recorded, answer, precedes};
use crate::spec::partition::narrow;

/// The two values of [`ViewEdge::shows`]: what the later node of an edge does with the earlier one.
const SEES: bool = true;
const ONLY_FOLLOWS: bool = false;

/// A promise, and the history that it is applied to.
pub(super) struct PromiseRules<'a> {
    pub(super) promise: Promise,
    pub(super) all: &'a [Recorded],
    pub(super) facts: Rc<[OperationFacts]>,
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
    /// Whether an operation sees all that its session has seen, and whether it sees the session's
    /// updates.
    pub(super) fn session_keeps(&self) -> (bool, bool) {
        match self.promise {
            Promise::Sequential | Promise::Causal => (true, true),
            Promise::MonotonicReads => (true, false),
            Promise::ReadYourWrites => (false, true),
            _ => (false, false),
        }
    }

    /// Whether an operation has an answer which depends on what it saw.
    pub(super) fn is_judged(&self, op: u32) -> bool {
        answer(&self.all[op as usize]).is_some() && !self.facts[op as usize].needs.is_empty()
    }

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

    /// Builds the graph of the ordering constraints that the promise imposes whatever the answers
    /// are, with its nodes as close to `order` as those allow. If `pairs` of `(earlier, later)`
    /// operations are given, they are the constraints instead.
    pub(super) fn graph<'a>(
        &self,
        attempt: &'a Attempt<'a>,
        order: Vec<u32>,
        pairs: Option<&[Pair]>,
    ) -> ViewGraph<'a> {
        let nodes = self.nodes_of(order);
        let mut graph = ViewGraph::new(attempt, nodes, &|node| self.updated_key(node));

        if let Some(pairs) = pairs {
            // If the budget runs out here, the missing edges do no harm: the search gives up at its
            // first step.
            for &(earlier, later) in pairs.iter().take_while(|_| attempt.may_go_on().is_ok()) {
                link(&mut graph, earlier, later, SEES);
            }
            return graph;
        }

        self.link_sessions(&mut graph);
        if heeds_real_time(self.promise) && attempt.model.contents() == Contents::Value {
            self.link_updates_in_real_time(&mut graph);
        }
        graph
    }

    /// The nodes of `operations`, in order. Under a session guarantee each has three: what its
    /// session hands to it, its view, and its effect.
    fn nodes_of(&self, operations: Vec<u32>) -> Vec<u32> {
        if spans_keys(self.promise) {
            return operations;
        }
        operations
            .iter()
            .flat_map(|&op| [self.session_node(op), self.view_node(op), op])
            .collect()
    }

    /// The number of the key that `node` updates, if it is the effect of an update.
    fn updated_key(&self, node: u32) -> Option<u32> {
        let facts = self.facts.get(node as usize)?;
        self.is_update(node).then_some(facts.key.number)
    }

    /// Adds the edges within each client session.
    fn link_sessions(&self, graph: &mut ViewGraph<'_>) {
        for (op, previous) in (0u32..).zip(predecessors(self.all)) {
            // An update that has an answer takes effect after its view.
            let has_answer = !self.facts[op as usize].needs.is_empty();
            if !spans_keys(self.promise) && has_answer && self.is_update(op) {
                link(graph, self.view_node(op), op, ONLY_FOLLOWS);
            }
            if let Some(previous) = previous {
                self.link_consecutive(graph, previous, op);
            }
        }
    }

    /// Adds the edges for what a session passes on from its `previous` operation to `op`.
    fn link_consecutive(&self, graph: &mut ViewGraph<'_>, previous: u32, op: u32) {
        let (from, to) = match self.promise {
            Promise::ReadYourWrites => (previous, self.view_node(op)),
            Promise::MonotonicReads => (self.view_node(previous), self.view_node(op)),
            Promise::MonotonicWrites => (previous, op),
            Promise::WritesFollowReads => (self.view_node(previous), op),
            _ => return link(graph, previous, op, SEES),
        };

        // Go through the session's nodes, so that its later operations inherit the constraint.
        let session = self.session_node(op);
        link(graph, self.session_node(previous), session, SEES);
        link(graph, from, session, SEES);
        link(graph, session, to, SEES);

        let contents = graph.attempt.model.contents();
        if heeds_real_time(self.promise) && matches!(contents, Contents::Value | Contents::Set) {
            link(graph, previous, op, ONLY_FOLLOWS);
        }
    }

    pub(super) fn is_update(&self, op: u32) -> bool {
        self.facts[op as usize]
            .key
            .updates
            .binary_search(&op)
            .is_ok()
    }

    /// Orders the updates of the only key by real time.
    fn link_updates_in_real_time(&self, graph: &mut ViewGraph<'_>) {
        let updates = (0..narrow(self.all.len())).filter(|&op| self.is_update(op));
        // If the budget runs out here, the missing edges do no harm: the search gives up at its
        // first step.
        for (first, then) in in_real_time(graph.attempt, self.all, updates).unwrap_or_default() {
            link(graph, first, then, ONLY_FOLLOWS);
        }
    }
}

/// Adds an edge that the promise demands. `shows` is [`SEES`] or [`ONLY_FOLLOWS`].
fn link(graph: &mut ViewGraph<'_>, from: u32, to: u32, shows: bool) {
    graph.insert(ViewEdge { from, to, shows }, EdgeReason::Promised);
}

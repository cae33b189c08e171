//! A graph of "must come before", whose edges can be taken back.

use testimony_core::compact::transactions::NONE;

use super::meter::number;

/// Roughly the memory that the versions, a graph and its sorting take for each step of a history.
pub(super) const BYTES_OF_A_STEP: usize = 160;

/// The ends of an edge, and the two lists of a node's edges.
pub(super) const FROM: usize = 0;
pub(super) const TO: usize = 1;

#[derive(Clone, Copy)]
pub(super) struct Edge {
    pub(super) ends: [u32; 2],
    /// A tag chosen by the code that adds the edge; `NONE` for a certain dependency.
    pub(super) cause: u32,
    /// For each end, the next edge in that node's linked list.
    next: [u32; 2],
}

/// Node `t` is the commit of transaction `t`. Starts follow if they are nodes of their own, and
/// then junctions, which save edges between every two of many transactions.
pub(super) struct Graph {
    transactions: u32,
    /// The offset from a transaction's commit to its start.
    to_start: u32,
    first: Vec<[u32; 2]>,
    pub(super) edges: Vec<Edge>,
    unused: Vec<u32>,
}

impl Graph {
    pub(super) fn new(transactions: u32, has_starts: bool) -> Self {
        let to_start = if has_starts { transactions } else { 0 };
        let first = vec![[NONE; 2]; (transactions + to_start) as usize];
        let mut graph = Graph {
            transactions,
            to_start,
            first,
            edges: Vec::new(),
            unused: Vec::new(),
        };
        for transaction in 0..to_start {
            graph.link(graph.start(transaction), transaction);
        }
        graph
    }

    pub(super) fn nodes(&self) -> std::ops::Range<u32> {
        0..number(self.first.len())
    }

    pub(super) fn start(&self, transaction: u32) -> u32 {
        transaction + self.to_start
    }

    /// The transaction of a node that is no junction.
    pub(super) fn transaction_of(&self, node: u32) -> Option<u32> {
        let owner = if node < self.transactions {
            node
        } else {
            node - self.to_start
        };
        (owner < self.transactions).then_some(owner)
    }

    /// The transactions along some edges.
    pub(super) fn transactions_along(&self, edges: &[u32]) -> Vec<u32> {
        let ends = edges
            .iter()
            .flat_map(|&edge| self.edges[edge as usize].ends);
        ends.filter_map(|node| self.transaction_of(node)).collect()
    }

    /// Adds a helper node that belongs to no transaction, and returns it. It connects many nodes to
    /// many others with few edges.
    pub(super) fn add_junction(&mut self) -> u32 {
        self.first.push([NONE; 2]);
        self.nodes().end - 1
    }

    /// Adds a certain edge, unless it comes from `NONE` or leads back to its node.
    pub(super) fn link(&mut self, from: u32, to: u32) {
        if from != NONE && from != to {
            self.add([from, to], NONE);
        }
    }

    pub(super) fn add(&mut self, ends: [u32; 2], cause: u32) -> u32 {
        let at = self.unused.pop().unwrap_or(number(self.edges.len()));
        let next =
            [FROM, TO].map(|end| std::mem::replace(&mut self.first[ends[end] as usize][end], at));
        let edge = Edge { ends, cause, next };
        match self.edges.get_mut(at as usize) {
            Some(unused) => *unused = edge,
            None => self.edges.push(edge),
        }
        at
    }

    pub(super) fn remove(&mut self, at: u32) {
        let Edge { ends, next, .. } = self.edges[at as usize];
        for end in [FROM, TO] {
            let before = self
                .edges_at(ends[end], end)
                .take_while(|&(edge, _)| edge != at)
                .last();
            match before {
                Some((edge, _)) => self.edges[edge as usize].next[end] = next[end],
                None => self.first[ends[end] as usize][end] = next[end],
            }
        }
        self.unused.push(at);
    }

    /// The edges that leave `node` if `end` is [`FROM`], or enter it if `end` is [`TO`], each with
    /// its other node.
    pub(super) fn edges_at(&self, node: u32, end: usize) -> impl Iterator<Item = (u32, u32)> {
        let mut at = self.first[node as usize][end];
        std::iter::from_fn(move || {
            let edge = self.edges.get(at as usize)?;
            Some((
                std::mem::replace(&mut at, edge.next[end]),
                edge.ends[1 - end],
            ))
        })
    }
}

/// A breadth-first search, which keeps its memory from one use to the next.
pub(super) struct BreadthFirst {
    /// By node: the edge that reached it.
    reached_by: Vec<u32>,
    /// The start, and every node that was reached.
    pub(super) reached: Vec<u32>,
    queue: std::collections::VecDeque<(u32, u32)>,
    /// How many edges the searches have looked at.
    pub(super) steps: usize,
}

/// How a walk treats an edge.
pub(super) enum EdgeAction {
    Skip,
    /// The walk follows the edge at no cost, before all paid edges.
    Free,
    Paid,
    Arrive,
}

impl BreadthFirst {
    pub(super) fn of(graph: &Graph) -> Self {
        BreadthFirst {
            reached_by: vec![NONE; graph.first.len()],
            reached: Vec::new(),
            queue: Default::default(),
            steps: 0,
        }
    }

    /// Finds a cheap path from `start` to a goal by 0-1 breadth-first search, and returns its edges
    /// in reverse order. Edges are followed forwards if `direction` is [`FROM`], and backwards if
    /// it is [`TO`].
    ///
    /// `classify(edge, neighbor, cost_so_far)` says what an edge costs, or that it reaches a goal.
    pub(super) fn path(
        &mut self,
        graph: &Graph,
        start: u32,
        direction: usize,
        classify: impl Fn(u32, u32, u32) -> EdgeAction,
    ) -> Option<Vec<u32>> {
        self.restart_at(start);

        while let Some((node, cost)) = self.queue.pop_front() {
            for (edge, neighbor) in graph.edges_at(node, direction) {
                self.steps += 1;
                if self.has_reached(neighbor) {
                    continue;
                }

                // Free edges go to the front, which keeps the queue sorted by cost.
                match classify(edge, neighbor, cost) {
                    EdgeAction::Skip => continue,
                    EdgeAction::Free => self.queue.push_front((neighbor, cost)),
                    EdgeAction::Paid => self.queue.push_back((neighbor, cost + 1)),
                    EdgeAction::Arrive => {
                        return Some(self.trace_back(graph, edge, start, direction));
                    }
                }

                // Remember the edge, so that the path can be traced back from the goal.
                self.reached_by[neighbor as usize] = edge;
                self.reached.push(neighbor);
            }
        }
        None
    }

    /// Forgets the last search, and queues `start` at no cost.
    fn restart_at(&mut self, start: u32) {
        for node in self.reached.drain(..) {
            self.reached_by[node as usize] = NONE;
        }
        self.reached.push(start);
        self.queue.clear();
        self.queue.push_back((start, 0));
    }

    /// Whether the current search has followed an edge to `node`.
    #[inline]
    fn has_reached(&self, node: u32) -> bool {
        self.reached_by[node as usize] != NONE
    }

    /// The edges by which the search came from `start` through the edge `last`, last first.
    fn trace_back(&self, graph: &Graph, last: u32, start: u32, end: usize) -> Vec<u32> {
        let mut path = Vec::new();
        let mut edge = last;
        loop {
            path.push(edge);
            let node = graph.edges[edge as usize].ends[end];
            if node == start {
                return path;
            }
            edge = self.reached_by[node as usize];
        }
    }
}

//! A topological order that is repaired as edges come (Pearce and Kelly, 2006).

use std::ops::Range;

use crate::transactions::decide::graph::{BreadthFirst, EdgeAction, FROM, Graph, TO};

/// An acyclic graph with a rank for each node. Taking an edge back leaves the ranks right.
pub(super) struct RankedGraph<'a> {
    pub(super) graph: &'a mut Graph,
    pub(super) walk: BreadthFirst,
    ranks: Vec<u32>,
    /// The nodes by rank.
    pub(super) nodes: Vec<u32>,
    is_goal: Vec<bool>,
}

impl<'a> RankedGraph<'a> {
    pub(super) fn new(graph: &'a mut Graph, sorted: &[u32]) -> Self {
        let mut ranks = vec![0; sorted.len()];
        for (rank, &node) in (0..).zip(sorted) {
            ranks[node as usize] = rank;
        }
        let is_goal = vec![false; sorted.len()];
        RankedGraph {
            walk: BreadthFirst::of(graph),
            graph,
            ranks,
            nodes: sorted.to_vec(),
            is_goal,
        }
    }

    pub(super) fn rank(&self, node: u32) -> u32 {
        self.ranks[node as usize]
    }

    /// A path to one of the goals, with few edges whose cause `is_costly`. It looks only at the
    /// nodes that rank in between.
    pub(super) fn path(
        &mut self,
        from: u32,
        goals: &[u32],
        is_costly: &dyn Fn(u32) -> bool,
    ) -> Option<Vec<u32>> {
        let last = goals.iter().map(|&goal| self.rank(goal)).max();
        let last = last.filter(|&last| last > self.rank(from))?;
        goals
            .iter()
            .for_each(|&goal| self.is_goal[goal as usize] = true);
        let choose = |edge: u32, node: u32, _| match node as usize {
            node if self.ranks[node] > last => EdgeAction::Skip,
            node if self.is_goal[node] => EdgeAction::Arrive,
            _ if is_costly(self.graph.edges[edge as usize].cause) => EdgeAction::Paid,
            _ => EdgeAction::Free,
        };
        let path = self.walk.path(self.graph, from, FROM, choose);
        goals
            .iter()
            .for_each(|&goal| self.is_goal[goal as usize] = false);
        path
    }

    /// Adds an edge that closes no cycle, and returns its number. If the edge points backwards in
    /// the topological order, the nodes between its ends are reordered (Pearce and Kelly).
    pub(super) fn add(&mut self, [from, to]: [u32; 2], cause: u32) -> u32 {
        let between = self.rank(to)..self.rank(from);
        if between.is_empty() {
            // The edge already agrees with the order.
            return self.graph.add([from, to], cause);
        }

        // Within these ranks, the ancestors of `from` move before the descendants of `to`.
        let mut ranks = Vec::new();
        self.push_reachable_ranks(from, TO, &between, &mut ranks);
        self.push_reachable_ranks(to, FROM, &between, &mut ranks);

        // The moved nodes share out the ranks that they had, so all others keep theirs.
        let moved: Vec<u32> = ranks
            .iter()
            .map(|&rank| self.nodes[rank as usize])
            .collect();
        ranks.sort_unstable();
        for (node, rank) in moved.into_iter().zip(ranks) {
            self.ranks[node as usize] = rank;
            self.nodes[rank as usize] = node;
        }

        self.graph.add([from, to], cause)
    }

    /// Appends to `ranks`, in ascending order, those of `start` and of the nodes that it reaches
    /// through the ranks `within`. These are its ancestors if `direction` is [`TO`], and its
    /// descendants if it is [`FROM`].
    fn push_reachable_ranks(
        &mut self,
        start: u32,
        direction: usize,
        within: &Range<u32>,
        ranks: &mut Vec<u32>,
    ) {
        // This walk has no goal. It only collects the nodes that it reaches.
        self.walk.path(self.graph, start, direction, |_, node, _| {
            if within.contains(&self.ranks[node as usize]) {
                EdgeAction::Free
            } else {
                EdgeAction::Skip
            }
        });
        let group_start = ranks.len();
        ranks.extend(self.walk.reached.iter().map(|&node| self.rank(node)));
        ranks[group_start..].sort_unstable();
    }
}

//! Sorts a graph, or finds its short cycles.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use testimony_core::compact::transactions::NONE;

use super::graph::{BreadthFirst, EdgeAction, FROM, Graph, TO};
use super::meter::{Setback, number};

/// How many cycles are returned, so that the smallest counterexample can be chosen.
const CYCLES_MAX: usize = 6;

/// How many edges the search for short cycles may visit.
const STEPS_MAX: usize = 1_000_000;

/// A topological order that follows `times` where it can, or the transactions of short cycles.
pub(super) fn sort(graph: &Graph, times: &[u32]) -> Result<Vec<u32>, Setback> {
    let suspects = || {
        short_cycles(graph)
            .iter()
            .map(|cycle| graph.transactions_along(cycle))
            .collect()
    };
    topological(graph, times).ok_or_else(|| Setback::Broken(suspects()))
}

/// A topological order that prefers earlier `times`, or `None` if the graph has a cycle. A node
/// without a time comes as early as it can. O(n log n).
pub(super) fn topological(graph: &Graph, times: &[u32]) -> Option<Vec<u32>> {
    let mut in_degree = vec![0_u32; graph.nodes().len()];
    for edge in &graph.edges {
        in_degree[edge.ends[TO] as usize] += 1;
    }
    let timed = |node: u32| Reverse((times.get(node as usize).copied().unwrap_or(0), node));
    let sources = graph.nodes().filter(|&node| in_degree[node as usize] == 0);
    let mut ready: BinaryHeap<_> = sources.map(timed).collect();
    let mut order = Vec::with_capacity(in_degree.len());
    while let Some(Reverse((_, node))) = ready.pop() {
        order.push(node);
        for (_, next) in graph.edges_at(node, FROM) {
            in_degree[next as usize] -= 1;
            if in_degree[next as usize] == 0 {
                ready.push(timed(next));
            }
        }
    }
    (order.len() == in_degree.len()).then_some(order)
}

/// Finds up to [`CYCLES_MAX`] cycles as candidates for a small counterexample. Each is a list of
/// edges, and those with the fewest transactions come first.
pub(super) fn short_cycles(graph: &Graph) -> Vec<Vec<u32>> {
    let components = components(graph);
    let mut search = BreadthFirst::of(graph);
    let mut shortest = ShortestCycles::new();

    let commits = graph
        .nodes()
        .take_while(|&node| graph.transaction_of(node) == Some(node));
    for start in commits {
        if !is_on_a_cycle(graph, &components, start) {
            continue;
        }
        let max_length = shortest.best_length;
        if let Some(cycle) = cycle_through(start, max_length, graph, &components, &mut search) {
            shortest.insert(graph, cycle);
        }
        if shortest.is_optimal() || search.steps > STEPS_MAX {
            break;
        }
    }
    shortest.cycles
}

/// Whether an edge leads from `node` into its own strongly connected component.
fn is_on_a_cycle(graph: &Graph, components: &[u32], node: u32) -> bool {
    graph
        .edges_at(node, FROM)
        .any(|(_, next)| components[next as usize] == components[node as usize])
}

/// Finds a short cycle whose lowest node is `start`, through at most `max_length` other
/// transactions. Lower nodes are skipped, so that each cycle is found only once.
fn cycle_through(
    start: u32,
    max_length: u32,
    graph: &Graph,
    components: &[u32],
    search: &mut BreadthFirst,
) -> Option<Vec<u32>> {
    // A cycle stays within one strongly connected component.
    let component = components[start as usize];
    search.path(graph, start, FROM, |_, node, length_so_far| {
        if node == start {
            EdgeAction::Arrive
        } else if node < start || components[node as usize] != component {
            EdgeAction::Skip
        } else if graph.transaction_of(node).is_none() {
            // A helper node, which no transaction owns, adds nothing to the length.
            EdgeAction::Free
        } else if length_so_far < max_length {
            EdgeAction::Paid
        } else {
            EdgeAction::Skip
        }
    })
}

/// The shortest cycles found so far, by ascending length.
struct ShortestCycles {
    cycles: Vec<Vec<u32>>,
    /// The number of transactions in the shortest cycle, other than its start.
    best_length: u32,
    /// How many further cycles of that length were found.
    ties: usize,
}

impl ShortestCycles {
    fn new() -> Self {
        ShortestCycles {
            cycles: Vec::new(),
            best_length: u32::MAX,
            ties: 0,
        }
    }

    /// Adds a cycle that is no longer than the best so far, behind those of the same length.
    fn insert(&mut self, graph: &Graph, cycle: Vec<u32>) {
        // Each transaction is listed twice, as the end of one edge and the start of the next.
        let length = number(graph.transactions_along(&cycle).len() / 2 - 1);
        if length < self.best_length {
            self.ties = 0;
        } else {
            self.ties += 1;
        }
        self.cycles.insert(self.ties.min(self.cycles.len()), cycle);
        self.cycles.truncate(CYCLES_MAX);
        self.best_length = length;
    }

    /// Whether the list is full of cycles of two transactions, which are the shortest possible.
    fn is_optimal(&self) -> bool {
        self.best_length == 1 && self.ties >= CYCLES_MAX
    }
}

/// The strongly connected component of each node, by Kosaraju's algorithm.
fn components(graph: &Graph) -> Vec<u32> {
    let mut is_met = vec![false; graph.nodes().len()];
    let mut finished = Vec::new();
    let mut stack = Vec::new();
    for root in graph.nodes().rev() {
        if !std::mem::replace(&mut is_met[root as usize], true) {
            stack.push((root, graph.edges_at(root, FROM)));
        }
        while let Some((_, edges)) = stack.last_mut() {
            match edges.find(|&(_, next)| !std::mem::replace(&mut is_met[next as usize], true)) {
                Some((_, next)) => stack.push((next, graph.edges_at(next, FROM))),
                None => finished.extend(stack.pop().map(|(node, _)| node)),
            }
        }
    }
    let mut components = vec![NONE; is_met.len()];
    let mut open = Vec::new();
    for root in finished.into_iter().rev() {
        open.push(root);
        while let Some(node) = open.pop() {
            if components[node as usize] == NONE {
                components[node as usize] = root;
                open.extend(graph.edges_at(node, TO).map(|(_, source)| source));
            }
        }
    }
    components
}

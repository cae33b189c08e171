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

/// The edges of up to [`CYCLES_MAX`] cycles, those with the fewest transactions first, as
/// candidates for a small counterexample. A breadth-first search from each commit looks for a way
/// back to it that is no longer than the best so far.
pub(super) fn short_cycles(graph: &Graph) -> Vec<Vec<u32>> {
    let components = components(graph);
    let mut walk = BreadthFirst::of(graph);
    let mut cycles = Vec::new();
    // The length of a cycle counts its transactions other than the start.
    let mut best_length = u32::MAX;
    let mut ties = 0;

    let commits = graph
        .nodes()
        .take_while(|&node| graph.transaction_of(node) == Some(node));
    for start in commits {
        // A cycle stays within one strongly connected component.
        let is_in_component = |node: u32| components[node as usize] == components[start as usize];
        if !graph
            .edges_at(start, FROM)
            .any(|(_, next)| is_in_component(next))
        {
            continue;
        }

        // Each cycle is found from its lowest commit. A helper node, which no transaction owns,
        // adds nothing to its length.
        let found = walk.path(graph, start, FROM, |_, node, length_so_far| {
            if node == start {
                EdgeAction::Arrive
            } else if node < start || !is_in_component(node) {
                EdgeAction::Skip
            } else if graph.transaction_of(node).is_none() {
                EdgeAction::Free
            } else if length_so_far < best_length {
                EdgeAction::Paid
            } else {
                EdgeAction::Skip
            }
        });
        if let Some(cycle) = found {
            // Each transaction is listed twice, as the end of one edge and the start of the next.
            let length = number(graph.transactions_along(&cycle).len() / 2 - 1);
            // The cycle goes behind those of the same length, and before all longer ones.
            if length < best_length {
                ties = 0;
            } else {
                ties += 1;
            }
            cycles.insert(ties.min(cycles.len()), cycle);
            cycles.truncate(CYCLES_MAX);
            best_length = length;
        }

        // No cycle is shorter than one of two transactions.
        let cannot_improve = best_length == 1 && ties >= CYCLES_MAX;
        if cannot_improve || walk.steps > STEPS_MAX {
            break;
        }
    }
    cycles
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

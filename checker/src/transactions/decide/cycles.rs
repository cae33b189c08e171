//! Sorts a graph, or finds its short cycles.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use testimony_core::compact::transactions::NONE;

use super::graph::{BreadthFirst, EdgeAction, FROM, Graph, TO};
use super::meter::{Setback, number};

/// How many cycles are returned, so that the smallest counterexample can be chosen.
const KEPT: usize = 6;

/// How many edges the search for short cycles may visit.
const STEPS: usize = 1_000_000;

/// A topological order that follows `times` where it can, or the transactions of short cycles.
pub(super) fn sort(graph: &Graph, times: &[u32]) -> Result<Vec<u32>, Setback> {
    let suspects = || {
        short_cycles(graph)
            .iter()
            .map(|cycle| graph.owners(cycle))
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
        for (_, next) in graph.around(node, FROM) {
            in_degree[next as usize] -= 1;
            if in_degree[next as usize] == 0 {
                ready.push(timed(next));
            }
        }
    }
    (order.len() == in_degree.len()).then_some(order)
}

/// The edges of up to [`KEPT`] cycles, those with the fewest transactions first, as candidates for
/// a small counterexample. A breadth-first search from each commit looks for a way back to it that
/// is no longer than the best so far.
pub(super) fn short_cycles(graph: &Graph) -> Vec<Vec<u32>> {
    let components = components(graph);
    let mut walk = BreadthFirst::of(graph);
    let mut cycles = Vec::new();
    // How many other transactions the shortest cycle so far has, and how many more are as short.
    let mut fewest_others = u32::MAX;
    let mut ties = 0;

    let commits = graph
        .nodes()
        .take_while(|&node| graph.owner(node) == Some(node));
    for start in commits {
        // A cycle stays within one strongly connected component.
        let is_inside = |node: u32| components[node as usize] == components[start as usize];
        if !graph.around(start, FROM).any(|(_, next)| is_inside(next)) {
            continue;
        }

        // Each cycle is found from its lowest commit. A helper node, which no transaction owns,
        // adds nothing to its length.
        let found = walk.path(graph, start, FROM, |_, node, others_passed| {
            if node == start {
                EdgeAction::Arrive
            } else if node < start || !is_inside(node) {
                EdgeAction::Skip
            } else if graph.owner(node).is_none() {
                EdgeAction::Free
            } else if others_passed < fewest_others {
                EdgeAction::Paid
            } else {
                EdgeAction::Skip
            }
        });
        if let Some(cycle) = found {
            // Each transaction is listed twice, as the end of one edge and the start of the next.
            let others = number(graph.owners(&cycle).len() / 2 - 1);
            ties = if others < fewest_others { 0 } else { ties + 1 };
            cycles.insert(ties.min(cycles.len()), cycle);
            cycles.truncate(KEPT);
            fewest_others = others;
        }

        // No cycle is shorter than one of two transactions.
        if walk.steps > STEPS || (fewest_others == 1 && ties >= KEPT) {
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
            stack.push((root, graph.around(root, FROM)));
        }
        while let Some((_, edges)) = stack.last_mut() {
            match edges.find(|&(_, next)| !std::mem::replace(&mut is_met[next as usize], true)) {
                Some((_, next)) => stack.push((next, graph.around(next, FROM))),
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
                open.extend(graph.around(node, TO).map(|(_, source)| source));
            }
        }
    }
    components
}

//! Finds the cycle of "must come before" in a small history that has no order.

use std::collections::VecDeque;

use testimony_core::Promise;

use crate::consistency::need::Ending;
use crate::promises::attempt::predecessors;
use crate::promises::needs::OperationFacts;
use crate::spec::explanation::{CycleEdge, Why};
use crate::spec::operations::{Recorded, precedes};

/// A longer history is not searched for a cycle.
const OPERATIONS_MAX: usize = 40;

/// A matrix: `reasons[a][b]` says why operation `a` must come before `b`, if it must.
type Reasons = Vec<Vec<Option<Why>>>;

/// Explains a violation by the shortest cycle of operations that must each come before the next.
///
/// Returns `None` if the history is too long, if cycles do not explain this promise, or if the
/// answers show none without a case distinction.
pub(super) fn shortest(
    promise: Promise,
    all: &[Recorded],
    facts: &[OperationFacts],
) -> Option<Vec<CycleEdge>> {
    let forbids_cycles = matches!(
        promise,
        Promise::Linearizable | Promise::Sequential | Promise::Causal
    );
    if !forbids_cycles || all.len() > OPERATIONS_MAX {
        return None;
    }

    let certain = certain_edges(promise, all, facts);
    let mut all_edges = certain.clone();
    add_missed_updates(&mut all_edges, &certain, all, facts);

    // Causal consistency lets two operations miss each other, so only one edge may be a miss.
    let edges_back = if promise == Promise::Causal {
        &certain
    } else {
        &all_edges
    };
    let cycle = shortest_cycle(&all_edges, edges_back)?;
    edges_of_cycle(&cycle, &all_edges, all)
}

/// Finds the shortest cycle that consists of one of `first_edges` and a path of `edges_back`.
fn shortest_cycle(first_edges: &Reasons, edges_back: &Reasons) -> Option<Vec<usize>> {
    let count = first_edges.len();
    let pairs = (0..count).flat_map(|from| (0..count).map(move |to| (from, to)));
    pairs
        .filter(|&(from, to)| first_edges[from][to].is_some())
        .filter_map(|(from, to)| shortest_path(edges_back, to, from))
        .min_by_key(Vec::len)
}

/// Lists the edge from each operation of `cycle` to the next, with its reason.
fn edges_of_cycle(cycle: &[usize], reasons: &Reasons, all: &[Recorded]) -> Option<Vec<CycleEdge>> {
    let mut edges = Vec::new();
    for (at, &from) in cycle.iter().enumerate() {
        let to = cycle[(at + 1) % cycle.len()];
        edges.push(CycleEdge {
            from: all[from].call.index,
            to: all[to].call.index,
            why: reasons[from][to]?,
        });
    }
    Some(edges)
}

/// Adds an edge from each operation to each update that it missed: one that, by the `certain`
/// edges, is newer than the state that the operation observed.
fn add_missed_updates(
    all_edges: &mut Reasons,
    certain: &Reasons,
    all: &[Recorded],
    facts: &[OperationFacts],
) {
    // The observed state is one of the writes `bases`, or the initial value, followed by the
    // appends in `tail`.
    for (op, ending) in endings(all, facts) {
        for &update in ending.among.iter() {
            if update as usize == op || ending.tail.contains(&update) {
                continue;
            }
            let is_newer = match ending.bases[..] {
                // Every update is newer than the initial value.
                [] => ending.from_start,
                [base] if !ending.from_start => {
                    base != update
                        && shortest_path(certain, base as usize, update as usize).is_some()
                }
                // The answer does not tell which write it saw.
                _ => false,
            };
            if is_newer {
                all_edges[op][update as usize].get_or_insert(Why::Missed);
            }
        }
    }
}

/// Each completed operation with its conditions on which updates it must have seen last.
fn endings<'a>(
    all: &'a [Recorded],
    facts: &'a [OperationFacts],
) -> impl Iterator<Item = (usize, &'a Ending)> {
    let completed = facts
        .iter()
        .enumerate()
        .filter(|&(op, _)| all[op].returned.is_some());
    completed.flat_map(|(op, facts)| {
        let needs = facts.needs.iter();
        needs.filter_map(move |need| Some((op, need.as_ending()?)))
    })
}

/// The edges of session order, of real time if the promise heeds it, and from each update to the
/// answers that certainly show it.
fn certain_edges(promise: Promise, all: &[Recorded], facts: &[OperationFacts]) -> Reasons {
    let mut reasons = vec![vec![None; all.len()]; all.len()];
    for (op, before) in predecessors(all).into_iter().enumerate() {
        for first in
            (0..op).filter(|&first| promise == Promise::Linearizable && precedes(all, first, op))
        {
            reasons[first][op] = Some(Why::RealTime);
        }
        if let Some(before) = before {
            reasons[before as usize][op] = Some(Why::Session);
        }
    }
    for (op, ending) in endings(all, facts) {
        for source in ending.shown().filter(|&source| source as usize != op) {
            reasons[source as usize][op].get_or_insert(Why::ReadsFrom);
        }
    }
    reasons
}

/// The shortest path from one operation to another, with both ends. The breadth-first search runs
/// backwards from `to`.
fn shortest_path(reasons: &Reasons, from: usize, to: usize) -> Option<Vec<usize>> {
    let mut onward = vec![None; reasons.len()];
    let mut open = VecDeque::from([to]);
    while let Some(op) = open.pop_front() {
        if op == from {
            return Some(std::iter::successors(Some(from), |&step| onward[step]).collect());
        }
        for first in (0..reasons.len()).filter(|&first| first != to && reasons[first][op].is_some())
        {
            if onward[first].is_none() {
                onward[first] = Some(op);
                open.push_back(first);
            }
        }
    }
    None
}

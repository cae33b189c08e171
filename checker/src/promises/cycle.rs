//! Finds the cycle of "must come before" in a small history that has no order.

use std::collections::VecDeque;

use testimony_core::Promise;

use super::attempt::predecessors;
use super::needs::OperationFacts;
use crate::consistency::need::Ending;
use crate::spec::explanation::{CycleEdge, Why};
use crate::spec::operations::{Recorded, precedes};

/// A longer history is not searched for a cycle.
const OPERATIONS_MAX: usize = 40;

/// A matrix: `reasons[a][b]` says why operation `a` must come before `b`, if it must.
type Reasons = Vec<Vec<Option<Why>>>;

/// The shortest cycle of "must come before" that the promise forbids, to explain a violation.
/// `None` if the history is too long, if the promise is not explained by cycles, or if the answers
/// show none without a case distinction.
pub(super) fn shortest(
    promise: Promise,
    all: &[Recorded],
    facts: &[OperationFacts],
) -> Option<Vec<CycleEdge>> {
    let needs_total_order = matches!(promise, Promise::Sequential | Promise::Linearizable);
    if all.len() > OPERATIONS_MAX || !(needs_total_order || promise == Promise::Causal) {
        return None;
    }
    let certain = certain_edges(promise, all, facts);
    let mut all_edges = certain.clone();
    add_missed_updates(&mut all_edges, &certain, all, facts);

    // A cycle is an edge with a path back. Causal consistency lets two operations miss each other,
    // so there the path may not have another miss.
    let edges_back = if needs_total_order {
        &all_edges
    } else {
        &certain
    };
    let pairs = (0..all.len()).flat_map(|a| (0..all.len()).map(move |b| (a, b)));
    let cycle = pairs
        .filter(|&(a, b)| all_edges[a][b].is_some())
        .filter_map(|(a, b)| shortest_path(edges_back, b, a))
        .min_by_key(Vec::len)?;

    let mut edges = Vec::new();
    for (at, &from) in cycle.iter().enumerate() {
        let to = cycle[(at + 1) % cycle.len()];
        edges.push(CycleEdge {
            from: all[from].call.index,
            to: all[to].call.index,
            why: all_edges[from][to]?,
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

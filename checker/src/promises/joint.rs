//! One order for operations whose clients the clock cannot keep in order.
//!
//! Linearizability is local only as long as real time orders each client's calls. With equal times
//! or a clock error, every key can have an order while the clients' orders close a cycle through
//! several keys. Usually the keys' orders merge; otherwise the search for views decides.

use rustc_hash::FxHashMap;

use super::attempt::{Attempt, predecessors};
use crate::spec::operations::Recorded;
use crate::spec::verdict::{Reason, Witness};

/// The memory that is charged to the budget for each pair of the order of real time.
const BYTES_PER_PAIR: usize = 32;

/// The numbers of two operations, of which the first must come before the second.
pub(super) type Pair = (u32, u32);

/// The number of each operation, by the index of its invocation.
pub(super) fn numbers(all: &[Recorded]) -> FxHashMap<u64, u32> {
    all.iter().map(|op| op.call.index).zip(0..).collect()
}

/// Whether a link leads from one key to another, so that the keys' orders may not merge.
pub(super) fn links_keys(all: &[Recorded]) -> bool {
    let is_across = |op: &Recorded, before: u32| all[before as usize].input.key != op.input.key;
    all.iter()
        .any(|op| op.after.is_some_and(|before| is_across(op, before)))
}

/// The order of each client's calls.
pub(super) fn in_sessions(all: &[Recorded]) -> Vec<Pair> {
    let pairs = predecessors(all).into_iter().zip(0..);
    pairs
        .filter_map(|(before, op)| Some((before?, op)))
        .collect()
}

/// Lists the pairs `(a, b)` of `members` in which `a` returned before `b` was called, without the
/// transitive ones: three calls in a row give `(a, b)` and `(b, c)`, but not `(a, c)`.
///
/// The members are indices into `all`, in call order. Fails if the budget runs out.
pub(super) fn in_real_time(
    attempt: &Attempt<'_>,
    all: &[Recorded],
    members: impl Iterator<Item = u32>,
) -> Result<Vec<Pair>, Reason> {
    // The completed members that may directly precede a later one.
    let mut candidates = Vec::<u32>::new();
    let mut pairs = Vec::new();
    for member in members {
        drop_indirect_predecessors(all, &mut candidates, member);
        for &candidate in &candidates {
            if returned_before_call(all, candidate, member) {
                pairs.push((candidate, member));
                attempt.store(BYTES_PER_PAIR);
            }
        }
        attempt.visit(candidates.len());
        attempt.may_go_on()?;

        if all[member as usize].returned.is_some() {
            candidates.push(member);
        }
    }
    Ok(pairs)
}

/// Removes the candidates that returned before the last predecessor of `op` was called. They
/// precede `op` and all later operations by transitivity.
fn drop_indirect_predecessors(all: &[Recorded], candidates: &mut Vec<u32>, op: u32) {
    let last_predecessor = candidates
        .iter()
        .rfind(|&&candidate| returned_before_call(all, candidate, op));
    if let Some(&last) = last_predecessor {
        candidates.retain(|&candidate| !returned_before_call(all, candidate, last));
    }
}

/// Whether `earlier` returned before `later` was called.
fn returned_before_call(all: &[Recorded], earlier: u32, later: u32) -> bool {
    let called = all[later as usize].called;
    all[earlier as usize]
        .returned
        .is_some_and(|returned| returned < called)
}

/// Whether one order of all operations keeps the orders of a witness, and these pairs. O(n).
pub(super) fn merges(all: &[Recorded], witness: &Witness, pairs: &[Pair]) -> bool {
    let numbers = numbers(all);
    let steps = witness
        .partitions
        .iter()
        .flat_map(|partition| partition.order.windows(2));
    let steps = steps.map(|pair| (numbers[&pair[0]], numbers[&pair[1]]));
    // A topological sort reaches every operation exactly if the edges have no cycle.
    let mut successors = vec![Vec::new(); all.len()];
    let mut in_degree = vec![0_u32; all.len()];
    for (first, then) in steps.chain(pairs.iter().copied()) {
        successors[first as usize].push(then as usize);
        in_degree[then as usize] += 1;
    }
    let mut free: Vec<usize> = (0..all.len()).filter(|&op| in_degree[op] == 0).collect();
    while let Some(op) = free.pop() {
        for &next in &successors[op] {
            in_degree[next] -= 1;
            if in_degree[next] == 0 {
                free.push(next);
            }
        }
    }
    in_degree.iter().all(|&count| count == 0)
}

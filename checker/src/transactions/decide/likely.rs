//! Guesses when each transaction happened. The search for an order of versions starts from that
//! guess, and is quick if it is right to within the transactions that ran at once.

use testimony_core::compact::NEVER;
use testimony_core::compact::transactions::NONE;

use super::cycles::topological;
use super::dependencies::link_sessions;
use super::graph::{FROM, Graph, TO};
use super::versions::Versions;

/// The order of the file is used if at least this many reads follow their write for each read that
/// precedes it.
const FOLLOWING: usize = 16;

/// When each node of a graph probably happened.
pub(super) fn times(versions: &Versions<'_>, graph: &Graph) -> Vec<u32> {
    let history = versions.history;
    let derived = (!is_in_order(versions)).then(|| from_reads(versions));
    let mut times = vec![0; graph.nodes().len()];
    for (transaction, span) in (0..).zip(history.spans()) {
        let time = match (&derived, span.returned) {
            (Some(Some(derived)), _) => derived[transaction as usize],
            (_, NEVER) => span.called,
            (_, returned) => span.called.midpoint(returned),
        };
        times[transaction as usize] = time;
        times[graph.start(transaction) as usize] = time;
    }
    times
}

/// Each read of what another transaction wrote: the writer and the reader.
fn sources(versions: &Versions<'_>) -> impl Iterator<Item = (u32, u32)> {
    let reads = versions
        .accesses
        .iter()
        .filter(|access| access.read_version != NONE);
    let all = reads.map(|access| {
        (
            versions.history.writer(access.read_version),
            access.transaction,
        )
    });
    all.filter(|&(writer, reader)| writer != NONE && writer != reader)
}

/// Whether the file is about in the order of time, whatever its header says. If its lines are
/// grouped by process, half of the reads come before their writes.
fn is_in_order(versions: &Versions<'_>) -> bool {
    let mut following = 0;
    let mut preceding = 0;
    for (writer, reader) in sources(versions) {
        let [write, read] =
            [writer, reader].map(|transaction| versions.history.spans()[transaction as usize]);
        following += usize::from(write.called < read.called && write.session != read.session);
        preceding += usize::from(read.returned < write.called);
    }
    FOLLOWING * preceding <= following
}

/// Times from sessions and reads alone, unless they close a cycle.
///
/// The depth of a transaction in their graph is too small if little leads to it, as at the start of
/// a session. So each one first moves up to just before its successors, then down to just behind
/// its predecessors, and gets the middle of the two.
fn from_reads(versions: &Versions<'_>) -> Option<Vec<u32>> {
    let history = versions.history;
    let is_committed = |transaction: &u32| versions.spines.is_committed[*transaction as usize];
    let members: Vec<u32> = history.numbers().filter(is_committed).collect();
    let mut graph = Graph::new(history.numbers().end, false);
    link_sessions(&mut graph, history, &members);
    sources(versions).for_each(|(writer, reader)| graph.link(writer, reader));
    let sorted = topological(&graph, &[])?;
    let move_down = |times: &mut [u32]| {
        for &node in &sorted {
            let behind = graph
                .edges_at(node, TO)
                .map(|(_, source)| times[source as usize] + 1);
            times[node as usize] = behind.max().unwrap_or(times[node as usize]);
        }
    };
    let mut late = vec![0; sorted.len()];
    move_down(&mut late);
    for &node in sorted.iter().rev() {
        let before = graph
            .edges_at(node, FROM)
            .map(|(_, target)| late[target as usize] - 1);
        late[node as usize] = before.min().unwrap_or(late[node as usize]);
    }
    let mut early = late.clone();
    move_down(&mut early);
    Some(early.iter().zip(late).map(|(a, b)| a + b).collect())
}

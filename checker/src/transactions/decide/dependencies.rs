//! The edges that hold in every order of the versions.
//!
//! For snapshot isolation a transaction is two nodes. An anti-dependency leads from a start to a
//! commit and any other edge from a commit to a start, so that no cycle has two anti-dependencies
//! in a row (Cerone and Gotsman, "Analysing Snapshot Isolation", 2016).

use rustc_hash::FxHashMap;
use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Precedence, Rule, Transactions, Verb};

use super::graph::Graph;
use super::spines::reads;
use super::versions::Versions;

/// Builds the graph of which transaction certainly comes before which at the isolation `level`.
/// The history must have no single-key anomaly that already breaks the level.
pub(super) fn certain(versions: &Versions<'_>, level: Level) -> Graph {
    let history = versions.history;
    let rule = level.rule();
    let has_start_nodes = rule == Rule::Snapshot;
    let mut graph = Graph::new(history.numbers().end, has_start_nodes);
    let committed: Vec<u32> = history
        .numbers()
        .filter(|&transaction| versions.counts_as_committed(transaction, rule))
        .collect();

    link_sessions_and_real_time(&mut graph, versions, level.precedence(), &committed);

    // Only read uncommitted lets a transaction see a write before its commit.
    if rule != Rule::ReadUncommitted {
        link_writers_to_readers(&mut graph, history);
    }

    match rule {
        Rule::ConsistentView | Rule::Snapshot | Rule::RepeatableRead | Rule::Serializable => {
            link_overwrites(&mut graph, versions, rule);
            link_unordered_writes(&mut graph, versions, rule);
        }
        _ => link_list_appends(&mut graph, versions, rule, &committed),
    }
    graph
}

/// Adds the order of sessions and of real time, as far as `precedence` requires them.
fn link_sessions_and_real_time(
    graph: &mut Graph,
    versions: &Versions<'_>,
    precedence: Precedence,
    committed: &[u32],
) {
    let history = versions.history;
    if precedence.implies(Precedence::Session) {
        link_sessions(graph, history, committed);
    }
    match precedence {
        Precedence::Free | Precedence::Session => {}
        Precedence::RealTime => link_in_real_time(graph, history, committed),
        Precedence::PerKey => {
            let mut transactions_by_key = vec![Vec::new(); history.keys().len()];
            for access in &versions.accesses {
                transactions_by_key[access.key as usize].push(access.transaction);
            }
            for transactions in &transactions_by_key {
                link_in_real_time(graph, history, transactions);
                link_sessions(graph, history, transactions);
            }
        }
    }
}

/// Makes each reader start after the commit of what it read.
fn link_writers_to_readers(graph: &mut Graph, history: &Transactions) {
    for (reader, read) in reads(history) {
        let writer = history.writer(read.version);
        if writer != reader {
            graph.link(writer, graph.start(reader));
        }
    }
}

/// Adds session order: an edge to each member from the last completed transaction of its client.
pub(super) fn link_sessions(graph: &mut Graph, history: &Transactions, members: &[u32]) {
    let mut last = FxHashMap::default();
    for &member in members {
        let before = if history.fate(member).happened() {
            last.insert(history.client(member), member)
        } else {
            last.get(&history.client(member)).copied()
        };
        graph.link(before.unwrap_or(NONE), graph.start(member));
    }
}

/// Real time in a linear number of edges: a line of junctions, one for each call.
fn link_in_real_time(graph: &mut Graph, history: &Transactions, members: &[u32]) {
    let span = |member: u32| history.spans()[member as usize];
    let calls: Vec<u32> = members.iter().map(|_| graph.add_junction()).collect();
    for pair in calls.windows(2) {
        graph.link(pair[0], pair[1]);
    }
    for (&member, &call) in members.iter().zip(&calls) {
        graph.link(call, graph.start(member));
        let later = members.partition_point(|&other| span(other).called <= span(member).returned);
        if let Some(&later) = calls.get(later) {
            graph.link(member, later);
        }
    }
}

/// Adds the write dependencies that lists show: a read of `[1, 2]` puts the writer of 1 before the
/// writer of 2. A forked key, whose reads disagree about the order, shows none.
fn link_list_appends(graph: &mut Graph, versions: &Versions<'_>, rule: Rule, committed: &[u32]) {
    let history = versions.history;
    let is_forked = &versions.spines.is_forked;

    let mut last_writers = vec![NONE; is_forked.len()];
    for key in (0..is_forked.len()).filter(|&key| !is_forked[key]) {
        last_writers[key] = link_writers_of_list(graph, versions, rule, key).unwrap_or(NONE);
    }

    // A database that loses elements may have lost an unread one long before the last read.
    if is_forked.contains(&true) {
        return;
    }

    // Otherwise, an append that no read shows comes after all that were read.
    for &transaction in committed {
        for step in history.steps(transaction) {
            if step.verb() == Verb::Append && history.previous(step.version) == NONE {
                graph.link(last_writers[step.key()], transaction);
            }
        }
    }
}

/// Links each committed writer in the longest list read from `key` to the next. Returns the last.
fn link_writers_of_list(
    graph: &mut Graph,
    versions: &Versions<'_>,
    rule: Rule,
    key: usize,
) -> Option<u32> {
    let history = versions.history;
    let last_version = versions.spines.last_versions[key];
    let mut writers_backwards = std::iter::successors(Some(last_version), |&version| {
        Some(history.previous(version))
    })
    .map(|version| history.writer(version))
    .take_while(|&writer| writer != NONE)
    .filter(|&writer| versions.counts_as_committed(writer, rule));

    let last_writer = writers_backwards.next()?;
    let mut next_writer = last_writer;
    for writer in writers_backwards {
        graph.link(writer, next_writer);
        next_writer = writer;
    }
    Some(last_writer)
}

/// Puts each write after the version that it is known to have replaced.
fn link_overwrites(graph: &mut Graph, versions: &Versions<'_>, rule: Rule) {
    for access in &versions.accesses {
        if access.replaced != NONE {
            let previous_writer = versions.history.writer(access.replaced);
            graph.link(previous_writer, graph.start(access.transaction));
            link_anti_dependencies(graph, versions, rule, access.replaced, access.transaction);
        }
    }
}

/// Places the writes whose position no read shows. Each key has a chain of versions from its
/// initial one, each known to replace the one before. Such a write cannot be inside that chain, so
/// it follows its end.
fn link_unordered_writes(graph: &mut Graph, versions: &Versions<'_>, rule: Rule) {
    let mut chain_ends = vec![None; versions.history.keys().len()];
    for write in versions.unordered_writes() {
        let key = write.key as usize;
        let end = *chain_ends[key].get_or_insert_with(|| add_chain_end(graph, versions, rule, key));
        graph.link(end.writer, graph.start(write.transaction));
        graph.link(end.after_readers, write.transaction);
    }
}

/// The nodes for the last version of a key whose position is known.
#[derive(Clone, Copy)]
struct ChainEnd {
    writer: u32,
    /// A helper node, which saves an edge from each reader of the version to each later write.
    after_readers: u32,
}

/// Finds the end of the chain of versions of `key`, and adds its helper node to the graph.
fn add_chain_end(graph: &mut Graph, versions: &Versions<'_>, rule: Rule, key: usize) -> ChainEnd {
    let history = versions.history;
    let last_version = versions.last_of_chain(history.keys()[key].initial);
    let after_readers = graph.add_junction();
    link_anti_dependencies(graph, versions, rule, last_version, after_readers);
    ChainEnd {
        writer: history.writer(last_version),
        after_readers,
    }
}

/// Puts each reader of `version` before `later_node`, except under consistent view.
fn link_anti_dependencies(
    graph: &mut Graph,
    versions: &Versions<'_>,
    rule: Rule,
    version: u32,
    later_node: u32,
) {
    if rule != Rule::ConsistentView {
        for reader in versions.readers(version) {
            graph.link(graph.start(reader), later_node);
        }
    }
}

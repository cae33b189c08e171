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

/// Builds the graph of the dependencies that are certain at `level`. The history must have no
/// single-key anomaly that already breaks the level.
pub(super) fn certain(versions: &Versions<'_>, level: Level) -> Graph {
    let history = versions.history;
    let rule = level.rule();
    let has_start_nodes = rule == Rule::Snapshot;
    let mut graph = Graph::new(history.numbers().end, has_start_nodes);
    let members: Vec<u32> = history
        .numbers()
        .filter(|&transaction| versions.counts_as_committed(transaction, rule))
        .collect();

    // Add the order of sessions and of real time, as far as the level heeds them.
    if level.precedence().implies(Precedence::Session) {
        link_sessions(&mut graph, history, &members);
    }
    match level.precedence() {
        Precedence::Free | Precedence::Session => {}
        Precedence::RealTime => link_in_real_time(&mut graph, history, &members),
        Precedence::PerKey => {
            let mut by_key = vec![Vec::new(); history.keys().len()];
            for access in &versions.accesses {
                by_key[access.key as usize].push(access.transaction);
            }
            for members in &by_key {
                link_in_real_time(&mut graph, history, members);
                link_sessions(&mut graph, history, members);
            }
        }
    }

    // From read committed on, a reader starts after the commit of what it read.
    if rule != Rule::ReadUncommitted {
        for (reader, read) in reads(history) {
            let writer = history.writer(read.version);
            if writer != reader {
                graph.link(writer, graph.start(reader));
            }
        }
    }

    // Add the order of the writes, and for the strongest rules the anti-dependencies.
    match rule {
        Rule::ConsistentView | Rule::Snapshot | Rule::RepeatableRead | Rule::Serializable => {
            let with_anti_dependencies = rule != Rule::ConsistentView;
            link_versions(&mut graph, versions, with_anti_dependencies);
        }
        _ => link_list_appends(&mut graph, versions, rule, &members),
    }
    graph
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
/// writer of 2. A forked key, whose reads disagree about the order, shows none. `members` are the
/// transactions that count as committed.
fn link_list_appends(graph: &mut Graph, versions: &Versions<'_>, rule: Rule, members: &[u32]) {
    let history = versions.history;
    let spines = &versions.spines;

    // Walk each key's longest list from its end, and link each writer to the one after it.
    let mut last_writers = vec![NONE; spines.last_versions.len()];
    for key in (0..spines.last_versions.len()).filter(|&key| !spines.is_forked[key]) {
        let mut version = spines.last_versions[key];
        let mut next_writer = NONE;
        while history.writer(version) != NONE {
            let writer = history.writer(version);
            if versions.counts_as_committed(writer, rule) {
                if next_writer == NONE {
                    last_writers[key] = writer;
                } else {
                    graph.link(writer, next_writer);
                }
                next_writer = writer;
            }
            version = history.previous(version);
        }
    }

    // A database that loses elements may have lost an unread one long before the last read.
    if spines.is_forked.contains(&true) {
        return;
    }

    // An append that no read shows comes after all that were read.
    for &member in members {
        for step in history.steps(member) {
            if step.verb() == Verb::Append && history.previous(step.version) == NONE {
                graph.link(last_writers[step.key()], member);
            }
        }
    }
}

/// Adds an edge from the writer of each version to the transaction that replaced it.
/// `with_anti_dependencies` also adds the anti-dependencies: each reader of a version comes before
/// the one that replaced it.
fn link_versions(graph: &mut Graph, versions: &Versions<'_>, with_anti_dependencies: bool) {
    let history = versions.history;

    // A write follows the writer and the readers of the version that it replaced.
    for access in &versions.accesses {
        if access.replaced == NONE {
            continue;
        }
        let writer = access.transaction;
        graph.link(history.writer(access.replaced), graph.start(writer));
        if with_anti_dependencies {
            for reader in versions.readers(access.replaced) {
                graph.link(graph.start(reader), writer);
            }
        }
    }

    // Each key has a chain of versions from its initial one, each known to replace the one before.
    // A write whose position no answer shows cannot be inside that chain, so it follows its end.
    let mut chain_ends = vec![None; history.keys().len()];
    for access in versions.unordered_writes() {
        let key = access.key as usize;
        let (last_version, after_readers) = *chain_ends[key].get_or_insert_with(|| {
            let last_version = versions.last_of_chain(history.keys()[key].initial);
            // One helper node saves an edge from each reader to each of these writes.
            let after_readers = graph.add_junction();
            if with_anti_dependencies {
                for reader in versions.readers(last_version) {
                    graph.link(graph.start(reader), after_readers);
                }
            }
            (last_version, after_readers)
        });
        graph.link(
            history.writer(last_version),
            graph.start(access.transaction),
        );
        graph.link(after_readers, access.transaction);
    }
}

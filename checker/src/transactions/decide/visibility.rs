//! Monotonic read committed, read atomic and causal consistency, in polynomial time.
//!
//! Each level says which transactions a read must see, whatever the order of commits. If one of
//! them wrote the key, it committed before the version that was read; the level holds if these
//! edges close no cycle (Biswas and Enea, 2019). The bounds are AWDIT's: O(n^1.5), and
//! O(n · sessions) for causal consistency.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Precedence, Rule, Transactions};

use super::cycles::{short_cycles, topological};
use super::dependencies::link_sessions;
use super::graph::{BreadthFirst, Edge, EdgeAction, FROM, Graph, TO};
use super::meter::{Meter, Setback};
use super::versions::{Access, Versions};
use crate::spec::verdict::Reason;

struct VisibilityEdges<'a> {
    versions: &'a Versions<'a>,
    /// The dependency graph. Each edge added here is tagged with the transaction whose read
    /// requires it.
    graph: &'a mut Graph,
    /// The graph of causal dependencies, if the level is causal.
    causal_graph: Option<&'a Graph>,
}

/// Decides a level that says which writers a read must see: monotonic view, read atomic or causal
/// consistency. If such a writer wrote the key, it must precede the version that was read. These
/// edges are added to `graph`, which has those of read committed. Returns an order of its nodes, or
/// the suspects of a violation.
pub(super) fn order(
    versions: &Versions<'_>,
    level: Level,
    graph: &mut Graph,
    meter: &mut Meter<'_>,
) -> Result<Vec<u32>, Setback> {
    let causal_graph = (level.rule() == Rule::Causal).then(|| causal_graph(versions));
    let mut visibility = VisibilityEdges {
        versions,
        graph,
        causal_graph: causal_graph.as_ref(),
    };

    // Add an edge for each write that a read must not have missed.
    match &causal_graph {
        Some(causal_graph) => visibility.require_causal_writes(causal_graph, meter)?,
        None => {
            for reader in versions.history.numbers() {
                meter.check()?;
                meter.spend(visibility.require_whole_transactions(reader, level.rule())?);
            }
        }
    }
    if level.rule() == Rule::ReadAtomic && level.precedence() == Precedence::Session {
        visibility.require_session_writes()?;
    }

    if let Some(order) = topological(visibility.graph, &[]) {
        return Ok(order);
    }

    // The suspects of a cycle include the readers that required its edges.
    let mut suspects = Vec::new();
    for cycle in short_cycles(visibility.graph) {
        let of_cycle = cycle
            .iter()
            .map(|&edge| visibility.graph.edges[edge as usize])
            .flat_map(|edge| visibility.transactions_between(edge.ends[FROM], edge.cause))
            .collect();
        suspects.push(of_cycle);
    }
    Err(Setback::Broken(suspects))
}

/// The graph of causal dependencies, from sessions and reads. A junction for each version passes on
/// all the elements of a list.
fn causal_graph(versions: &Versions<'_>) -> Graph {
    let history = versions.history;
    let first = history.numbers().end;
    let mut graph = Graph::new(first, false);
    let members: Vec<u32> = (0..first)
        .filter(|&transaction| versions.counts_as_committed(transaction, Rule::Causal))
        .collect();
    link_sessions(&mut graph, history, &members);
    let junctions: Vec<u32> = history
        .versions()
        .iter()
        .map(|_| graph.add_junction())
        .collect();
    for (version, &junction) in history.versions().iter().zip(&junctions) {
        graph.link(version.writer, junction);
        graph.link(version.previous.saturating_add(first), junction);
    }
    for access in &versions.accesses {
        graph.link(
            access.read_version.saturating_add(first),
            access.transaction,
        );
    }
    graph
}

/// What one read found, without the writes of its own transaction.
struct ExternalRead {
    key: usize,
    version: u32,
    /// The index of the transaction's first read that must see the writers which this one saw.
    first_constrained: usize,
}

/// Lists what each read of `reader` found of other transactions' writes, in order.
fn external_reads(history: &Transactions, reader: u32, rule: Rule) -> Vec<ExternalRead> {
    let mut reads = Vec::new();
    for statement in history.steps(reader).chunk_by(|a, b| a.shares_a_query(*b)) {
        let statement_start = reads.len();
        for read in statement.iter().filter(|step| step.reads()) {
            let mut version = read.version;
            while version != NONE && history.writer(version) == reader {
                version = history.previous(version);
            }
            if version != NONE {
                reads.push(ExternalRead {
                    key: read.key(),
                    version,
                    first_constrained: 0,
                });
            }
        }

        // A monotonic view constrains only later statements. The rows of one query have no order.
        if rule == Rule::MonotonicView {
            let statement_end = reads.len();
            for read in &mut reads[statement_start..] {
                read.first_constrained = statement_end;
            }
        }
    }
    reads
}

/// Groups the writes by session and then by key, each group in the order of its transactions.
fn writes_by_session<'a>(versions: &'a Versions<'_>) -> Vec<FxHashMap<u32, Vec<&'a Access>>> {
    let history = versions.history;
    let mut writes = vec![FxHashMap::<u32, Vec<&Access>>::default(); history.sessions()];
    for write in &versions.accesses {
        if write.written_version == NONE {
            continue;
        }
        let session = history.spans()[write.transaction as usize].session;
        writes[session as usize]
            .entry(write.key)
            .or_default()
            .push(write);
    }
    writes
}

/// Computes each node's horizon in a `session`: one more than the last transaction of that session
/// which causally precedes the node, or 0 if none does. `sorted` is a topological order.
fn fill_horizons(
    horizons: &mut [u32],
    history: &Transactions,
    causal_graph: &Graph,
    sorted: &[u32],
    session: u32,
) {
    for &node in sorted {
        let mut horizon = 0;
        for (_, cause) in causal_graph.edges_at(node, TO) {
            let through_cause = match history.spans().get(cause as usize) {
                Some(span) if span.session == session => cause + 1,
                _ => horizons[cause as usize],
            };
            horizon = horizon.max(through_cause);
        }
        horizons[node as usize] = horizon;
    }
}

impl VisibilityEdges<'_> {
    /// Requires that `reader`, which saw `read_version`, has not missed `write`. On a
    /// register that adds an edge. On a list, or for an initial version, the order is known and is
    /// tested at once.
    fn require_seen(
        &mut self,
        write: &Access,
        reader: u32,
        read_version: u32,
    ) -> Result<(), Setback> {
        let history = self.versions.history;
        let list_lengths = &self.versions.spines.list_lengths;
        if write.written_version == NONE || write.written_version == read_version {
            return Ok(());
        }
        if !history.keys()[write.key as usize].is_list && history.writer(read_version) != NONE {
            self.graph
                .add([write.transaction, history.writer(read_version)], reader);
        } else if list_lengths[write.written_version as usize] > list_lengths[read_version as usize]
        {
            return Err(Setback::Broken(vec![
                self.transactions_between(write.transaction, reader),
            ]));
        }
        Ok(())
    }

    /// A writer, a reader, and the transactions that lead from one to the other.
    fn transactions_between(&self, writer: u32, reader: u32) -> Vec<u32> {
        if reader == NONE {
            return vec![writer, reader];
        }
        let path = self.causal_graph.and_then(|causal_graph| {
            let choose = |_, node, _| {
                if node == reader {
                    EdgeAction::Arrive
                } else {
                    EdgeAction::Paid
                }
            };
            let edges = BreadthFirst::of(causal_graph).path(causal_graph, writer, FROM, choose)?;
            Some(causal_graph.transactions_along(&edges))
        });
        path.unwrap_or_else(|| vec![writer, reader])
    }

    /// Requires that `reader` sees other transactions whole: if it read x from a writer that also
    /// wrote y, its read of y must not be older than that write. Read atomic demands this of all
    /// its reads, and a monotonic view only of the later ones. Returns the steps to charge to the
    /// budget.
    fn require_whole_transactions(&mut self, reader: u32, rule: Rule) -> Result<usize, Setback> {
        let versions = self.versions;
        let history = self.versions.history;

        let reads = external_reads(history, reader, rule);
        if reads.len() < 2 {
            return Ok(1);
        }

        let mut reads_by_key: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
        for (at, read) in reads.iter().enumerate() {
            reads_by_key.entry(read.key).or_default().push(at);
        }

        // Hold each writer that a read saw against the reads that must see it too.
        let mut seen_writers = FxHashSet::default();
        let mut steps = 0;
        for read in &reads {
            let mut version = read.version;
            // A read of a list has seen the writer of each element.
            while let Some(element) = history.versions().get(version as usize) {
                version = element.previous;
                steps += 1;
                if element.writer == NONE || !seen_writers.insert(element.writer) {
                    continue;
                }

                // Going through the shorter of the two transactions keeps the work at O(n^1.5).
                let writes = versions.of_transaction(element.writer);
                if writes.len() < reads.len() {
                    for write in writes {
                        let same_key = reads_by_key.get(&(write.key as usize));
                        for &other in same_key.into_iter().flatten() {
                            if other >= read.first_constrained {
                                self.require_seen(write, reader, reads[other].version)?;
                            }
                        }
                    }
                } else {
                    for other in &reads[read.first_constrained..] {
                        if let Some(write) = versions.access(element.writer, other.key) {
                            self.require_seen(write, reader, other.version)?;
                        }
                    }
                }
            }
        }
        Ok(steps)
    }

    /// Each read sees the last completed write of its own client.
    fn require_session_writes(&mut self) -> Result<(), Setback> {
        let versions = self.versions;
        let mut last = FxHashMap::default();
        for access in &versions.accesses {
            let place = (versions.history.client(access.transaction), access.key);
            if let Some(&write) = last.get(&place)
                && access.read_version != NONE
            {
                self.require_seen(write, access.transaction, access.read_version)?;
            }
            if access.written_version != NONE
                && versions.history.fate(access.transaction).happened()
            {
                last.insert(place, access);
            }
        }
        Ok(())
    }

    /// Requires that no read misses a write that causally precedes it, which means that a path in
    /// `causal_graph` leads from the writer to the reader. It is enough to require the last such
    /// write of each session. Taking one session at a time needs no vector clocks, which thousands
    /// of crashed clients would make huge.
    fn require_causal_writes(
        &mut self,
        causal_graph: &Graph,
        meter: &mut Meter<'_>,
    ) -> Result<(), Setback> {
        let versions = self.versions;
        let history = self.versions.history;
        let sorted = topological(causal_graph, &[]).ok_or(Setback::Broken(Vec::new()))?;

        let writes = writes_by_session(versions);

        // For each node its horizon: the current session's transactions with lower numbers causally
        // precede the node.
        let mut horizons = vec![0; sorted.len()];
        for (session, writes) in (0..).zip(&writes).filter(|(_, writes)| !writes.is_empty()) {
            meter.spend(sorted.len());
            meter.check()?;
            if !meter.has_room(self.graph.edges.len() * size_of::<Edge>()) {
                return Err(Reason::Bytes.into());
            }

            fill_horizons(&mut horizons, history, causal_graph, &sorted, session);

            // The last write below a reader's horizon needs no edge if it is already a cause of the
            // version that was read.
            for read in &versions.accesses {
                if read.read_version == NONE {
                    continue;
                }
                let horizon = |node: u32| horizons.get(node as usize).copied().unwrap_or(0);
                let writes = writes.get(&read.key).map_or(&[][..], Vec::as_slice);
                let preceding =
                    writes.partition_point(|write| write.transaction < horizon(read.transaction));
                let writer_horizon = horizon(history.writer(read.read_version));
                if let Some(write) = writes[..preceding].last()
                    && write.transaction >= writer_horizon
                {
                    self.require_seen(write, read.transaction, read.read_version)?;
                }
            }
        }
        Ok(())
    }
}

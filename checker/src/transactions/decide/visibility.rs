//! Monotonic read committed, read atomic and causal consistency, in polynomial time.
//!
//! Each level says which transactions a read must see, whatever the order of commits. If one of
//! them wrote the key, it committed before the version that was read; the level holds if these
//! edges close no cycle (Biswas and Enea, 2019). The bounds are AWDIT's: O(n^1.5), and
//! O(n · sessions) for causal consistency.

use rustc_hash::FxHashMap;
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
    /// By transaction: the last reader that was found to have seen one of its writes.
    seen_by: Vec<u32>,
}

/// Checks an isolation level that says which writes a read must see: monotonic view, read atomic or
/// causal consistency. `graph` starts with the dependencies of read committed.
///
/// Returns a valid order of the graph's nodes, or the transactions suspected of a violation.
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
        seen_by: vec![NONE; versions.history.spans().len()],
    };
    visibility.require_visible_writes(level, meter)?;

    // The level holds unless the new edges have closed a cycle.
    topological(visibility.graph, &[]).ok_or_else(|| Setback::Broken(visibility.cycle_suspects()))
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

    /// Orders each write that a read must see at `level` before the version that was read.
    fn require_visible_writes(
        &mut self,
        level: Level,
        meter: &mut Meter<'_>,
    ) -> Result<(), Setback> {
        if let Some(causal_graph) = self.causal_graph {
            self.require_causal_writes(causal_graph, meter)?;
        } else {
            for reader in self.versions.history.numbers() {
                meter.check()?;
                meter.spend(self.require_whole_transactions(reader, level.rule())?);
            }
        }
        if level.rule() == Rule::ReadAtomic && level.precedence() == Precedence::Session {
            self.require_session_writes()?;
        }
        Ok(())
    }

    /// Lists the transactions of each short cycle, with the readers that required its edges.
    fn cycle_suspects(&self) -> Vec<Vec<u32>> {
        let mut suspects = Vec::new();
        for cycle in short_cycles(self.graph) {
            let transactions = cycle
                .iter()
                .map(|&edge| self.graph.edges[edge as usize])
                .flat_map(|edge| self.transactions_between(edge.ends[FROM], edge.cause));
            suspects.push(transactions.collect());
        }
        suspects
    }

    /// Requires that `reader` sees other transactions whole: if it read x from a writer that also
    /// wrote y, its read of y must not be older than that write. Read atomic demands this of all
    /// its reads, and a monotonic view only of the later ones. Returns the steps to charge to the
    /// budget.
    fn require_whole_transactions(&mut self, reader: u32, rule: Rule) -> Result<usize, Setback> {
        let history = self.versions.history;

        // It takes two reads to see one write of a transaction and miss another.
        let reads = external_reads(history, reader, rule);
        if reads.len() < 2 {
            return Ok(1);
        }
        let reads = IndexedReads::new(reader, reads);

        let mut steps = 0;
        for read in &reads.all {
            // A read of a list has seen the writer of each element, so walk back through them all.
            let mut version = read.version;
            while let Some(element) = history.versions().get(version as usize) {
                if element.writer != NONE
                    && std::mem::replace(&mut self.seen_by[element.writer as usize], reader)
                        != reader
                {
                    self.require_all_writes_seen(element.writer, &reads, read.first_constrained)?;
                }
                version = element.previous;
                steps += 1;
            }
        }
        Ok(steps)
    }

    /// Requires that the `reads` from index `first_read` on miss no write of `writer`.
    fn require_all_writes_seen(
        &mut self,
        writer: u32,
        reads: &IndexedReads,
        first_read: usize,
    ) -> Result<(), Setback> {
        let versions = self.versions;
        let writes = versions.of_transaction(writer);

        // Going through the shorter of the two transactions keeps the work at O(n^1.5).
        if writes.len() < reads.all.len() {
            for write in writes {
                for &(_, index) in reads.of_key(write.key as usize) {
                    if index >= first_read {
                        self.require_seen(write, reads.reader, reads.all[index].version)?;
                    }
                }
            }
        } else {
            for read in &reads.all[first_read..] {
                if let Some(write) = versions.access(writer, read.key) {
                    self.require_seen(write, reads.reader, read.version)?;
                }
            }
        }
        Ok(())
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
    /// `causal_graph` leads from the writer to the reader.
    fn require_causal_writes(
        &mut self,
        causal_graph: &Graph,
        meter: &mut Meter<'_>,
    ) -> Result<(), Setback> {
        let versions = self.versions;
        let history = versions.history;
        let sorted = topological(causal_graph, &[]).ok_or(Setback::Broken(Vec::new()))?;
        let sessions = writes_by_session(versions);

        // Thousands of crashed clients would make vector clocks huge. So take one session at a
        // time, and compute only its entry of each node's clock: the node's horizon.
        let mut horizons = vec![0; sorted.len()];
        for (session, writes) in (0..).zip(&sessions) {
            if writes.is_empty() {
                continue;
            }
            meter.spend(sorted.len());
            meter.check()?;
            if !meter.has_room(self.graph.edges.len() * size_of::<Edge>()) {
                return Err(Reason::Bytes.into());
            }

            fill_horizons(&mut horizons, history, causal_graph, &sorted, session);
            self.require_last_preceding_writes(writes, &horizons)?;
        }
        Ok(())
    }

    /// Requires that each read sees the last of one session's writes that causally precedes it,
    /// which covers the earlier ones too. `horizons` comes from [`fill_horizons`].
    fn require_last_preceding_writes(
        &mut self,
        writes_by_key: &FxHashMap<u32, Vec<&Access>>,
        horizons: &[u32],
    ) -> Result<(), Setback> {
        let versions = self.versions;
        let precedes = |write: &Access, node: u32| {
            write.transaction < horizons.get(node as usize).copied().unwrap_or(0)
        };

        for read in versions.accesses.iter().filter(|access| access.has_read()) {
            let writes = writes_by_key.get(&read.key).map_or(&[][..], Vec::as_slice);
            let preceding = writes.partition_point(|write| precedes(write, read.transaction));

            // The write needs no edge if it already precedes the version that was read.
            let seen_writer = versions.history.writer(read.read_version);
            if let Some(&write) = writes[..preceding].last()
                && !precedes(write, seen_writer)
            {
                self.require_seen(write, read.transaction, read.read_version)?;
            }
        }
        Ok(())
    }
}

/// The reads of one transaction, which can be looked up by key.
struct IndexedReads {
    reader: u32,
    all: Vec<ExternalRead>,
    /// The key and the index of each read, sorted.
    by_key: Vec<(usize, usize)>,
}

impl IndexedReads {
    fn new(reader: u32, all: Vec<ExternalRead>) -> Self {
        let mut by_key = Vec::from_iter(all.iter().map(|read| read.key).zip(0..));
        by_key.sort_unstable();
        IndexedReads {
            reader,
            all,
            by_key,
        }
    }

    fn of_key(&self, key: usize) -> &[(usize, usize)] {
        let start = self.by_key.partition_point(|&(other, _)| other < key);
        let end = self.by_key.partition_point(|&(other, _)| other <= key);
        &self.by_key[start..end]
    }
}

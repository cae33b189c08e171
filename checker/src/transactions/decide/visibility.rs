//! Monotonic read committed, read atomic and causal consistency, in polynomial time.
//!
//! Each level says which transactions a read must see, whatever the order of commits. If one of
//! them wrote the key, it committed before the version that was read; the level holds if these
//! edges close no cycle (Biswas and Enea, 2019). The bounds are AWDIT's: O(n^1.5), and
//! O(n · sessions) for causal consistency.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Precedence, Rule};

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
    causes: Option<&'a Graph>,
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
    let causes = (level.rule() == Rule::Causal).then(|| causes(versions));
    let mut sight = VisibilityEdges {
        versions,
        graph,
        causes: causes.as_ref(),
    };

    // Add an edge for each write that a read must not have missed.
    match &causes {
        Some(causes) => sight.see_causes(causes, meter)?,
        None => {
            for reader in versions.history.numbers() {
                meter.check()?;
                meter.spend(sight.see_writers(reader, level.rule())?);
            }
        }
    }
    if level.rule() == Rule::ReadAtomic && level.precedence() == Precedence::Session {
        sight.see_sessions()?;
    }

    if let Some(order) = topological(sight.graph, &[]) {
        return Ok(order);
    }

    // The suspects of a cycle include the readers that required its edges.
    let mut suspects = Vec::new();
    for cycle in short_cycles(sight.graph) {
        let of_cycle = cycle
            .iter()
            .map(|&edge| sight.graph.edges[edge as usize])
            .flat_map(|edge| sight.between(edge.ends[FROM], edge.cause))
            .collect();
        suspects.push(of_cycle);
    }
    Err(Setback::Broken(suspects))
}

/// The graph of causal dependencies, from sessions and reads. A junction for each version passes on
/// all the elements of a list.
fn causes(versions: &Versions<'_>) -> Graph {
    let history = versions.history;
    let first = history.numbers().end;
    let mut graph = Graph::new(first, false);
    let members: Vec<u32> = (0..first)
        .filter(|&transaction| versions.takes_part(transaction, Rule::Causal))
        .collect();
    link_sessions(&mut graph, history, &members);
    let junctions: Vec<u32> = history
        .versions()
        .iter()
        .map(|_| graph.junction())
        .collect();
    for (version, &junction) in history.versions().iter().zip(&junctions) {
        graph.link(version.writer, junction);
        graph.link(version.previous.saturating_add(first), junction);
    }
    for access in &versions.accesses {
        graph.link(access.found.saturating_add(first), access.transaction);
    }
    graph
}

impl VisibilityEdges<'_> {
    /// Requires that `reader`, which read the version `found`, has not missed `write`. On a
    /// register that adds an edge. On a list, or for an initial version, the order is known and is
    /// tested at once.
    fn require(&mut self, write: &Access, reader: u32, found: u32) -> Result<(), Setback> {
        let history = self.versions.history;
        let places = &self.versions.spines.places;
        if write.made == NONE || write.made == found {
            return Ok(());
        }
        if !history.keys()[write.key as usize].is_list && history.writer(found) != NONE {
            self.graph
                .add([write.transaction, history.writer(found)], reader);
        } else if places[write.made as usize] > places[found as usize] {
            return Err(Setback::Broken(vec![
                self.between(write.transaction, reader),
            ]));
        }
        Ok(())
    }

    /// A writer, a reader, and the transactions that lead from one to the other.
    fn between(&self, writer: u32, reader: u32) -> Vec<u32> {
        if reader == NONE {
            return vec![writer, reader];
        }
        let path = self.causes.and_then(|causes| {
            let choose = |_, node, _| {
                if node == reader {
                    EdgeAction::Arrive
                } else {
                    EdgeAction::Paid
                }
            };
            Some(causes.owners(&BreadthFirst::of(causes).path(causes, writer, FROM, choose)?))
        });
        path.unwrap_or_else(|| vec![writer, reader])
    }

    /// Requires that `reader` sees other transactions whole: if it read x from a writer that also
    /// wrote y, its read of y must not be older than that write. Read atomic demands this of all
    /// its reads, and a monotonic view only of the later ones. Returns the steps to charge to the
    /// budget.
    fn see_writers(&mut self, reader: u32, rule: Rule) -> Result<usize, Setback> {
        let versions = self.versions;
        let history = self.versions.history;

        // By read: its key and the version that it found, without the reader's own writes.
        let mut found = Vec::new();
        // By read, for a monotonic view only: the first read that comes after it. The rows of one
        // query have no order.
        let mut next_reads = Vec::new();
        for statement in history.steps(reader).chunk_by(|a, b| a.shares_a_query(*b)) {
            for read in statement.iter().filter(|step| step.reads()) {
                let mut version = read.version;
                while version != NONE && history.writer(version) == reader {
                    version = history.previous(version);
                }
                if version != NONE {
                    found.push((read.key(), version));
                }
            }
            if rule == Rule::MonotonicView {
                next_reads.resize(found.len(), found.len());
            }
        }
        if found.len() < 2 {
            return Ok(1);
        }

        let mut reads_by_key: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
        for (at, &(key, _)) in found.iter().enumerate() {
            reads_by_key.entry(key).or_default().push(at);
        }

        // Hold each writer that a read saw against the reads that must see it too.
        let mut seen_writers = FxHashSet::default();
        let mut steps = 0;
        for (at, &(_, mut version)) in found.iter().enumerate() {
            let must_see_from = next_reads.get(at).copied().unwrap_or(0);
            // A read of a list has seen the writer of each element.
            while let Some(element) = history.versions().get(version as usize) {
                version = element.previous;
                steps += 1;
                if element.writer == NONE || !seen_writers.insert(element.writer) {
                    continue;
                }

                // Going through the shorter of the two transactions keeps the work at O(n^1.5).
                let writes = versions.of_transaction(element.writer);
                if writes.len() < found.len() {
                    for write in writes {
                        let reads = reads_by_key
                            .get(&(write.key as usize))
                            .into_iter()
                            .flatten();
                        for &read in reads.filter(|&&read| read >= must_see_from) {
                            let (_, version) = found[read];
                            self.require(write, reader, version)?;
                        }
                    }
                } else {
                    for &(key, version) in &found[must_see_from..] {
                        if let Some(write) = versions.access(element.writer, key) {
                            self.require(write, reader, version)?;
                        }
                    }
                }
            }
        }
        Ok(steps)
    }

    /// Each read sees the last completed write of its own client.
    fn see_sessions(&mut self) -> Result<(), Setback> {
        let versions = self.versions;
        let mut last = FxHashMap::default();
        for access in &versions.accesses {
            let place = (versions.history.client(access.transaction), access.key);
            if let Some(&write) = last.get(&place)
                && access.found != NONE
            {
                self.require(write, access.transaction, access.found)?;
            }
            if access.made != NONE && versions.history.fate(access.transaction).happened() {
                last.insert(place, access);
            }
        }
        Ok(())
    }

    /// Requires that no read misses a write that causally precedes it, which means that a path in
    /// `causes` leads from the writer to the reader. It is enough to require the last such write of
    /// each session. Taking one session at a time needs no vector clocks, which thousands of
    /// crashed clients would make huge.
    fn see_causes(&mut self, causes: &Graph, meter: &mut Meter<'_>) -> Result<(), Setback> {
        let versions = self.versions;
        let history = self.versions.history;
        let sorted = topological(causes, &[]).ok_or(Setback::Broken(Vec::new()))?;

        // The writes, by session and key.
        let mut writes = vec![FxHashMap::<u32, Vec<&Access>>::default(); history.sessions()];
        for write in &versions.accesses {
            if write.made == NONE {
                continue;
            }
            let session = history.spans()[write.transaction as usize].session;
            writes[session as usize]
                .entry(write.key)
                .or_default()
                .push(write);
        }

        // For each node its horizon: the current session's transactions with lower numbers causally
        // precede the node.
        let mut horizons = vec![0; sorted.len()];
        for (session, writes) in (0..).zip(&writes).filter(|(_, writes)| !writes.is_empty()) {
            meter.spend(sorted.len());
            meter.check()?;
            if !meter.has_room(self.graph.edges.len() * size_of::<Edge>()) {
                return Err(Reason::Bytes.into());
            }

            for &node in &sorted {
                let mut horizon = 0;
                for (_, cause) in causes.around(node, TO) {
                    let through_cause = match history.spans().get(cause as usize) {
                        Some(span) if span.session == session => cause + 1,
                        _ => horizons[cause as usize],
                    };
                    horizon = horizon.max(through_cause);
                }
                horizons[node as usize] = horizon;
            }

            // The last write below a reader's horizon needs no edge if it is already a cause of the
            // version that was read.
            for read in &versions.accesses {
                if read.found == NONE {
                    continue;
                }
                let horizon = |node: u32| horizons.get(node as usize).copied().unwrap_or(0);
                let writes = writes.get(&read.key).map_or(&[][..], Vec::as_slice);
                let preceding =
                    writes.partition_point(|write| write.transaction < horizon(read.transaction));
                let writer_horizon = horizon(history.writer(read.found));
                if let Some(write) = writes[..preceding].last()
                    && write.transaction >= writer_horizon
                {
                    self.require(write, read.transaction, read.found)?;
                }
            }
        }
        Ok(())
    }
}

//! Orders the writes whose place no answer shows. The problem is NP-complete; the search is exact.
//!
//! Each such write begins a chain of versions. Of two chains of a key, one must end, and be read,
//! before the other begins. The search keeps a topological order, and looks only at neighbouring
//! chains that overlap in it. If one order of them closes a cycle, the other is forced; else it
//! guesses. If both do, it takes back the latest guess behind those cycles and nothing unrelated
//! (Ginsberg's dynamic backtracking), so that trouble in one second of a history stays there.

mod grounds;
mod order;

use rustc_hash::FxHashMap;
use testimony_core::Rule;
use testimony_core::compact::transactions::NONE;

use super::graph::Graph;
use super::meter::{Meter, Setback, number};
use super::versions::Versions;
use crate::sorting::Sorting;
use crate::spec::verdict::{Algorithm, Reason};
use grounds::Grounds;
use order::RankedGraph;

#[derive(Clone, Copy)]
struct Chain {
    key: u32,
    /// The transaction that wrote the chain's first version.
    writer: u32,
    /// The chain's last version.
    last: u32,
}

/// The choice that one chain of versions comes before another.
struct ChainOrder {
    chains: [Chain; 2],
    ground: u32,
    /// The edges that the choice added to the graph; empty once it is taken back.
    edges: Vec<u32>,
    /// The choices to undo if this guess is retracted, including itself.
    dependents: Vec<u32>,
}

struct VersionSearch<'a, 'b> {
    versions: &'a Versions<'a>,
    /// Consistent view allows cycles of several anti-dependencies, so its graph has none of them.
    has_anti_edges: bool,
    order: RankedGraph<'a>,
    choices: Vec<ChainOrder>,
    /// The justification of each ordering in force, keyed by the last versions of its two chains.
    standing: FxHashMap<[u32; 2], u32>,
    grounds: Grounds,
    meter: &'a mut Meter<'b>,
}

/// An order of the graph's nodes that keeps the rule, starting from one that keeps its edges.
pub(super) fn order(
    versions: &Versions<'_>,
    rule: Rule,
    graph: &mut Graph,
    sorted: &[u32],
    meter: &mut Meter<'_>,
) -> Result<Vec<u32>, Setback> {
    let chains = versions.unordered_writes().map(|access| Chain {
        key: access.key,
        writer: access.transaction,
        last: versions.last_of_chain(access.written_version),
    });
    let mut chains: Vec<Chain> = chains.collect();
    let mut search = VersionSearch {
        versions,
        has_anti_edges: rule != Rule::ConsistentView,
        order: RankedGraph::new(graph, sorted),
        choices: Vec::new(),
        standing: FxHashMap::default(),
        grounds: Grounds::default(),
        meter,
    };
    // Most violations need no guess, and their proof is shorter without.
    for may_guess in [false, true] {
        while search.sweep(&mut chains, may_guess)? {}
    }
    Ok(search.order.nodes)
}

impl VersionSearch<'_, '_> {
    /// Orders all neighbouring chains that overlap, and returns whether anything changed.
    fn sweep(&mut self, chains: &mut [Chain], may_guess: bool) -> Result<bool, Setback> {
        let known = self.choices.len();
        chains.order_by(|chain| {
            u64::from(chain.key) << 32 | u64::from(self.order.rank(chain.writer))
        });
        if !self.has_anti_edges {
            self.forbid_single_anti_dependencies(chains)?;
        }
        for pair in chains.windows(2).filter(|pair| pair[0].key == pair[1].key) {
            self.spend()?;
            let mut pair = [pair[0], pair[1]];
            if self.order.rank(pair[0].writer) > self.order.rank(pair[1].writer) {
                pair.reverse();
            }
            self.order_pair(pair, may_guess)?;
        }
        Ok(self.choices.len() > known)
    }

    fn spend(&mut self) -> Result<(), Reason> {
        self.meter
            .spend(1 + std::mem::take(&mut self.order.walk.steps));
        self.meter.check()?;
        if !self.meter.has_room(self.grounds.bytes) {
            return Err(Reason::Bytes);
        }
        Ok(())
    }

    /// No transaction may lead to a reader of a version that certainly came before its own.
    fn forbid_single_anti_dependencies(&mut self, chains: &[Chain]) -> Result<(), Setback> {
        let versions = self.versions;
        let placed = versions
            .accesses
            .iter()
            .filter(|access| access.replaced != NONE);
        let first = chains.chunk_by(|a, b| a.key == b.key).map(|of_key| {
            let initial = versions.history.keys()[of_key[0].key as usize].initial;
            (versions.last_of_chain(initial), of_key[0].writer)
        });
        for (version, writer) in placed
            .map(|access| (access.replaced, access.transaction))
            .chain(first)
        {
            self.spend()?;
            if let Some(ground) = self.obstacle(version, writer) {
                self.backtrack(ground)?;
            }
        }
        Ok(())
    }

    /// Orders two chains of a key: as the graph forces, or else by a guess. Backtracks if both
    /// orders close a cycle.
    fn order_pair(&mut self, [a, b]: [Chain; 2], may_guess: bool) -> Result<(), Setback> {
        if self.has_anti_edges && self.is_in_order([a, b]) {
            return Ok(());
        }
        let chosen = self.standing.get(&[a.last, b.last]).copied();
        let against = self.obstacle(a.last, b.writer);
        match (against, chosen.or_else(|| self.obstacle(b.last, a.writer))) {
            (Some(one), Some(other)) => {
                let both = self.grounds.derive(Vec::new(), vec![one, other]);
                self.backtrack(both)?;
            }
            (Some(ground), None) => self.choose([b, a], ground),
            (None, Some(ground)) if chosen.is_none() => self.choose([a, b], ground),
            (None, None) if may_guess => {
                let ground = self.grounds.guess(number(self.choices.len()));
                self.choose([a, b], ground);
            }
            (None, _) => {}
        }
        Ok(())
    }

    /// Whether the present order already has one chain before another.
    fn is_in_order(&self, chains: [Chain; 2]) -> bool {
        // `all` would be compiled in another codegen unit, which slows the search by a tenth.
        for [from, to] in self.edges(chains) {
            if self.order.rank(from) >= self.order.rank(to) {
                return false;
            }
        }
        true
    }

    /// The edges that put one chain before another.
    fn edges(&self, [a, b]: [Chain; 2]) -> impl Iterator<Item = [u32; 2]> {
        let graph = &*self.order.graph;
        let readers = self
            .versions
            .readers(a.last)
            .take_while(|_| self.has_anti_edges);
        let overwrites = [self.versions.history.writer(a.last), graph.start(b.writer)];
        readers
            .map(move |reader| [graph.start(reader), b.writer])
            .chain([overwrites])
    }

    /// Why `writer` cannot write after `version`, if it cannot: the graph has a path from it to the
    /// version's writer or to one of its readers. Returns the number of that justification.
    fn obstacle(&mut self, version: u32, writer: u32) -> Option<u32> {
        let ground = |cause: u32| self.choices.get(cause as usize).map(|choice| choice.ground);
        let is_guessed =
            |cause| ground(cause).is_some_and(|ground| !self.grounds.guesses(ground).is_empty());
        let order = &mut self.order;
        let earlier = self.versions.history.writer(version);
        let readers = self
            .versions
            .readers(version)
            .map(|reader| order.graph.start(reader));
        let readers: Vec<u32> = readers.collect();
        let goal = (earlier != NONE).then_some(earlier);
        let path = order.path(order.graph.start(writer), goal.as_slice(), &is_guessed);
        let path = path.or_else(|| order.path(writer, &readers, &is_guessed))?;
        let premises = path
            .iter()
            .filter_map(|&edge| ground(order.graph.edges[edge as usize].cause));
        Some(
            self.grounds
                .derive(order.graph.transactions_along(&path), premises.collect()),
        )
    }

    fn choose(&mut self, chains: [Chain; 2], ground: u32) {
        let choice = number(self.choices.len());
        if choice == 0 {
            self.meter.note(Algorithm::VersionSearch);
        }
        let edges: Vec<[u32; 2]> = self.edges(chains).collect();
        let edges = edges
            .into_iter()
            .map(|ends| self.order.add(ends, choice))
            .collect();
        self.choices.push(ChainOrder {
            chains,
            ground,
            edges,
            dependents: Vec::new(),
        });
        self.standing.insert(chains.map(|chain| chain.last), ground);
        for &guess in self.grounds.guesses(ground) {
            self.choices[guess as usize].dependents.push(choice);
        }
    }

    /// Reverses the latest guess behind a contradiction. Without one, the level is broken.
    fn backtrack(&mut self, mut ground: u32) -> Result<(), Setback> {
        while let Some(guess) = self.grounds.blame(ground) {
            for dependent in std::mem::take(&mut self.choices[guess as usize].dependents) {
                let choice = &mut self.choices[dependent as usize];
                for edge in std::mem::take(&mut choice.edges) {
                    self.order.graph.remove(edge);
                    self.standing.remove(&choice.chains.map(|chain| chain.last));
                }
            }
            let [a, b] = self.choices[guess as usize].chains;
            let Some(other) = self.obstacle(b.last, a.writer) else {
                self.choose([b, a], ground);
                return Ok(());
            };
            ground = self.grounds.derive(Vec::new(), vec![ground, other]);
        }
        Err(Setback::Broken(vec![
            self.grounds.take_transactions(ground),
        ]))
    }
}

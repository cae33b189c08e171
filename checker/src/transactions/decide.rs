//! Decides whether a history keeps one level.

pub(super) mod attribution;
mod cycles;
mod dependencies;
pub(super) mod flaw;
mod graph;
mod likely;
pub(super) mod meter;
mod replay;
mod search;
pub(super) mod spines;
pub(super) mod versions;
mod visibility;

use std::cell::OnceCell;

use testimony_core::{Level, Precedence, Rule, Transactions};

use super::verify::{is_proof, verify};
use crate::spec::verdict::{Algorithm, Reason};
use meter::{Meter, Setback};
use versions::Versions;

/// Roughly the memory that a history takes for each of its steps, once it has been read.
const HISTORY_BYTES_OF_A_STEP: usize = 100;

/// Decides the levels of one history, and shares between them what it has recovered.
pub(super) struct LevelDecider<'a> {
    pub(super) history: &'a Transactions,
    /// The recovered versions: first counting the rows that predicates missed, then allowing
    /// phantoms.
    versions: [OnceCell<Versions<'a>>; 2],
    /// Whether the rows that predicate reads did not return have not been expanded into reads. An
    /// order can then be verified against them, but not searched for.
    defers_rows: bool,
}

/// The approximate memory needed to search for the version behind every read that found nothing.
pub(super) fn bytes_to_search(history: &Transactions) -> usize {
    graph::BYTES_OF_A_STEP * (history.absences().len() + history.deferred_rows())
}

impl<'a> LevelDecider<'a> {
    pub(super) fn new(history: &'a Transactions) -> Self {
        LevelDecider {
            history,
            versions: Default::default(),
            defers_rows: history.deferred_rows() > 0,
        }
    }

    /// The versions that the answers reveal under a rule.
    pub(super) fn versions(&self, rule: Rule) -> &Versions<'a> {
        let allows_phantoms = rule == Rule::RepeatableRead && self.history.has_predicates();
        let recover = || Versions::recover(self.history, allows_phantoms);
        self.versions[usize::from(allows_phantoms)].get_or_init(recover)
    }

    /// An order of commits that keeps the level. For snapshot isolation it has each transaction
    /// twice: its start, and then its commit.
    pub(super) fn decide(&self, level: Level, meter: &mut Meter<'_>) -> Result<Vec<u32>, Setback> {
        let order = self.decide_steps(level, meter)?;
        let is_partial = self.history.has_open_reads() || self.defers_rows;
        if !is_partial || level.rule() == Rule::ReadUncommitted {
            return Ok(order);
        }
        // The order ignored reads that found nothing for an ambiguous reason. If few transactions
        // overlap it explains them too, so try it before searching.
        if is_proof(level.rule()) && verify(self.history, level, &order, meter.budget).is_ok() {
            meter.spend(self.history.absences().len());
            return Ok(order);
        }
        meter.check()?;
        if self.defers_rows || !meter.has_room(bytes_to_search(self.history)) {
            return Err(Reason::Bytes.into());
        }
        let decide = |history: &Transactions, meter: &mut Meter<'_>| {
            LevelDecider::new(history).decide_steps(level, meter)
        };
        attribution::order(self.history, level, &order, &decide, meter)
    }

    /// Finds an order of commits that satisfies the isolation `level`, or the transactions that are
    /// suspected of violating it. Reads that found nothing, and may have seen any of several
    /// versions, are left to [`decide`](Self::decide).
    fn decide_steps(&self, level: Level, meter: &mut Meter<'_>) -> Result<Vec<u32>, Setback> {
        meter.check()?;
        meter.spend(self.history.spans().len());

        // Try a replay first, because it takes linear time and needs no graph.
        if level.rule() == Rule::Serializable && level.precedence() != Precedence::PerKey {
            meter.note(Algorithm::Replay);
            if let Some(order) = replay::replay(self.history, level.precedence()) {
                return Ok(order);
            }
        }

        let bytes_each = HISTORY_BYTES_OF_A_STEP + graph::BYTES_OF_A_STEP;
        meter.reserve(bytes_each * self.history.all_steps().len())?;
        let versions = self.versions(level.rule());
        check_single_key_anomalies(versions, level.rule())?;
        order_by_dependency_graph(versions, level, meter)
    }
}

/// Fails if the versions of a single key already show an anomaly that `rule` forbids.
fn check_single_key_anomalies(versions: &Versions<'_>, rule: Rule) -> Result<(), Setback> {
    let flaws = versions.flaws.against(rule);
    let suspects: Vec<Vec<u32>> = flaws.map(|flaw| flaw.suspects.clone()).collect();
    if suspects.is_empty() {
        Ok(())
    } else {
        Err(Setback::Broken(suspects))
    }
}

/// Sorts the committed transactions by their dependencies at `level`. Fails if those form a cycle.
fn order_by_dependency_graph(
    versions: &Versions<'_>,
    level: Level,
    meter: &mut Meter<'_>,
) -> Result<Vec<u32>, Setback> {
    let rule = level.rule();
    meter.note(Algorithm::DependencyGraph);
    let mut graph = dependencies::certain(versions, level);
    let likely_times = likely::times(versions, &graph);
    let mut order = cycles::sort(&graph, &likely_times)?;

    // Rules above read committed demand more than the certain dependencies.
    match rule {
        Rule::ReadUncommitted | Rule::ReadCommitted => {}
        Rule::MonotonicView | Rule::ReadAtomic | Rule::Causal => {
            order = visibility::order(versions, level, &mut graph, meter)?;
        }
        _ => order = search::order(versions, rule, &mut graph, &order, meter)?,
    }

    Ok(order
        .into_iter()
        .filter_map(|node| graph.transaction_of(node))
        .filter(|&transaction| versions.counts_as_committed(transaction, rule))
        .collect())
}

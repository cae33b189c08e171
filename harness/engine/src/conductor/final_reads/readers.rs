//! The nodes that have to answer a final read themselves.
//!
//! A final read that fails moves on to the next node, because in many systems only some nodes
//! answer reads. That would hide a node that fails a key for ever after a restart. So if the
//! warm-up has shown that any node answers any read, each node is asked at the end for the keys
//! whose last read it has failed, until it answers.

use std::collections::{BTreeMap, BTreeSet};

use testimony_core::{Ending, Function, Value};

use super::FinalReads;
use crate::cluster::node::NodeName;
use crate::conductor::Conductor;
use crate::conductor::processes::OpenCall;
use crate::conductor::signal::Phase;
use crate::units::nanos::Nanos;

/// The warm-up needs this many reads to show that any node answers. Fewer may all have reached the
/// owner of their key by chance.
const READS_MIN: u64 = 10;

/// The outcomes of the workload's reads before the final reads.
#[derive(Clone, Debug, Default)]
pub(in crate::conductor) struct PastReads {
    warm_up: WarmUpReads,
    /// For each key, the nodes at which its last read has failed.
    failed: BTreeMap<Value, BTreeSet<NodeName>>,
    /// The nodes at which the operation `read` has completed.
    answering: BTreeSet<NodeName>,
}

impl PastReads {
    /// Whether the node is known to answer reads. If a read of the warm-up has failed, it may have
    /// answered only while it led.
    pub(in crate::conductor) fn has_answered(&self, node: &NodeName) -> bool {
        !self.warm_up.has_failed && self.answering.contains(node)
    }
}

#[derive(Clone, Debug, Default)]
struct WarmUpReads {
    /// When the first read completed. Reads invoked earlier may fail because there is no leader
    /// yet.
    first_completed: Option<Nanos>,
    completed: u64,
    nodes: BTreeSet<NodeName>,
    has_failed: bool,
}

impl WarmUpReads {
    fn note(&mut self, open: &OpenCall, ending: &Ending, now: Nanos) {
        if matches!(ending, Ending::Ok(_)) {
            self.first_completed.get_or_insert(now);
            self.completed += 1;
            self.nodes.insert(open.node.clone());
        } else if self
            .first_completed
            .is_some_and(|first| open.invoked_at >= first)
        {
            self.has_failed = true;
        }
    }

    fn show_that_any_node_reads(&self) -> bool {
        !self.has_failed && self.completed >= READS_MIN && self.nodes.len() > 1
    }
}

impl Conductor {
    pub(in crate::conductor) fn note_read(&mut self, open: &OpenCall, ending: &Ending) {
        if self.shows_service(&open.call) {
            return;
        }
        let past = &mut self.past_reads;
        if self.phase == Phase::WarmUp {
            past.warm_up.note(open, ending, self.now);
        }
        if open.call.f == Function::Read && matches!(ending, Ending::Ok(_)) {
            past.answering.insert(open.node.clone());
        }
        let Some(key) = &open.call.key else {
            return;
        };
        if !matches!(ending, Ending::Ok(_)) {
            let nodes = past.failed.entry(key.clone()).or_default();
            nodes.insert(open.node.clone());
        } else if let Some(nodes) = past.failed.get_mut(key) {
            nodes.remove(&open.node);
        }
    }

    /// Adds final reads, so that each serving node has to answer the keys that it failed to read.
    ///
    /// A simulation gets no such reads, since its recording must depend on its plan alone. Nor does
    /// a run with a damaged or lost node, where a correct node may refuse a read.
    pub(in crate::conductor) fn insist_on_answers(&self, reads: FinalReads) -> FinalReads {
        let past = &self.past_reads;
        if !past.warm_up.show_that_any_node_reads()
            || self.real_time.is_none()
            || self.monitor.is_decided()
            || self
                .nodes
                .iter()
                .any(|node| self.monitor.is_damaged_or_lost(node))
        {
            return reads;
        }
        let mut readers = BTreeSet::from_iter(self.remaining());
        for silent in self.unserved_nodes() {
            readers.remove(&silent);
        }
        reads.insisting_on(readers, &past.failed)
    }
}

//! A read or a write under way at the node that carries it out.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Cell, QuorumMessage, Round};
use crate::machine::store::{Response, Store};
use crate::replica::Reply;
use crate::replica::node_id::NodeId;

/// A read or a write in progress.
pub(super) struct Operation {
    pub(super) ticket: u64,
    pub(super) key: String,
    pub(super) phase: Phase,
    /// The tick at which the phase began.
    pub(super) begun: u64,
    /// The nodes that have answered in the current phase.
    answered_by: BTreeSet<NodeId>,
}

/// The two phases of an operation.
pub(super) enum Phase {
    /// The node reads the cells of a majority.
    Reading {
        /// The value to write; `None` for a read.
        write: Option<Value>,
        /// The cell with the highest tag among the answers so far.
        highest: Cell,
    },
    /// The node writes `cell` to a majority, and then answers the client with `reply`.
    Writing { cell: Cell, reply: Response },
}

impl Operation {
    /// An operation that begins. The node that carries it out is the first to answer.
    pub(super) fn new(ticket: u64, key: String, phase: Phase, id: NodeId, now: u64) -> Self {
        Operation {
            ticket,
            key,
            phase,
            begun: now,
            answered_by: [id].into(),
        }
    }

    /// Begins the second phase, which writes `cell` to a majority.
    pub(super) fn begin_writing(&mut self, cell: Cell, reply: Response, id: NodeId, now: u64) {
        self.phase = Phase::Writing { cell, reply };
        self.begun = now;
        self.answered_by = [id].into();
    }

    /// How many nodes have answered in the current phase.
    pub(super) fn answers(&self) -> usize {
        self.answered_by.len()
    }

    pub(super) fn heard(&self, id: NodeId) -> bool {
        self.answered_by.contains(&id)
    }

    /// Records the cell with which a node answered in the first phase.
    pub(super) fn on_cell(&mut self, from: NodeId, cell: Cell) {
        if let Phase::Reading { highest, .. } = &mut self.phase {
            self.answered_by.insert(from);
            if highest.tag < cell.tag {
                *highest = cell;
            }
        }
    }

    /// Records a node's acknowledgement in the second phase.
    pub(super) fn on_acknowledgement(&mut self, from: NodeId) {
        if let Phase::Writing { .. } = &self.phase {
            self.answered_by.insert(from);
        }
    }

    /// The message for the nodes that have not answered.
    pub(super) fn message(&self, round: Round) -> QuorumMessage {
        let key = self.key.clone();
        match &self.phase {
            Phase::Reading { .. } => QuorumMessage::Ask { round, key },
            Phase::Writing { cell, .. } => {
                let cell = cell.clone();
                QuorumMessage::Keep { round, key, cell }
            }
        }
    }

    /// The ticket and its reply, once a majority has answered.
    pub(super) fn into_reply(self) -> (u64, Reply<Store>) {
        let reply = match self.phase {
            Phase::Reading { highest, .. } => Reply::Answer(Response::Value(highest.value)),
            Phase::Writing {
                reply: Response::Done,
                ..
            } => Reply::Applied(Response::Done),
            Phase::Writing { reply, .. } => Reply::Answer(reply),
        };
        (self.ticket, reply)
    }
}

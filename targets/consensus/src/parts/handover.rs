//! Tracks a transfer of leadership: the successor, and the reply to the request. Each protocol
//! decides when the successor has caught up, and how it is told to campaign.

use crate::machine::StateMachine;
use crate::replica::Reply;
use crate::replica::node_id::NodeId;

/// A hand-over under way, at the node that led when it was asked for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Handover {
    pub(crate) to: NodeId,
    pub(crate) ticket: u64,
    /// When the request times out.
    pub(crate) deadline: u64,
    /// Whether the successor was told to campaign.
    pub(crate) told: bool,
}

impl Handover {
    /// Begins a handover to node `to`, which has not been told to campaign yet.
    pub(crate) fn new(to: NodeId, ticket: u64, deadline: u64) -> Self {
        Handover {
            to,
            ticket,
            deadline,
            told: false,
        }
    }

    /// The reply once some node leads. If that node is not the successor, the outcome is unknown.
    pub(crate) fn concluded<M: StateMachine>(&self, leader: NodeId) -> Reply<M> {
        if leader == self.to {
            Reply::Done
        } else {
            Reply::Uncertain
        }
    }

    /// The reply when the handover times out, which depends on whether the node still leads.
    pub(crate) fn late<M: StateMachine>(&self, leads: bool) -> Reply<M> {
        if leads && !self.told {
            Reply::Refused(format!("{} has not caught up in time", self.to))
        } else {
            Reply::Uncertain
        }
    }
}

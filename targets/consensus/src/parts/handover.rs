//! Tracks a transfer of leadership: the heir, and the reply to the request. When the heir has
//! everything, and how it is told to campaign, is each protocol's own.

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
    /// Whether the heir was told to campaign.
    pub(crate) told: bool,
}

impl Handover {
    /// To a node, until the deadline. The heir was not told yet.
    pub(crate) fn new(to: NodeId, ticket: u64, deadline: u64) -> Self {
        Handover {
            to,
            ticket,
            deadline,
            told: false,
        }
    }

    /// The reply once some node leads. If that node is not the heir, the outcome is unknown.
    pub(crate) fn concluded<M: StateMachine>(&self, leader: NodeId) -> Reply<M> {
        match leader == self.to {
            true => Reply::Done,
            false => Reply::Uncertain,
        }
    }

    /// The reply when the handover times out, which depends on whether the node still leads.
    pub(crate) fn late<M: StateMachine>(&self, leads: bool) -> Reply<M> {
        match leads && !self.told {
            true => Reply::Refused(format!("{} has not caught up in time", self.to)),
            false => Reply::Uncertain,
        }
    }
}

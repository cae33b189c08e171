//! The service that answers behind the interface for clients.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use testimony_consensus::NodeId;
use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::{Reply, Request, View};

/// A node of a replicated map as the HTTP interface sees it: the runner of a
/// [`Replica`](testimony_consensus::Replica), or openraft. It stands behind a pointer, so that the
/// interface is compiled once for all of them.
pub(crate) trait Service: Send + Sync {
    /// Whether updates carry a session and a number, so that one that is sent again is executed
    /// once.
    fn has_sessions(&self) -> bool;

    /// Handles a request of a client or an operator. The HTTP interface drops the future when the
    /// request times out.
    ///
    /// # Errors
    /// If there is no reply. The error says whether the request may have had an effect.
    fn ask(&self, request: Request<Store>) -> Asked<'_>;

    /// The node's own view of its role and progress.
    fn view(&self) -> View;

    /// The current members as the node knows them. Empty in a system whose members never change.
    fn members(&self) -> BTreeSet<NodeId>;

    /// How many commands the node has applied, including all that its last reply depended on.
    /// `None` if two nodes with the same number may have different states.
    fn applied(&self) -> Option<u64>;

    /// The state as bytes, and how many commands led to it. Nodes with the same number must have
    /// the same bytes. `None` if no such number determines the state.
    fn state(&self) -> BoxFuture<'_, Option<(u64, Vec<u8>)>>;

    /// How many messages went to the peers and came from them.
    fn traffic(&self) -> Traffic;
}

/// Why a request got no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Silence {
    /// Too many requests wait already. This one was not passed on, and has no effect.
    Overloaded,
    /// The node has ended. The request was not passed on, and has no effect.
    Stopping,
    /// The node ended before it answered.
    Stopped,
    /// The node did not answer in time.
    Timeout,
}

/// Messages by peer. A tester sees from them that a link is cut.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Traffic {
    /// The number of messages sent to each peer.
    pub(crate) sent: BTreeMap<NodeId, u64>,
    /// The number of messages received from each peer.
    pub(crate) received: BTreeMap<NodeId, u64>,
}

/// The pending reply to a request.
pub(crate) type Asked<'a> = BoxFuture<'a, Result<Reply<Store>, Silence>>;

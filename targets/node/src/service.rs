//! The service that answers behind the interface for clients.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use testimony_consensus::NodeId;
use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::{Reply, Request, View};

/// A node of a replicated map as the HTTP interface sees it. Every
/// [`Replica`](testimony_consensus::Replica) that [`serve`](crate::serve) runs is one; any other
/// system can implement it too, and be served by [`serve_service`](crate::serve_service).
pub trait Service: Send + Sync + 'static {
    /// Whether updates carry a session and a number, so that one that is sent again is executed
    /// once.
    const SESSIONS: bool;

    /// Handles a request of a client or an operator. The HTTP interface drops the future when the
    /// request times out.
    ///
    /// # Errors
    /// If there is no reply. The error says whether the request may have had an effect.
    fn ask(
        &self,
        request: Request<Store>,
    ) -> impl Future<Output = Result<Reply<Store>, Silence>> + Send;

    /// The node's own view of its role and progress.
    fn view(&self) -> View;

    /// The current members as the node knows them. Empty in a system whose members never change.
    fn members(&self) -> BTreeSet<NodeId> {
        BTreeSet::new()
    }

    /// How many commands the node has applied, including all that its last reply depended on.
    /// `None` if two nodes with the same number may have different states.
    fn applied(&self) -> Option<u64> {
        None
    }

    /// The state as bytes, and how many commands led to it. Nodes with the same number must have
    /// the same bytes. `None` if no such number determines the state.
    fn state(&self) -> Option<(u64, Vec<u8>)> {
        None
    }

    /// How many messages went to the peers and came from them, if the service counts them.
    fn traffic(&self) -> Traffic {
        Traffic::default()
    }
}

/// Why a request got no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Silence {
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
pub struct Traffic {
    /// The number of messages sent to each peer.
    pub sent: BTreeMap<NodeId, u64>,
    /// The number of messages received from each peer.
    pub received: BTreeMap<NodeId, u64>,
}

/// The pending reply to a request.
pub(crate) type Asked<'a> = BoxFuture<'a, Result<Reply<Store>, Silence>>;

/// A [`Service`] behind a pointer, so that the HTTP interface is compiled once for all of them.
pub(crate) trait AnyService: Send + Sync {
    fn has_sessions(&self) -> bool;
    fn ask(&self, request: Request<Store>) -> Asked<'_>;
    fn view(&self) -> View;
    fn members(&self) -> BTreeSet<NodeId>;
    fn applied(&self) -> Option<u64>;
    fn state(&self) -> BoxFuture<'_, Option<(u64, Vec<u8>)>>;
    fn traffic(&self) -> Traffic;
}

impl<S: Service> AnyService for S {
    fn has_sessions(&self) -> bool {
        S::SESSIONS
    }

    fn ask(&self, request: Request<Store>) -> Asked<'_> {
        Box::pin(Service::ask(self, request))
    }

    fn view(&self) -> View {
        Service::view(self)
    }

    fn members(&self) -> BTreeSet<NodeId> {
        Service::members(self)
    }

    fn applied(&self) -> Option<u64> {
        Service::applied(self)
    }

    fn state(&self) -> BoxFuture<'_, Option<(u64, Vec<u8>)>> {
        Box::pin(async { Service::state(self) })
    }

    fn traffic(&self) -> Traffic {
        Service::traffic(self)
    }
}

//! What a user implements for a node that runs on tokio.

use std::error::Error;
use std::fmt::Debug;

use testimony_consensus::audit::{Guarantees, MemberChange};
use testimony_consensus::machine::StateMachine;
use testimony_consensus::replica::{Description, Disk, Reply, Request, Setup, View};
use testimony_consensus::{Digest, NodeId};

use super::host::Host;

/// A node that has started, or why it cannot start.
pub type StartResult<N> = Result<N, Box<dyn Error + Send + Sync>>;

/// One node of a replicated system, as ordinary tokio code with tasks, timers and channels.
///
/// Its [`Host`] takes the place of sockets and files. A panic in any of its tasks is a crash of the
/// node. A timer fires with the node's next input, which is at most 10 ms late.
pub trait AsyncNode: Send + Sync + Sized + 'static {
    /// The replicated state machine.
    type Machine: StateMachine<Command: Send, Query: Send, Response: Send>;
    /// A message between nodes, or the answer to one.
    type Message: Clone + Debug + Send;
    /// The durable state, which the saved records build up.
    type Disk: Disk<Record: Clone + Debug + Send> + Send;

    /// Whether a command that is sent again under its session and number is executed once.
    const SESSIONS: bool = false;

    /// What the protocol promises under this setup, and so what a test demands of it.
    fn guarantees(_setup: &Setup) -> Guarantees {
        Guarantees::default()
    }

    /// Starts the node from what the host's disk has kept. Messages and requests wait until this
    /// has returned, so it must not wait for other nodes.
    fn start(setup: Setup, host: Host<Self>) -> impl Future<Output = StartResult<Self>> + Send;

    /// Handles a message, in a task of its own. The result goes back to the sender: it ends its
    /// [`call`](Host::call), or else reaches it as a message.
    fn receive(
        &self,
        from: NodeId,
        message: Self::Message,
    ) -> impl Future<Output = Option<Self::Message>> + Send;

    /// Handles a request of a client or an operator, in a task of its own.
    fn serve(
        &self,
        request: Request<Self::Machine>,
    ) -> impl Future<Output = Reply<Self::Machine>> + Send;

    /// Handles an operator's request for a change that the node's [`Guarantees`] offer, in a task
    /// of its own.
    fn change_members(
        &self,
        _change: MemberChange,
    ) -> impl Future<Output = Reply<Self::Machine>> + Send {
        async { Reply::Refused("the node does not implement `change_members`".to_owned()) }
    }

    /// The node's role and progress. It is called while every task waits, and must not block.
    fn view(&self) -> View;

    /// A digest of the state, by which the replicas are compared. It must not block.
    fn digest(&self) -> Option<Digest> {
        None
    }

    /// With `sim.links = "ordered"`: the next message of this peer comes over a new connection, so
    /// messages before it may be lost.
    fn reconnected(&self, _peer: NodeId) {}

    /// Describes a message, independently of its receiver.
    fn describe(message: &Self::Message) -> Description {
        Description::of(message)
    }
}

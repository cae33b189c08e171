//! The trait that each real-time lab implements: it starts nodes, injects faults and heals them.

pub(crate) mod death;
pub(crate) mod error;
pub(crate) mod events;
pub(crate) mod injection;
pub(crate) mod packet_faults;
pub(crate) mod verification;

use std::collections::BTreeMap;
use std::sync::Arc;

use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, NodeName, NodeStatus, Plan, ProcessId,
    Target,
};
use tokio::sync::mpsc;

use crate::namespaces::netns::ClientThread;
use crate::os::clock::Clock;
use death::Death;
use error::LabError;
use events::EventSink;
use injection::Prepared;

/// The nodes, whatever they are, and what can be done to them.
pub(crate) trait Lab: Send + Sync {
    /// Starts every node, where nodes are started.
    fn start(&self) -> BoxFuture<'_, Result<(), LabError>>;

    /// Makes what clients need before their first call, once the nodes serve.
    fn set_up(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// The target and its nodes, in a lab that has one.
    fn target(&self) -> Option<(&dyn Target, &Cluster)> {
        None
    }

    /// Whether no node ever leads.
    fn is_leaderless(&self) -> bool;

    /// The status that a node reports, or `None` if it does not answer soon.
    fn status<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Option<NodeStatus>>;

    /// Whether the node listens, but not where the scenario says.
    fn has_wrong_port(&self, _node: &NodeName) -> bool {
        false
    }

    /// The places for clients: beside each node, if they are not all in one.
    ///
    /// # Errors
    /// If the kernel does not give them.
    fn client_threads(&self, _plan: &Plan) -> Result<BTreeMap<NodeName, ClientThread>, LabError> {
        Ok(BTreeMap::new())
    }

    /// A client for one process.
    fn client(&self, process: ProcessId, options: &ClientOptions) -> Box<dyn Client>;

    /// How this lab carries out the action of injection `id`, or why it cannot.
    fn prepare(self: Arc<Self>, id: u64, action: &Action) -> Result<Prepared, String>;

    /// The running processes of a node, in a lab that starts them.
    fn processes(&self, _node: &NodeName) -> Option<Vec<u32>> {
        None
    }

    /// Starts a node again that has ended by itself, unless it runs.
    fn restart<'a>(&'a self, _node: &'a NodeName) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { Err("this lab starts no nodes".to_owned()) })
    }

    /// From now on reports the nodes' sends and syncs, as far as this lab sees them.
    fn report_events(&self, _sink: &EventSink) {}

    /// From now on holds and reports the calls that triggers on `before` wait for.
    fn hold_calls(&self, _sink: &EventSink) {}

    /// Lets a held call of the node at this place go on.
    fn release_call(&self, _node: usize, _id: u64) {}

    /// Lets all held calls go on, and holds no more.
    fn stop_holding(&self) {}

    /// An observation that may explain why the cluster does not serve, or completes nothing.
    fn clue(&self) -> Option<&'static str> {
        None
    }

    /// Whether it will investigate the death of this node. Further faults would blur the cause.
    fn investigates(&self, _node: &NodeName) -> bool {
        false
    }

    /// Finds out why nodes did not come back from a fault, once the clients have stopped.
    fn investigate(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Ends what was started. Returns what did not go as it should.
    fn stop(&self) -> BoxFuture<'_, Vec<String>>;

    /// Puts away what was made ready for the nodes, when they have ended.
    fn put_away(&self, _keep_data: bool) {}

    /// Ends what was started at once, without the runtime.
    fn destroy(&self);
}

/// Where a place tells what happens by itself.
#[derive(Clone, Debug)]
pub(crate) struct Notes {
    /// The clock of the recording.
    pub(crate) clock: Clock,
    /// A node ended although the lab did not ask it to.
    pub(crate) deaths: mpsc::UnboundedSender<Death>,
    /// Something happened after which the run cannot go on.
    pub(crate) breaks: mpsc::UnboundedSender<LabError>,
}

//! The trait that each real-time lab implements: it starts nodes, injects faults and heals them.

pub(crate) mod call_faults;
pub(crate) mod death;
pub(crate) mod error;
pub(crate) mod events;
pub(crate) mod injection;
pub(crate) mod packet_faults;
pub(crate) mod sighting;
pub(crate) mod verification;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, Nanos, NodeName, NodeStatus, Plan,
    ProcessId, Target,
};
use tokio::sync::mpsc;

use crate::namespaces::netns::ClientThread;
use crate::os::clock::Clock;
use call_faults::CallFaults;
use death::Death;
use error::LabError;
use events::EventSink;
use injection::Prepared;
use sighting::Sighting;

/// A cluster that a run can start, query, inject faults into and stop.
pub(crate) trait Lab: Send + Sync {
    /// Starts every node. A lab whose cluster already runs does nothing.
    fn start(&self) -> BoxFuture<'_, Result<(), LabError>>;

    /// Prepares the system for the clients' first call, once the nodes serve.
    fn set_up(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// The system under test and its nodes, or `None` if the lab runs without a [`Target`].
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

    /// Starts a thread for clients in each node's network, if the plan puts clients beside nodes.
    /// Otherwise the map is empty.
    ///
    /// # Errors
    /// If the threads cannot be started.
    fn client_threads(&self, _plan: &Plan) -> Result<BTreeMap<NodeName, ClientThread>, LabError> {
        Ok(BTreeMap::new())
    }

    /// A client for one process.
    fn client(&self, process: ProcessId, options: &ClientOptions) -> Box<dyn Client>;

    /// The faults between the clients and the nodes, if the run has any.
    fn call_faults(&self) -> Option<&CallFaults> {
        None
    }

    /// How this lab carries out the action of injection `id`, or why it cannot.
    fn prepare(self: Arc<Self>, id: u64, action: &Action) -> Result<Prepared, String>;

    /// The running processes of a node, in a lab that starts them.
    fn processes(&self, _node: &NodeName) -> Option<Vec<u32>> {
        None
    }

    /// The running processes of all services.
    fn service_processes(&self) -> Vec<u32> {
        Vec::new()
    }

    /// Whether every service shows that the nodes can use it. This may never return.
    fn are_services_ready(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { true })
    }

    /// Starts a node again that has ended by itself, unless it runs.
    fn restart<'a>(&'a self, _node: &'a NodeName) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { Err("this lab starts no nodes".to_owned()) })
    }

    /// From now on reports the nodes' sends and syncs, as far as this lab sees them.
    fn report_events(&self, _sink: &EventSink) {}

    /// From now on blocks and reports each system call of a node that a `before` trigger waits for.
    fn hold_calls(&self, _sink: &EventSink) {}

    /// Releases a held system call of the node with this index.
    fn release_call(&self, _node: usize, _id: u64) {}

    /// Releases all system calls that are blocked for triggers, and blocks no further calls.
    fn stop_holding(&self) {}

    /// The error with which a link of the lab's own has failed to carry a connection, if one has.
    fn shortage(&self) -> Option<std::io::Error> {
        None
    }

    /// The system calls that the lab has refused so far, because a power loss could not follow
    /// them.
    fn refused_calls(&self) -> BTreeSet<&'static str> {
        BTreeSet::new()
    }

    /// The nodes that were seen to sync or to write a data file since the set-up.
    fn saving_nodes(&self) -> BTreeSet<NodeName> {
        BTreeSet::new()
    }

    /// When the lab last made a disk call of the node fail.
    fn last_failed_disk_call(&self, _node: &NodeName) -> Option<Nanos> {
        None
    }

    /// An observation that may explain why the cluster does not serve, or completes nothing.
    fn clue(&self) -> Option<&'static str> {
        None
    }

    /// What to check first if no node of a starting cluster answers at all.
    fn clue_to_silence(&self) -> Option<&'static str> {
        None
    }

    /// Whether the lab knows that no node has sent anything to another over its links.
    fn has_unused_links(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { false })
    }

    /// Whether the lab will investigate this node's death. Further faults would hide its cause.
    fn investigates(&self, _node: &NodeName) -> bool {
        false
    }

    /// Finds out why nodes did not come back from a fault, once the clients have stopped.
    fn investigate(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Stops the nodes. Returns a warning for each thing that went wrong.
    fn stop(&self) -> BoxFuture<'_, Vec<String>>;

    /// Releases the nodes' disks and other equipment, once the nodes have ended.
    fn release_disks(&self, _keep_data: bool) {}

    /// Kills all that the lab has started, at once and without the async runtime.
    fn destroy(&self);
}

/// The run's clock, and the channels on which a lab reports unexpected events to the run loop.
#[derive(Clone, Debug)]
pub(crate) struct RunChannels {
    /// The clock of the recording.
    pub(crate) clock: Clock,
    /// Takes each node that ended although the lab did not ask it to.
    pub(crate) deaths: mpsc::UnboundedSender<Death>,
    /// Takes the symptoms after which the lab goes on by itself.
    pub(crate) sightings: mpsc::UnboundedSender<Sighting>,
    /// Takes the errors after which the run cannot go on.
    pub(crate) fatal_errors: mpsc::UnboundedSender<LabError>,
}

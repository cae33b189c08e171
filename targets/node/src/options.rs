//! The options that a node starts with: its id, its addresses and its peers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use testimony_consensus::NodeId;
use testimony_consensus::bug::Bug;
use testimony_consensus::replica::Setup;

use crate::error::NodeError;

/// Where another node is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerAddress {
    /// The address for the protocol's messages. A proxy may stand in front of it.
    pub peer: SocketAddr,
    /// The address for clients, to which redirects point.
    pub http: SocketAddr,
}

/// Everything that a node is told at its start.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// The name of the node's protocol. Its data directory remembers it and refuses another.
    pub protocol: String,
    /// The id of this node. Its data directory remembers it and refuses another.
    pub id: NodeId,
    /// The directory that holds the node's durable state; made if it does not exist.
    pub data: PathBuf,
    /// Where messages of other nodes arrive. Bound with `SO_REUSEPORT`.
    pub peer_listen: SocketAddr,
    /// Where clients are served. Bound with `SO_REUSEPORT`.
    pub http_listen: SocketAddr,
    /// The address book: every other node that takes part or may be added later.
    pub peers: BTreeMap<NodeId, PeerAddress>,
    /// The nodes that the system begins with; without this one if it is added later. It counts only
    /// when the data directory is made.
    pub nodes: BTreeSet<NodeId>,
    /// The mode of the protocol, if it has modes and one was chosen.
    pub mode: Option<String>,
    /// The protocol's own settings, by name; those absent have their defaults.
    pub settings: BTreeMap<String, String>,
    /// Seeds the protocol's random choices, together with the node's id.
    pub seed: u64,
    /// How long a client waits at most before it is told that the outcome is unknown.
    pub request_timeout: Duration,
    /// The log is written anew when it has doubled, but not before it has grown by this many bytes.
    pub log_spare: usize,
    /// The planted bug that is turned on; `None` in any serious use.
    pub bug: Option<Bug>,
}

impl NodeOptions {
    /// A node without peers, with the default settings.
    pub fn new(
        protocol: impl Into<String>,
        id: NodeId,
        data: impl Into<PathBuf>,
        peer_listen: SocketAddr,
        http_listen: SocketAddr,
    ) -> Self {
        NodeOptions {
            protocol: protocol.into(),
            id,
            data: data.into(),
            peer_listen,
            http_listen,
            peers: BTreeMap::new(),
            nodes: BTreeSet::new(),
            mode: None,
            settings: BTreeMap::new(),
            seed: 0,
            request_timeout: Duration::from_secs(2),
            log_spare: 1024 * 1024,
            bug: None,
        }
    }

    /// The core's configuration; `nodes` are those that the system began with.
    pub fn setup(&self, nodes: BTreeSet<NodeId>) -> Setup {
        Setup {
            seed: self.seed,
            mode: self.mode.clone(),
            settings: self.settings.clone(),
            bug: self.bug,
            ..Setup::new(self.id, nodes)
        }
    }

    /// The address at which each peer receives messages.
    pub(crate) fn routes(&self) -> BTreeMap<NodeId, SocketAddr> {
        let peers = self.peers.iter();
        peers.map(|(&peer, address)| (peer, address.peer)).collect()
    }

    /// Checks that every member has an address, and that the node is not its own peer.
    pub(crate) fn check(&self) -> Result<(), NodeError> {
        let complain = |text: String| Err(NodeError::Options(text));
        let is_known = |node: &&NodeId| **node == self.id || self.peers.contains_key(node);
        if let Some(stranger) = self.nodes.iter().find(|node| !is_known(node)) {
            return complain(format!("member {stranger} has no address"));
        }
        if self.peers.contains_key(&self.id) {
            return complain(format!("{} is listed as its own peer", self.id));
        }
        Ok(())
    }
}

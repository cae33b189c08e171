//! The errors that keep a node from starting, or stop it.

use std::io;
use std::net::SocketAddr;

use testimony_consensus::NodeId;

use crate::storage::StorageError;

/// Why a node could not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// Something else holds the address, or it is not this machine's.
    #[error("cannot listen on {address} for {purpose}: choose an address that is free")]
    Listen {
        /// The address asked for.
        address: SocketAddr,
        /// The purpose of the address.
        purpose: &'static str,
        /// The operating system's error.
        source: io::Error,
    },
    /// The options contradict each other.
    #[error("{0}")]
    Options(String),
    /// The durable state could not be read or written. The node stops, because after a failed write
    /// the content of the disk is unknown.
    #[error("node {id}: {source}")]
    Storage {
        /// The node.
        id: NodeId,
        /// The underlying storage error.
        source: StorageError,
    },
    /// The protocol's core refuses its settings, or what the disk gave back.
    #[error("node {id} cannot start: {reason}")]
    Core {
        /// The node.
        id: NodeId,
        /// The reason that the core gave.
        reason: String,
    },
    /// A third-party protocol has stopped by itself, as it does when the disk fails.
    #[error("node {id} has stopped: {reason}")]
    Stopped {
        /// The node.
        id: NodeId,
        /// The reason that the third-party protocol gave for stopping.
        reason: String,
    },
    /// The thread that owns the core is gone without an error: a defect of this program.
    #[error("node {id}: the core's thread ended unexpectedly; this is a bug in the node")]
    Lost {
        /// The node.
        id: NodeId,
    },
    /// The system refused something that a server needs: a thread, a signal handler, a socket.
    #[error("{what}")]
    System {
        /// The action that the node attempted.
        what: &'static str,
        /// The operating system's error.
        source: io::Error,
    },
}

impl NodeError {
    /// A function for `map_err` that wraps an operating system's error with the failed action.
    pub(crate) fn system(what: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| NodeError::System { what, source }
    }
}

//! The entries of the log, and their indexes and terms.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::replica::node_id::NodeId;

/// The number of an election period. A term has at most one leader.
pub type Term = u64;

/// The place of an entry in the log, from 1 on; 0 is the place before the first.
pub type Index = u64;

/// One entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftEntry<C> {
    /// The entry's index in the log.
    pub index: Index,
    /// The term of the leader that made it.
    pub term: Term,
    /// The entry's content.
    pub payload: Payload<C>,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Payload<C> {
    /// These are the members, from the moment the entry is in a log. A leader begins its term with
    /// one that restates the members, so every log names them.
    Members(BTreeSet<NodeId>),
    /// Opens a session; its id is the index of the entry.
    OpenSession,
    /// Executes a command once, however often it is sent.
    Apply {
        /// The session of the client.
        session: u64,
        /// The command's number within the session.
        sequence: u64,
        /// The command to execute.
        command: C,
    },
    /// The comparison of a compare-and-set, which the planted bug `TornCas` logs apart from its
    /// write.
    Compare {
        /// The session of the client.
        session: u64,
        /// The command's number within the session.
        sequence: u64,
        /// The compare-and-set, of which this entry executes only the comparison.
        command: C,
    },
    /// The write of a compare-and-set, which the planted bug `TornCas` logs apart from its
    /// comparison.
    Set {
        /// The session of the client.
        session: u64,
        /// The command's number within the session.
        sequence: u64,
        /// The compare-and-set, of which this entry executes only the write.
        command: C,
    },
}

/// An entry's term and index. Both are 0 before the first entry.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position {
    /// The term: first, since a later term makes a log more up to date, whatever its length
    /// (Raft paper section 5.4.1).
    pub term: Term,
    /// The entry's index in the log.
    pub index: Index,
}

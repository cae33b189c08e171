//! The durable state that a Raft node starts from.

use serde::{Deserialize, Serialize};

use crate::machine::MalformedSnapshot;
use crate::raft::ConfigError;
use crate::raft::log::entry::{Index, Position, RaftEntry, Term};
use crate::raft::log::snapshot::Snapshot;
use crate::replica::node_id::NodeId;

/// The durable state that results from all saved records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Durable<C> {
    /// The node's current term.
    pub term: Term,
    /// The candidate that got this node's vote in the current term.
    pub vote: Option<NodeId>,
    /// The newest snapshot.
    pub snapshot: Option<Snapshot>,
    /// The entries after the snapshot.
    pub entries: Vec<RaftEntry<C>>,
}

impl<C> Default for Durable<C> {
    /// The state of a node that has never run.
    fn default() -> Self {
        Durable {
            term: 0,
            vote: None,
            snapshot: None,
            entries: Vec::new(),
        }
    }
}

/// Why a node cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RaftStartError {
    /// The node's settings are invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The node's saved snapshot cannot be decoded.
    #[error("the snapshot up to entry {index} cannot be used: {source}")]
    Snapshot {
        /// The snapshot's last entry.
        index: Index,
        /// Why the snapshot cannot be decoded.
        source: MalformedSnapshot,
    },
    /// Entries are missing, or out of order.
    #[error("entry {found} follows entry {after} in the log: some are missing or out of order")]
    Gap {
        /// The index of the preceding entry.
        after: Index,
        /// The index of the entry that does not follow its predecessor.
        found: Index,
    },
    /// An entry's term is below that of the entry before it, or above the node's.
    #[error("entry {index} is of term {found}, between the terms {after} and {term}: impossible")]
    Terms {
        /// The entry's index.
        index: Index,
        /// The entry's term.
        found: Term,
        /// The term of the entry before.
        after: Term,
        /// The node's term.
        term: Term,
    },
}

impl<C> Durable<C> {
    /// The last entry that the snapshot contains.
    pub(in crate::raft) fn base(&self) -> Position {
        let position = |snapshot: &Snapshot| Position {
            term: snapshot.term,
            index: snapshot.index,
        };
        self.snapshot.as_ref().map(position).unwrap_or_default()
    }

    /// Checks that the indexes of the entries are consecutive.
    pub(in crate::raft) fn check_order(&self) -> Result<(), RaftStartError> {
        let mut after = self.base().index;
        for entry in &self.entries {
            let found = entry.index;
            if found != after + 1 {
                return Err(RaftStartError::Gap { after, found });
            }
            after = found;
        }
        Ok(())
    }

    /// Checks that the terms of the entries never decrease or exceed the node's term. Planted bugs
    /// can leave such logs.
    pub(in crate::raft) fn check_terms(&self) -> Result<(), RaftStartError> {
        let mut after = self.base().term;
        let term = self.term;
        for entry in &self.entries {
            let found = entry.term;
            if found < after || found > term {
                return Err(RaftStartError::Terms {
                    index: entry.index,
                    found,
                    after,
                    term,
                });
            }
            after = found;
        }
        Ok(())
    }
}

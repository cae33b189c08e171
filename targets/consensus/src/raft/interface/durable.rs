//! The durable state that a Raft node starts from.

use serde::{Deserialize, Serialize};

use crate::machine::MalformedSnapshot;
use crate::raft::ConfigError;
use crate::raft::log::entry::{Index, Position, RaftEntry, Term};
use crate::raft::log::snapshot::Snapshot;
use crate::replica::node_id::NodeId;

/// The sum of everything that was saved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Durable<C> {
    /// The term.
    pub term: Term,
    /// The candidate that got this node's vote in that term.
    pub vote: Option<NodeId>,
    /// The newest snapshot.
    pub snapshot: Option<Snapshot>,
    /// The entries behind it.
    pub entries: Vec<RaftEntry<C>>,
}

impl<C> Default for Durable<C> {
    /// Of a node that never ran.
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
    /// Its settings cannot work.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Its snapshot cannot be read.
    #[error("the snapshot up to entry {index} cannot be used: {source}")]
    Snapshot {
        /// The snapshot's last entry.
        index: Index,
        /// Why.
        source: MalformedSnapshot,
    },
    /// Entries are missing, or out of order.
    #[error("entry {found} follows entry {after} in the log: some are missing or out of order")]
    Gap {
        /// The entry before.
        after: Index,
        /// The index found.
        found: Index,
    },
    /// An entry is of a term that the node does not know of.
    #[error("entry {index} is of term {found}, between the terms {after} and {term}: impossible")]
    Terms {
        /// The entry.
        index: Index,
        /// Its term.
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

    /// Whether entries follow each other.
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

    /// Whether terms never fall. Planted bugs leave logs behind in which they do.
    pub(in crate::raft) fn check_terms(&self) -> Result<(), RaftStartError> {
        let (mut after, term) = (self.base().term, self.term);
        for RaftEntry {
            index, term: found, ..
        } in &self.entries
        {
            let (index, found) = (*index, *found);
            if found < after || found > term {
                return Err(RaftStartError::Terms {
                    index,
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

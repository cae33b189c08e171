//! The content of one position of a log.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::replica::node_id::NodeId;

/// One step of the replicated state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Action<C> {
    /// A no-op, which fills a gap or marks the position of a read.
    Nothing,
    /// A session opens.
    OpenSession,
    /// A command, executed once per session and number.
    Apply {
        /// The client's session.
        session: u64,
        /// The command's number within the session.
        sequence: u64,
        /// The command to execute.
        command: C,
    },
    /// From the next position on these are the acceptors. Only older logs have it.
    Members(BTreeSet<NodeId>),
    /// Sets the acceptors from the next position on, unless another change has come first. A
    /// deposed leader's proposal can be chosen after a change that it did not know of, and would
    /// bring a removed node back.
    Change {
        /// How many membership changes the proposer knew of. The change applies only if that is
        /// still their number.
        after: u64,
        /// The new set of acceptors.
        members: BTreeSet<NodeId>,
    },
}

impl<C> Action<C> {
    /// Whether the acceptors may be different after this action.
    pub(super) fn may_change_members(&self) -> bool {
        matches!(self, Action::Members(_) | Action::Change { .. })
    }
}

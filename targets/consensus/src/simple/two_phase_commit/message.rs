//! The messages between the coordinator and the participants.

use serde::{Deserialize, Serialize};

use super::TwoPhaseTransaction;
use crate::replica::Description;

/// A message of two-phase commit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum TwoPhaseMessage<C> {
    /// The coordinator asks for a vote.
    Prepare {
        /// The transaction to vote on.
        transaction: TwoPhaseTransaction<C>,
        /// The number of the last committed transaction. All between it and this one were aborted.
        after: u64,
    },
    /// A participant votes yes.
    Prepared {
        /// The number of the transaction.
        number: u64,
    },
    /// The coordinator has decided.
    Outcome {
        /// The number of the transaction.
        number: u64,
        /// Whether it is committed.
        commits: bool,
    },
    /// A participant has voted and not heard of a decision.
    Inquiry {
        /// The number of the transaction.
        number: u64,
    },
}

/// The approximate size of a message's header, and of one update.
const HEADER_BYTES: usize = 16;
const UPDATE_BYTES: usize = 80;

impl<C> TwoPhaseMessage<C> {
    pub(super) fn description(&self) -> Description {
        let (kind, updates) = match self {
            TwoPhaseMessage::Prepare { transaction, .. } => ("prepare", transaction.updates.len()),
            TwoPhaseMessage::Prepared { .. } => ("prepared", 0),
            TwoPhaseMessage::Outcome { commits: true, .. } => ("commit", 0),
            TwoPhaseMessage::Outcome { .. } => ("abort", 0),
            TwoPhaseMessage::Inquiry { .. } => ("decided?", 0),
        };
        let bytes = HEADER_BYTES + updates * UPDATE_BYTES;
        Description { kind, bytes }
    }
}

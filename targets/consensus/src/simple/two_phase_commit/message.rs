//! The messages between the coordinator and the participants.

use serde::{Deserialize, Serialize};

use super::TwoPhaseTransaction;
use crate::replica::Description;

/// A message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TwoPhaseMessage<C> {
    /// The coordinator asks for a vote.
    Prepare {
        /// On this.
        transaction: TwoPhaseTransaction<C>,
        /// The last number that was committed: all between them were aborted.
        after: u64,
    },
    /// A participant votes yes.
    Prepared {
        /// For this one.
        number: u64,
    },
    /// The coordinator has decided.
    Outcome {
        /// On this one.
        number: u64,
        /// Whether it is committed.
        commits: bool,
    },
    /// A participant has voted and not heard of a decision.
    Inquiry {
        /// For this one.
        number: u64,
    },
}

/// About how many bytes the numbers take, and an update.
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

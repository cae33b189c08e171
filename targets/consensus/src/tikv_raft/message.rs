//! Wraps the crate's messages.

use protobuf::Message as _;
use raft::prelude::{Message, MessageType};
use serde::{Deserialize, Serialize};

use super::wire;
use crate::replica::Description;

/// A message of the crate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TikvMessage(#[serde(with = "wire")] pub(super) Message);

impl TikvMessage {
    pub(super) fn describe(&self) -> Description {
        let bytes = usize::try_from(self.0.compute_size()).unwrap_or(usize::MAX);
        let kind = match (self.0.get_msg_type(), self.0.reject) {
            (MessageType::MsgAppend, _) => "append",
            (MessageType::MsgAppendResponse, false) => "accepted",
            (MessageType::MsgAppendResponse, true) => "rejected",
            (MessageType::MsgHeartbeat, _) => "heartbeat",
            (MessageType::MsgHeartbeatResponse, _) => "heard",
            (MessageType::MsgRequestPreVote, _) => "pre-vote?",
            (MessageType::MsgRequestVote, _) => "vote?",
            (
                MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse,
                refuses,
            ) => {
                if refuses {
                    "refused"
                } else {
                    "granted"
                }
            }
            (MessageType::MsgSnapshot, _) => "snapshot",
            (MessageType::MsgTimeoutNow, _) => "campaign!",
            (MessageType::MsgReadIndex, _) => "read?",
            (MessageType::MsgReadIndexResp, _) => "read!",
            _ => "other",
        };
        Description { kind, bytes }
    }
}

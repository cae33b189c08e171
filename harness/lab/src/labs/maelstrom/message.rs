//! One message: a line of JSON with `src`, `dest` and `body`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use testimony_engine::json;

/// A message between nodes or clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct MaelstromMessage {
    pub(crate) src: String,
    pub(crate) dest: String,
    pub(crate) body: Map<String, Json>,
}

impl MaelstromMessage {
    /// Reads a line that a node wrote. Its body concerns only the node and its receiver:
    /// Maelstrom's network (`src/maelstrom/net.clj`, `Message`) does not ask for a `type`, and
    /// nodes may do without one among themselves.
    ///
    /// # Errors
    /// Why the line is not a message.
    pub(crate) fn parse(line: &str) -> Result<Self, String> {
        json::parse(line).map_err(|error| {
            format!("a message is JSON with `src`, `dest` and `body` on one line ({error})")
        })
    }

    /// The message as one line of JSON, without a newline.
    pub(crate) fn line(&self) -> String {
        json::text(self)
    }

    /// The `type` of the message's body.
    pub(crate) fn kind(&self) -> &str {
        self.body.get("type").and_then(Json::as_str).unwrap_or("")
    }

    /// The `msg_id`, which a reply repeats as `in_reply_to`.
    pub(crate) fn number(&self) -> Option<&Json> {
        self.body.get("msg_id")
    }

    /// The `msg_id` of the request that this message answers.
    pub(crate) fn in_reply_to(&self) -> Option<u64> {
        self.body.get("in_reply_to").and_then(Json::as_u64)
    }

    /// Builds the reply to this message, with the given body.
    pub(crate) fn reply(&self, mut body: Map<String, Json>) -> MaelstromMessage {
        if let Some(number) = self.number() {
            body.insert("in_reply_to".to_owned(), number.clone());
        }
        MaelstromMessage {
            src: self.dest.clone(),
            dest: self.src.clone(),
            body,
        }
    }
}

/// The body of a message.
///
/// # Panics
/// If the JSON is no object, which is a mistake in this program.
pub(crate) fn body(json: Json) -> Map<String, Json> {
    match json {
        Json::Object(body) => body,
        other => panic!("the body of a message is an object, not {other}"),
    }
}

//! `[system.replica]`: how to read what one node holds, without its asking the others.

use serde::{Deserialize, Deserializer, Serialize};

use super::answers::Place;
use super::api::{Operation, checked};
use super::start::{optional_pointer, path};

/// How to read a node's own replica. Naming it promises that replicas do not diverge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplicaLookup {
    /// Whether the replica is read through the client program's `digest` operation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub client: bool,
    /// Whether every replica catches up without further calls.
    #[serde(default = "yes")]
    pub converges: bool,
    /// The request for a digest of the whole state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<DigestLookup>,
    /// The request for the node's own value of one key.
    #[serde(default, deserialize_with = "read")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read: Option<Operation>,
}

/// The request for a digest of a node's whole state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DigestLookup {
    /// The path of the GET request.
    #[serde(deserialize_with = "path")]
    pub path: String,
    /// Where the answer holds the digest.
    #[serde(default = "body")]
    pub value: Place,
    /// A JSON pointer to the applied log position that the digest belongs to.
    #[serde(default, deserialize_with = "optional_pointer")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied: Option<String>,
}

impl ReplicaLookup {
    /// Why this table would compare nothing, or could be read in two ways.
    pub(super) fn problem(&self, has_client_program: bool) -> Option<&'static str> {
        let ways = [self.client, self.digest.is_some(), self.read.is_some()];
        let has_positions =
            self.client || self.digest.iter().any(|digest| digest.applied.is_some());
        if ways.iter().filter(|way| **way).count() != 1 {
            Some("[system.replica] needs exactly one of `digest`, `read` and `client = true`")
        } else if self.client && !has_client_program {
            Some("`client = true` in [system.replica] needs [system.client]")
        } else if !self.converges && !has_positions {
            Some("with `converges = false`, replicas can be compared only by `digest.applied`")
        } else {
            None
        }
    }
}

fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Operation>, D::Error> {
    checked(from, "read").map(Some)
}

fn yes() -> bool {
    true
}

fn body() -> Place {
    Place::Body
}

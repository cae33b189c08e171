//! `[system.http]`: the requests of all workloads, by the name of their operation.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{DeserializeSeed, Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::api::{Operation, checked};

/// The operations that a scenario can describe and a client program can offer.
pub const OPERATIONS: &[&str] = &[
    "read",
    "write",
    "cas",
    "create",
    "contains",
    "remove",
    "append",
    "add",
    "read_at",
    "enqueue",
    "dequeue",
    "acquire",
    "release",
    "txn",
    "renew",
    "generate",
    "echo",
    "send",
    "poll",
    "commit-offset",
    "committed-offset",
    "batch",
    "watch",
];

/// The requests that a scenario describes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Requests(BTreeMap<&'static str, Operation>);

impl Requests {
    /// The request of one of the [`OPERATIONS`].
    pub fn get(&self, name: &str) -> Option<&Operation> {
        self.0.get(name)
    }

    /// All requests, with the names of their operations.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &Operation)> {
        self.0.iter().map(|(name, request)| (*name, request))
    }

    /// Whether the scenario describes no request.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// An operation's name as a key of `[system.http]`. It is also the seed that deserializes the
/// operation, so that each error points at its own line.
struct Name(&'static str);

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let word = String::deserialize(from)?;
        let known = OPERATIONS.iter().copied().find(|name| *name == word);
        known
            .map(Name)
            .ok_or_else(|| D::Error::unknown_field(&word, OPERATIONS))
    }
}

impl<'de> DeserializeSeed<'de> for Name {
    type Value = Operation;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Operation, D::Error> {
        checked(from, self.0)
    }
}

impl<'de> Deserialize<'de> for Requests {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Table)
    }
}

struct Table;

impl<'de> Visitor<'de> for Table {
    type Value = Requests;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table for each operation, such as [system.http.read]")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Requests, A::Error> {
        let mut requests = BTreeMap::new();
        while let Some(name) = map.next_key::<Name>()? {
            requests.insert(name.0, map.next_value_seed(name)?);
        }
        Ok(Requests(requests))
    }
}

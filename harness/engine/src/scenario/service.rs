//! `[system.services.NAME]`: a server beside the nodes, such as their object store.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::start::command;
use super::template::{Template, Vocabulary};

/// The placeholders of the commands of a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InService {}

impl Vocabulary for InService {
    const HAS_VARIABLES: bool = true;
    const PLACE: &'static str = "a service";
    const WORDS: &'static [&'static str] = &["ip", "port", "extra-port", "data", "absolute-data"];
}

/// A server that the nodes depend on. It starts before them, no client calls it, and no fault of
/// nodes hits it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServiceDescription {
    /// The service's program and its arguments.
    #[serde(deserialize_with = "command")]
    pub(crate) command: Vec<Template<InService>>,
    /// A shell command that runs before the program starts.
    pub(crate) prepare: Option<Template<InService>>,
    /// A shell command that is repeated until it succeeds, once the service accepts connections.
    pub(crate) ready: Option<Template<InService>>,
    /// Whether the program refuses to run as root.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unprivileged: bool,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) env: BTreeMap<String, Template<InService>>,
}

/// A placeholder such as `{service.store.port}`, by which a node finds a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceWord<'a> {
    /// The name of the service.
    pub service: &'a str,
    /// Whether the placeholder stands for the service's port, and not for its IP address.
    pub is_port: bool,
}

impl<'a> ServiceWord<'a> {
    pub(super) const PREFIX: &'static str = "service.";

    /// Reads the word between the braces.
    pub fn parse(word: &'a str) -> Option<Self> {
        let (service, part) = word.strip_prefix(Self::PREFIX)?.rsplit_once('.')?;
        let is_port = part == "port";
        (is_port || part == "ip").then_some(ServiceWord { service, is_port })
    }
}

//! `[system.faults.NAME]`: the commands or HTTP requests that inject, verify and heal a fault.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::scenario::external::{Aim, UserFault};
use crate::scenario::template::{InCommand, Template, Vocabulary};

/// The placeholders of a step of a declared fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InFault {}

impl Vocabulary for InFault {
    const HAS_VARIABLES: bool = true;
    const PLACE: &'static str = "a fault";
    const WORDS: &'static [&'static str] = &[
        "node",
        "id",
        "url",
        "host",
        "ip",
        "port",
        "peer-port",
        "extra-port",
        "extra-port-2",
        "extra-port-3",
        "data",
        "pid",
        "service",
        "leader-node",
        "leader-id",
        "leader-url",
        "leader-ip",
        "leader-port",
        "leader-service",
    ];
}

/// A fault of one node that a scenario declares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredFault {
    /// The built-in fault that this declared fault implements, if any.
    #[serde(rename = "as")]
    pub built_in: Option<BuiltIn>,
    #[serde(default)]
    pub(crate) node: Aim,
    /// Whether the fault may end its node, which the lab then restarts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exits: bool,
    /// A text that the node logs just before the exit that this fault causes. Any other exit is a
    /// crash.
    pub(crate) exit_log: Option<String>,
    /// Applies the fault.
    pub inject: FaultStep,
    /// Succeeds once the fault has taken effect.
    pub verify: Option<FaultStep>,
    /// Undoes the fault. One without a heal is over as soon as it has taken effect.
    pub heal: Option<FaultStep>,
    /// Succeeds once the fault is undone. Without it, `verify` has to fail.
    pub verify_heal: Option<FaultStep>,
}

/// The built-in faults that a scenario can supply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BuiltIn {
    /// The fault's node is to take over from the leader.
    TransferLeader,
    /// The fault's node is to take a snapshot.
    SnapshotNow,
}

/// One step of a declared fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum FaultStep {
    /// A script for `sh -c`, which succeeds with exit code 0.
    Command(Template<InFault>),
    /// A request to a node's port for clients.
    Request(FaultRequest),
}

/// An HTTP request of a declared fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultRequest {
    /// The HTTP method, GET by default.
    pub method: Option<String>,
    /// The path and the query.
    pub path: Template<InFault>,
    /// The body, which is sent as JSON if it looks like JSON.
    pub body: Option<Template<InFault>>,
    /// Whether the request goes to the leader, and not to the fault's node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub to_leader: bool,
    /// The status of a success. By default any from 200 to 299 is.
    pub ok: Option<u16>,
    /// A text that the body of a success contains.
    pub contains: Option<Template<InFault>>,
}

impl DeclaredFault {
    /// The fault's steps with their keys.
    pub fn steps(&self) -> impl Iterator<Item = (&'static str, &FaultStep)> {
        let others = [
            ("verify", &self.verify),
            ("heal", &self.heal),
            ("verify_heal", &self.verify_heal),
        ];
        let others = others
            .into_iter()
            .filter_map(|(key, step)| Some((key, step.as_ref()?)));
        [("inject", &self.inject)].into_iter().chain(others)
    }

    pub(crate) fn requests(&self) -> impl Iterator<Item = &FaultRequest> {
        self.steps().filter_map(|(_, step)| match step {
            FaultStep::Request(request) => Some(request),
            FaultStep::Command(_) => None,
        })
    }

    /// Validates a `[system.faults.NAME]` table, and returns the message for its first mistake.
    pub(crate) fn problem(&self) -> Option<&'static str> {
        let injects_at_leader =
            matches!(&self.inject, FaultStep::Request(request) if request.to_leader);

        let problem = if self.built_in.is_some() && (self.heal.is_some() || self.node != Aim::Any) {
            "a fault with `as` is over at once, and the nemesis chooses its node: remove `heal` \
             and `node`"
        } else if self.heal.is_some() && self.verify.is_none() && !self.exits {
            "add `verify`, which succeeds while the fault is in effect, or `exits = true`"
        } else if self.heal.is_none() && self.verify_heal.is_some() {
            "`verify_heal` needs `heal`"
        } else if self.exit_log.is_some() && !self.exits {
            "`exit_log` needs `exits = true`"
        } else if self.exits && injects_at_leader {
            r#"`exits` is about the fault's node: write `node = "leader"` in place of `to_leader`"#
        } else if !self.requests().all(FaultRequest::has_absolute_path) {
            "a `path` begins with a slash"
        } else if !self.requests().all(FaultRequest::has_valid_method) {
            "a `method` is a word in capitals, such as POST"
        } else {
            return None;
        };
        Some(problem)
    }
}

impl FaultRequest {
    fn has_absolute_path(&self) -> bool {
        self.path.source().starts_with('/')
    }

    /// Whether the HTTP method is left out, or is a word in capitals.
    fn has_valid_method(&self) -> bool {
        let Some(method) = &self.method else {
            return true;
        };
        !method.is_empty() && method.bytes().all(|byte| byte.is_ascii_uppercase())
    }
}

/// A table of `[external.faults]` is a declared fault with commands alone.
impl From<&UserFault> for DeclaredFault {
    fn from(fault: &UserFault) -> Self {
        let step = |command: &Template<InCommand>| FaultStep::Command(command.widened());
        DeclaredFault {
            built_in: None,
            node: fault.node,
            exits: false,
            exit_log: None,
            inject: step(&fault.inject),
            verify: Some(step(&fault.verify)),
            heal: Some(step(&fault.heal)),
            verify_heal: fault.verify_heal.as_ref().map(step),
        }
    }
}

impl FaultStep {
    /// The placeholders in it.
    pub fn words(&self) -> Vec<&'static str> {
        match self {
            FaultStep::Command(command) => command.words().collect(),
            FaultStep::Request(request) => {
                let texts = request
                    .body
                    .iter()
                    .chain(&request.contains)
                    .chain([&request.path]);
                texts
                    .flat_map(Template::words)
                    .chain(request.to_leader.then_some("leader-node"))
                    .collect()
            }
        }
    }
}

impl fmt::Display for FaultStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultStep::Command(command) => command.fmt(f),
            FaultStep::Request(request) => {
                write!(
                    f,
                    "{} {}",
                    request.method.as_deref().unwrap_or("GET"),
                    request.path
                )?;
                request
                    .body
                    .iter()
                    .try_for_each(|body| write!(f, " {body}"))?;
                request
                    .contains
                    .iter()
                    .try_for_each(|text| write!(f, ", which answers {text}"))
            }
        }
    }
}

/// Reads a command or a request. A derived implementation would not say why a value is neither.
impl<'de> Deserialize<'de> for FaultStep {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(CommandOrRequest)
    }
}

struct CommandOrRequest;

impl<'de> Visitor<'de> for CommandOrRequest {
    type Value = FaultStep;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a shell command, or a request such as { method = "POST", path = "/a" }"#)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<FaultStep, E> {
        if text.trim().is_empty() {
            Err(E::custom("the command is empty"))
        } else {
            Template::parse(text)
                .map(FaultStep::Command)
                .map_err(E::custom)
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<FaultStep, A::Error> {
        FaultRequest::deserialize(MapAccessDeserializer::new(map)).map(FaultStep::Request)
    }
}

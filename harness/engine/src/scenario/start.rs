//! How a node is started, shows that it serves, and shows whether it leads.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};

use super::answers::pointer;
use super::template::{InStatus, Vocabulary};
use super::{InPeer, InStart, Template};

/// How a node is started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Start {
    /// The program and its arguments.
    #[serde(deserialize_with = "command")]
    pub command: Vec<Template<InStart>>,
    /// The node's environment variables.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, Template<InStart>>,
    /// The files that are written before the node's first start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<File>,
    /// How each node is written in `{peers}` and `{members}`.
    #[serde(default)]
    pub peer: PeerFormat,
}

/// A file of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct File {
    /// The file's path.
    pub path: Template<InStart>,
    /// The file's content.
    pub text: Template<InStart>,
}

/// The format of the lists `{peers}` and `{members}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PeerFormat {
    /// The template for one node's entry.
    pub each: Template<InPeer>,
    /// The text between two entries.
    pub separator: String,
}

/// How a node shows that it serves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Ready {
    /// The path of the GET request.
    #[serde(deserialize_with = "path")]
    pub path: String,
    /// The HTTP status with which a ready node answers.
    #[serde(default = "usual_status")]
    pub status: u16,
}

/// How a node shows whether it leads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeaderLookup {
    /// The path of the GET request.
    #[serde(deserialize_with = "path")]
    pub path: String,
    /// A JSON pointer to the node's role in the answer.
    #[serde(deserialize_with = "pointer::<InStatus, _>")]
    pub role: String,
    /// The value at the pointer `role` if the node leads.
    pub leads: serde_json::Value,
    /// A JSON pointer to the node's term, view or epoch, if it reports one. Of several nodes that
    /// claim to lead, the one with the highest is the leader.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "optional_pointer"
    )]
    pub term: Option<String>,
}

impl Default for PeerFormat {
    fn default() -> Self {
        PeerFormat {
            each: Template::parse("{node}={ip}:{port}").expect("words of the vocabulary"),
            separator: ",".to_owned(),
        }
    }
}

impl Start {
    pub(super) fn templates(&self) -> impl Iterator<Item = &Template<InStart>> {
        let files = self.files.iter().map(|file| &file.text);
        self.command.iter().chain(self.env.values()).chain(files)
    }
}

pub(super) fn command<'de, D: Deserializer<'de>, V: Vocabulary>(
    from: D,
) -> Result<Vec<Template<V>>, D::Error> {
    let command = Vec::deserialize(from)?;
    if command.is_empty() {
        let problem =
            "a command is a program and its arguments, such as [\"./server\", \"{port}\"]";
        return Err(serde::de::Error::custom(problem));
    }
    Ok(command)
}

pub(super) fn path<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let path = String::deserialize(from)?;
    let problem = if path.contains(['{', '}']) {
        format!("{path:?} takes no placeholders: remove the braces")
    } else if path.starts_with('/') {
        return Ok(path);
    } else {
        format!("a path begins with a slash: write \"/{path}\"")
    };
    Err(serde::de::Error::custom(problem))
}

pub(super) fn optional_pointer<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<String>, D::Error> {
    pointer::<InStatus, D>(from).map(Some)
}

fn usual_status() -> u16 {
    200
}

//! A cluster that already runs: where it is, and the user's commands that break and mend it.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Deserializer, Serialize};

use super::secrets::{Secrets, percent_encoded};
use super::{InCommand, Template};
use crate::cluster::node::NodeName;

/// A cluster that already runs. Nothing of it is started, stopped or killed but by the user's own
/// commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct External {
    /// Where clients reach each node; the nodes are called `n1`, `n2`, ...
    #[serde(deserialize_with = "nodes")]
    pub nodes: BTreeMap<NodeName, Endpoint>,
    /// The user-defined faults, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub faults: BTreeMap<String, UserFault>,
}

/// Where a node is reached, such as `http://10.0.0.1:8080`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Endpoint {
    url: String,
}

/// The user's commands for a fault of one node. Each is given to `sh -c`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UserFault {
    /// The command that injects the fault. If it fails, the fault does not count.
    pub inject: Template<InCommand>,
    /// The command that heals the fault.
    pub heal: Template<InCommand>,
    /// The command that succeeds exactly while the fault is in effect. A fault counts only after it
    /// has succeeded.
    pub verify: Template<InCommand>,
    /// The command that succeeds once the fault is healed. Without it, `verify` has to fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify_heal: Option<Template<InCommand>>,
    /// Which node gets the fault: the leader, a follower or any.
    #[serde(default)]
    pub node: Aim,
}

/// Which node a fault of the user's is done to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Aim {
    /// The leader, or another one: the plan's seed decides.
    #[default]
    Any,
    /// The leader.
    Leader,
    /// A node that does not lead.
    Follower,
}

impl Endpoint {
    /// The node's URL, without a trailing slash.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The machine, by name or address.
    pub fn host(&self) -> &str {
        let authority = self.authority();
        authority
            .rsplit_once(':')
            .map_or(authority, |(host, _)| host)
    }

    /// `http`, `https`, or `tcp` for a node that only a client program calls.
    pub fn scheme(&self) -> &str {
        self.url.split_once("://").map_or("", |(scheme, _)| scheme)
    }

    /// The port; that of the scheme if none is told.
    pub fn port(&self) -> u16 {
        let port = self.authority().rsplit_once(':').map(|(_, port)| port);
        let usual = if self.scheme() == "https" { 443 } else { 80 };
        port.and_then(|port| port.parse().ok()).unwrap_or(usual)
    }

    /// The address with the values of the secrets that its credentials name.
    pub fn url_with(&self, secrets: &Secrets) -> String {
        let expanded = secrets.expand(&self.url, percent_encoded);
        expanded.unwrap_or_else(|_| self.url.clone())
    }

    /// The password, if the address spells it out. A user without a password is a token.
    pub(crate) fn literal_password(&self) -> Option<String> {
        let password = &self.url[self.password()?];
        (!password.contains("${")).then(|| percent_decoded(password))
    }

    /// Puts `${name}` in place of the password.
    pub(crate) fn name_password(&mut self, name: &str) {
        if let Some(password) = self.password() {
            self.url.replace_range(password, &format!("${{{name}}}"));
        }
    }

    fn password(&self) -> Option<Range<usize>> {
        let (credentials, _) = self.credentials_and_authority();
        let start = self.scheme().len() + "://".len();
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        match password.len() {
            0 if user.is_empty() => None,
            0 => Some(start..start + user.len()),
            _ => Some(start + user.len() + 1..start + credentials.len()),
        }
    }

    /// The host and the port.
    fn authority(&self) -> &str {
        let (_, authority) = self.credentials_and_authority();
        authority
    }

    /// RFC 3986, 3.2: `user:password@` may stand before the host.
    fn credentials_and_authority(&self) -> (&str, &str) {
        let rest = self.url.split_once("://").map_or("", |(_, rest)| rest);
        let authority = rest.split('/').next().unwrap_or(rest);
        authority.rsplit_once('@').unwrap_or(("", authority))
    }

    fn parse(text: &str) -> Result<Self, String> {
        let url = text.trim_end_matches('/').to_owned();
        let endpoint = Endpoint { url };
        let port = endpoint.authority().rsplit_once(':').map(|(_, port)| port);
        let wrong_port = port.is_some_and(|port| port.parse::<u16>().is_err());
        let is_known = matches!(
            (endpoint.scheme(), port),
            ("http" | "https", _) | ("tcp", Some(_))
        );
        if !is_known || endpoint.host().is_empty() || wrong_port {
            return Err(if text.contains('@') {
                "this is not a node address: write it as \
                         \"http://user:${PASSWORD}@host:port\", or with https"
                    .to_owned()
            } else {
                format!(
                    "`{text}` is not a node address: write it as \"http://host:port\", or with \
                     https or tcp"
                )
            });
        }
        if endpoint.authority().contains("${") {
            return Err("only the user and the password of an address take `${NAME}`".to_owned());
        }
        Ok(endpoint)
    }
}

fn percent_decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        match part
            .get(..2)
            .and_then(|hex| u8::from_str_radix(hex, 16).ok())
        {
            Some(byte) => bytes.extend([byte].into_iter().chain(part.bytes().skip(2))),
            None => bytes.extend(format!("%{part}").bytes()),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}

impl<'de> Deserialize<'de> for Endpoint {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        Endpoint::parse(&text).map_err(serde::de::Error::custom)
    }
}

/// Reads `[external.nodes]`, whose names have to be `n1`, `n2` and so on, as in every plan.
fn nodes<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<NodeName, Endpoint>, D::Error> {
    let nodes: BTreeMap<NodeName, Endpoint> = BTreeMap::deserialize(from)?;
    let mut expected = (1u32..).map(NodeName::numbered).take(nodes.len());
    let missing = expected.find(|name| !nodes.contains_key(name));
    match missing {
        _ if nodes.is_empty() => Err(serde::de::Error::custom("no node is listed")),
        Some(name) => Err(serde::de::Error::custom(format!(
            "the nodes are called n1, n2 and so on: {name} is missing"
        ))),
        None => Ok(nodes),
    }
}

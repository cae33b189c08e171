//! Whether a node of the user's system serves, and whether it leads.

use std::time::Duration;

use testimony_engine::scenario::{Description, Heard, LeaderLookup, Ready};
use testimony_engine::{NodeStatus, Role};
use tokio::net::TcpStream;

use super::connection::{TOO_LONG, read_response, tls_error};
use crate::scenario::address::Address;

/// How long a node may take to answer before it counts as silent.
pub(crate) const PATIENCE: Duration = Duration::from_millis(500);

/// Asks the node; `None` if it does not answer.
pub(crate) async fn fetch(
    http: &reqwest::Client,
    system: &Description,
    node: &Address,
) -> Option<NodeStatus> {
    try_fetch(http, system, node).await.unwrap_or_else(|error| {
        Some(NodeStatus {
            trouble: Some(format!("fails with {}", tls_error(&error)?)),
            ..NodeStatus::default()
        })
    })
}

/// Asks a node whether it is ready and, if the scenario says how, for its role and its term.
/// Returns `None` if there is no readiness check and the node accepts no connection.
async fn try_fetch(
    http: &reqwest::Client,
    system: &Description,
    node: &Address,
) -> reqwest::Result<Option<NodeStatus>> {
    // Without a readiness check, a node counts as alive if it accepts a connection.
    if let Some(ready) = &system.ready {
        let Some(response) = get(http, &node.url, &ready.path).await? else {
            return Ok(Some(too_long(&ready.path)));
        };
        if response.status != ready.status {
            return Ok(Some(not_ready(ready, response.status)));
        }
    } else if TcpStream::connect((&*node.host, node.port)).await.is_err() {
        return Ok(None);
    }

    status_of_live_node(http, system, &node.url).await.map(Some)
}

/// The status of the live node at `url`, with its role and term if the scenario says how to ask.
async fn status_of_live_node(
    http: &reqwest::Client,
    system: &Description,
    url: &str,
) -> reqwest::Result<NodeStatus> {
    let mut status = NodeStatus {
        alive: true,
        ..NodeStatus::default()
    };
    if let Some(lookup) = &system.leader {
        let Some(response) = get(http, url, &lookup.path).await? else {
            return Ok(too_long(&lookup.path));
        };
        status.role = role(lookup, &response);
        status.term = term(lookup, &response);
    }
    Ok(status)
}

/// The election term in a node's response, where it may be a number or a string of digits.
fn term(lookup: &LeaderLookup, response: &Heard) -> Option<u64> {
    let pointer = lookup.term.as_deref()?;
    match response.json.as_ref()?.pointer(pointer)? {
        serde_json::Value::String(text) => text.parse().ok(),
        number => number.as_u64(),
    }
}

/// The status of a node that answers the readiness check with another HTTP status. It shows a user
/// who mistyped the path that the node does answer.
fn not_ready(ready: &Ready, status: u16) -> NodeStatus {
    let Ready {
        path,
        status: wanted,
    } = ready;
    NodeStatus {
        trouble: Some(format!("answers {path} with {status}, not {wanted}")),
        ..NodeStatus::default()
    }
}

/// The role in a node's answer; `None`, and not follower, if the answer has no such field.
fn role(lookup: &LeaderLookup, heard: &Heard) -> Option<Role> {
    let told = heard.json.as_ref()?.pointer(&lookup.role)?;
    Some(if *told == lookup.leads {
        Role::Leader
    } else {
        Role::Follower
    })
}

fn too_long(path: &str) -> NodeStatus {
    NodeStatus {
        trouble: Some(format!("answers {path} with {TOO_LONG}")),
        ..NodeStatus::default()
    }
}

pub(crate) async fn get(
    http: &reqwest::Client,
    url: &str,
    path: &str,
) -> reqwest::Result<Option<Heard>> {
    read_response(http.get(format!("{url}{path}")).send().await?).await
}

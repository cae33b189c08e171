//! Sends an operator's request to a bundled cluster, and waits until it has taken effect.

use std::time::Duration;

use serde_json::{Value as Json, json};
use testimony_consensus::replica::Role;
use testimony_engine::{AdminAction, AdminError, Cluster, NodeName};
use tokio::time::{Instant, interval, timeout};

use super::status::{self, ServerStatus};

/// How long a refused request is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(2);
/// How long one answer may take.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait until an accepted admin request shows in the cluster's status.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The interval at which the cluster's status is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Carries out `action`; ends when its effect was seen.
///
/// # Errors
/// If no node took the request, it was refused, or its effect did not show in time.
pub(crate) async fn carry_out(
    http: &reqwest::Client,
    cluster: &Cluster,
    action: &AdminAction,
) -> Result<(), AdminError> {
    let snapshot_before = match action {
        AdminAction::Snapshot(node) => snapshot_index(http, cluster, node).await?,
        _ => 0,
    };
    ask_until_taken(http, cluster, action).await?;
    let deadline = Instant::now() + EFFECT_TIMEOUT;
    let mut polls = interval(POLL_INTERVAL);
    while Instant::now() < deadline {
        polls.tick().await;
        if has_taken_effect(http, cluster, action, snapshot_before).await {
            return Ok(());
        }
    }
    let reason = format!(
        "the request had no effect within {} s",
        EFFECT_TIMEOUT.as_secs()
    );
    Err(AdminError::Uncertain { reason })
}

async fn snapshot_index(
    http: &reqwest::Client,
    cluster: &Cluster,
    node: &NodeName,
) -> Result<u64, AdminError> {
    let status = status::fetch(http, cluster, node).await;
    let silent = || AdminError::Unreachable {
        reason: format!("{node} does not answer"),
    };
    status.map(|status| status.view.snapshot).ok_or_else(silent)
}

/// Sends an admin request to the leader, or a snapshot request to its node. Retries until the
/// request is accepted or may have arrived.
async fn ask_until_taken(
    http: &reqwest::Client,
    cluster: &Cluster,
    action: &AdminAction,
) -> Result<(), AdminError> {
    let (path, body) = request(action);
    let deadline = Instant::now() + RETRY_TIMEOUT;
    let mut polls = interval(POLL_INTERVAL);
    let mut last = AdminError::Unreachable {
        reason: "no node leads".to_owned(),
    };
    while Instant::now() < deadline {
        polls.tick().await;
        let Some(node) = addressee(http, cluster, action).await else {
            continue;
        };
        match post(http, cluster, &node, path, &body).await {
            // An uncertain request may have arrived, so the caller checks next for its effect.
            Ok(()) | Err(AdminError::Uncertain { .. }) => return Ok(()),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn request(action: &AdminAction) -> (&'static str, Json) {
    match action {
        AdminAction::AddMember(node) => ("/admin/members", json!({ "add": node.as_str() })),
        AdminAction::RemoveMember(node) => ("/admin/members", json!({ "remove": node.as_str() })),
        AdminAction::Transfer(node) => ("/admin/transfer", json!({ "to": node.as_str() })),
        AdminAction::Snapshot(_) => ("/admin/snapshot", json!({})),
    }
}

async fn addressee(
    http: &reqwest::Client,
    cluster: &Cluster,
    action: &AdminAction,
) -> Option<NodeName> {
    if let AdminAction::Snapshot(node) = action {
        return Some(node.clone());
    }
    leader(http, cluster).await.map(|(node, _)| node)
}

/// The node with the highest term among those that claim to lead.
async fn leader(http: &reqwest::Client, cluster: &Cluster) -> Option<(NodeName, ServerStatus)> {
    let asked = cluster.nodes.iter().map(|node| async move {
        Some((
            node.name.clone(),
            status::fetch(http, cluster, &node.name).await?,
        ))
    });
    let answers = futures_util::future::join_all(asked).await;
    let leaders = answers
        .into_iter()
        .flatten()
        .filter(|(_, reported)| reported.view.role == Role::Leader);
    leaders.max_by_key(|(_, reported)| reported.view.term)
}

/// Sends an admin request, such as "add a member", to `node` over HTTP. An error says whether the
/// request may still have taken effect.
async fn post(
    http: &reqwest::Client,
    cluster: &Cluster,
    node: &NodeName,
    path: &str,
    body: &Json,
) -> Result<(), AdminError> {
    let Some(server) = cluster.node(node) else {
        let reason = format!("no node {node}");
        return Err(AdminError::Unreachable { reason });
    };
    let url = format!("http://{}{path}", server.client_listen);
    let request = http.post(url).json(body);

    match timeout(ANSWER_TIMEOUT, send(request, node)).await {
        Ok(result) => result,
        // A slow node may still carry the request out.
        Err(_elapsed) => Err(AdminError::Uncertain {
            reason: format!("{node}: time-out"),
        }),
    }
}

/// Sends `request` to `node`, and checks that the response reports success.
async fn send(request: reqwest::RequestBuilder, node: &NodeName) -> Result<(), AdminError> {
    let to_admin_error = |error: reqwest::Error| transport_error(node, &error);
    let response = request.send().await.map_err(to_admin_error)?;
    let status = response.status();
    let body = response.bytes().await.map_err(to_admin_error)?;

    if status.is_success() {
        Ok(())
    } else {
        Err(refusal(node, status.as_u16(), &body))
    }
}

/// Classifies a network error. Only a failure to connect proves that the request did not arrive.
fn transport_error(node: &NodeName, error: &reqwest::Error) -> AdminError {
    if error.is_connect() {
        AdminError::Unreachable {
            reason: format!("{node} refused the connection"),
        }
    } else {
        AdminError::Uncertain {
            reason: format!("{node}: {error}"),
        }
    }
}

fn refusal(node: &NodeName, status: u16, answer: &[u8]) -> AdminError {
    let answer: Json = serde_json::from_slice(answer).unwrap_or(Json::Null);
    let error = answer
        .get("error")
        .and_then(Json::as_str)
        .unwrap_or("no reason given");
    let reason = format!("{node}: {error} (status {status})");
    match answer.get("outcome").and_then(Json::as_str) {
        Some("failed") => AdminError::Refused { reason },
        _ => AdminError::Uncertain { reason },
    }
}

async fn has_taken_effect(
    http: &reqwest::Client,
    cluster: &Cluster,
    action: &AdminAction,
    snapshot_before: u64,
) -> bool {
    if let AdminAction::Snapshot(node) = action {
        let Some(ServerStatus { view, .. }) = status::fetch(http, cluster, node).await else {
            return false;
        };
        // The newest snapshot may already cover all that was applied.
        return view.snapshot > snapshot_before || view.snapshot == view.applied;
    }

    // Every other request shows in the leader's status.
    let Some((leader, reported)) = leader(http, cluster).await else {
        return false;
    };
    match action {
        AdminAction::AddMember(node) => lists_member(&reported, node),
        AdminAction::RemoveMember(node) => !lists_member(&reported, node),
        AdminAction::Transfer(node) => leader == *node,
        AdminAction::Snapshot(_) => false,
    }
}

fn lists_member(status: &ServerStatus, node: &NodeName) -> bool {
    status
        .members
        .iter()
        .any(|id| id.to_string() == node.as_str())
}

#[cfg(test)]
mod tests;

//! The interface for clients, operators and testers: JSON over HTTP.
//!
//! | request | what it does |
//! |---|---|
//! | `POST /v1/session` | opens a session: `{"session":17}` |
//! | `POST /v1/operation` | reads, updates or watches keys, or runs a transaction; see [`operation`] |
//! | `GET /status` | what the node thinks of itself and of its peers |
//! | `GET /digest` | a digest of its state, and how many commands led to it |
//! | `POST /admin/members` | `{"add":"n4"}` or `{"remove":"n4"}` |
//! | `POST /admin/transfer` | `{"to":"n2"}` |
//! | `POST /admin/snapshot` | takes a snapshot of this node's state |
//!
//! | status | body | what it means for an operation |
//! |---|---|---|
//! | 200 | the result, with the node's `term`, and how many commands it has `applied` if that says which state it answered from | it was done |
//! | 307 | `not-leader`, and the leader's address in `Location` | failed |
//! | 400, 404, 405, 413 | what is wrong with the request | failed |
//! | 409 | `session-expired`, `conflict` | failed |
//! | 422 | the key holds a value of another type | failed |
//! | 503 | `no-leader`, `overloaded` | failed |
//! | 503 | `uncertain`, `timeout` | unknown; a read failed |
//!
//! `outcome` in the body says the last column.
//!
//! A system without sessions refuses `/v1/session`. One without a leader, or with fixed members,
//! refuses the operator requests that do not apply to it. Both answer with 409, as *failed*.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::{StatusCode, Uri};
use axum::routing::{get, post};
use serde_json::json;
use testimony_consensus::NodeId;
use testimony_consensus::bug::Bug;
use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::{Reply, Request};
use tokio::time::timeout;

use crate::options::NodeOptions;
use crate::service::{Service, Silence};

mod answer;
mod operation;

pub(crate) use answer::Answer;

use answer::{Outcome, Progress};
use operation::Malformed;

/// The handlers' shared state: the service that answers, and the addresses that they may name.
pub(crate) struct HttpState {
    id: NodeId,
    bug: Option<Bug>,
    /// Where clients reach the other nodes.
    peer_addresses: BTreeMap<NodeId, SocketAddr>,
    request_timeout: Duration,
    service: Box<dyn Service>,
}

/// The limit on a request's body, small enough for a full batch of entries to fit into one frame.
const BODY_BYTES_MAX: usize = 128 * 1024;

type Shared = State<Arc<HttpState>>;
type Body = Result<Bytes, BytesRejection>;

/// All routes.
pub(crate) fn router(state: Arc<HttpState>) -> Router {
    Router::new()
        .route("/v1/session", post(session))
        .route("/v1/operation", post(operate))
        .route("/status", get(status))
        .route("/digest", get(digest))
        .route("/admin/members", post(members))
        .route("/admin/transfer", post(transfer))
        .route("/admin/snapshot", post(snapshot))
        .method_not_allowed_fallback(async || {
            refused(StatusCode::METHOD_NOT_ALLOWED, "no such method")
        })
        .fallback(async || refused(StatusCode::NOT_FOUND, "no such path"))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(state)
}

async fn session(State(state): Shared, uri: Uri) -> Answer {
    state.handle(Request::OpenSession, uri.path()).await
}

async fn operate(State(state): Shared, uri: Uri, body: Body) -> Answer {
    let has_sessions = state.service.has_sessions();
    match parse_body(body, |body| operation::operation(body, has_sessions)) {
        Ok(request) => state.handle(request, uri.path()).await,
        Err(answer) => answer,
    }
}

async fn members(State(state): Shared, uri: Uri, body: Body) -> Answer {
    match parse_body(body, operation::members) {
        Ok((request, node)) => state.handle_for_member(node, request, uri.path()).await,
        Err(answer) => answer,
    }
}

async fn transfer(State(state): Shared, uri: Uri, body: Body) -> Answer {
    match parse_body(body, operation::transfer) {
        Ok((request, node)) => state.handle_for_member(node, request, uri.path()).await,
        Err(answer) => answer,
    }
}

async fn snapshot(State(state): Shared, uri: Uri) -> Answer {
    state.handle(Request::Snapshot, uri.path()).await
}

async fn status(State(state): Shared) -> Answer {
    let mut body = json!(state.service.view());
    let traffic = state.service.traffic();
    body["id"] = json!(state.id);
    body["bug"] = json!(state.bug.map(Bug::name));
    body["members"] = json!(state.service.members());
    body["peer_sent"] = json!(traffic.sent);
    body["peer_received"] = json!(traffic.received);
    Answer::done(body)
}

async fn digest(State(state): Shared) -> Answer {
    match timeout(state.request_timeout, state.service.state()).await {
        Ok(Some((applied, bytes))) => {
            let digest = format!("{:08x}", crc32fast::hash(&bytes));
            Answer::done(json!({"applied": applied, "digest": digest}))
        }
        _ => refused(StatusCode::SERVICE_UNAVAILABLE, "no digest"),
    }
}

fn parse_body<T>(body: Body, parse: impl Fn(&[u8]) -> Result<T, Malformed>) -> Result<T, Answer> {
    let body = body.map_err(|rejection| refused(rejection.status(), &rejection.body_text()))?;
    parse(&body).map_err(|error| refused(StatusCode::BAD_REQUEST, &error.to_string()))
}

fn refused(status: StatusCode, why: &str) -> Answer {
    Answer::error(status, why, Outcome::Failed)
}

impl HttpState {
    pub(crate) fn new(options: &NodeOptions, service: Box<dyn Service>) -> Self {
        let peers = options.peers.iter();
        HttpState {
            id: options.id,
            bug: options.bug,
            peer_addresses: peers.map(|(&peer, address)| (peer, address.http)).collect(),
            request_timeout: options.request_timeout,
            service,
        }
    }

    /// Asks the service, and turns what it says into an answer. `path` is where a redirect leads.
    async fn handle(&self, request: Request<Store>, path: &str) -> Answer {
        let is_read = matches!(request, Request::Query(_));
        let asked = timeout(self.request_timeout, self.service.ask(request)).await;
        match asked.unwrap_or(Err(Silence::Timeout)) {
            Ok(Reply::NotLeader { leader }) => self.redirect(leader, path),
            Ok(reply) => {
                let progress = Progress {
                    term: self.service.view().term,
                    applied: self.service.applied(),
                };
                answer::of_reply(reply, is_read, progress)
            }
            Err(silence) => answer::of_silence(silence, is_read),
        }
    }

    /// Handles a request that names the member `node`, or refuses it if that node's address is
    /// unknown.
    async fn handle_for_member(&self, node: NodeId, request: Request<Store>, path: &str) -> Answer {
        if node == self.id || self.peer_addresses.contains_key(&node) {
            return self.handle(request, path).await;
        }
        let why = format!("{node} is not in the address book of {}", self.id);
        refused(StatusCode::UNPROCESSABLE_ENTITY, &why)
    }

    fn redirect(&self, leader: Option<NodeId>, path: &str) -> Answer {
        let address = leader.and_then(|leader| Some((leader, self.peer_addresses.get(&leader)?)));
        match address {
            Some((leader, address)) => {
                Answer::redirect(&leader.to_string(), format!("http://{address}{path}"))
            }
            None => refused(StatusCode::SERVICE_UNAVAILABLE, "no-leader"),
        }
    }
}

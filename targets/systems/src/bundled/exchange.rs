//! Sends a request to a bundled cluster, follows redirections, and decides the outcome.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value as Json;
use testimony_engine::{Cluster, NodeName};
use tokio::time::{Instant, sleep, timeout_at};

use super::connections::{self, Connections, HttpResponse, Silence};
use super::errors::{Certainty, Next, RequestError};

/// How many redirects in a row a client follows. During an election, two nodes may redirect to each
/// other.
const REDIRECTS_MAX: u32 = 5;
/// How long to wait before the next node is asked.
const PAUSE: Duration = Duration::from_millis(25);

/// The time limits of one operation and of its requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimeLimits {
    /// When to give up.
    deadline: Instant,
    /// How long one request may take.
    attempt: Duration,
    /// A request is not begun with less time than this: it would be cut off, and leave an operation
    /// unknown that has certainly failed so far.
    min_attempt: Duration,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeRequest<'a> {
    pub(crate) path: &'a str,
    pub(crate) body: &'a Json,
    /// Whether the request may be retried even though it may have been applied.
    pub(crate) is_repeatable: bool,
}

/// The result of an exchange, over all the requests that it sent.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ExchangeResult {
    /// The number of requests, without those that were answered with a redirect.
    pub(crate) attempts: u32,
    /// The node that was asked last.
    pub(crate) node: NodeName,
    /// The answer, or what is known without one.
    pub(crate) result: Result<Json, Unanswered>,
}

/// No request was answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unanswered {
    /// Whether any of the requests may have been applied.
    pub(crate) certainty: Certainty,
    /// The last error with an unknown outcome, or else the last error.
    pub(crate) error: String,
}

/// Sends requests to the nodes of a cluster, over pooled connections.
#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    connections: Connections,
    nodes: Vec<(NodeName, SocketAddr)>,
}

impl TimeLimits {
    /// The limits of an operation that begins now.
    pub(crate) fn new(operation: Duration, attempt: Duration) -> Self {
        let attempt = attempt.min(operation);
        TimeLimits {
            deadline: Instant::now() + operation,
            attempt,
            min_attempt: attempt / 4,
        }
    }

    fn has_time(&self) -> bool {
        Instant::now() + self.min_attempt <= self.deadline
    }
}

impl Exchange {
    pub(crate) fn new(connections: Connections, cluster: &Cluster) -> Self {
        let nodes = cluster
            .nodes
            .iter()
            .map(|node| (node.name.clone(), node.client_listen))
            .collect();
        Exchange { connections, nodes }
    }

    /// Posts to `first`, and then follows redirects or tries the next node. It stops when one
    /// answers 200, when an error makes a retry useless or unsafe, or when the time is up.
    pub(crate) async fn ask(
        &self,
        first: &NodeName,
        request: NodeRequest<'_>,
        limits: TimeLimits,
    ) -> ExchangeResult {
        let mut node_index = self
            .nodes
            .iter()
            .position(|(name, _)| name == first)
            .unwrap_or(0);
        let mut attempts = AttemptLog::default();
        let mut redirects = 0;
        let request_bytes = connections::request(request.path, request.body);

        loop {
            let (node, address) = &self.nodes[node_index];
            if !limits.has_time() {
                return attempts.into_result(node, None);
            }

            let (request_error, redirect) = match self.post(*address, &request_bytes, limits).await
            {
                Ok(answer) => return attempts.into_result(node, Some(answer)),
                Err(error) => error,
            };
            tracing::trace!(%node, path = request.path, error = request_error.error, "no answer");
            attempts.record(&request_error);

            // Redirects are limited, since two nodes may point at each other during an election.
            let may_follow = request_error.next == Next::Follow && redirects < REDIRECTS_MAX;
            if may_follow && let Some(target) = redirect.and_then(|address| self.position(address))
            {
                node_index = target;
                redirects += 1;
                continue;
            }

            // A request that is not repeatable could take effect twice if it were sent again.
            let may_have_applied = request_error.certainty == Certainty::Unknown;
            if request_error.next == Next::End || (may_have_applied && !request.is_repeatable) {
                return attempts.into_result(node, None);
            }

            sleep(PAUSE).await;
            node_index = (node_index + 1) % self.nodes.len();
            redirects = 0;
        }
    }

    /// Sends one request to one node. An error comes with the target address of a redirect, if any.
    async fn post(
        &self,
        address: SocketAddr,
        request: &[u8],
        limits: TimeLimits,
    ) -> Result<Json, (RequestError, Option<SocketAddr>)> {
        let until = limits.deadline.min(Instant::now() + limits.attempt);
        let Ok(answered) = timeout_at(until, self.connections.post(address, request)).await else {
            return Err((RequestError::not_answered("timeout"), None));
        };
        let HttpResponse {
            status,
            place,
            body,
            ..
        } = answered.map_err(|silence| match silence {
            Silence::NotConnected => (RequestError::not_connected("refused"), None),
            Silence::Lost => (RequestError::not_answered("connection-lost"), None),
        })?;

        if status != 200 {
            let error = RequestError::answered(status, &body.unwrap_or_default());
            return Err((error, place));
        }
        body.ok_or_else(|| (RequestError::not_understood("the answer is not JSON"), None))
    }

    fn position(&self, place: SocketAddr) -> Option<usize> {
        self.nodes.iter().position(|(_, address)| *address == place)
    }
}

/// The combined result of the requests so far.
#[derive(Default)]
struct AttemptLog {
    attempts: u32,
    undecided: Option<String>,
    last: Option<String>,
}

impl AttemptLog {
    fn record(&mut self, request_error: &RequestError) {
        self.last = Some(request_error.error.clone());
        if request_error.certainty == Certainty::Unknown {
            self.undecided = Some(request_error.error.clone());
        }
        self.attempts += u32::from(request_error.next != Next::Follow);
    }

    fn into_result(self, node: &NodeName, answer: Option<Json>) -> ExchangeResult {
        let attempts = self.attempts + u32::from(answer.is_some());
        let result = answer.ok_or_else(|| match self.undecided {
            Some(error) => Unanswered {
                certainty: Certainty::Unknown,
                error,
            },
            None => Unanswered {
                certainty: Certainty::NotApplied,
                error: self.last.unwrap_or_else(|| "no-time".to_owned()),
            },
        });
        ExchangeResult {
            attempts,
            node: node.clone(),
            result,
        }
    }
}

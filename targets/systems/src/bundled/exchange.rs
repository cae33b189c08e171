//! Sends a request to a bundled cluster, follows redirections, and decides the outcome.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value as Json;
use testimony_engine::{Cluster, NodeName};
use tokio::time::{Instant, sleep, timeout_at};

use super::connections::{self, Connections, Heard, Silence};
use super::errors::{Certainty, Next, RequestError};

/// How many answers in a row may name another node; an election can make two nodes name each other.
const REDIRECTS_MAX: u32 = 5;
/// How long to wait before the next node is asked.
const PAUSE: Duration = Duration::from_millis(25);

/// How long to try.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Patience {
    /// When to give up.
    deadline: Instant,
    /// How long one request may take.
    attempt: Duration,
    /// A request is not begun with less time than this: it would be cut off, and leave an operation
    /// unknown that has certainly failed so far.
    least: Duration,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeRequest<'a> {
    pub(crate) path: &'a str,
    pub(crate) body: &'a Json,
    /// Whether it may be asked again when it may have been carried out already.
    pub(crate) is_repeatable: bool,
}

/// The result of an exchange, over all the requests that it sent.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ExchangeResult {
    /// How many requests reached a node that did not just name another one, or may have.
    pub(crate) attempts: u32,
    /// The node that was asked last.
    pub(crate) node: NodeName,
    /// The answer, or what is known without one.
    pub(crate) result: Result<Json, Unanswered>,
}

/// No request was answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unanswered {
    /// Over all requests, not only the last.
    pub(crate) certainty: Certainty,
    /// The error that decided: the last one of those that leave it open, or the last.
    pub(crate) error: String,
}

/// A way to the nodes of a cluster. Connections are pooled.
#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    connections: Connections,
    nodes: Vec<(NodeName, SocketAddr)>,
}

impl Patience {
    /// From now on.
    pub(crate) fn new(operation: Duration, attempt: Duration) -> Self {
        let attempt = attempt.min(operation);
        Patience {
            deadline: Instant::now() + operation,
            attempt,
            least: attempt / 4,
        }
    }

    fn has_time(&self) -> bool {
        Instant::now() + self.least <= self.deadline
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

    /// Posts to `first`, then to the nodes that may know better, until one answers 200, the table
    /// says that retrying is useless, or the time is up.
    pub(crate) async fn ask(
        &self,
        first: &NodeName,
        question: NodeRequest<'_>,
        patience: Patience,
    ) -> ExchangeResult {
        let mut at = self
            .nodes
            .iter()
            .position(|(name, _)| name == first)
            .unwrap_or(0);
        let mut known = Known::default();
        let mut redirects = 0;
        let request = connections::request(question.path, question.body);
        loop {
            let (node, address) = &self.nodes[at];
            if !patience.has_time() {
                return known.asked(node, Err(()));
            }
            let (request_error, place) = match self.post(*address, &request, patience).await {
                Ok(answer) => return known.asked(node, Ok(answer)),
                Err(met) => met,
            };
            tracing::trace!(%node, path = question.path, error = request_error.error, "no answer");
            known.learn(&request_error);
            let place =
                place.filter(|_| request_error.next == Next::Follow && redirects < REDIRECTS_MAX);
            if let Some(place) = place.and_then(|place| self.position(place)) {
                (at, redirects) = (place, redirects + 1);
                continue;
            }
            let is_open = request_error.certainty == Certainty::Unknown;
            if request_error.next == Next::End || (is_open && !question.is_repeatable) {
                return known.asked(node, Err(()));
            }
            sleep(PAUSE).await;
            (at, redirects) = ((at + 1) % self.nodes.len(), 0);
        }
    }

    /// One request to one node; with an error comes the place that a redirect named.
    async fn post(
        &self,
        address: SocketAddr,
        request: &[u8],
        patience: Patience,
    ) -> Result<Json, (RequestError, Option<SocketAddr>)> {
        let until = patience.deadline.min(Instant::now() + patience.attempt);
        let answered = timeout_at(until, self.connections.post(address, request)).await;
        match answered {
            Ok(Ok(Heard {
                status: 200,
                body: Some(body),
                ..
            })) => Ok(body),
            Ok(Ok(Heard {
                status: 200,
                body: None,
                ..
            })) => Err((RequestError::not_understood("the answer is not JSON"), None)),
            Ok(Ok(Heard {
                status,
                place,
                body,
                ..
            })) => Err((
                RequestError::answered(status, &body.unwrap_or_default()),
                place,
            )),
            Ok(Err(Silence::NotConnected)) => Err((RequestError::not_connected("refused"), None)),
            Ok(Err(Silence::Lost)) => Err((RequestError::not_answered("connection-lost"), None)),
            Err(_) => Err((RequestError::not_answered("timeout"), None)),
        }
    }

    fn position(&self, place: SocketAddr) -> Option<usize> {
        self.nodes.iter().position(|(_, address)| *address == place)
    }
}

/// The combined result of the requests so far.
#[derive(Default)]
struct Known {
    attempts: u32,
    undecided: Option<String>,
    last: Option<String>,
}

impl Known {
    fn learn(&mut self, request_error: &RequestError) {
        self.last = Some(request_error.error.clone());
        if request_error.certainty == Certainty::Unknown {
            self.undecided = Some(request_error.error.clone());
        }
        self.attempts += u32::from(request_error.next != Next::Follow);
    }

    fn asked(self, node: &NodeName, answer: Result<Json, ()>) -> ExchangeResult {
        let attempts = self.attempts + u32::from(answer.is_ok());
        let result = answer.map_err(|()| match self.undecided {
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

//! A process's client of the user's system. See the table of [`super`].

use std::borrow::Cow;
use std::sync::Arc;

use reqwest::header::{CONTENT_TYPE, LOCATION};
use testimony_core::{Call, Ending, Reply, Value};
use testimony_engine::scenario::{Description, Heard, Meaning, Operation, RAW_ANSWER};
use testimony_engine::workload::steps::only_reads;
use testimony_engine::{BoxFuture, Client, ClientOptions, NodeName, ProcessId, WorkloadKind};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::answer;
use super::connection::{TOO_LONG, headers, read_response, tls_error};
use super::encoding::{decode_values, encode_arguments};
use super::request::{Request, request};
use crate::scenario::address::PAUSE;
use crate::scenario::layout::Variables;
use crate::scenario::question::Question;

/// How many redirects in a row a client follows.
const REDIRECTS_MAX: u32 = 5;

/// An HTTP client with one call at a time. It retries only requests that were certainly not
/// applied.
pub(crate) struct OwnClient {
    pub(crate) system: Arc<Description>,
    pub(crate) variables: Arc<Variables>,
    pub(crate) http: reqwest::Client,
    /// The name and URL of each node, in the order of the plan.
    pub(crate) nodes: Vec<(NodeName, String)>,
    pub(crate) prefix: Arc<str>,
    pub(crate) process: ProcessId,
    pub(crate) workload: WorkloadKind,
    pub(crate) options: ClientOptions,
    /// False only for a stored plan of the virtual lab, whose history has to stay the same.
    pub(crate) names_asked_node: bool,
    /// Whether the answer to the last call could not be decoded.
    pub(crate) has_misread: bool,
}

enum RequestOutcome {
    /// The operation is over.
    End(Ending),
    /// The request was not applied, so another node may be asked.
    Retry {
        /// The index of the node that the response points to, if any.
        redirect: Option<usize>,
        error: String,
    },
}

impl RequestOutcome {
    fn retry_at_next_node(error: String) -> Self {
        RequestOutcome::Retry {
            redirect: None,
            error,
        }
    }
}

impl OwnClient {
    /// Makes a call at `node` over HTTP. As long as the request was certainly not applied and time
    /// is left, the client follows a redirect, or tries the next node after a pause.
    async fn perform(&mut self, node: &NodeName, call: &Call) -> Reply {
        self.has_misread = false;
        let deadline = Instant::now() + self.options.timeout;
        let mut node_index = self
            .nodes
            .iter()
            .position(|(name, _)| name == node)
            .unwrap_or(0);

        let question = encode_arguments(
            Question::from_call(call, self.process, &self.prefix),
            &self.system,
        );
        let request = match request(&self.system.http, &question, &self.variables.all) {
            Ok(request) => request,
            Err(error) => return self.reply(1, node_index, Ending::Fail(error.into()), None),
        };

        let mut attempts = 0;
        let mut redirects = 0;
        loop {
            attempts += 1;
            let (outcome, response) = self.ask(node_index, call, &request, deadline).await;
            let (redirect, error) = match outcome {
                RequestOutcome::End(ending) => {
                    return self.reply(attempts, node_index, ending, response);
                }
                RequestOutcome::Retry { redirect, error } => (redirect, error),
            };

            let asked_index = node_index;
            if let Some(target) = redirect
                && redirects < REDIRECTS_MAX
            {
                node_index = target;
                redirects += 1;
            } else {
                sleep_until(deadline.min(Instant::now() + PAUSE)).await;
                node_index = (node_index + 1) % self.nodes.len();
                redirects = 0;
            }

            if Instant::now() + PAUSE >= deadline {
                // Some stored plans name the next node, and their histories must stay the same.
                let recorded_index = if self.names_asked_node {
                    asked_index
                } else {
                    node_index
                };
                return self.reply(
                    attempts,
                    recorded_index,
                    Ending::Fail(error.into()),
                    response,
                );
            }
        }
    }

    /// Sends one request to the node at `node_index`. Returns whether that ends the call or allows
    /// a retry, and the response if one came.
    async fn ask(
        &mut self,
        node_index: usize,
        call: &Call,
        request: &Request,
        deadline: Instant,
    ) -> (RequestOutcome, Option<Heard>) {
        let (node, url) = &self.nodes[node_index];
        let exchange = self.exchange(url, request);
        let (heard, location) = match timeout_at(deadline, exchange).await {
            Ok(Ok((Some(heard), location))) => (heard, location),
            Ok(Ok((None, _))) => return (unknown_outcome(call, TOO_LONG), None),
            Ok(Err(error)) => return (transport_error_outcome(call, &error), None),
            Err(_) => return (unknown_outcome(call, "timeout"), None),
        };

        let meaning = request.operation.meaning(&heard);
        let heard = decode_values(heard, &request.operation, &self.system);
        tracing::trace!(%node, f = %call.f, heard.status, ?meaning, "answered");

        let outcome = match meaning {
            Meaning::Ok | Meaning::NoMatch | Meaning::Absent => {
                self.decode_answer(call, &request.operation, meaning, &heard)
            }
            Meaning::Failed => RequestOutcome::End(Ending::Fail(status_error(&heard).into())),
            Meaning::Elsewhere => RequestOutcome::retry_at_next_node(status_error(&heard)),
            Meaning::Redirect => {
                let target = location.and_then(|location| self.index_of_node_at(&location));
                RequestOutcome::Retry {
                    redirect: target,
                    error: status_error(&heard),
                }
            }
            Meaning::Unknown => unknown_outcome(call, &status_error(&heard)),
        };
        (outcome, Some(heard))
    }

    /// Ends a call with the answer in `response`, or with an unknown outcome if that cannot be
    /// decoded.
    fn decode_answer(
        &mut self,
        call: &Call,
        operation: &Operation,
        meaning: Meaning,
        response: &Heard,
    ) -> RequestOutcome {
        let error = match answer::answer(call, self.workload, operation, meaning, response) {
            Ok(answer) => return RequestOutcome::End(Ending::Ok(answer)),
            Err(error) => error,
        };
        self.has_misread = true;

        // The error may quote the response, so take it from one without secrets.
        let redacted = self.redacted(response);
        let redacted_error =
            answer::answer(call, self.workload, operation, meaning, &redacted).err();
        unknown_outcome(call, &redacted_error.unwrap_or(error))
    }

    /// Sends `request` to the node at `url`. Returns the response, or `None` if it is too long to
    /// read, and its `Location` header.
    pub(super) async fn exchange(
        &self,
        url: &str,
        request: &Request,
    ) -> Result<(Option<Heard>, Option<String>), reqwest::Error> {
        let method = reqwest::Method::from_bytes(request.operation.method.as_bytes())
            .unwrap_or(reqwest::Method::GET);
        let mut builder = self.http.request(method, format!("{url}{}", request.path));
        if let Some(body) = &request.body {
            builder = builder.body(body.clone());
            // Set the default content type only if the scenario sets none, so that the request does
            // not get two.
            if request.operation.content_type().is_none() {
                builder = builder.header(CONTENT_TYPE, request.content_type);
            }
        }

        let raw_headers = &request.operation.headers;
        match headers(raw_headers, "http", &self.variables.secrets) {
            Ok(headers) => builder = builder.headers(headers),
            // Pass the headers on as written. Only a target without a plan gets here: it has no
            // secrets, and its headers were not validated.
            Err(_) => {
                for (name, value) in raw_headers {
                    builder = builder.header(name, value);
                }
            }
        }

        let response = builder.send().await?;
        let location = response
            .headers()
            .get(LOCATION)
            .and_then(|value| value.to_str().ok())
            .map(str::to_owned);
        Ok((read_response(response).await?, location))
    }

    /// The answer with its secrets redacted. That comes before a quotation shortens it, since a
    /// part of a secret would not be recognised.
    fn redacted<'a>(&self, heard: &'a Heard) -> Cow<'a, Heard> {
        match self.variables.secrets.redact(&heard.body) {
            Cow::Borrowed(_) => Cow::Borrowed(heard),
            Cow::Owned(body) => Cow::Owned(Heard::new(heard.status, body)),
        }
    }

    /// The node that a `Location` names, if it is one of ours.
    fn index_of_node_at(&self, location: &str) -> Option<usize> {
        let of = |url: &str| {
            let url = reqwest::Url::parse(url).ok()?;
            Some((url.host_str()?.to_owned(), url.port_or_known_default()?))
        };
        let wanted = of(location)?;
        self.nodes
            .iter()
            .position(|(_, url)| of(url).as_ref() == Some(&wanted))
    }

    fn reply(
        &self,
        attempts: u32,
        node_index: usize,
        ending: Ending,
        heard: Option<Heard>,
    ) -> Reply {
        // Record an excerpt of an error response's body. `status-503` alone would not tell, say,
        // that the nodes have no quorum.
        let refusal = if matches!(ending, Ending::Ok(_)) {
            None
        } else {
            heard
        };
        let raw = refusal
            .map(|heard| self.redacted(&heard).excerpt())
            .filter(|raw| !raw.is_empty());
        Reply {
            ending,
            attempts,
            node: self
                .nodes
                .get(node_index)
                .map(|(name, _)| Arc::from(name.as_str())),
            extra: Vec::from_iter(raw.map(|raw| (RAW_ANSWER.into(), Value::str(&raw)))),
        }
    }
}

/// The outcome is unknown, unless the call changes nothing: such a call certainly had no effect.
fn unknown_outcome(call: &Call, error: &str) -> RequestOutcome {
    RequestOutcome::End(if only_reads(call) {
        Ending::Fail(error.into())
    } else {
        Ending::Info(error.into())
    })
}

/// The outcome of a request that got no response. Only a failure to connect proves that the request
/// did not arrive.
fn transport_error_outcome(call: &Call, error: &reqwest::Error) -> RequestOutcome {
    if error.is_connect() {
        let why = tls_error(error).unwrap_or("refused".to_owned());
        return RequestOutcome::retry_at_next_node(why);
    }
    let why = tls_error(error).unwrap_or("connection-lost".to_owned());
    unknown_outcome(call, &why)
}

fn status_error(heard: &Heard) -> String {
    format!("status-{}", heard.status)
}

impl Client for OwnClient {
    fn invoke<'a>(&'a mut self, node: &'a NodeName, call: &'a Call) -> BoxFuture<'a, Reply> {
        Box::pin(self.perform(node, call))
    }

    fn has_misread(&self) -> bool {
        self.has_misread
    }
}

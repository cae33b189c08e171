//! A process's client of a bundled cluster.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use serde_json::{Value as Json, json};
use testimony_core::{Call, Ending, Reply};
use testimony_engine::map_lock::{self, LockStep};
use testimony_engine::workload::steps::only_reads;
use testimony_engine::{BoxFuture, Client, ClientOptions, NodeName, ProcessId};

use super::errors::Certainty;
use super::exchange::{Exchange, ExchangeResult, NodeRequest, TimeLimits, Unanswered};
use super::settings::BundledSettings;
use super::wire;

const SESSION_PATH: &str = "/v1/session";
const OPERATION_PATH: &str = "/v1/operation";

/// The server has forgotten the session; a new one has to be opened.
const SESSION_EXPIRED: &str = "session-expired";

/// A client of a bundled cluster, with one call at a time. Its first update opens its session. In a
/// system without sessions an update is never sent again once it may have been carried out.
#[derive(Debug)]
pub(crate) struct MapClient {
    process: ProcessId,
    exchange: Exchange,
    options: ClientOptions,
    attempt: Duration,
    has_sessions: bool,
    session: Option<ClientSession>,
}

#[derive(Debug)]
struct ClientSession {
    id: u64,
    /// The number of the last update.
    sequence: u64,
}

impl MapClient {
    pub(crate) fn new(
        process: ProcessId,
        exchange: Exchange,
        options: ClientOptions,
        settings: &BundledSettings,
    ) -> Self {
        MapClient {
            process,
            exchange,
            options,
            attempt: settings.attempt_timeout,
            has_sessions: settings.has_sessions,
            session: None,
        }
    }

    async fn perform(&mut self, node: &NodeName, call: &Call) -> Reply {
        let limits = TimeLimits::new(self.options.timeout, self.attempt);
        match map_lock::first_step(call) {
            Some(step) => self.lock(node, call, step, limits).await,
            None => self.ask(node, call, limits).await,
        }
    }

    /// Performs a call on a lock, which is a key of the map: a read, and then a compare-and-set. If
    /// either gets no answer, its outcome is that of the whole call.
    async fn lock(
        &mut self,
        node: &NodeName,
        call: &Call,
        mut step: Call,
        limits: TimeLimits,
    ) -> Reply {
        loop {
            let mut reply = self.ask(node, &step, limits).await;
            let Ending::Ok(answer) = &reply.ending else {
                return reply;
            };
            reply.ending = match map_lock::next_step(call, self.process, &step, answer) {
                LockStep::Ask(next) => {
                    step = next;
                    continue;
                }
                LockStep::Done(answer) => Ending::Ok(answer),
                LockStep::Not(why) => Ending::Fail(why.into()),
            };
            return reply;
        }
    }

    async fn ask(&mut self, node: &NodeName, call: &Call, limits: TimeLimits) -> Reply {
        let mut body = match wire::request(call, self.options.model) {
            Ok(body) => body,
            Err(error) => return failed(node, &error),
        };
        let is_read_only = only_reads(call);
        if !is_read_only && self.has_sessions {
            let (session, sequence) = match self.next_in_session(node, limits).await {
                Ok(number) => number,
                Err(reply) => return *reply,
            };
            body.insert("session".to_owned(), session.into());
            body.insert("sequence".to_owned(), sequence.into());
        } else if !is_read_only {
            body.insert("sequence".to_owned(), clock().into());
        }
        let question = NodeRequest {
            path: OPERATION_PATH,
            body: &Json::Object(body),
            is_repeatable: is_read_only || self.has_sessions,
        };
        let asked = self.exchange.ask(node, question, limits).await;
        self.reply(call, asked)
    }

    /// Returns the session id and the sequence number for the next update, by which the servers
    /// recognise a duplicate. The first call opens the session.
    async fn next_in_session(
        &mut self,
        node: &NodeName,
        limits: TimeLimits,
    ) -> Result<(u64, u64), Box<Reply>> {
        if self.session.is_none() {
            self.session = Some(self.open_session(node, limits).await?);
        }

        let session = self.session.as_mut().expect("it was opened just now");
        session.sequence += 1;
        Ok((session.id, session.sequence))
    }

    /// Asks the cluster for a new session. An error is a certain failure of the caller's update,
    /// because that has not been sent yet.
    async fn open_session(
        &self,
        node: &NodeName,
        limits: TimeLimits,
    ) -> Result<ClientSession, Box<Reply>> {
        // Allow retries, because an unused session does no harm.
        let request = NodeRequest {
            path: SESSION_PATH,
            body: &json!({}),
            is_repeatable: true,
        };
        let response = self.exchange.ask(node, request, limits).await;

        let no_session =
            |reason: &str| Box::new(failed(&response.node, &format!("no session: {reason}")));
        let body = response
            .result
            .map_err(|unanswered| no_session(&unanswered.error))?;
        match body.get("session").and_then(Json::as_u64) {
            Some(id) => Ok(ClientSession { id, sequence: 0 }),
            None => Err(no_session("an answer without `session`")),
        }
    }

    fn reply(&mut self, call: &Call, asked: ExchangeResult) -> Reply {
        let ExchangeResult {
            attempts,
            node,
            result,
        } = asked;
        let unknown = |error| Unanswered {
            certainty: Certainty::Unknown,
            error,
        };
        let answer = result.and_then(|body| {
            let answer = wire::answer(call, self.options.model, &body).map_err(unknown)?;
            Ok((answer, wire::internals(&body)))
        });
        let (ending, extra) = match answer {
            Ok((answer, extra)) => (Ending::Ok(answer), extra),
            Err(unanswered) => (self.ending(call, unanswered), Vec::new()),
        };
        Reply {
            ending,
            attempts: attempts.max(1),
            node: Some(name(&node)),
            extra,
        }
    }

    /// The outcome of an unanswered call; see the table in `errors`.
    fn ending(&mut self, call: &Call, unanswered: Unanswered) -> Ending {
        let error = Arc::from(unanswered.error);
        match unanswered.certainty {
            Certainty::Unknown if !only_reads(call) => Ending::Info(error),
            Certainty::Unknown | Certainty::NotApplied => {
                if &*error == SESSION_EXPIRED {
                    self.session = None;
                }
                Ending::Fail(error)
            }
        }
    }
}

impl Client for MapClient {
    fn invoke<'a>(&'a mut self, node: &'a NodeName, call: &'a Call) -> BoxFuture<'a, Reply> {
        Box::pin(self.perform(node, call))
    }
}

/// The client's clock, in nanoseconds since 1970.
#[expect(
    clippy::disallowed_methods,
    reason = "some systems order updates by the clocks of their clients"
)]
fn clock() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    u64::try_from(since.unwrap_or_default().as_nanos()).unwrap_or(u64::MAX)
}

fn failed(node: &NodeName, error: &str) -> Reply {
    let ending = Ending::Fail(error.into());
    Reply {
        ending,
        attempts: 1,
        node: Some(name(node)),
        extra: Vec::new(),
    }
}

fn name(node: &NodeName) -> Arc<str> {
    Arc::from(node.as_str())
}

#[cfg(test)]
mod tests;

//! The client of one simulated process: its retries, its redirects, and the outcomes that it
//! records.
//!
//! It follows the same rules as the client of the real servers. An update is repeated only under
//! its session and sequence number. After an uncertain error the outcome stays unknown, even if a
//! retry is refused. A query that got no answer has failed.

use std::sync::Arc;
use std::time::Duration;

use testimony_core::{Answer, Call, Ending, Model, Reply as RecordedReply};
use testimony_engine::map_lock::{self, LockStep};
use testimony_engine::{Nanos, NodeName, ProcessId};

use super::translation::own::OwnCalls;
use super::translation::{Asked, Reply, Request, ResponseError, answer, to_map_request};

/// The most redirects that a client follows in a row. During an election, two nodes may redirect to
/// each other.
const REDIRECTS_MAX: u32 = 5;
/// How long to wait before the next node is asked.
const PAUSE: Duration = Duration::from_millis(25);

/// The settings shared by all clients of a run.
#[derive(Clone, Debug)]
pub(super) struct Rules {
    /// Whether the system executes a repeated command once.
    pub(super) sessions: bool,
    /// How long one request may take.
    pub(super) attempt: Duration,
    /// How long a call may take.
    pub(super) timeout: Duration,
    pub(super) model: Model,
    pub(super) nodes: Vec<NodeName>,
    /// The conversions for the calls of a user's own state machine. `None` for the built-in map.
    pub(super) own_calls: Option<OwnCalls>,
}

impl Rules {
    fn asked(&self, call: &Call) -> Result<Asked, String> {
        match self.own_calls {
            Some(own_calls) => (own_calls.asked)(call),
            None => to_map_request(call, self.model),
        }
    }

    /// The first step of a call on a lock, which the client builds from operations of the map.
    fn first_lock_step(&self, call: &Call) -> Option<Call> {
        if self.own_calls.is_some() {
            return None;
        }
        map_lock::first_step(call)
    }
}

/// A simulated client, with its session and its pending call.
#[derive(Debug)]
pub(super) struct Client {
    process: ProcessId,
    /// How far the client's clock is ahead of the true time.
    ahead: Duration,
    session: Option<Session>,
    pending: Option<PendingCall>,
}

#[derive(Clone, Copy, Debug)]
struct Session {
    id: u64,
    /// The sequence number of the session's last update.
    sequence: u64,
}

/// The call that is under way.
#[derive(Debug)]
struct PendingCall {
    call: Call,
    /// The map's operation that is asked for: the call itself, or a step of a call on a lock.
    step: Call,
    asked: Asked,
    /// The index of the node to which the request goes.
    node_index: usize,
    deadline: Nanos,
    redirects: u32,
    attempts: u32,
    /// Whether the call waits for a session.
    awaits_session: bool,
    /// The error after which the call may have taken effect, if there was one.
    uncertain_error: Option<String>,
    last_error: String,
}

/// A client's next step.
#[derive(Debug)]
pub(super) enum Move {
    /// Sends a request, and waits at most `patience` for the answer.
    Ask {
        node: usize,
        request: Request,
        patience: Duration,
    },
    /// Pauses for this long before retrying.
    Wait(Duration),
    /// Ends the call with this outcome.
    End { call: Call, reply: RecordedReply },
}

/// The result of a request.
#[derive(Debug)]
pub(super) enum Heard {
    /// The node's reply.
    Reply(Reply),
    /// A redirect to the leader, which has this index in the plan.
    Elsewhere(usize),
    /// The node does not listen, so nothing was sent.
    Refused,
    /// The node died, or the connection broke, while the answer was awaited.
    Lost,
    /// No answer in time.
    Silence,
}

/// Whether an unanswered request took effect, and whether to retry it.
enum CallError {
    /// The request had no effect, and should go to the node with this index.
    Redirect(usize),
    /// The request had no effect, and may be retried at another node.
    Retryable(String),
    /// The request may have taken effect.
    Unknown(&'static str),
    /// The request had no effect, and a retry cannot succeed.
    Fatal(String),
}

impl Client {
    /// The client of `process`, with a clock that is `ahead` of the true time.
    pub(super) fn new(process: ProcessId, ahead: Duration) -> Self {
        Client {
            process,
            ahead,
            session: None,
            pending: None,
        }
    }

    /// Begins a call at a node.
    pub(super) fn begin(&mut self, rules: &Rules, now: Nanos, node: usize, call: Call) -> Move {
        let step = rules.first_lock_step(&call).unwrap_or_else(|| call.clone());
        let asked = match rules.asked(&step) {
            Ok(asked) => asked,
            Err(why) => {
                let reply = recorded_reply(Ending::Fail(why.into()), 1, &rules.nodes[node]);
                return Move::End { call, reply };
            }
        };
        let awaits_session = self.advance_sequence(rules, &asked);
        self.pending = Some(PendingCall {
            call,
            step,
            asked,
            node_index: node,
            deadline: now + rules.timeout,
            redirects: 0,
            attempts: 0,
            awaits_session,
            uncertain_error: None,
            last_error: "no-time".to_owned(),
        });
        self.send_request(rules, now)
    }

    /// Gives an update the next sequence number. Returns whether a session must be opened first.
    fn advance_sequence(&mut self, rules: &Rules, asked: &Asked) -> bool {
        if asked.is_pure() {
            return false;
        }
        if let Some(session) = &mut self.session {
            session.sequence += 1;
        }
        rules.sessions && self.session.is_none()
    }

    /// Handles the answer to the present step. That ends the call, unless it is a call on a lock
    /// that needs a further step.
    fn step_answered(&mut self, rules: &Rules, now: Nanos, answer: Answer) -> Move {
        let Some(pending) = &self.pending else {
            return Move::Wait(rules.timeout);
        };
        if rules.first_lock_step(&pending.call).is_none() {
            return self.end(rules, Some(Ending::Ok(answer)));
        }
        match map_lock::next_step(&pending.call, self.process, &pending.step, &answer) {
            LockStep::Done(answer) => self.end(rules, Some(Ending::Ok(answer))),
            LockStep::Not(why) => self.end(rules, Some(Ending::Fail(why.into()))),
            LockStep::Ask(step) => self.begin_next_step(rules, now, step),
        }
    }

    /// Begins the next step of a call on a lock. The previous step only read, so its uncertain
    /// errors are forgotten.
    fn begin_next_step(&mut self, rules: &Rules, now: Nanos, step: Call) -> Move {
        let asked = match rules.asked(&step) {
            Ok(asked) => asked,
            Err(why) => return self.end(rules, Some(Ending::Fail(why.into()))),
        };
        let awaits_session = self.advance_sequence(rules, &asked);
        if let Some(pending) = &mut self.pending {
            pending.step = step;
            pending.asked = asked;
            pending.awaits_session = awaits_session;
            pending.uncertain_error = None;
        }
        self.send_request(rules, now)
    }

    /// Retries the call after a pause.
    pub(super) fn waited(&mut self, rules: &Rules, now: Nanos) -> Move {
        self.send_request(rules, now)
    }

    /// Handles the result of the client's pending request, and returns what the client does next:
    /// send a request, wait, or end the call.
    pub(super) fn heard(&mut self, rules: &Rules, now: Nanos, result: Heard) -> Move {
        let Some(pending) = &self.pending else {
            return Move::Wait(rules.timeout);
        };
        let error = match result {
            Heard::Reply(reply) => return self.handle_reply(rules, now, reply),
            Heard::Elsewhere(leader) if pending.redirects < REDIRECTS_MAX => {
                CallError::Redirect(leader)
            }
            Heard::Elsewhere(_) => CallError::Retryable("not-leader".to_owned()),
            Heard::Refused => CallError::Retryable("refused".to_owned()),
            Heard::Lost => CallError::Unknown("connection-lost"),
            Heard::Silence => CallError::Unknown("timeout"),
        };
        self.handle_error(rules, now, error)
    }

    /// Handles a server's reply to the pending request, and returns what the client does next.
    fn handle_reply(&mut self, rules: &Rules, now: Nanos, reply: Reply) -> Move {
        let Some(pending) = &mut self.pending else {
            return Move::Wait(rules.timeout);
        };
        let error = match reply {
            // The session is open, so the request that was waiting for it can be sent.
            Reply::Session(id) if pending.awaits_session => {
                pending.awaits_session = false;
                self.session = Some(Session { id, sequence: 1 });
                return self.send_request(rules, now);
            }
            Reply::Applied(response) | Reply::Answer(response) => {
                match answer(&pending.step, rules.model, &response) {
                    Ok(answer) => return self.step_answered(rules, now, answer),
                    Err(error) => CallError::from(error),
                }
            }
            Reply::SessionExpired => {
                self.session = None;
                CallError::Fatal("session-expired".to_owned())
            }
            Reply::NotLeader { .. } => CallError::Retryable("no-leader".to_owned()),
            Reply::Refused(why) => CallError::Fatal(why),
            Reply::Uncertain => CallError::Unknown("uncertain"),
            Reply::Done | Reply::Session(_) => CallError::Unknown("no answer to that"),
        };
        self.handle_error(rules, now, error)
    }

    /// Handles a failed request: follows a redirect, tries the next node, or gives up.
    fn handle_error(&mut self, rules: &Rules, now: Nanos, error: CallError) -> Move {
        let Some(pending) = &mut self.pending else {
            return Move::Wait(rules.timeout);
        };
        match error {
            CallError::Redirect(node) => {
                pending.redirect_to(node);
                self.send_request(rules, now)
            }
            CallError::Fatal(why) => {
                pending.last_error = why;
                self.give_up(rules)
            }
            CallError::Retryable(why) => {
                pending.last_error = why;
                pending.retry_at_next_node(rules)
            }
            CallError::Unknown(why) => {
                pending.record_unknown_outcome(why);
                if pending.is_safe_to_repeat(rules) {
                    pending.retry_at_next_node(rules)
                } else {
                    self.give_up(rules)
                }
            }
        }
    }

    /// Sends the request, if enough time is left for an answer. Otherwise it ends the call, since a
    /// request that times out would turn a certain failure into an unknown outcome.
    fn send_request(&mut self, rules: &Rules, now: Nanos) -> Move {
        let Some(pending) = &mut self.pending else {
            return Move::Wait(rules.timeout);
        };
        let least = rules.attempt.min(rules.timeout) / 4;
        if now + least > pending.deadline {
            return self.give_up(rules);
        }
        pending.attempts += 1;
        // Without a session, the client's clock takes the place of the sequence number.
        let request = if pending.awaits_session {
            Request::OpenSession
        } else {
            Request::Call {
                session: self.session.map_or(0, |session| session.id),
                sequence: self
                    .session
                    .map_or((now + self.ahead).0, |session| session.sequence),
                asked: pending.asked.clone(),
            }
        };
        Move::Ask {
            node: pending.node_index,
            request,
            patience: rules.attempt.min(pending.deadline.since(now)),
        }
    }

    /// Ends the call without an answer.
    fn give_up(&mut self, rules: &Rules) -> Move {
        self.end(rules, None)
    }

    /// Ends the call with `ending`. Without one, the errors so far decide between failed and
    /// unknown.
    fn end(&mut self, rules: &Rules, ending: Option<Ending>) -> Move {
        let Some(pending) = self.pending.take() else {
            return Move::Wait(rules.timeout);
        };
        let node = &rules.nodes[pending.node_index];
        let ending = ending.unwrap_or_else(|| match pending.uncertain_error {
            Some(why) if !pending.asked.is_pure() => Ending::Info(why.into()),
            Some(why) => Ending::Fail(why.into()),
            None if pending.awaits_session => {
                Ending::Fail(format!("no session: {}", pending.last_error).into())
            }
            None => Ending::Fail(pending.last_error.into()),
        });
        let reply = recorded_reply(ending, pending.attempts.max(1), node);
        Move::End {
            call: pending.call,
            reply,
        }
    }
}

impl PendingCall {
    /// Aims the next request at the node that a redirect has named.
    fn redirect_to(&mut self, node: usize) {
        "not-leader".clone_into(&mut self.last_error);
        self.node_index = node;
        self.redirects += 1;
        // Following a redirect is no new attempt, but `send_request` counts one.
        self.attempts -= 1;
    }

    /// Moves on to the next node in turn, and returns the pause before the retry.
    fn retry_at_next_node(&mut self, rules: &Rules) -> Move {
        self.node_index = (self.node_index + 1) % rules.nodes.len();
        self.redirects = 0;
        Move::Wait(PAUSE)
    }

    /// Records an error after which the request may or may not have taken effect.
    fn record_unknown_outcome(&mut self, why: &str) {
        why.clone_into(&mut self.last_error);
        // If only the request to open a session was uncertain, the call itself has had no effect.
        if !self.awaits_session {
            self.uncertain_error = Some(why.to_owned());
        }
    }

    /// Whether a repetition is harmless. Without a session, an update could take effect twice.
    fn is_safe_to_repeat(&self, rules: &Rules) -> bool {
        self.asked.is_pure() || rules.sessions
    }
}

impl From<ResponseError> for CallError {
    fn from(error: ResponseError) -> Self {
        match error {
            ResponseError::Refused(why) => CallError::Fatal(why),
            ResponseError::Mismatched => CallError::Unknown("an answer to another question"),
        }
    }
}

fn recorded_reply(ending: Ending, attempts: u32, node: &NodeName) -> RecordedReply {
    RecordedReply {
        ending,
        attempts,
        node: Some(Arc::from(node.as_str())),
        extra: Vec::new(),
    }
}

//! One running client program: matches its answers to calls, and notices when it cannot be trusted.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use serde_json::Value as Json;
use testimony_core::Call;
use testimony_engine::finding::ReplicaState;
use testimony_engine::finding::own::is_banner;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::target::host::{Conversation, Host};
use testimony_engine::{NodeName, NodeStatus, Plan, ProcessId, WorkloadKind, span};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use super::protocol::{self, Asked, Line, Outcome};
use crate::scenario::address::{Address, PAUSE};
use crate::scenario::http::replica::state;
use crate::scenario::question::{Question, excerpt};

/// How long a program may take to answer `init`; `go run` compiles it first.
const START_PATIENCE: Duration = Duration::from_secs(30);
/// How long a program may stay silent beyond the longest fault and the call timeout.
const SILENCE: Duration = Duration::from_secs(10);
const ADVICE: &str = "flush each line, and give every call a timeout that answers `unknown`";

pub(crate) struct Session {
    conversation: Arc<dyn Conversation>,
    host: Arc<dyn Host>,
    workload: WorkloadKind,
    prefix: Arc<str>,
    secrets: Secrets,
    pub(super) patience: Duration,
    offers: OnceLock<Vec<String>>,
    breach: OnceLock<String>,
    calls: Mutex<Calls>,
}

#[derive(Default)]
struct Calls {
    next_id: u64,
    /// The unanswered requests, by id. One stays here after its timeout, so that a late answer can
    /// be told from an answer to no request.
    open: BTreeMap<u64, (Asked, oneshot::Sender<AnswerLine>)>,
    /// The latest call of each operation on each node, and when it was sent.
    latest: BTreeMap<(NodeName, String), SentCall>,
    /// Since when the client program has been silent: the time of the first request after its last
    /// answer.
    silent_since: Option<Instant>,
}

#[derive(Clone, Copy)]
struct SentCall {
    id: u64,
    sent_at: Instant,
}

/// An answer, and the line that gave it.
pub(crate) struct AnswerLine {
    pub(crate) outcome: Outcome,
    number: u64,
    text: String,
}

impl Session {
    /// Opens a session with a client program that has just started, and learns which operations it
    /// offers. Aborts the run if the program refuses or stays silent.
    pub(crate) async fn open(
        conversation: Arc<dyn Conversation>,
        host: Arc<dyn Host>,
        plan: &Plan,
        prefix: Arc<str>,
        secrets: Secrets,
    ) -> Result<Arc<Self>, String> {
        let session = Arc::new(Session {
            conversation,
            host,
            workload: plan.workload.name,
            prefix,
            secrets,
            patience: SILENCE + plan.call_timeout + plan.longest_fault(),
            offers: OnceLock::new(),
            breach: OnceLock::new(),
            calls: Mutex::default(),
        });

        let operations = session.handshake(plan).await?;
        session.offers.get_or_init(|| operations);
        Ok(session)
    }

    /// Sends `init`, spawns the task that reads the program's output, and returns the operations
    /// that the program lists in its answer.
    async fn handshake(self: &Arc<Self>, plan: &Plan) -> Result<Vec<String>, String> {
        let (_id, answer) = self.send(protocol::init(plan), Asked::Init);
        tokio::spawn(Arc::clone(self).listen());

        let Ok(Ok(line)) = timeout(START_PATIENCE, answer).await else {
            return Err(self.abort_run(&format!(
                "did not answer `init` within {}: end each answer with a newline, and flush it",
                span::format(START_PATIENCE)
            )));
        };
        match line.outcome {
            Outcome::Offers(operations) => Ok(operations),
            _ => Err(self.abort_run(&format!("refused `init` {}", self.cite(&line)))),
        }
    }

    pub(crate) fn offers(&self, name: &str) -> bool {
        self.offers
            .get()
            .into_iter()
            .flatten()
            .any(|offer| offer == name)
    }

    /// Sends a call.
    ///
    /// # Errors
    /// If the program does not offer the operation; nothing was sent then.
    pub(crate) fn call(
        &self,
        process: ProcessId,
        to: &Address,
        call: &Call,
    ) -> Result<oneshot::Receiver<AnswerLine>, String> {
        let question = Question::in_workload(self.workload, call, process, &self.prefix);
        if !self.offers(question.name) {
            return Err(format!("the client program offers no `{}`", question.name));
        }
        let line = protocol::call(&question, process, to);
        let (id, answer) = self.send(line, Asked::Call(call.clone()));
        let kind = (to.node.clone(), question.name.to_owned());
        self.calls().latest.insert(
            kind,
            SentCall {
                id,
                sent_at: Instant::now(),
            },
        );
        Ok(answer)
    }

    pub(crate) async fn status(&self, of: &Address) -> Option<NodeStatus> {
        let (_, answer) = self.send(protocol::request("status", of), Asked::Status);
        match answer.await.ok()?.outcome {
            Outcome::Serves(status) => Some(status),
            Outcome::Failed(why) | Outcome::Elsewhere(why) | Outcome::Unknown(why) => {
                Some(NodeStatus {
                    trouble: Some(format!("fails `status` with {why}")),
                    ..NodeStatus::default()
                })
            }
            Outcome::Offers(_) | Outcome::Holds(..) | Outcome::Completed(_) => None,
        }
    }

    /// The answer to `status`, with the fields that only the user's scenario knows.
    pub(crate) async fn whole_status(&self, of: &Address) -> Option<Json> {
        if !self.offers("status") {
            return None;
        }
        let (_, answer) = self.send(protocol::request("status", of), Asked::Status);
        let line: Json = testimony_engine::json::parse(&answer.await.ok()?.text).ok()?;
        line.get("value").cloned()
    }

    pub(crate) async fn digest(&self, of: &Address) -> Option<ReplicaState> {
        let (_, answer) = self.send(protocol::request("digest", of), Asked::Digest);
        match answer.await.ok()?.outcome {
            Outcome::Holds(digest, applied) => state(&digest, Some(&applied), &self.secrets),
            _ => None,
        }
    }

    /// Waits for the last answers. A program that hangs only late, on one node or in one operation
    /// would otherwise look like a cluster that did not recover.
    ///
    /// # Errors
    /// Why the program's answers cannot be trusted.
    pub(crate) async fn close(&self) -> Result<(), String> {
        loop {
            if let Some(breach) = self.breach.get() {
                return Err(breach.clone());
            }
            let Some(((node, name), SentCall { id, sent_at })) = self.oldest_unanswered() else {
                return Ok(());
            };
            if sent_at.elapsed() > self.patience {
                self.abort_run(&format!(
                    "hangs: it never answered its last `{name}` on {node} (id {id}); {ADVICE}"
                ));
            }
            sleep(PAUSE).await;
        }
    }

    /// Names an answer's line, and quotes it.
    pub(crate) fn cite(&self, told: &AnswerLine) -> String {
        self.line(told.number, &told.text)
    }

    fn line(&self, number: u64, text: &str) -> String {
        let file = self.conversation.transcript();
        format!(
            "in line {number} of {file}: {}",
            excerpt(&self.secrets.redact(text))
        )
    }

    /// The oldest unanswered call among those that were the last of their operation on their node.
    /// It comes with that node and the operation's name.
    fn oldest_unanswered(&self) -> Option<((NodeName, String), SentCall)> {
        let calls = self.calls();
        let open = calls
            .latest
            .iter()
            .filter(|(_, call)| calls.open.contains_key(&call.id));
        let (kind, call) = open.min_by_key(|(_, call)| call.id)?;
        Some((kind.clone(), *call))
    }

    fn send(&self, line: Json, asked: Asked) -> (u64, oneshot::Receiver<AnswerLine>) {
        let (sender, answer) = oneshot::channel();
        let mut calls = self.calls();
        let id = calls.next_id;
        calls.next_id += 1;
        calls.open.insert(id, (asked, sender));
        self.conversation.send(protocol::numbered(line, id));
        let silent_since = calls.silent_since.get_or_insert_with(Instant::now);
        if silent_since.elapsed() > self.patience {
            let patience = span::format(self.patience);
            self.abort_run(&format!(
                "hangs: it answered nothing for {patience}; {ADVICE}"
            ));
        }
        (id, answer)
    }

    async fn listen(self: Arc<Self>) {
        for number in 1.. {
            let received = self.conversation.receive().await;
            let delivered = received.and_then(|text| {
                // .NET may begin its output with a byte order mark.
                let text = text.trim_start_matches('\u{feff}').trim();
                self.deliver(number, text).map_err(|why| {
                    let why = self.secrets.redact(&why);
                    format!("broke the protocol {} ({why})", self.line(number, text))
                })
            });
            if let Err(why) = delivered {
                self.abort_run(&why);
                return;
            }
        }
    }

    fn deliver(&self, number: u64, text: &str) -> Result<(), String> {
        if text.is_empty() || is_banner(text) {
            return Ok(());
        }
        let line = Line::parse(text)?.redacted(&self.secrets);
        let id = line.id;
        let mut calls = self.calls();
        calls.silent_since = None;
        let Some((asked, _)) = calls.open.get(&id) else {
            return Err(if id < calls.next_id {
                format!("id {id} already has an answer")
            } else {
                format!("no call has id {id}")
            });
        };
        // Decode the answer before removing its call. After a malformed answer the call stays open,
        // so that `close` waits and sees the protocol error.
        let outcome = line.outcome(asked, self.workload)?;
        let text = text.to_owned();
        if let Some((_, caller)) = calls.open.remove(&id) {
            // After its timeout the caller may have gone, and then the outcome stays unknown.
            let _ = caller.send(AnswerLine {
                outcome,
                number,
                text,
            });
        }
        Ok(())
    }

    /// Ends the run because the program cannot be trusted. Returns the first reason that was given.
    fn abort_run(&self, predicate: &str) -> String {
        let first = self.breach.get_or_init(|| {
            let why = format!("the client program {predicate}");
            self.host.break_off(why.clone());
            why
        });
        first.clone()
    }

    fn calls(&self) -> MutexGuard<'_, Calls> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

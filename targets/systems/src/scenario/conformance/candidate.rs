//! The client program under a conformance test, and the calls that the tests make.

use std::time::Duration;

use testimony_core::{Call, Function, Micro, Model, Value, Verb};
use testimony_engine::{Plan, ProcessId, WorkloadKind};
use tokio::sync::oneshot::Receiver;
use tokio::time::{Instant, sleep, timeout};

use super::proxy::Proxy;
use crate::scenario::address::{Address, PAUSE};
use crate::scenario::program::protocol::Outcome;
use crate::scenario::program::session::{AnswerLine, Session};

/// How long a program may take to work without faults; its cluster may be electing a leader.
const RECOVERY: Duration = Duration::from_secs(10);
/// How often a value must be missed before it counts as absent; a replica may lag.
const LOOKS: u32 = 10;

/// A unique test value, from which its key is derived. It has enough digits to be recognised in any
/// message.
pub(super) type Item = i64;

pub(super) struct Candidate<'a> {
    pub(super) session: &'a Session,
    pub(super) proxy: Proxy,
    plan: &'a Plan,
    update: Function,
    to: Address,
    last: Item,
}

impl<'a> Candidate<'a> {
    /// Finds a node that takes updates, and puts the proxy in front of it.
    pub(super) async fn admit(
        session: &'a Session,
        plan: &'a Plan,
        nodes: &[Address],
    ) -> Result<Self, String> {
        use Function::{Add, Append, Enqueue, Txn, Write};
        // The trials need an update that stores a value which a later call can find.
        let update = [Write, Append, Add, Enqueue, Txn]
            .into_iter()
            .find(|f| plan.operations().iter().any(|name| name == f.name()));
        let update = match update {
            Some(update) if plan.model() != Model::Watch => update,
            _ => {
                let why = "the check needs a workload with `write`, `append`, `add`, `enqueue` or \
                           `txn`, and without `watch`";
                return Err(why.to_owned());
            }
        };

        let proxy = Proxy::open()
            .await
            .map_err(|error| format!("cannot listen: {error}"))?;
        let mut candidate = Candidate {
            session,
            proxy,
            plan,
            update,
            to: nodes[0].clone(),
            last: 7_310_000,
        };

        // This leaves `to` at the node that took the update.
        candidate.store_on_one_of(nodes).await?;
        candidate.to = candidate.proxy.forward_to(&candidate.to);

        // A trial shows nothing unless the program works without faults, and through the proxy.
        let item = candidate.store().await?;
        if !candidate.finds(item).await? {
            let told = candidate.ask(&candidate.observation(item)).await?;
            return Err(format!(
                "the client program stored {item} but does not read it back: it {}",
                candidate.describe(told.as_ref())
            ));
        }
        if !candidate.proxy.first_message().await {
            let why = "the client program does not connect to the `host` and `port` of its \
                       calls over TCP, so its messages cannot be disturbed";
            return Err(why.to_owned());
        }

        Ok(candidate)
    }

    pub(super) fn fresh(&mut self) -> Item {
        self.last += 1;
        self.last
    }

    pub(super) fn update(&self, item: Item) -> Call {
        let value = match (&self.update, self.plan.model()) {
            (Function::Append, Model::Kv) => Value::str(&format!("{item},")),
            _ => Value::Int(item),
        };
        let has_lists = self.plan.workload.name == WorkloadKind::Txn;
        let verb = if has_lists { Verb::Append } else { Verb::Write };
        // A transaction gets two steps, because a client would send a single step without BEGIN and
        // COMMIT.
        call(self.update.clone(), &[Verb::Read, verb], item, Some(value))
    }

    pub(super) fn observation(&self, item: Item) -> Call {
        let f = match self.update {
            Function::Enqueue => Function::Dequeue,
            Function::Txn => Function::Txn,
            _ => Function::Read,
        };
        call(f, &[Verb::Read], item, None)
    }

    pub(super) fn send(&self, process: u64, call: &Call) -> Result<Receiver<AnswerLine>, String> {
        self.session.call(ProcessId(process), &self.to, call)
    }

    /// Waits for an answer for three call timeouts, to see how the program reports its own timeout.
    pub(super) async fn wait(&self, answer: Receiver<AnswerLine>) -> Option<AnswerLine> {
        timeout(self.plan.call_timeout * 3, answer).await.ok()?.ok()
    }

    pub(super) async fn ask(&self, call: &Call) -> Result<Option<AnswerLine>, String> {
        Ok(self.wait(self.send(0, call)?).await)
    }

    /// Stores a fresh item without faults.
    pub(super) async fn store(&mut self) -> Result<Item, String> {
        let node = [self.to.clone()];
        self.store_on_one_of(&node).await
    }

    async fn store_on_one_of(&mut self, nodes: &[Address]) -> Result<Item, String> {
        let deadline = Instant::now() + RECOVERY;
        let mut told = None;
        for node in nodes
            .iter()
            .cycle()
            .take_while(|_| Instant::now() < deadline)
        {
            self.to = node.clone();
            let item = self.fresh();
            told = self.ask(&self.update(item)).await?;
            sleep(PAUSE).await;
            if told
                .as_ref()
                .is_some_and(|line| matches!(line.outcome, Outcome::Completed(_)))
            {
                return Ok(item);
            }
        }
        Err(self.does_not_work(told.as_ref()))
    }

    /// Whether the node holds the item.
    pub(super) async fn finds(&self, item: Item) -> Result<bool, String> {
        let deadline = Instant::now() + RECOVERY;
        let mut misses = 0;
        while misses < LOOKS {
            let told = self.ask(&self.observation(item)).await?;
            match told.as_ref().and_then(|told| shows(told, item)) {
                Some(true) => return Ok(true),
                Some(false) => misses += 1,
                None if Instant::now() > deadline => return Err(self.does_not_work(told.as_ref())),
                None => {}
            }
            sleep(PAUSE).await;
        }
        Ok(false)
    }

    /// Describes the mistake if the answer shows `foreign`, an item that another call asked for.
    pub(super) fn mix_up(&self, told: &AnswerLine, foreign: Item) -> Option<String> {
        let line = self.session.cite(told);
        shows(told, foreign)?.then(|| format!("a read received the answer to another call {line}"))
    }

    fn does_not_work(&self, told: Option<&AnswerLine>) -> String {
        format!(
            "the client program does not work even without faults: it {}",
            self.describe(told)
        )
    }

    fn describe(&self, told: Option<&AnswerLine>) -> String {
        let answered = |told| format!("answered {}", self.session.cite(told));
        told.map_or_else(|| "did not answer".to_owned(), answered)
    }
}

fn call(f: Function, verbs: &[Verb], item: Item, value: Option<Value>) -> Call {
    let key = Value::str(&format!("k{}", item % 10_000));
    let (key, value) = match f {
        Function::Txn => {
            let written = |verb: Verb| {
                if verb.reads() {
                    Value::default()
                } else {
                    value.clone().unwrap_or_default()
                }
            };
            let steps = verbs
                .iter()
                .map(|verb| Micro::new(*verb, key.clone(), written(*verb)));
            (None, Some(Micro::encode(&Vec::from_iter(steps))))
        }
        _ => (Some(key), value),
    };
    Call { f, key, value }
}

/// Whether an observation shows the item; `None` if it did not complete.
pub(super) fn shows(told: &AnswerLine, item: Item) -> Option<bool> {
    let Outcome::Completed(answer) = &told.outcome else {
        return None;
    };
    Some(
        answer
            .value
            .as_ref()?
            .to_string()
            .contains(&item.to_string()),
    )
}

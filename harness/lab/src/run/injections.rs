//! The table of the injections that are not healed yet, and their time limit.

mod restarts;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_engine::fault::idleness::Idleness;
use testimony_engine::{Action, BoxFuture, NodeName};
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::{Instant, sleep};

use super::own_test::context::TestContext;
use super::own_test::faults;
use crate::lab::Lab;
use crate::lab::injection::{Injection, Prepared};
use crate::lab::verification::{Seen, too_late};
use restarts::WithRestarts;

type Table = BTreeMap<u64, Arc<AsyncMutex<Box<dyn Injection>>>>;

/// Injects and heals faults in one lab. Clones share the table of unhealed injections.
#[derive(Clone)]
pub(crate) struct Injections {
    lab: Arc<dyn Lab>,
    /// How long an injection or a heal may take.
    pub(crate) timeout: Duration,
    active: Arc<Mutex<Table>>,
    /// The healed faults that have hit nothing, until the run takes note of them.
    idle_faults: Arc<Mutex<BTreeMap<u64, Idleness>>>,
    /// The context for the faults that the user defines in the scenario, which work alike in every
    /// lab.
    declared: Option<Arc<TestContext>>,
}

impl Injections {
    pub(crate) fn new(lab: Arc<dyn Lab>, timeout: Duration) -> Self {
        Injections {
            lab,
            timeout,
            active: Arc::default(),
            idle_faults: Arc::default(),
            declared: None,
        }
    }

    pub(crate) fn with_user_faults(self, declared: Option<Arc<TestContext>>) -> Self {
        Injections { declared, ..self }
    }

    #[cfg(test)]
    pub(crate) async fn inject(&self, id: u64, action: &Action) -> Seen {
        self.inject_restarting(id, action, Vec::new()).await
    }

    /// Carries out the action, and verifies that it took effect. Its heal also restarts `nodes`.
    pub(crate) async fn inject_restarting(
        &self,
        id: u64,
        action: &Action,
        nodes: Vec<NodeName>,
    ) -> Seen {
        let declared = self
            .declared
            .as_ref()
            .and_then(|context| faults::prepare(context, action, self.timeout));
        let injection =
            match declared.map_or_else(|| Arc::clone(&self.lab).prepare(id, action), Ok)? {
                Prepared::Instant(work) if action.is_instant() => {
                    return self.limited("fault", work).await;
                }
                Prepared::Instant(_) => return Err(format!("this lab cannot heal `{action}`")),
                Prepared::Lasting(fault) if nodes.is_empty() => fault,
                Prepared::Lasting(fault) => {
                    Box::new(WithRestarts::new(fault, Arc::clone(&self.lab), id, nodes))
                }
            };
        let injection = Arc::new(AsyncMutex::new(injection));

        // An injection that fails halfway must be healed too, so it is registered first.
        self.active().insert(id, Arc::clone(&injection));
        let mut injection = injection.lock().await;
        self.limited("fault", injection.inject()).await
    }

    /// Undoes the injection, and verifies that. It may be called again after a failure.
    pub(crate) async fn heal(&self, id: u64) -> Seen {
        let Some(injection) = self.active().get(&id).cloned() else {
            return Ok(None);
        };
        let mut injection = injection.lock().await;
        // A user-defined fault may have just made the node exit. The node is restarted soon, so
        // retry the heal.
        let expects_exits = self
            .declared
            .as_ref()
            .is_some_and(|context| context.expects_exits());
        let retries_end = expects_exits.then(|| Instant::now() + self.timeout / 2);
        let attempts = async {
            loop {
                match injection.heal().await {
                    Err(_) if retries_end.is_some_and(|end| Instant::now() < end) => {
                        sleep(faults::RETRY_INTERVAL).await;
                    }
                    healed => return healed,
                }
            }
        };
        let note = self.limited("heal", Box::pin(attempts)).await?;
        self.active().remove(&id);
        if let Some(idle) = injection.idleness() {
            locked(&self.idle_faults).insert(id, idle);
        }
        Ok(note)
    }

    /// Says once whether a healed injection has hit nothing.
    pub(crate) fn take_idleness(&self, id: u64) -> Option<Idleness> {
        locked(&self.idle_faults).remove(&id)
    }

    /// Heals the faults that would outlive the run. Returns what is left for the user to do.
    pub(crate) async fn finish(self) -> Vec<String> {
        let left = self.active().clone();
        let mut remarks = Vec::new();
        for (id, injection) in left {
            let advice = injection.lock().await.manual_heal();
            if let Some(advice) = advice
                && let Err(why) = self.heal(id).await
            {
                remarks.push(format!("{advice}: {why}"));
            }
        }
        remarks
    }

    async fn limited(&self, what: &str, work: BoxFuture<'_, Seen>) -> Seen {
        let seen = tokio::time::timeout(self.timeout, work).await;
        seen.unwrap_or(Err(too_late(what, self.timeout)))
    }

    fn active(&self) -> MutexGuard<'_, Table> {
        locked(&self.active)
    }
}

fn locked<T>(table: &Mutex<T>) -> MutexGuard<'_, T> {
    table.lock().unwrap_or_else(PoisonError::into_inner)
}

//! `findings.needs_restart`: the heal of a fault also restarts the nodes that the fault has hit.

use std::sync::Arc;

use testimony_engine::fault::idleness::Idleness;
use testimony_engine::{Action, BoxFuture, NodeName};

use crate::lab::Lab;
use crate::lab::injection::{Injection, Prepared, UNSUPPORTED};
use crate::lab::verification::Seen;

/// A heal may be cut off at any point and called again, so this keeps what is left to do.
pub(super) struct WithRestarts {
    lab: Arc<dyn Lab>,
    id: u64,
    /// The fault itself, and later the kill of each node. Each is healed before the next begins,
    /// so that the other nodes keep what they hold in memory.
    unhealed: Option<Box<dyn Injection>>,
    nodes: Vec<NodeName>,
    notes: Vec<String>,
    idleness: Option<Idleness>,
}

impl WithRestarts {
    pub(super) fn new(
        fault: Box<dyn Injection>,
        lab: Arc<dyn Lab>,
        id: u64,
        nodes: Vec<NodeName>,
    ) -> Self {
        WithRestarts {
            lab,
            id,
            unhealed: Some(fault),
            nodes,
            notes: Vec::new(),
            idleness: None,
        }
    }

    async fn heal_and_restart(&mut self) -> Seen {
        loop {
            if let Some(unhealed) = &mut self.unhealed {
                self.notes.extend(unhealed.heal().await?);
                self.idleness = self.idleness.or(unhealed.idleness());
                self.unhealed = None;
            }
            let Some(node) = self.nodes.last().cloned() else {
                return Ok(Some(self.notes.join(", ")));
            };

            let action = Action::Kill {
                nodes: [node.clone()].into(),
            };
            let Prepared::Lasting(kill) = Arc::clone(&self.lab).prepare(self.id, &action)? else {
                return Err(UNSUPPORTED.to_owned());
            };
            self.unhealed.insert(kill).inject().await?;
            self.nodes.pop();
            self.notes.push(format!("{node} was restarted"));
        }
    }
}

impl Injection for WithRestarts {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        self.unhealed
            .as_mut()
            .expect("a fault is injected before it is healed")
            .inject()
    }

    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(self.heal_and_restart())
    }

    fn idleness(&self) -> Option<Idleness> {
        self.idleness
    }

    fn manual_heal(&self) -> Option<String> {
        self.unhealed.as_ref()?.manual_heal()
    }
}

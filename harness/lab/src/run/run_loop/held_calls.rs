//! Keeps the nodes' system calls blocked for as long as triggers need them to wait.

use std::sync::Arc;

use testimony_engine::trigger::{EventPattern, NodeEvent};
use testimony_engine::{Conductor, Phase, Plan, Signal};

use crate::lab::Lab;
use crate::lab::events::EventSink;

/// The nodes' system calls that are blocked for triggers. That happens only in the fault phase,
/// since at other times the run loop may not release them.
pub(super) struct HeldCalls {
    lab: Arc<dyn Lab>,
    sink: EventSink,
    is_holding: bool,
    calls: Vec<HeldCallId>,
}

struct HeldCallId {
    /// The index of the node that made the call.
    node: usize,
    id: u64,
}

impl HeldCalls {
    /// `None` if no trigger waits for a call.
    pub(super) fn from_plan(
        plan: &Plan,
        lab: &Arc<dyn Lab>,
        sink: Option<&EventSink>,
    ) -> Option<Self> {
        let mut triggers = plan.keys.triggers.iter();
        triggers.find(|trigger| matches!(trigger.on, EventPattern::Before(_)))?;
        Some(HeldCalls {
            lab: Arc::clone(lab),
            sink: sink?.clone(),
            is_holding: false,
            calls: Vec::new(),
        })
    }

    /// Remembers the held call that a signal reports. Call this before each step of the conductor.
    pub(super) fn note(&mut self, signal: &Signal) {
        if let Signal::Observed {
            node,
            event: NodeEvent::Before { id, .. },
        } = signal
        {
            self.calls.push(HeldCallId {
                node: *node,
                id: *id,
            });
        }
    }

    /// Releases the calls that the conductor no longer holds, and starts or stops holding. Call
    /// this after each step of the conductor.
    pub(super) fn follow(&mut self, conductor: &Conductor) {
        let is_free = |call: &mut HeldCallId| !conductor.holds_call(call.node, call.id);
        for HeldCallId { node, id } in self.calls.extract_if(.., is_free) {
            self.lab.release_call(node, id);
        }
        let is_wanted = conductor.phase() == Phase::Faults || !self.calls.is_empty();
        let was_holding = std::mem::replace(&mut self.is_holding, is_wanted);
        if is_wanted && !was_holding {
            self.lab.hold_calls(&self.sink);
        } else if was_holding && !is_wanted {
            self.lab.stop_holding();
        }
    }
}

impl Drop for HeldCalls {
    fn drop(&mut self) {
        self.lab.stop_holding();
    }
}

//! Has the lab hold the nodes' calls for as long as the conductor needs them to wait.

use std::sync::Arc;

use testimony_engine::trigger::{EventPattern, NodeEvent};
use testimony_engine::{Conductor, Phase, RunSpec, Signal};

use crate::lab::Lab;
use crate::lab::events::EventSink;

/// Calls are held only in the time of faults: before and after it, the loop may not listen.
pub(super) struct HeldCalls {
    lab: Arc<dyn Lab>,
    sink: EventSink,
    is_holding: bool,
    /// Each with the place of its node.
    calls: Vec<(usize, u64)>,
}

impl HeldCalls {
    /// `None` if no trigger waits for a call.
    pub(super) fn of(plan: &RunSpec, lab: &Arc<dyn Lab>, sink: Option<&EventSink>) -> Option<Self> {
        let mut triggers = plan.keys().triggers.iter();
        triggers.find(|it| matches!(it.on, EventPattern::Before(_)))?;
        Some(HeldCalls {
            lab: Arc::clone(lab),
            sink: sink?.clone(),
            is_holding: false,
            calls: Vec::new(),
        })
    }

    /// Before each step of the conductor.
    pub(super) fn note(&mut self, signal: &Signal) {
        if let Signal::Observed {
            node,
            event: NodeEvent::Before { id, .. },
        } = signal
        {
            self.calls.push((*node, *id));
        }
    }

    /// After each step.
    pub(super) fn follow(&mut self, conductor: &Conductor) {
        let is_free = |(node, id): &mut (usize, u64)| !conductor.holds_call(*node, *id);
        for (node, id) in self.calls.extract_if(.., is_free) {
            self.lab.release_call(node, id);
        }
        let is_wanted = conductor.phase() == Phase::Faults || !self.calls.is_empty();
        match (
            std::mem::replace(&mut self.is_holding, is_wanted),
            is_wanted,
        ) {
            (false, true) => self.lab.hold_calls(&self.sink),
            (true, false) => self.lab.stop_holding(),
            _ => {}
        }
    }
}

impl Drop for HeldCalls {
    fn drop(&mut self) {
        self.lab.stop_holding();
    }
}

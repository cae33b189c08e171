//! Ends a run whose messages multiply, and names the link and the kinds of these messages.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use testimony_engine::span;

use super::{POLL_EVERY, World};
use crate::finding::SimError;

/// More messages than this between two polls are a storm. A node that catches up with one message
/// for each entry of a hunt's longest backlog stays below it.
const MESSAGES_MAX: u64 = 100_000;
const FLOWS_NAMED: usize = 3;

/// The messages of one kind on one link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flow {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) kind: &'static str,
}

/// The messages that were sent since the last poll of the nodes' status.
#[derive(Default)]
pub(super) struct RecentMessages {
    flows: BTreeMap<Flow, u64>,
    total: u64,
}

impl RecentMessages {
    pub(super) fn count(&mut self, flow: Flow) {
        *self.flows.entry(flow).or_default() += 1;
        self.total += 1;
    }

    pub(super) fn begin_interval(&mut self) {
        *self = RecentMessages::default();
    }
}

impl World<'_> {
    /// Why the run has to end before its next event, if it has to.
    pub(super) fn why_too_busy(&self) -> Option<String> {
        let mut why = if self.recent_messages.total > MESSAGES_MAX {
            let interval = span::format(POLL_EVERY);
            format!("a storm of messages: the nodes sent over {MESSAGES_MAX} within {interval}")
        } else {
            let most = self.keys.events.filter(|most| self.costs.events > *most)?;
            SimError::Endless(most).to_string()
        };
        let mut flows = Vec::from_iter(&self.recent_messages.flows);
        flows.sort_by_key(|(_, count)| Reverse(**count));
        let busiest = flows.iter().take(FLOWS_NAMED).map(|(flow, count)| {
            let from = &self.names[flow.from];
            let to = &self.names[flow.to];
            format!("{count} `{}` from {from} to {to}", flow.kind)
        });
        if !flows.is_empty() {
            why += &format!("; at the end, {}", Vec::from_iter(busiest).join(", "));
        }
        Some(why)
    }
}

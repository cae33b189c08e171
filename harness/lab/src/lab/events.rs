//! Forwards the events of nodes, such as sends and syncs, to the plan's triggers.

use std::sync::Arc;

use testimony_engine::trigger::{Form, NodeEvent};
use testimony_engine::{Link, NodeName, Signal};
use tokio::sync::mpsc::UnboundedSender;

/// Reports events to the loop of a run. It never blocks, and any thread may use a clone.
#[derive(Clone, Debug)]
pub(crate) struct EventSink {
    nodes: Arc<[NodeName]>,
    signals: UnboundedSender<Signal>,
}

impl EventSink {
    pub(crate) fn new(nodes: &[NodeName], signals: UnboundedSender<Signal>) -> Self {
        let nodes = nodes.into();
        EventSink { nodes, signals }
    }

    /// Reports an event of a node. If no node has that name, the event is dropped.
    pub(crate) fn report(&self, node: &str, event: NodeEvent) {
        if let Some(node) = self.index_of(node) {
            // The send fails only if the run loop has ended, and then the run is over.
            let _ = self.signals.send(Signal::Observed { node, event });
        }
    }

    pub(crate) fn report_send(&self, link: &Link, sent: &[u8]) {
        if let Some(to) = self.index_of(link.to.as_str()) {
            let bytes = sent.len();
            let form = Some(Form::of(sent));
            self.report(link.from.as_str(), NodeEvent::Send { to, bytes, form });
        }
    }

    fn index_of(&self, node: &str) -> Option<usize> {
        self.nodes.iter().position(|name| name.as_str() == node)
    }
}

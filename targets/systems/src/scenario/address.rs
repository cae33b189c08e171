//! Where clients reach a node, and which node they ask next.

use std::time::Duration;

use testimony_engine::NodeName;

/// How long a client waits before it asks the next node.
pub(crate) const PAUSE: Duration = Duration::from_millis(25);

#[derive(Clone, Debug)]
pub(crate) struct Address {
    pub(crate) node: NodeName,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) url: String,
}

//! The trait of the network between local nodes: proxies on loopback, a bridge of namespaces, or
//! the supervisor of the box.

pub(crate) mod bridge;
pub(crate) mod proxies;
pub(crate) mod supervised;

use std::any::Any;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::fault::idleness::Idleness;
use testimony_engine::{BoxFuture, Link, NodeName};
use tokio::time::{Instant, sleep};

use crate::lab::events::EventSink;
use crate::lab::injection::Prepared;
use crate::lab::verification::error_text;
use crate::link::LinkFault;
use crate::namespaces::netns::ClientThread;

const UNUSED: &str = "no node has connected to another over the links of this lab, so the fault \
     has no effect: let nodes reach each other at the addresses in `{peers}`, or use --lab netns";
/// How long a reset waits for a connection. Some nodes open one for each request.
const CONNECTION_WAIT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// How the nodes reach each other. Each fault that it prepares brings its own heal.
pub(crate) trait Network: Any + Send + Sync {
    /// Prepares an injection that blocks all traffic on the fault's links.
    fn cut(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared;

    /// Cuts the links without first opening probes, because a trigger's fault must take effect at
    /// once.
    fn cut_at_once(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        self.cut(fault)
    }

    /// From now on reports what the nodes send to each other.
    fn report_sends(&self, sink: EventSink);

    /// Prepares an injection that delays, throttles, loses or damages traffic on the fault's links.
    fn shape(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared;

    /// Resets the connections over the fault's links. Without a connection it fails.
    fn reset(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared;

    /// The path of the node's network namespace, if it has one of its own.
    fn space(&self, _node: &NodeName) -> Option<PathBuf> {
        None
    }

    /// A thread for clients in the node's network namespace, if it has one of its own.
    fn client_thread(&self, _node: &NodeName) -> Option<io::Result<ClientThread>> {
        None
    }

    /// The error with which a link has failed to carry a connection, if one has.
    fn shortage(&self) -> Option<io::Error> {
        None
    }

    /// Whether no node has sent anything to another. Their links to services do not count.
    fn has_unused_links(&self) -> BoxFuture<'_, bool>;

    /// Whether the nodes can bypass this network, and none has used it so far.
    fn is_unused(&self) -> bool {
        false
    }
}

/// Two counts of the nodes' traffic, which only grow.
#[derive(Clone, Copy)]
struct CutCounts {
    /// What cuts have held back on the links of one fault.
    held: u64,
    /// What the nodes have sent over all links.
    sent: u64,
}

/// Compares the counts around a cut. The first try of its heal ends the cut, and so decides.
#[derive(Default)]
struct CutWatch {
    /// The counts from just before the cut, so that bytes which are under way count as held.
    before: Option<CutCounts>,
    idleness: Option<Idleness>,
}

impl CutWatch {
    fn end(&mut self, now: CutCounts) {
        if let Some(before) = self.before.take() {
            self.idleness = Idleness::of_cut(now.held - before.held, now.sent - before.sent);
        }
    }
}

/// The links that a fault other than a cut has to find in use, or else the nodes bypass them: those
/// to the service that it hits, or those between the nodes.
struct UsedLinks<'a> {
    services: &'a [NodeName],
    hit: Option<&'a NodeName>,
}

impl<'a> UsedLinks<'a> {
    fn of(fault: &LinkFault, services: &'a [NodeName]) -> Self {
        let is_hit = |service: &&NodeName| fault.links.iter().any(|link| touches(link, service));
        let hit = services.iter().find(is_hit);
        UsedLinks { services, hit }
    }

    fn between_nodes(services: &'a [NodeName]) -> Self {
        let hit = None;
        UsedLinks { services, hit }
    }

    fn contains(&self, link: &Link) -> bool {
        match self.hit {
            Some(service) => touches(link, service),
            None => !self.services.iter().any(|service| touches(link, service)),
        }
    }

    /// Why the fault has no effect if none of these links was used.
    fn complaint(&self) -> String {
        match self.hit {
            Some(service) => format!(
                "no node has connected to the service {service}, so the fault has no effect: let \
                 nodes reach it at {{service.{service}.ip}} and {{service.{service}.port}}"
            ),
            None => UNUSED.to_owned(),
        }
    }
}

fn touches(link: &Link, name: &NodeName) -> bool {
    link.from == *name || link.to == *name
}

/// Calls `reset` until it has dropped a connection. It returns how many it has dropped.
fn reset_when_connected<F>(reset: impl Fn() -> F + Send + 'static) -> Prepared
where
    F: Future<Output = io::Result<usize>> + Send,
{
    Prepared::instant(async move {
        let deadline = Instant::now() + CONNECTION_WAIT;
        while Instant::now() < deadline {
            let dropping = reset();
            match dropping.await.map_err(error_text)? {
                0 => sleep(POLL_INTERVAL).await,
                dropped => return Ok(Some(format!("{dropped} connections dropped"))),
            }
        }
        Err("there was no connection to drop".to_owned())
    })
}

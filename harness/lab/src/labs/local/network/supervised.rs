//! The network of the virtual lab, whose supervisor carries every byte between two nodes itself.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use testimony_box::inside::{self, Conditions, Count, Host, Route, Traffic};
use testimony_engine::fault::idleness::Idleness;
use testimony_engine::trigger::NodeEvent;
use testimony_engine::{BoxFuture, Link, NodeName};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::UnixStream;
use tokio::task::JoinSet;

use super::{CutCounts, CutWatch, Network, UsedLinks, reset_when_connected};
use crate::lab::events::EventSink;
use crate::lab::injection::{ALL_CUT, Injection, Prepared};
use crate::lab::verification::{Seen, error_text};
use crate::link::{Effect, LinkFault, LinkFaults};
use crate::namespaces::netns::ClientThread;
use crate::os::process::path_of_host;
use crate::recording::messages::Messages;

pub(crate) struct Supervised {
    hosts: BTreeMap<NodeName, Host>,
    services: Vec<NodeName>,
    faults: LinkFaults,
    sink: Arc<OnceLock<EventSink>>,
    _listener: JoinSet<()>,
}

#[derive(Clone, Copy)]
struct ByteCounts {
    sent: usize,
    crossed: usize,
}

impl Supervised {
    /// Gives each node a host, numbered from 1, and notes in `messages` what crosses their links.
    /// The `services` are among the `nodes`.
    pub(crate) fn open(
        nodes: &[NodeName],
        services: Vec<NodeName>,
        messages: Messages,
    ) -> io::Result<Self> {
        let hosts = BTreeMap::from_iter(nodes.iter().cloned().zip((1..Host::FIRST.0).map(Host)));
        if hosts.len() < nodes.len() {
            let most = hosts.len();
            let why = format!("the virtual lab has room for {most} nodes");
            return Err(io::Error::other(why));
        }
        let (ours, theirs) = UnixStream::pair()?;
        inside::watch_links(theirs.as_fd())?;
        let sink = Arc::default();
        let mut listener = JoinSet::new();
        listener.spawn(listen(ours, nodes.to_vec(), messages, Arc::clone(&sink)));
        Ok(Supervised {
            hosts,
            services,
            faults: LinkFaults::default(),
            sink,
            _listener: listener,
        })
    }

    pub(crate) fn host(&self, node: &NodeName) -> Option<Host> {
        self.hosts.get(node).copied()
    }

    fn route(&self, link: &Link) -> Option<Route> {
        self.host(&link.from).zip(self.host(&link.to))
    }

    fn routes(&self, fault: &LinkFault) -> Vec<Route> {
        Vec::from_iter(fault.links.iter().filter_map(|link| self.route(link)))
    }

    fn routes_among_all(&self, counts: impl Fn(&Link) -> bool) -> Vec<Route> {
        let mut routes = Vec::new();
        for (sender, from) in &self.hosts {
            for (receiver, to) in &self.hosts {
                if counts(&Link::new(sender, receiver)) {
                    routes.push((*from, *to));
                }
            }
        }
        routes
    }

    /// Whether no node has used any of the links that `counts` selects.
    fn are_unused(&self, counts: impl Fn(&Link) -> bool) -> bool {
        inside::count(Count::Uses, self.routes_among_all(counts)).is_ok_and(|uses| uses == 0)
    }

    fn holds(&self, fault: &LinkFault) -> Result<u64, String> {
        let holds = inside::count(Count::Holds, self.routes(fault));
        Ok(holds.map_err(error_text)? as u64)
    }

    /// The bytes, connections and datagrams that have reached any link, added up.
    fn uses(&self) -> Result<u64, String> {
        let count = |what| inside::count(what, self.routes_among_all(|_| true)).map_err(error_text);
        Ok((count(Count::Sent)? + count(Count::Uses)?) as u64)
    }

    fn set(&self, effects: Vec<(Link, Effect)>) -> Result<(), String> {
        let set = |(link, effect)| Some((self.route(&link)?, conditions(effect)));
        inside::set_links(effects.into_iter().filter_map(set).collect()).map_err(error_text)
    }

    /// The bytes that have reached the fault's links, and those that have crossed them.
    fn counts(&self, fault: &LinkFault) -> Result<ByteCounts, String> {
        let count = |what| inside::count(what, self.routes(fault)).map_err(error_text);
        Ok(ByteCounts {
            sent: count(Count::Sent)?,
            crossed: count(Count::Crossed)?,
        })
    }
}

impl Network for Supervised {
    fn cut(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        self.shape(fault)
    }

    fn report_sends(&self, sink: EventSink) {
        self.sink.get_or_init(|| sink);
        if let Err(error) = inside::announce_sends() {
            tracing::warn!(%error, "the triggers do not see what the nodes send");
        }
    }

    fn shape(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        Prepared::lasting(Disturbance {
            network: self,
            fault,
            before: None,
            watch: CutWatch::default(),
        })
    }

    fn reset(self: Arc<Self>, fault: Arc<LinkFault>) -> Prepared {
        let routes = self.routes(&fault);
        reset_when_connected(move || std::future::ready(inside::reset(routes.clone())))
    }

    fn space(&self, node: &NodeName) -> Option<PathBuf> {
        self.host(node).map(path_of_host)
    }

    fn client_thread(&self, node: &NodeName) -> Option<io::Result<ClientThread>> {
        self.space(node).map(ClientThread::open)
    }

    fn has_unused_links(&self) -> BoxFuture<'_, bool> {
        let links = UsedLinks::between_nodes(&self.services);
        Box::pin(async move { self.are_unused(|link| links.contains(link)) })
    }

    fn is_unused(&self) -> bool {
        self.are_unused(|_| true)
    }
}

/// A cut, or any other lasting fault of links. It needs no probes: no byte can bypass the
/// supervisor, and its counts show what the fault has met.
struct Disturbance {
    network: Arc<Supervised>,
    fault: Arc<LinkFault>,
    before: Option<ByteCounts>,
    watch: CutWatch,
}

impl Injection for Disturbance {
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let network = &self.network;
            let fault = &self.fault;
            let needed = UsedLinks::of(fault, &network.services);
            if fault.effect.shape.cut {
                // Each request takes time, and a trigger's cut has to catch the message at once.
                let held = network.holds(fault)?;
                network.set(network.faults.add(fault))?;
                let sent = network.uses()?;
                self.watch.before = Some(CutCounts { held, sent });
            } else if network.are_unused(|link| needed.contains(link)) {
                return Err(needed.complaint());
            } else if network.faults.open(fault).is_empty() {
                return Err(ALL_CUT.to_owned());
            } else {
                network.set(network.faults.add(fault))?;
            }
            self.before = Some(network.counts(fault)?);
            Ok(None)
        })
    }

    /// Removes the fault, and then fails if bytes crossed during a cut.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let network = &self.network;
            let fault = &self.fault;
            if fault.effect.shape.cut {
                self.watch.end(CutCounts {
                    held: network.holds(fault)?,
                    sent: network.uses()?,
                });
            }
            let now = network.counts(fault)?;
            network.set(network.faults.remove(fault))?;
            let before = self.before.take().unwrap_or(now);
            let sent = now.sent - before.sent;
            let crossed = now.crossed - before.crossed;
            match (fault.effect.shape.cut, crossed) {
                (true, 0) => Ok(Some(format!("{sent} bytes had met the cut"))),
                (true, _) => Err(format!("{crossed} bytes crossed while the links were cut")),
                (false, _) => Ok(Some(format!("{crossed} bytes had crossed under the fault"))),
            }
        })
    }

    fn idleness(&self) -> Option<Idleness> {
        self.watch.idleness
    }
}

fn conditions(effect: Effect) -> Conditions {
    Conditions {
        cut: effect.shape.cut,
        delay: effect.shape.delay,
        jitter: effect.shape.jitter,
        bytes_per_second: effect.shape.bytes_per_second,
        flaws: effect.flaws,
    }
}

/// Follows the traffic between the nodes, which the simulated network reports on `socket` as lines
/// of JSON. Returns when the socket closes.
async fn listen(
    socket: UnixStream,
    nodes: Vec<NodeName>,
    mut message_log: Messages,
    subscriber: Arc<OnceLock<EventSink>>,
) {
    const BUFFER_BYTES: usize = 64 * 1024;

    let mut lines = BufReader::with_capacity(BUFFER_BYTES, socket).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        match serde_json::from_str(&line) {
            // A node has sent a message. Announce it, because it may trigger a fault.
            Ok(Traffic::Sent {
                route,
                bytes,
                form: message_kind,
            }) => {
                if let Some(subscriber) = subscriber.get() {
                    let (sender, receiver) = route;
                    let event = NodeEvent::Send {
                        to: node_index(receiver),
                        bytes,
                        form: Some(message_kind),
                    };
                    subscriber.report(node_name(&nodes, sender), event);
                }
            }

            // A message has crossed its link. Log it, now that its time of arrival is known.
            Ok(Traffic::Crossed {
                route,
                sent,
                arrived,
            }) => {
                let (sender, receiver) = route;
                let from = node_name(&nodes, sender);
                let to = node_name(&nodes, receiver);
                message_log.note(from, to, sent, arrived);
            }

            // This task only observes, so an unreadable report need not end the run.
            Err(_) => {}
        }
    }
}

/// The index of the node on a host. Hosts are numbered from 1.
fn node_index(host: Host) -> usize {
    usize::from(host.0).wrapping_sub(1)
}

fn node_name(nodes: &[NodeName], host: Host) -> &str {
    nodes.get(node_index(host)).map_or("", NodeName::as_str)
}

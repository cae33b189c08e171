//! The network between the containers, as the lab reaches it: through each node's sidecar.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use futures_util::future::try_join_all;
use testimony_engine::{Link, NodeName};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};

use super::commands::{Commands, LOG};
use super::engine::{DOCKER, Inspection, inspect};
use super::project::model::{entries, items};
use crate::lab::error::LabError;
use crate::lab::events::EventSink;
use crate::lab::packet_faults::PacketNetwork;
use crate::namespaces::netns::LinkCounts;
use crate::namespaces::packets::{Arrivals, Counts, Treatment};
use crate::namespaces::sidecar::protocol::{
    Attachment, Interface, Order, Outcome, SidecarReport, VERSION, hardware_address,
};

/// How long to wait for a probe before another is sent.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);

type ReplySender = oneshot::Sender<Result<Outcome, String>>;
/// An order for a sidecar, and the channel for its reply.
type SidecarRequest = (Order, ReplySender);

/// The sidecars of all nodes, and of the services that faults may hit.
pub(super) struct Sidecars {
    by_node: BTreeMap<NodeName, SidecarHandle>,
    /// How many probes were sent, and so the number of the last.
    probes_sent: AtomicU64,
    /// The names that belong to nodes, and not to services.
    nodes: BTreeSet<NodeName>,
    /// How many of the probes were sent along each link.
    probes_by_link: Mutex<BTreeMap<Link, u64>>,
    listener: Arc<ReportListener>,
}

/// The lab's end of one sidecar.
struct SidecarHandle {
    request_sender: mpsc::UnboundedSender<SidecarRequest>,
    /// The sidecar's interfaces, by the name of their network.
    interfaces: BTreeMap<String, Interface>,
    published: Option<SocketAddr>,
    probe_port: u16,
}

/// Collects the sidecars' reports of probes that arrived and of packets that nodes sent.
struct ReportListener {
    node_by_address: BTreeMap<Ipv4Addr, NodeName>,
    arrived_probes: Mutex<BTreeSet<u64>>,
    sink: OnceLock<EventSink>,
}

impl Sidecars {
    /// Connects to the running sidecars: the helper containers that inject network faults.
    ///
    /// `containers` pairs each service with its sidecar's container. The first `node_count`
    /// services are the nodes of the system under test.
    pub(super) async fn connect(
        commands: &Arc<Commands>,
        containers: &[(NodeName, String)],
        node_count: usize,
        seed: u64,
        fatal_errors: &mpsc::UnboundedSender<LabError>,
    ) -> io::Result<Self> {
        // Ask Docker for the IP addresses first, because sidecars report packets by address.
        let inspections = try_join_all(containers.iter().map(|(_, container)| inspect(container)))
            .await
            .map_err(io::Error::other)?;
        let listener = Arc::new(new_report_listener(containers, &inspections));

        let mut handles = BTreeMap::new();
        for ((name, container), inspection) in containers.iter().zip(&inspections) {
            let request_sender = attach(commands, name, container, &listener, fatal_errors).await?;
            handles.insert(name.clone(), SidecarHandle::new(request_sender, inspection));
        }

        let node_names = containers[..node_count]
            .iter()
            .map(|(name, _)| name.clone())
            .collect();
        let mut sidecars = Sidecars {
            by_node: handles,
            nodes: node_names,
            listener,
            // Probes are test packets that show whether a fault has taken effect.
            probes_sent: AtomicU64::new(0),
            probes_by_link: Mutex::default(),
        };

        // Tell each sidecar about the others, so that it can forward packets to them.
        sidecars.introduce_peers(containers, seed).await?;
        Ok(sidecars)
    }

    /// Tells each sidecar of its peers, and stores the port on which it receives probes.
    async fn introduce_peers(
        &mut self,
        containers: &[(NodeName, String)],
        seed: u64,
    ) -> io::Result<()> {
        let orders = containers.iter().zip(0..).map(|((node, _), index)| {
            let order = Order::Connect {
                version: VERSION,
                seed: seed.wrapping_add(index),
                networks: self.networks_of(node),
            };
            self.ask(node, order)
        });
        let outcomes = try_join_all(orders).await?;
        for ((node, _), outcome) in containers.iter().zip(outcomes) {
            if let (Outcome::Connected(port), Some(end)) = (outcome, self.by_node.get_mut(node)) {
                end.probe_port = port;
            }
        }
        Ok(())
    }

    /// Where the engine has published the port that clients call.
    pub(super) fn published(&self, node: &NodeName) -> Option<SocketAddr> {
        self.by_node.get(node)?.published
    }

    /// The addresses on which the node waits for connections.
    pub(super) async fn listeners(&self, node: &NodeName) -> io::Result<Vec<SocketAddr>> {
        match self.ask(node, Order::ListListeners).await? {
            Outcome::Listeners(addresses) => Ok(addresses),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    /// From now on reports what the nodes send to each other.
    pub(super) fn report_sends(&self, sink: &EventSink) {
        self.listener.sink.get_or_init(|| sink.clone());
        for node in self.by_node.keys() {
            // The error can be ignored, because a sidecar's end already breaks the run.
            let _ = self.send(node, Order::WatchSends);
        }
    }

    /// Whether faults of links between nodes were injected although no packet except their probes
    /// used such a link.
    pub(super) async fn carried_only_probes(&self) -> bool {
        let mut links = self.links();
        links.retain(|link| self.joins_nodes(link));
        let by_link = locked(&self.probes_by_link).clone();
        let probes: u64 = links.iter().filter_map(|link| by_link.get(link)).sum();
        let counts = try_join_all(links.iter().map(|link| self.treated(link))).await;
        let came = counts.map(|counts| counts.iter().map(|counts| counts.came).sum::<u64>());
        probes > 0 && came.is_ok_and(|came| came <= probes)
    }

    fn joins_nodes(&self, link: &Link) -> bool {
        self.nodes.contains(&link.from) && self.nodes.contains(&link.to)
    }

    fn networks_of(&self, node: &NodeName) -> Vec<Attachment> {
        let attachment = |(network, own): (&String, &Interface)| {
            let others = self.by_node.iter().filter(|(other, _)| *other != node);
            let peers = others.filter_map(|(_, end)| end.interfaces.get(network).copied());
            Attachment {
                own: *own,
                peers: peers.collect(),
            }
        };
        self.by_node[node]
            .interfaces
            .iter()
            .map(attachment)
            .collect()
    }

    fn links(&self) -> Vec<Link> {
        let from = |from| self.by_node.keys().map(move |to| Link::new(from, to));
        let pairs = self.by_node.keys().flat_map(from);
        pairs.filter(|link| link.from != link.to).collect()
    }

    /// The receiver's addresses in the networks that it shares with the sender.
    fn addresses(&self, link: &Link) -> io::Result<Vec<Ipv4Addr>> {
        let from = self.end(&link.from)?;
        let to = self.end(&link.to)?;
        let shared = to.interfaces.iter();
        let shared = shared.filter(|(network, _)| from.interfaces.contains_key(*network));
        Ok(shared.map(|(_, interface)| interface.address).collect())
    }

    async fn set_cut(&self, links: &BTreeSet<Link>, is_cut: bool) -> io::Result<()> {
        let set = |link| async move {
            let order = Order::SetCut(self.addresses(link)?, is_cut);
            self.ask(&link.from, order).await
        };
        try_join_all(links.iter().map(set)).await.map(drop)
    }

    async fn count(&self, link: &Link) -> io::Result<Vec<(Counts, Arrivals)>> {
        let order = Order::Count(self.addresses(link)?);
        match self.ask(&link.from, order).await? {
            Outcome::Counted(counts) => Ok(counts),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    async fn ask(&self, node: &NodeName, order: Order) -> io::Result<Outcome> {
        let answer = self.send(node, order)?.await;
        let answer = answer.unwrap_or_else(|_| Err("it has ended".to_owned()));
        answer.map_err(|why| io::Error::other(format!("the sidecar of {node} failed: {why}")))
    }

    /// Queues an order behind the earlier ones.
    fn send(
        &self,
        node: &NodeName,
        order: Order,
    ) -> io::Result<oneshot::Receiver<Result<Outcome, String>>> {
        let (answer, answered) = oneshot::channel();
        let sent = self.end(node)?.request_sender.send((order, answer));
        sent.map_err(|_| io::Error::other(format!("the sidecar of {node} has ended")))?;
        Ok(answered)
    }

    fn end(&self, node: &NodeName) -> io::Result<&SidecarHandle> {
        let unknown = || io::Error::other(format!("there is no node {node}"));
        self.by_node.get(node).ok_or_else(unknown)
    }
}

impl SidecarHandle {
    /// A handle for a sidecar that has yet to report its probe port.
    fn new(request_sender: mpsc::UnboundedSender<SidecarRequest>, inspection: &Inspection) -> Self {
        SidecarHandle {
            request_sender,
            interfaces: interfaces(inspection),
            published: published(inspection),
            probe_port: 0,
        }
    }
}

/// Creates a listener that knows to which node each of the sidecars' IP addresses belongs.
fn new_report_listener(
    containers: &[(NodeName, String)],
    inspections: &[Inspection],
) -> ReportListener {
    let mut node_by_address = BTreeMap::new();
    for ((node, _), inspection) in containers.iter().zip(inspections) {
        for interface in interfaces(inspection).into_values() {
            node_by_address.insert(interface.address, node.clone());
        }
    }
    ReportListener {
        node_by_address,
        arrived_probes: Mutex::default(),
        sink: OnceLock::new(),
    }
}

impl PacketNetwork for Sidecars {
    async fn cut(&self, links: &BTreeSet<Link>) -> io::Result<()> {
        self.set_cut(links, true).await
    }

    async fn join(&self, links: &BTreeSet<Link>) -> io::Result<()> {
        self.set_cut(links, false).await
    }

    async fn counts(&self) -> io::Result<LinkCounts> {
        let links = self.links();
        let mut counts = LinkCounts::default();
        let counts_by_link = try_join_all(links.iter().map(|link| self.count(link))).await?;
        for (link, pairs) in links.iter().zip(counts_by_link) {
            for (_, Arrivals { dropped, passed }) in pairs {
                *counts.passed.entry(link.clone()).or_default() += passed;
                if let Some(dropped) = dropped {
                    *counts.dropped.entry(link.clone()).or_default() += dropped;
                }
            }
        }
        counts.probes.clone_from(&locked(&self.probes_by_link));
        Ok(counts)
    }

    async fn probe(&self, link: &Link) -> io::Result<u64> {
        let address = self.addresses(link)?.first().copied();
        let address = address.ok_or(io::ErrorKind::NetworkUnreachable)?;
        let to = (address, self.end(&link.to)?.probe_port).into();
        let number = self.probes_sent.fetch_add(1, Ordering::Relaxed) + 1;
        *locked(&self.probes_by_link)
            .entry(link.clone())
            .or_default() += 1;
        self.send(&link.from, Order::Probe(to, number))?;
        Ok(number)
    }

    fn has_arrived(&self, probe: u64) -> bool {
        locked(&self.listener.arrived_probes).contains(&probe)
    }

    async fn passes(&self, link: &Link, deadline: Duration) -> io::Result<bool> {
        let mut waited = Duration::ZERO;
        let mut sent = Vec::new();
        while waited < deadline {
            sent.push(self.probe(link).await?);
            // Wait for an answer of the sidecar, so that a slow engine does not use up the
            // deadline.
            self.count(link).await?;
            let since = Instant::now();
            sleep(PROBE_INTERVAL / if sent.len() == 1 { 10 } else { 1 }).await;
            waited += since.elapsed();
            if sent.iter().any(|probe| self.has_arrived(*probe)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn treat(&self, link: &Link, treatment: Treatment) -> io::Result<()> {
        let order = Order::Treat(self.addresses(link)?, treatment);
        self.send(&link.from, order).map(drop)
    }

    async fn treated(&self, link: &Link) -> io::Result<Counts> {
        let pairs = self.count(link).await?;
        let sum = |of: fn(&Counts) -> u64| pairs.iter().map(|(counts, _)| of(counts)).sum();
        Ok(Counts {
            came: sum(|counts| counts.came),
            delayed: sum(|counts| counts.delayed),
            lost: sum(|counts| counts.lost),
            doubled: sum(|counts| counts.doubled),
            late: sum(|counts| counts.late),
            damaged: sum(|counts| counts.damaged),
            overflowed: sum(|counts| counts.overflowed),
        })
    }

    async fn reset(&self, link: &Link) -> io::Result<usize> {
        let order = Order::Reset(self.addresses(link)?);
        match self.ask(&link.from, order).await? {
            Outcome::Reset(ends) => Ok(ends),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }
}

impl ReportListener {
    /// Reads a sidecar's reports until its output ends. Each answer goes to the oldest request in
    /// `waiting`.
    async fn listen(
        &self,
        node: &NodeName,
        lines: pipe::Receiver,
        waiting: &Mutex<VecDeque<ReplySender>>,
    ) -> Option<()> {
        let mut lines = BufReader::new(lines).lines();
        loop {
            match serde_json::from_str(&lines.next_line().await.ok()??).ok()? {
                SidecarReport::Answer(answer) => drop(locked(waiting).pop_front()?.send(answer)),
                SidecarReport::Heard(probe) => drop(locked(&self.arrived_probes).insert(probe)),
                SidecarReport::Sent(to, size, mut bytes) => {
                    bytes.resize(size, 0);
                    if let (Some(sink), Some(to)) = (self.sink.get(), self.node_by_address.get(&to))
                    {
                        sink.report_send(&Link::new(node, to), &bytes);
                    }
                }
            }
        }
    }
}

/// Connects to the stdin and stdout of a node's sidecar container, and returns a channel for
/// sending it requests. A background task serves the connection.
async fn attach(
    commands: &Arc<Commands>,
    node: &NodeName,
    container: &str,
    listener: &Arc<ReportListener>,
    fatal_errors: &mpsc::UnboundedSender<LabError>,
) -> io::Result<mpsc::UnboundedSender<SidecarRequest>> {
    let args = ["attach", "--sig-proxy=false", container].map(str::to_owned);
    let (attach_process, pipes) = commands.spawn_piped(DOCKER, &args).await?;
    let mut stdin = pipe::Sender::from_owned_fd(pipes.stdin)?;
    let stdout = pipe::Receiver::from_owned_fd(pipes.stdout)?;
    let (request_sender, mut requests) = mpsc::unbounded_channel();

    let commands = Arc::clone(commands);
    let listener = Arc::clone(listener);
    let node = node.clone();
    let fatal_errors = fatal_errors.clone();
    tokio::spawn(async move {
        // Write requests and read answers until either direction closes. The sidecar answers in
        // order, so a queue is enough to match them up.
        let pending_answers = Mutex::new(VecDeque::new());
        tokio::select! {
            _ = write_requests(&mut requests, &mut stdin, &pending_answers) => {}
            _ = listener.listen(&node, stdout, &pending_answers) => {}
        }
        drop(attach_process);

        // The test cannot go on without the sidecar, so abort it unless it has finished anyway.
        if !commands.is_shutting_down() {
            let why = format!("the sidecar of {node} has ended, or the engine has; see {LOG}");
            let _ = fatal_errors.send(LabError::Containers(why));
        }
    });
    Ok(request_sender)
}

/// Writes each request to a sidecar as a line of JSON, and queues the channel for its answer.
/// Returns `None` once the pipe or `requests` is closed.
async fn write_requests(
    requests: &mut mpsc::UnboundedReceiver<SidecarRequest>,
    stdin: &mut pipe::Sender,
    pending_answers: &Mutex<VecDeque<ReplySender>>,
) -> Option<()> {
    loop {
        let (order, answer) = requests.recv().await?;
        let line = serde_json::to_string(&order).ok()? + "\n";
        locked(pending_answers).push_back(answer);
        stdin.write_all(line.as_bytes()).await.ok()?;
    }
}

fn interfaces(container: &Inspection) -> BTreeMap<String, Interface> {
    let networks = entries(&container.network_settings["Networks"]);
    let networks = networks.filter_map(|(name, network)| {
        let address = network["IPAddress"].as_str()?.parse().ok()?;
        let hardware = hardware_address(network["MacAddress"].as_str()?)?;
        Some((name.clone(), Interface { address, hardware }))
    });
    networks.collect()
}

/// The address at which the engine has published a sidecar's only port.
fn published(container: &Inspection) -> Option<SocketAddr> {
    let mut bindings =
        entries(&container.network_settings["Ports"]).flat_map(|(_, bindings)| items(bindings));
    let port: u16 = bindings.find_map(|binding| binding["HostPort"].as_str()?.parse().ok())?;
    Some((Ipv4Addr::LOCALHOST, port).into())
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

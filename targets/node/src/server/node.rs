//! One running node: opens its data, binds its sockets, and runs until it is told to stop.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use testimony_consensus::NodeId;
use testimony_consensus::replica::Servable;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};

use super::http_server::HttpServer;
use super::protocol::{Protocol, RecoveredReplica, ReplicaChannels, run_blocking};
use crate::error::NodeError;
use crate::listen::{listen, local_address};
use crate::options::NodeOptions;
use crate::peers::{Deliver, Transport};
use crate::runner::{AnyMessage, Handle, Work};
use crate::storage::StorageError;

/// Inputs that may wait for the core; beyond that messages are lost and requests refused.
const WORK_MAX: usize = 8192;

/// A node whose core runs and whose sockets listen. [`Node::run`] serves clients.
pub struct Node {
    id: NodeId,
    peer: SocketAddr,
    http_server: HttpServer,
    stop: Stop,
    exit_receiver: oneshot::Receiver<Result<(), StorageError>>,
    _transport: Transport,
}

/// Where a node listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Addresses {
    /// The address for other nodes.
    pub(crate) peer: SocketAddr,
    /// The address for clients.
    pub(crate) http: SocketAddr,
}

impl Node {
    /// Opens the data directory, listens, and lets the core of the protocol `R` run.
    ///
    /// # Errors
    /// If the options contradict each other, the data cannot be trusted or is in use, or an address
    /// is taken.
    pub async fn start<R: Servable>(options: NodeOptions) -> Result<Self, NodeError> {
        Node::start_protocol(Protocol::of::<R>(), options).await
    }

    /// Starts a server node: restores its replica from the disk, listens for other nodes and for
    /// clients, and runs the replica on a thread of its own.
    pub(crate) async fn start_protocol(
        protocol: Protocol,
        options: NodeOptions,
    ) -> Result<Self, NodeError> {
        options.check()?;
        let RecoveredReplica {
            status,
            run_event_loop,
        } = run_blocking(&options, protocol.recover).await?;

        // The replica is single-threaded, so all its input goes through one queue.
        let (work_sender, work_receiver) = sync_channel(WORK_MAX);
        let (status_sender, status_receiver) = watch::channel(status);

        // Feed the queue with the messages of other nodes.
        let listener = listen(options.peer_listen, "peers")?;
        let peer_address = local_address(&listener)?;
        let transport = start_transport(protocol, &options, listener, work_sender.clone());

        // Feed it with the HTTP requests of clients too.
        let replica_handle = Handle {
            work: work_sender,
            status: status_receiver,
            counters: transport.counters.clone(),
            has_sessions: protocol.has_sessions,
        };
        let http_server = HttpServer::open(&options, Box::new(replica_handle))?;

        // Run the replica. Dropping `Stop` sets the flag, so that the thread ends with the node.
        let stop_flag = Arc::new(AtomicBool::new(false));
        let channels = ReplicaChannels {
            work: work_receiver,
            sender: transport.sender.clone(),
            status: status_sender,
            stop: Arc::clone(&stop_flag),
        };
        let exit_receiver = spawn(move || run_event_loop(channels))?;

        Ok(Node {
            id: options.id,
            peer: peer_address,
            http_server,
            stop: Stop(stop_flag),
            exit_receiver,
            _transport: transport,
        })
    }

    pub(crate) fn addresses(&self) -> Addresses {
        Addresses {
            peer: self.peer,
            http: self.http_server.address(),
        }
    }

    /// Serves clients until `shutdown` resolves, then stops: requests under way are finished, and
    /// everything is on the disk when it returns.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn run(mut self, shutdown: impl Future<Output = ()>) -> Result<(), NodeError> {
        let mut early = None;
        let over = async {
            tokio::select! {
                () = shutdown => {}
                ended = &mut self.exit_receiver => early = Some(ended),
            }
        };
        self.http_server.run(over).await;
        drop(self.stop);
        let ended = match early {
            Some(ended) => ended,
            None => self.exit_receiver.await,
        };
        let id = self.id;
        let ended = ended.map_err(|_| NodeError::Lost { id })?;
        ended.map_err(|source| NodeError::Storage { id, source })
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Addresses { peer, http } = self.addresses();
        write!(
            out,
            "{} at {peer} for peers and {http} for clients",
            self.id
        )
    }
}

/// Tells the core's thread to stop: it does not outlive the node, also when `run` is cancelled.
#[derive(Debug)]
struct Stop(Arc<AtomicBool>);

impl Drop for Stop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn start_transport(
    protocol: Protocol,
    options: &NodeOptions,
    listener: TcpListener,
    work: SyncSender<Work>,
) -> Transport {
    let deliver: Deliver<AnyMessage> = Arc::new(move |from, message| {
        // A core that cannot keep up loses messages, as a network would.
        drop(work.try_send(Work::Message { from, message }));
    });
    Transport::start(
        options.id,
        listener,
        &options.routes(),
        protocol.decode,
        deliver,
    )
}

/// Lets the runner run on a thread of its own; the channel tells how it ended.
fn spawn(
    run: impl FnOnce() -> Result<(), StorageError> + Send + 'static,
) -> Result<oneshot::Receiver<Result<(), StorageError>>, NodeError> {
    let (end, ended) = oneshot::channel();
    let thread = thread::Builder::new().name("core".to_owned());
    thread
        .spawn(move || drop(end.send(run())))
        .map_err(NodeError::system("cannot start the core's thread"))?;
    Ok(ended)
}

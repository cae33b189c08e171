//! One running node: opens its data, binds its sockets, and runs until it is told to stop.

use std::fmt;
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use testimony_consensus::NodeId;
use testimony_consensus::replica::Servable;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};

use super::front::Front;
use super::protocol::{Protocol, StartedCore, Wiring, run_blocking};
use crate::error::NodeError;
use crate::listen::listen;
use crate::options::NodeOptions;
use crate::peers::{Deliver, Transport};
use crate::runner::{AnyMessage, Handle, Work};
use crate::storage::StorageError;

/// Inputs that may wait for the core; beyond that messages are lost and requests refused.
const WORK_MAX: usize = 8192;

/// A node whose core runs and whose sockets listen. [`Node::run`] serves clients.
pub struct Node<R: Servable> {
    running: Running,
    protocol: PhantomData<fn() -> R>,
}

/// A [`Node`] of any protocol.
pub(crate) struct Running {
    id: NodeId,
    peer: SocketAddr,
    front: Front,
    stop: Stop,
    ended: oneshot::Receiver<Result<(), StorageError>>,
    _transport: Transport,
}

/// Where a node listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Addresses {
    /// The address for other nodes.
    pub peer: SocketAddr,
    /// The address for clients.
    pub http: SocketAddr,
}

impl<R: Servable> Node<R> {
    /// Opens the data directory, listens, and lets the core run.
    ///
    /// # Errors
    /// If the options contradict each other, the data cannot be trusted or is in use, or an address
    /// is taken.
    pub async fn start(options: NodeOptions) -> Result<Self, NodeError> {
        Ok(Node {
            running: Running::start(Protocol::of::<R>(), options).await?,
            protocol: PhantomData,
        })
    }

    /// Where the node listens.
    pub fn addresses(&self) -> Addresses {
        self.running.addresses()
    }

    /// Serves clients until `shutdown` resolves, then stops: requests under way are finished, and
    /// everything is on the disk when it returns.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn run(self, shutdown: impl Future<Output = ()>) -> Result<(), NodeError> {
        self.running.run(shutdown).await
    }
}

impl Running {
    /// Starts a node: recovers the protocol's core from the disk, opens the sockets for peers and
    /// for clients, and runs the core on a thread of its own.
    pub(crate) async fn start(protocol: Protocol, options: NodeOptions) -> Result<Self, NodeError> {
        options.check()?;
        let StartedCore { status, run } = run_blocking(&options, protocol.recover).await?;

        let listener = listen(options.peer_listen, "peers")?;
        let peer = listener
            .local_addr()
            .map_err(NodeError::system("cannot learn the address of a socket"))?;

        // The messages of peers and the requests of clients reach the core through one queue.
        let (work_sender, work_receiver) = sync_channel(WORK_MAX);
        let transport = transport(protocol, &options, listener, work_sender.clone());
        let (status_sender, status_receiver) = watch::channel(status);
        let handle = Handle {
            work: work_sender,
            status: status_receiver,
            counters: transport.counters.clone(),
            has_sessions: protocol.has_sessions,
        };
        let front = Front::open(&options, Box::new(handle))?;

        // The core runs until `Stop` is dropped.
        let stop = Arc::new(AtomicBool::new(false));
        let wiring = Wiring {
            work: work_receiver,
            sender: transport.sender.clone(),
            status: status_sender,
            stop: Arc::clone(&stop),
        };
        Ok(Running {
            id: options.id,
            peer,
            front,
            stop: Stop(stop),
            ended: spawn(move || run(wiring))?,
            _transport: transport,
        })
    }

    pub(crate) fn addresses(&self) -> Addresses {
        Addresses {
            peer: self.peer,
            http: self.front.address(),
        }
    }

    pub(crate) async fn run(mut self, shutdown: impl Future<Output = ()>) -> Result<(), NodeError> {
        let mut early = None;
        let over = async {
            tokio::select! {
                () = shutdown => {}
                ended = &mut self.ended => early = Some(ended),
            }
        };
        self.front.run(over).await;
        drop(self.stop);
        let ended = match early {
            Some(ended) => ended,
            None => self.ended.await,
        };
        let id = self.id;
        let ended = ended.map_err(|_| NodeError::Lost { id })?;
        ended.map_err(|source| NodeError::Storage { id, source })
    }
}

impl<R: Servable> fmt::Debug for Node<R> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Addresses { peer, http } = self.addresses();
        write!(
            out,
            "{} at {peer} for peers and {http} for clients",
            self.running.id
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

fn transport(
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

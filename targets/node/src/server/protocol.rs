//! Hides a protocol behind plain functions. Sockets, tasks and channels know no protocol's types,
//! and so are compiled once and not for each of ten.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::Receiver;

use serde::Serialize;
use serde::de::DeserializeOwned;
use testimony_consensus::bug::Bug;
use testimony_consensus::replica::{Disk, Servable, StartError, TICK};
use tokio::sync::watch;

use crate::error::NodeError;
use crate::options::NodeOptions;
use crate::peers::{Decode, Sender, decode};
use crate::runner::{AnyMessage, CoreStatus, Runner, Ticker, Waiting, Work, WriteDelay, now};
use crate::storage::{DurableLog, Identity, OpenedLog, StorageError};

/// A protocol that can be served.
#[derive(Clone, Copy)]
pub(crate) struct Protocol {
    pub(crate) has_sessions: bool,
    pub(crate) decode: Decode<AnyMessage>,
    /// Starts a core with what its disk kept. Blocks.
    pub(crate) recover: fn(&NodeOptions) -> Result<RecoveredReplica, NodeError>,
}

/// A core that has started, and has not been stepped yet.
pub(crate) struct RecoveredReplica {
    pub(crate) status: CoreStatus,
    /// Runs the core until it stops. Blocks.
    pub(crate) run_event_loop: Box<dyn FnOnce(ReplicaChannels) -> Result<(), StorageError> + Send>,
}

/// The channels between a core and the rest of its node.
pub(crate) struct ReplicaChannels {
    pub(crate) work: Receiver<Work>,
    pub(crate) sender: Sender,
    pub(crate) status: watch::Sender<CoreStatus>,
    pub(crate) stop: Arc<AtomicBool>,
}

impl Protocol {
    pub(crate) fn of<R: Servable>() -> Self {
        Protocol {
            has_sessions: R::SESSIONS,
            decode: |payload| {
                let frame = decode::<R::Message>(payload)?;
                Ok(frame.map(|message| Box::new(message) as AnyMessage))
            },
            recover: recover::<R>,
        }
    }
}

fn recover<R: Servable>(options: &NodeOptions) -> Result<RecoveredReplica, NodeError> {
    // Refuse a setup that cannot start even on an empty disk, before any file is created.
    let setup = options.setup(options.nodes.clone());
    R::start(&setup, &R::Disk::default()).map_err(refused)?;
    let OpenedLog { mut log, identity } = open_log(options)?;
    log.fsync_on_commit = options.bug != Some(Bug::WriteWithoutSync);
    let core = R::start(&options.setup(identity.nodes), log.disk()).map_err(refused)?;
    let forgets = options.bug == Some(Bug::AckBeforeFsync);
    let status = CoreStatus::of(&core);
    let run_event_loop = Box::new(move |channels: ReplicaChannels| {
        let runner = Runner {
            core,
            waiting: Waiting::in_life(log.boot_id()),
            log,
            work: channels.work,
            sender: channels.sender,
            status: channels.status,
            ticker: Ticker::new(TICK, now()),
            stop: channels.stop,
            write_delay: forgets.then(WriteDelay::default),
        };
        runner.run()
    });
    Ok(RecoveredReplica {
        status,
        run_event_loop,
    })
}

fn refused(StartError { id, reason }: StartError) -> NodeError {
    NodeError::Core { id, reason }
}

/// Opens what the node has saved, or begins with nothing. Blocks.
pub(crate) fn open_log<D>(options: &NodeOptions) -> Result<OpenedLog<D>, NodeError>
where
    D: Disk<Record: Serialize + DeserializeOwned> + Serialize + DeserializeOwned,
{
    let id = options.id;
    let identity = Identity {
        id,
        protocol: options.protocol.clone(),
        nodes: options.nodes.clone(),
    };
    let opened = DurableLog::open(&options.data, identity, options.log_spare);
    opened.map_err(|source| NodeError::Storage { id, source })
}

/// Runs `work`, which waits for the disk, on a thread that may block.
pub(crate) async fn run_blocking<T: Send + 'static>(
    options: &NodeOptions,
    work: fn(&NodeOptions) -> Result<T, NodeError>,
) -> Result<T, NodeError> {
    let id = options.id;
    let options = options.clone();
    let working = tokio::task::spawn_blocking(move || work(&options));
    working.await.map_err(|_| NodeError::Lost { id })?
}

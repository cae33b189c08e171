//! A server built from the crate `openraft`: a protocol that others wrote, with the disk, the
//! transport and the interface for clients that the bundled ones have.

mod log_store;
mod machine;
mod network;
mod raft_service;
mod saved;
mod storage;
mod types;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::error::{Fatal, InitializeError, RaftError};
use openraft::{AnyError, Config, EmptyNode, StorageIOError};
use testimony_consensus::NodeId;
use tokio::sync::mpsc::{Sender, channel};

use crate::error::NodeError;
use crate::listen::{listen, local_address};
use crate::options::NodeOptions;
use crate::peers::{Deliver, Transport, decode};
use crate::server::process::serve_service;
use crate::server::protocol::{open_log, run_blocking};
use crate::storage::OpenedLog;
use log_store::LogStore;
use machine::Machine;
use network::{Message, Network, RpcClient};
use raft_service::RaftService;
use storage::Storage;
use types::{Raft, StorageError};

/// Messages that may wait for openraft; beyond that they are lost, as in a network.
const INBOX_MAX: usize = 8192;
/// The mode in which the last committed entry is not saved.
const UNSAVED_COMMITS: &str = "unsaved-commits";

/// Runs a node until `shutdown` resolves, or until SIGTERM or SIGINT. Its settings are those of
/// openraft's [`Config`], by the names that they have on a command line: `heartbeat-interval`.
///
/// # Errors
/// If the node cannot start, and when openraft ends by itself, as it does when the disk fails.
pub async fn serve_openraft(
    options: NodeOptions,
    shutdown: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    options.check()?;
    let config = build_raft_config(&options)?;
    let OpenedLog { log, identity } = run_blocking(&options, open_log).await?;
    // The data directory records which nodes the cluster began with.
    let initial_members = identity.nodes;

    // Connect to the other nodes first, because Raft may send messages as soon as it starts.
    let listener = listen(options.peer_listen, "peers")?;
    let peer_address = local_address(&listener)?;
    let (inbox_sender, inbox) = channel(INBOX_MAX);
    let deliver = deliver_or_drop(inbox_sender);
    let transport = Transport::start(options.id, listener, &options.routes(), decode, deliver);
    let boot_id = log.boot_id();
    let rpc_client = Arc::new(RpcClient::new(transport.sender.clone(), boot_id));

    // Start Raft from the saved log, and feed it the incoming messages.
    let storage = Storage::new(log);
    let (raft, state_machine) = start(&options, config, storage, &rpc_client, initial_members)
        .await
        .map_err(|fatal| to_node_error(options.id, &fatal))?;
    tokio::spawn(network::dispatch_incoming(raft.clone(), rpc_client, inbox));

    // Answer the HTTP requests of clients until it is time to stop.
    let service = RaftService {
        raft: raft.clone(),
        machine: state_machine,
        counters: transport.counters.clone(),
    };
    let stop_signal = wait_for_shutdown_or_failure(shutdown, &raft);
    serve_service(&options, peer_address, service, stop_signal).await?;

    fail_if_raft_failed(&raft, options.id)
}

/// A callback that puts messages into `inbox`. A full inbox loses them, as a network would.
fn deliver_or_drop(inbox: Sender<(NodeId, Message)>) -> Deliver<Message> {
    Arc::new(move |from, message| drop(inbox.try_send((from, message))))
}

/// Waits until `shutdown` resolves, or until openraft ends by itself.
async fn wait_for_shutdown_or_failure(shutdown: impl Future<Output = ()>, raft: &Raft) {
    let mut metrics = raft.metrics();
    tokio::select! {
        () = shutdown => {}
        _ = metrics.wait_for(|metrics| metrics.running_state.is_err()) => {}
    }
}

/// Returns the fatal error that has ended openraft, if there was one.
fn fail_if_raft_failed(raft: &Raft, id: NodeId) -> Result<(), NodeError> {
    match &raft.metrics().borrow().running_state {
        Ok(()) => Ok(()),
        Err(fatal) => Err(to_node_error(id, fatal)),
    }
}

/// The configuration of openraft: its defaults, and the settings of the options.
fn build_raft_config(options: &NodeOptions) -> Result<Config, NodeError> {
    let flag = |(name, value): (&String, &String)| format!("--{name}={value}");
    let flags: Vec<String> = options.settings.iter().map(flag).collect();
    let words = std::iter::once("openraft").chain(flags.iter().map(String::as_str));
    Config::build(&words.collect::<Vec<_>>()).map_err(|error| NodeError::Options(error.to_string()))
}

/// Starts openraft from the saved state. `members` count only at the very first start.
async fn start(
    options: &NodeOptions,
    config: Config,
    storage: Storage,
    calls: &Arc<RpcClient>,
    members: BTreeSet<NodeId>,
) -> Result<(Raft, Machine), Fatal<u64>> {
    let machine = Machine::new(storage.clone()).map_err(|error| {
        StorageError::from(StorageIOError::read_snapshot(None, AnyError::new(&error)))
    })?;
    let network = Network {
        calls: Arc::clone(calls),
    };
    let log = LogStore {
        storage,
        saves_commits: options.mode.as_deref() != Some(UNSAVED_COMMITS),
    };
    let id = options.id;
    let raft = Raft::new(id.0, Arc::new(config), network, log, machine.clone()).await?;
    begin(&raft, id, members).await?;
    Ok((raft, machine))
}

/// Tells openraft the first members. One node does, and the others hear of it: if all did, all
/// would campaign at once.
async fn begin(raft: &Raft, id: NodeId, members: BTreeSet<NodeId>) -> Result<(), Fatal<u64>> {
    if members.first() != Some(&id) || raft.is_initialized().await? {
        return Ok(());
    }
    let members: BTreeMap<u64, EmptyNode> = members
        .into_iter()
        .map(|node| (node.0, EmptyNode {}))
        .collect();
    match raft.initialize(members).await {
        Err(RaftError::Fatal(fatal)) => Err(fatal),
        Ok(())
        | Err(RaftError::APIError(
            InitializeError::NotAllowed(_) | InitializeError::NotInMembers(_),
        )) => Ok(()),
    }
}

fn to_node_error(id: NodeId, fatal: &Fatal<u64>) -> NodeError {
    let reason = fatal.to_string();
    NodeError::Stopped { id, reason }
}

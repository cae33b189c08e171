//! Runs a node as a process, which announces that it serves and ends on a signal.

use std::io::{self, Write};

use serde_json::json;
use testimony_consensus::NodeId;
use testimony_consensus::bug::Bug;
use testimony_consensus::replica::Servable;
use tokio::signal::unix::{SignalKind, signal};

#[cfg(feature = "systems")]
use super::http_server::HttpServer;
use super::node::{Addresses, Node};
use super::protocol::Protocol;
use crate::error::NodeError;
use crate::options::NodeOptions;
#[cfg(feature = "systems")]
use crate::service::Service;

/// Runs a node of a protocol until `shutdown` resolves, or until SIGTERM or SIGINT. Its first line
/// on stdout says in JSON that it serves, and where. When it returns, everything is on the disk.
///
/// # Errors
/// If the node cannot start, or its disk fails. The content of the disk is then unknown until the
/// next start.
pub async fn serve<R: Servable>(
    options: NodeOptions,
    shutdown: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    serve_protocol(Protocol::of::<R>(), options, shutdown).await
}

async fn serve_protocol(
    protocol: Protocol,
    options: NodeOptions,
    shutdown: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    let stop = shutdown_or_signal(shutdown)?;
    warn_of(options.bug)?;
    let id = options.id;
    let node = Node::start_protocol(protocol, options).await?;
    announce(id, node.addresses())?;
    node.run(stop).await
}

/// Serves clients through something that runs already and is no
/// [`Replica`](testimony_consensus::Replica), until `shutdown` resolves or the process is told to
/// end. `peer` is where it listens for other nodes. The service handles its own storage and peers,
/// and is dropped before this returns.
///
/// # Errors
/// If the address for clients is taken.
#[cfg(feature = "systems")]
pub(crate) async fn serve_service(
    options: &NodeOptions,
    peer: std::net::SocketAddr,
    service: impl Service + 'static,
    shutdown: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    let stop = shutdown_or_signal(shutdown)?;
    warn_of(options.bug)?;
    let http_server = HttpServer::open(options, Box::new(service))?;
    let http = http_server.address();
    announce(options.id, Addresses { peer, http })?;
    http_server.run(stop).await;
    Ok(())
}

/// Resolves when the process is to end.
fn shutdown_or_signal(
    shutdown: impl Future<Output = ()>,
) -> Result<impl Future<Output = ()>, NodeError> {
    let listen = |kind, what| signal(kind).map_err(NodeError::system(what));
    let mut terminate = listen(SignalKind::terminate(), "cannot listen for SIGTERM")?;
    let mut interrupt = listen(SignalKind::interrupt(), "cannot listen for SIGINT")?;
    Ok(async move {
        tokio::select! {
            () = shutdown => {}
            _ = terminate.recv() => tracing::info!("SIGTERM: stopping"),
            _ = interrupt.recv() => tracing::info!("SIGINT: stopping"),
        }
    })
}

/// Says on stdout that the node serves, in one line of JSON.
fn announce(id: NodeId, Addresses { peer, http }: Addresses) -> Result<(), NodeError> {
    let line = json!({ "ready": true, "id": id, "peer": peer, "http": http });
    let mut stdout = io::stdout().lock();
    writeln!(stdout, "{line}")
        .and_then(|()| stdout.flush())
        .map_err(NodeError::system("cannot write to stdout"))
}

/// Warns of a planted bug whatever the log level is.
fn warn_of(bug: Option<Bug>) -> Result<(), NodeError> {
    let Some(bug) = bug else { return Ok(()) };
    tracing::warn!(%bug, "this node is wrong on purpose: {}", bug.summary());
    let name = bug.name();
    let summary = bug.summary();
    let line = "!".repeat(78);
    let text = format!(
        "{line}\n!! PLANTED BUG `{name}`: {summary}.\n!! This node is WRONG ON PURPOSE. \
         It exists to test testers; never give it data that you need.\n{line}\n"
    );
    io::stderr()
        .lock()
        .write_all(text.as_bytes())
        .map_err(NodeError::system("cannot write to stderr"))
}

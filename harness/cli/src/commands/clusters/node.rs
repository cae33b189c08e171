//! `testimony node`: one server of a bundled cluster, in this very process.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, anyhow, bail};
use testimony_consensus::NodeId;
use testimony_consensus::bug::Bug;
use testimony_node::{NodeOptions, PeerAddress, serve_bundled};
use testimony_report::RunOutcome;
use testimony_systems::{TargetOptions, target};

use crate::commands::args::NodeArguments;
use crate::shell::failure::Failure;

/// Serves until SIGTERM.
pub(crate) fn run(arguments: &NodeArguments) -> Result<RunOutcome, Failure> {
    let options = options(arguments).map_err(Failure::usage)?;
    let unknown = anyhow!("no protocol is called {:?}", options.protocol);
    let served = serve_bundled(options)
        .ok_or(unknown)
        .map_err(Failure::usage)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        // One worker is enough: the protocol has its own thread, and a second worker would mostly
        // wake the first.
        .worker_threads(1)
        .enable_all()
        .build()
        .context("the runtime cannot be started")
        .map_err(Failure::Broken)?;
    let served = runtime.block_on(served);
    served.map_err(|error| Failure::Broken(error.into()))?;
    Ok(RunOutcome::Pass)
}

fn options(arguments: &NodeArguments) -> anyhow::Result<NodeOptions> {
    let (protocol, mode) = match arguments.protocol.split_once(':') {
        Some((protocol, mode)) => (protocol, Some(mode.to_owned())),
        None => (arguments.protocol.as_str(), None),
    };
    // Validate the options as a run would, since a misspelt setting would otherwise be ignored.
    let chosen = TargetOptions {
        program: PathBuf::new(),
        mode,
        bug: arguments.bug.clone(),
        settings: settings(&arguments.settings)?,
    };
    target(protocol, chosen.clone())?;
    let id = node_id(&arguments.id)?;
    let peer = arguments.peer_listen;
    let http = arguments.http_listen;
    let members = arguments.members.iter().map(|member| node_id(member));
    Ok(NodeOptions {
        peers: peers(&arguments.peers)?,
        nodes: members.collect::<Result<_, _>>()?,
        mode: chosen.mode,
        settings: chosen.settings,
        bug: chosen.bug.as_deref().and_then(Bug::from_name),
        ..NodeOptions::new(protocol, id, &arguments.data, peer, http)
    })
}

fn node_id(text: &str) -> anyhow::Result<NodeId> {
    text.parse()
        .map_err(|_| anyhow!("{text:?} is not a node's name; nodes are called n1, n2, ..."))
}

fn peers(texts: &[String]) -> anyhow::Result<BTreeMap<NodeId, PeerAddress>> {
    texts
        .iter()
        .map(|text| peer(text).with_context(|| format!("--peer {text}")))
        .collect()
}

fn peer(text: &str) -> anyhow::Result<(NodeId, PeerAddress)> {
    let (id, addresses) = text
        .split_once('=')
        .context("write ID=PEER_ADDRESS/HTTP_ADDRESS")?;
    let (peer, http) = addresses
        .split_once('/')
        .context("write ID=PEER_ADDRESS/HTTP_ADDRESS")?;
    Ok((
        node_id(id)?,
        PeerAddress {
            peer: peer.parse()?,
            http: http.parse()?,
        },
    ))
}

fn settings(texts: &[String]) -> anyhow::Result<BTreeMap<String, String>> {
    let setting = |text: &String| match text.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => bail!("--set {text}: write NAME=VALUE"),
    };
    texts.iter().map(setting).collect()
}

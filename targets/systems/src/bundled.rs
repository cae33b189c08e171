//! The bundled protocols as clusters: servers of this very program, called over HTTP.
//!
//! Each protocol is described by a [`TargetInfo`] and is otherwise like every other: how a server
//! is started, called, observed and administered does not depend on what it runs.

mod administrator;
mod client;
mod connections;
mod errors;
mod exchange;
mod protocols;
mod settings;
mod status;
mod wire;

use testimony_core::{Model, Value};
use testimony_engine::finding::{Convergence, ReplicaState};
use testimony_engine::{
    AdminAction, AdminError, BoxFuture, Client, ClientOptions, Cluster, ClusterNode, FaultKind,
    LabKind, NodeName, NodeSource, NodeSpec, NodeStatus, ProcessId, Program, Target, TargetInfo,
};

use crate::client::http;
use crate::client::wire::CONNECT_TIMEOUT;
use crate::error::TargetError;
use crate::options::TargetOptions;
use client::MapClient;
use connections::Connections;
use exchange::Exchange;
use protocols::{paxos, planted, simple, tikv_raft};
use settings::BundledSettings;

pub(crate) use protocols::tikv_raft::NAME as TIKV_RAFT;
pub use protocols::{openraft, raft};
pub use settings::{promises, setting_choices};

/// A cluster of one of the bundled protocols.
#[derive(Debug)]
pub struct BundledTarget {
    info: TargetInfo,
    options: TargetOptions,
    settings: BundledSettings,
    http: reqwest::Client,
    connections: Connections,
}

/// Describes each protocol as a target.
pub fn all() -> Vec<TargetInfo> {
    let mut all = vec![raft::info()];
    all.extend(simple::all());
    all.extend(paxos::all());
    if cfg!(feature = "tikv-raft") {
        all.push(tikv_raft::info());
    }
    // Every protocol that has a leader also offers the fault `lose-leader`, on request.
    let led = |info: &&mut TargetInfo| info.faults.contains(&FaultKind::KillLeader);
    for info in all.iter_mut().filter(led) {
        info.beyond.insert(FaultKind::LoseLeader);
    }
    all
}

/// The base description of a bundled protocol: a replicated map. Callers add its default faults and
/// planted bugs.
fn base_info(name: &str, summary: &str) -> TargetInfo {
    use testimony_engine::FaultKind::{Lie, WipeDisk};
    TargetInfo {
        name: name.to_owned(),
        summary: summary.to_owned(),
        labs: LabKind::names(|lab| {
            matches!(lab.nodes, NodeSource::Started | NodeSource::Simulated)
        }),
        models: vec![
            Model::Kv,
            Model::CasRegister,
            Model::Register,
            Model::Counter,
            Model::Mutex,
        ],
        beyond: FaultKind::on_request().chain([WipeDisk, Lie]).collect(),
        settings: settings::with_defaults(&[]),
        ..TargetInfo::default()
    }
}

/// Describes a replicated log with elections, leadership transfers and changes of the members.
fn with_elections(name: &str, summary: &str) -> TargetInfo {
    TargetInfo {
        settings: settings::with_defaults(&[
            ("election", "150-300"),
            ("heartbeat", "50"),
            ("snapshot-every", "1000"),
        ]),
        faults: FaultKind::of_crashes()
            .chain(FaultKind::of_consensus())
            .collect(),
        ..base_info(name, summary)
    }
}

impl BundledTarget {
    /// The target that `info` describes, with a bug planted if one is named.
    ///
    /// # Errors
    /// If there is no such mode, bug, or setting.
    pub fn new(info: TargetInfo, options: TargetOptions) -> Result<Self, TargetError> {
        if let Some(name) = options.bug.as_deref()
            && info.bug(name).is_none()
        {
            return Err(planted::unknown(&info, name));
        }
        let settings = BundledSettings::new(&info, &options)?;
        Ok(BundledTarget {
            info,
            options,
            settings,
            http: http::client(CONNECT_TIMEOUT),
            connections: Connections::default(),
        })
    }

    fn protocol(&self) -> String {
        match &self.options.mode {
            Some(mode) => format!("{}:{mode}", self.info.name),
            None => self.info.name.clone(),
        }
    }
}

impl Target for BundledTarget {
    fn info(&self) -> TargetInfo {
        self.info.clone()
    }

    fn node(&self, cluster: &Cluster, node: &NodeName) -> NodeSpec {
        let mut args = vec!["node".to_owned(), self.protocol()];
        if let Some(this) = cluster.node(node) {
            args.extend(addresses(cluster, this));
        }
        args.extend(self.settings.arguments());
        if let Some(bug) = &self.options.bug {
            args.extend(["--bug".to_owned(), bug.clone()]);
        }
        NodeSpec::of(Program {
            program: self.options.program.clone(),
            args,
            ..Program::default()
        })
    }

    fn client(
        &self,
        cluster: &Cluster,
        process: ProcessId,
        options: &ClientOptions,
    ) -> Box<dyn Client> {
        let connections = if options.apart {
            Connections::default()
        } else {
            self.connections.clone()
        };
        let exchange = Exchange::new(connections, cluster);
        let options = options.clone();
        let settings = &self.settings;
        Box::new(MapClient::new(process, exchange, options, settings))
    }

    fn convergence(&self, _node: &NodeName) -> Option<Convergence> {
        match self.info.name.as_str() {
            // In these protocols a node may learn of a decision only with the next call.
            "paxos" | "two-phase-commit" | openraft::NAME | TIKV_RAFT => {
                Some(Convergence::AtEqualPositions)
            }
            name if testimony_consensus::protocols::catches_up(name) => {
                Some(Convergence::Eventually)
            }
            _ => None,
        }
    }

    fn replica<'a>(
        &'a self,
        cluster: &'a Cluster,
        node: &'a NodeName,
        _keys: &'a [Value],
    ) -> BoxFuture<'a, Option<ReplicaState>> {
        Box::pin(status::replica(&self.http, cluster, node))
    }

    fn status<'a>(
        &'a self,
        cluster: &'a Cluster,
        node: &'a NodeName,
    ) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move {
            let seen = status::fetch(&self.http, cluster, node).await?;
            Some(seen.into_node_status())
        })
    }

    fn admin<'a>(
        &'a self,
        cluster: &'a Cluster,
        action: &'a AdminAction,
    ) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(administrator::carry_out(&self.http, cluster, action))
    }
}

/// Where the node listens, where it reaches the others, and the members at the very first start.
/// Every other node's peer address is the lab's proxy of that link.
fn addresses(cluster: &Cluster, node: &ClusterNode) -> Vec<String> {
    let mut args = vec![
        format!("--id={}", node.name),
        format!("--data={}", node.data.display()),
        format!("--peer-listen={}", node.peer_listen),
        format!("--http-listen={}", node.client_listen),
    ];
    for other in &cluster.nodes {
        args.push(format!("--member={}", other.name));
        if let Some(route) = node.routes.get(&other.name) {
            args.push(format!(
                "--peer={}={route}/{}",
                other.name, other.client_listen
            ));
        }
    }
    args
}

#[cfg(test)]
mod tests;

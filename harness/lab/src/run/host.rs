//! Runs the user's programs that are not nodes: shell commands and clients.

pub(crate) mod command;
pub(crate) mod conversation;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use testimony_engine::target::host::{Conversation, Host};
use testimony_engine::{BoxFuture, NodeName, Plan, Target};
use tokio::sync::mpsc;

use crate::lab::error::LabError;
use crate::os::process::{Launcher, ReservedPort, Spawner};
use crate::recording::folder::Folder;
use command::Shell;
use conversation::ClientProcess;

/// The first port that a node with an address of its own may use as it likes.
pub(crate) const EXTRA_PORT: u16 = 9_000;

pub(crate) struct LabHost {
    pub(crate) shell: Arc<Shell>,
    folder: Folder,
    /// Whether every node has an address of its own.
    has_addresses: bool,
    /// The nodes' network namespaces, once they exist.
    pub(crate) network_namespaces: OnceLock<BTreeMap<NodeName, Option<PathBuf>>>,
    pub(crate) fatal_errors: mpsc::UnboundedSender<LabError>,
    held: Mutex<HostResources>,
}

#[derive(Default)]
struct HostResources {
    clients: Vec<Arc<ClientProcess>>,
    ports: Vec<ReservedPort>,
}

impl LabHost {
    /// Makes a host, and hands it to the target.
    pub(crate) fn attach(
        plan: &Plan,
        target: &dyn Target,
        launcher: Launcher,
        folder: &Folder,
        fatal_errors: mpsc::UnboundedSender<LabError>,
    ) -> Result<Arc<Self>, LabError> {
        let spawner = Spawner::for_plan(launcher, plan).map_err(LabError::Network)?;
        let host = Arc::new(LabHost {
            shell: Shell::new(spawner, folder),
            folder: folder.clone(),
            has_addresses: plan.has_addresses(),
            network_namespaces: OnceLock::new(),
            fatal_errors,
            held: Mutex::default(),
        });
        target
            .attach(Arc::clone(&host) as _)
            .map_err(LabError::Form)?;
        Ok(host)
    }

    /// Kills the client programs.
    pub(crate) fn destroy(&self) {
        self.held()
            .clients
            .drain(..)
            .for_each(|client| client.destroy());
    }

    fn held(&self) -> MutexGuard<'_, HostResources> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Host for LabHost {
    fn run<'a>(&'a self, command: &'a str) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { self.shell.run(command, None).await.map(drop) })
    }

    fn converse<'a>(
        &'a self,
        command: &'a [String],
        beside: Option<&'a NodeName>,
    ) -> BoxFuture<'a, Result<Arc<dyn Conversation>, String>> {
        Box::pin(async move {
            let mut folder = self.folder.file("client");
            folder.extend(beside.map(NodeName::as_str));
            let net = beside.and_then(|node| self.network_namespaces.get()?.get(node)?.clone());
            let started = ClientProcess::start(&self.shell.spawner, command, net, folder).await;
            let client = started.map_err(|error| format!("cannot start the client: {error}"))?;
            Ok(Arc::clone(self.held().clients.push_mut(Arc::new(client))) as _)
        })
    }

    fn extra_port(&self, number: u16) -> Result<u16, String> {
        if self.has_addresses {
            return Ok(EXTRA_PORT + number);
        }
        let port =
            ReservedPort::new().map_err(|error| format!("cannot reserve a port: {error}"))?;
        Ok(self.held().ports.push_mut(port).address().port())
    }

    fn break_off(&self, why: String) {
        // The send fails only if the run loop has ended, and then the run is over.
        let _ = self.fatal_errors.send(LabError::Client(why));
    }
}

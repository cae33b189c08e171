//! The services of a local cluster: servers that start before the nodes and outlive their kills.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use testimony_engine::scenario::Setup;
use testimony_engine::{ClusterNode, NodeName, Plan, span};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::network::Network;
use super::nodes::{NodeEnvironment, Nodes};
use crate::lab::death::Death;
use crate::lab::error::LabError;
use crate::os::process::{Launcher, Spawner, secrets_of};
use crate::run::host::command::Shell;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The services of one run.
pub(crate) struct LocalServices {
    pub(super) processes: Nodes,
    readiness: BTreeMap<NodeName, Readiness>,
    /// How long each service may take to become ready.
    limit: Duration,
    /// Has each service that ends by itself. It is taken when the services start.
    deaths: Mutex<Option<mpsc::UnboundedReceiver<Death>>>,
}

/// How a service shows that the nodes can use it.
struct Readiness {
    address: SocketAddr,
    command: Option<String>,
}

impl LocalServices {
    /// Prepares the services that the nodes depend on, such as a database, without starting them.
    /// `endpoints` has their addresses, in order. Returns `None` if the plan has no services.
    pub(super) fn new(
        plan: &Plan,
        endpoints: &[ClusterNode],
        network: &dyn Network,
        launcher: &Launcher,
    ) -> io::Result<Option<Self>> {
        let system = match &plan.system {
            Some(system) if !system.services.is_empty() => system,
            _ => return Ok(None),
        };

        // Work out how to launch each service, and how to tell that it is ready.
        let variables = plan.variables_with(&secrets_of(plan)?);
        let mut launch_specs = BTreeMap::new();
        let mut readiness_checks = BTreeMap::new();
        for (service, endpoint) in system.services.values().zip(endpoints) {
            let environment = service_environment(endpoint, network);
            let command = service.spec(endpoint, &variables);
            launch_specs.insert(endpoint.name.clone(), (command, environment));

            let check = Readiness {
                address: endpoint.peer_listen,
                command: service.ready_command(endpoint, &variables),
            };
            readiness_checks.insert(endpoint.name.clone(), check);
        }
        let setup = system.setup.as_ref();
        let startup_timeout = setup.map_or(Setup::USUAL_LIMIT, Setup::limit);

        // Report crashes on a separate channel, so that they are not blamed on the nodes.
        let (death_sender, death_receiver) = mpsc::unbounded_channel();
        // No fault provokes an exit of a service.
        let (sightings, _) = mpsc::unbounded_channel();
        let spawner = Spawner::for_plan(launcher.clone(), plan)?;
        Ok(Some(LocalServices {
            processes: Nodes::new(spawner, launch_specs, death_sender, sightings),
            readiness: readiness_checks,
            limit: startup_timeout,
            deaths: Mutex::new(Some(death_receiver)),
        }))
    }

    pub(super) fn has(&self, name: &NodeName) -> bool {
        self.readiness.contains_key(name)
    }

    pub(super) async fn are_ready(&self, shell: &Shell) -> bool {
        for readiness in self.readiness.values() {
            // A service that hangs still accepts connections, so only a command shows an answer.
            if readiness.command.is_none() || readiness.check(shell).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Starts each service, and waits until it is ready. If one ends later, `fatal_errors` is told:
    /// that is no fault of the nodes, and they cannot serve without it.
    pub(super) async fn start(
        &self,
        shell: &Shell,
        fatal_errors: mpsc::UnboundedSender<LabError>,
    ) -> Result<(), LabError> {
        let Some(mut deaths) = self.take_death_receiver() else {
            // An earlier call has started the services.
            return Ok(());
        };

        for (name, readiness) in &self.readiness {
            let started = self.processes.start(name).await;
            started.map_err(|source| LabError::start(name.clone(), source))?;
            tokio::select! {
                biased;
                Some(death) = deaths.recv() => return Err(ended(&death)),
                ready = readiness.wait(shell, self.limit) => {
                    ready.map_err(|why| not_ready_error(name, self.limit, &why))?;
                }
            }
        }

        tokio::spawn(report_first_death(deaths, fatal_errors));
        Ok(())
    }

    /// Takes the channel that reports the exits of services. Only the first call gets it.
    fn take_death_receiver(&self) -> Option<mpsc::UnboundedReceiver<Death>> {
        let mut deaths = self.deaths.lock().unwrap_or_else(PoisonError::into_inner);
        deaths.take()
    }
}

/// The folders and the network that a service's process runs with.
fn service_environment(endpoint: &ClusterNode, network: &dyn Network) -> NodeEnvironment {
    NodeEnvironment {
        folder: endpoint.folder().to_owned(),
        data: endpoint.data.clone(),
        net: network.space(&endpoint.name),
        supervisor: None,
    }
}

/// The error for a service that did not become ready in time.
fn not_ready_error(name: &NodeName, limit: Duration, why: &str) -> LabError {
    LabError::Service(format!(
        "the service {name} was not ready within {}: {why}. If it only needs longer, increase \
         `[system.setup] timeout`",
        span::format(limit)
    ))
}

/// Waits until a service exits, and reports that as a fatal error.
async fn report_first_death(
    mut deaths: mpsc::UnboundedReceiver<Death>,
    fatal_errors: mpsc::UnboundedSender<LabError>,
) {
    if let Some(death) = deaths.recv().await {
        // The send fails only if the run loop has ended, and then the run is over.
        let _ = fatal_errors.send(ended(&death));
    }
}

impl Readiness {
    /// Tries until the service is ready. After the time `limit`, returns the last obstacle.
    async fn wait(&self, shell: &Shell, limit: Duration) -> Result<(), String> {
        let mut obstacle = "its `ready` command did not end".to_owned();
        let attempts = async {
            while let Err(why) = self.check(shell).await {
                obstacle = why;
                sleep(RETRY_INTERVAL).await;
            }
        };
        let ended = timeout(limit, attempts).await;
        ended.map_err(|_| obstacle)
    }

    async fn check(&self, shell: &Shell) -> Result<(), String> {
        if TcpStream::connect(self.address).await.is_err() {
            return Err(format!("it accepts no connection at {}", self.address));
        }
        match &self.command {
            Some(command) => shell.run(command, None).await.map(drop),
            None => Ok(()),
        }
    }
}

fn ended(death: &Death) -> LabError {
    LabError::Service(format!("the service {death}"))
}

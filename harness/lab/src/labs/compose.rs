//! The `compose` lab: the services of a compose file, in containers of the run's own.
//!
//! `preflight` has Compose resolve the file, and `project` rewrites the result so that it touches
//! nothing else. `images` provides the images, and `cluster` brings the project up. Faults of links
//! go through the `sidecars`, and faults of processes through each `container`. The `cleaner`
//! removes everything by its label.

mod cleaner;
mod client_port;
mod cluster;
mod commands;
mod container;
mod engine;
mod faults;
mod images;
mod preflight;
mod project;
mod sidecars;

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use testimony_engine::{
    Action, BoxFuture, Client, ClientOptions, Cluster, FaultKind, NodeName, NodeStatus, Plan,
    ProcessId, Target,
};
use tokio::time::timeout;

use crate::lab::error::LabError;
use crate::lab::events::EventSink;
use crate::lab::injection::Prepared;
use crate::lab::{Lab, RunChannels};
use crate::os::process::{Launcher, Spawner};
use crate::recording::folder::Folder;
use crate::run::host::LabHost;
use crate::run::{BuildLab, BuiltLab, Ended, LabOptions, perform};
use cluster::ContainerCluster;
use commands::Commands;
use container::ContainerContext;

pub use crate::namespaces::sidecar::serve_as_sidecar;
pub use preflight::{PreflightError, ResolvedFile, requirements, suggest};
pub use project::suggestion::Suggestion;

/// The folder, within the run's, for copies of mounted files. It is hidden, so that no pack
/// includes it if the run is killed.
const FILE_COPIES: &str = ".mounts";
/// How long the sidecars may take to count their packets at the end.
const COUNT_PATIENCE: Duration = Duration::from_secs(2);

/// Runs a test plan against the containers of a Docker Compose file. It records the same files as
/// [`run`](crate::run()), plus `compose.log` and the other services' output in `services/`.
///
/// Whichever way this ends, also if this process is killed, the run's containers, networks, volumes
/// and images are removed. The launcher's program must offer `__sidecar`.
///
/// # Errors
/// If an image is missing, the cluster does not serve, or the recording cannot be written.
pub async fn run(
    plan: &Plan,
    target: Arc<dyn Target>,
    mut file: ResolvedFile,
    mut options: LabOptions,
) -> Result<Ended, LabError> {
    let commands = docker_command_runner(plan, &file, &options)?;

    // Let containers write to copies of the user's files. They may hold secrets, so the guard
    // deletes them when the run ends.
    let _copies_guard = copy_mounted_files(&mut file, &options.folder)?;

    // Build and pull images before the run's clock starts, because the run's time limits depend on
    // how long the first start takes.
    tokio::select! {
        result = provide_images(&commands, &mut file, &options.launcher.program) => {
            result.map_err(LabError::Containers)?;
        }
        Some(()) = options.interrupts.recv() => return Err(LabError::Interrupted),
    }

    let builder = ComposeLabBuilder {
        target,
        file,
        commands,
        deadline: options.start_deadline,
    };
    perform(plan, builder.into_callback(), options).await
}

/// Creates the runner of `docker` and Compose commands, which logs to the run's folder.
fn docker_command_runner(
    plan: &Plan,
    file: &ResolvedFile,
    options: &LabOptions,
) -> Result<Arc<Commands>, LabError> {
    let launcher = options.launcher.clone();
    let folder = &options.folder;
    let spawner = Spawner::for_plan(launcher, plan).map_err(LabError::Network)?;
    Commands::new(spawner, file.compose.clone(), &file.project.name, folder)
        .map(Arc::new)
        .map_err(LabError::write(folder))
}

/// Copies the files that containers may write to into the run's folder, and mounts the copies.
fn copy_mounted_files(file: &mut ResolvedFile, run_folder: &Path) -> Result<FileCopies, LabError> {
    let copies = FileCopies(run_folder.join(FILE_COPIES));
    file.project
        .copy_files(&copies.0)
        .map_err(LabError::write(&copies.0))?;
    Ok(copies)
}

/// Builds or pulls the images of the user's services and of the sidecars.
async fn provide_images(
    commands: &Commands,
    file: &mut ResolvedFile,
    program: &Path,
) -> Result<(), String> {
    let project = &mut file.project;
    images::provide(
        commands,
        project,
        &file.nodes,
        file.upgrade_image.as_deref(),
    )
    .await?;
    images::provide_for_sidecars(
        commands,
        project,
        &file.services_with_sidecar,
        &file.sidecar_source,
        program,
    )
    .await
}

/// The parts of a compose lab that exist before the run has its folder and its clock.
struct ComposeLabBuilder {
    target: Arc<dyn Target>,
    file: ResolvedFile,
    commands: Arc<Commands>,
    deadline: Duration,
}

impl ComposeLabBuilder {
    /// Wraps [`Self::build`] in the callback that [`perform`] takes.
    fn into_callback(self) -> BuildLab {
        Box::new(move |plan, launcher, folder, channels| {
            Box::pin(async move { self.build(plan, launcher, folder, channels) })
        })
    }

    /// Assembles the test environment (the lab) for a Docker Compose project, and returns it with
    /// the shell for the user's commands. No container is started yet.
    fn build(
        self,
        plan: &Plan,
        launcher: Launcher,
        folder: &Folder,
        channels: RunChannels,
    ) -> Result<BuiltLab, LabError> {
        // Set up this machine to run the user's commands and client programs. Export the project's
        // name, so that a `docker compose exec` among them finds the right containers.
        let project = self.file.project;
        let host_plan = plan
            .clone()
            .with_variable("COMPOSE_PROJECT_NAME", &project.name);
        let fatal_errors = channels.fatal_errors.clone();
        let command_host =
            LabHost::attach(&host_plan, &*self.target, launcher, folder, fatal_errors)?;
        let shell = Arc::clone(&command_host.shell);

        // Describe the containers of the system under test. This reserves their ports, so a failure
        // counts as a network error.
        let context = shared_container_context(plan, self.commands, channels);
        let mut containers = ContainerCluster::new(plan, self.target, project, context, folder)
            .map_err(LabError::Network)?;
        containers.upgrade_image = self.file.upgrade_image;

        // Network faults alone test nothing if the nodes never talk to each other, so such a run
        // must see traffic between them.
        let has_only_network_faults = plan.fault_kinds().all(FaultKind::is_of_links);
        let lab = ComposeLab {
            containers: Arc::new(containers),
            host: command_host,
            deadline: self.deadline,
            requires_link_traffic: has_only_network_faults,
        };
        Ok(BuiltLab {
            lab: Arc::new(lab),
            shell: Some(shell),
        })
    }
}

/// Creates the state that all containers of a run share.
fn shared_container_context(
    plan: &Plan,
    commands: Arc<Commands>,
    channels: RunChannels,
) -> Arc<ContainerContext> {
    let has_readiness_check = plan
        .system
        .as_ref()
        .is_some_and(|system| system.ready.is_some() || system.is_led());
    Arc::new(ContainerContext {
        commands,
        channels,
        links: OnceLock::new(),
        has_served: AtomicBool::new(false),
        has_readiness_check,
    })
}

/// The folder with the copies of mounted files. They may hold secrets, so dropping this deletes it.
struct FileCopies(PathBuf);

impl Drop for FileCopies {
    fn drop(&mut self) {
        // Ignore the error: most runs copy no file, so the folder does not exist.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

struct ComposeLab {
    containers: Arc<ContainerCluster>,
    host: Arc<LabHost>,
    /// How long each step of the start may take.
    deadline: Duration,
    requires_link_traffic: bool,
}

impl Lab for ComposeLab {
    fn start(&self) -> BoxFuture<'_, Result<(), LabError>> {
        Box::pin(async {
            let started = self.containers.bring_up(self.deadline).await;
            started.map_err(LabError::Containers)
        })
    }

    fn set_up(&self) -> BoxFuture<'_, Result<(), String>> {
        let containers = &self.containers;
        Box::pin(async {
            containers.await_services(self.deadline).await?;
            containers.target.set_up(&containers.cluster).await
        })
    }

    fn target(&self) -> Option<(&dyn Target, &Cluster)> {
        Some((&*self.containers.target, &self.containers.cluster))
    }

    fn is_leaderless(&self) -> bool {
        self.containers.target.info().leaderless
    }

    fn status<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(self.containers.status(node))
    }

    fn has_wrong_port(&self, node: &NodeName) -> bool {
        let life = self
            .containers
            .container(node)
            .map(|container| container.life());
        life.is_ok_and(|life| life.process.is_some() && life.has_wrong_port)
    }

    fn client(&self, process: ProcessId, options: &ClientOptions) -> Box<dyn Client> {
        let containers = &self.containers;
        (containers.target).client(&containers.cluster, process, options)
    }

    fn prepare(self: Arc<Self>, _id: u64, action: &Action) -> Result<Prepared, String> {
        let links = self.containers.context.links.get();
        // A cut is judged by what it has held back.
        let is_checked = self.requires_link_traffic && !matches!(action, Action::Cut { .. });
        Ok(match (faults::prepare(&self.containers, action)?, links) {
            (Prepared::Lasting(fault), Some(links)) if is_checked => {
                Prepared::lasting(faults::OnlyOnUsedLinks {
                    fault,
                    links: Arc::clone(links),
                })
            }
            (prepared, _) => prepared,
        })
    }

    fn are_services_ready(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { self.containers.trouble_of_a_service().is_none() })
    }

    fn processes(&self, node: &NodeName) -> Option<Vec<u32>> {
        let container = self.containers.container(node).ok()?;
        Some(Vec::from_iter(container.life().process))
    }

    fn restart<'a>(&'a self, node: &'a NodeName) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.containers.restart(node))
    }

    fn report_events(&self, sink: &EventSink) {
        if let Some(links) = self.containers.context.links.get() {
            links.net.report_sends(sink);
        }
    }

    fn has_unused_links(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            let Some(links) = self.containers.context.links.get() else {
                return false;
            };
            timeout(COUNT_PATIENCE, links.net.carried_only_probes()).await == Ok(true)
        })
    }

    fn stop(&self) -> BoxFuture<'_, Vec<String>> {
        self.host.destroy();
        let context = &self.containers.context;
        Box::pin(async {
            let mut remarks = Vec::new();
            if self.has_unused_links().await {
                remarks.push(faults::LINKS_UNUSED.to_owned());
            }
            let commands = Arc::clone(&context.commands);
            let cleaned = tokio::task::spawn_blocking(move || commands.clean()).await;
            remarks.extend(cleaned.ok().and_then(Result::err));
            remarks
        })
    }

    fn destroy(&self) {
        self.host.destroy();
        if let Err(advice) = self.containers.context.commands.clean() {
            tracing::warn!("{advice}");
        }
    }
}

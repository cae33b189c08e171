//! One container of the user's: started, ended, paused, and watched while it runs.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use testimony_engine::finding::Exit;
use testimony_engine::{BoxFuture, NodeName};
use tokio::sync::{Mutex, watch};
use tokio::time::{sleep, timeout};

use super::client_port::ClientPort;
use super::commands::Commands;
use super::engine::{Inspection, docker, inspect};
use super::project::{Project, RestartPolicy, Service};
use super::sidecars::Sidecars;
use crate::lab::RunChannels;
use crate::lab::death::{Death, quote_output_in, tail};
use crate::lab::error::LabError;
use crate::lab::packet_faults::PacketLinks;
use crate::lab::verification::error_text;
use crate::os::process::Child;

/// The exit code of a container that SIGKILL has ended.
const KILLED: i32 = 128 + 9;
/// How long the engine may take to hand over a container's last lines.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a sidecar is asked whether its node listens: until it does, and from then on.
const LISTEN_INTERVALS: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(250)];
/// How often the engine is asked for a state. Each question starts a process.
const INSPECT_INTERVAL: Duration = Duration::from_millis(250);
/// How often a container's restart policy may restart it before the cluster serves.
const EARLY_RESTARTS_MAX: u32 = 20;
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// The state shared by the containers of a run.
pub(super) struct ContainerContext {
    pub(super) commands: Arc<Commands>,
    pub(super) channels: RunChannels,
    /// The network between the nodes. It is set once the project is up.
    pub(super) links: OnceLock<Arc<PacketLinks<Sidecars>>>,
    pub(super) has_served: AtomicBool,
    /// Whether the scenario has a way to tell that a node serves. The health check, whose interval
    /// is 30 s by default, is then awaited only at the first start.
    pub(super) has_readiness_check: bool,
}

pub(super) struct Container {
    pub(super) name: String,
    pub(super) service: Service,
    pub(super) node: Option<NodeName>,
    /// The name by which faults know the container, if it is a node or a service of `[compose]`.
    pub(super) name_in_links: Option<NodeName>,
    /// Present if clients call this container.
    pub(super) port: Option<PortMapping>,
    /// Where the container's output is appended.
    pub(super) folder: PathBuf,
    context: Arc<ContainerContext>,
    life: watch::Sender<Life>,
    /// Held while the container's state is changed.
    turn: Mutex<()>,
    early_restarts: AtomicU32,
}

/// How clients reach a container.
pub(super) struct PortMapping {
    /// The port inside the container.
    pub(super) inner: u16,
    /// The port on this machine that forwards to the container's port.
    pub(super) port: ClientPort,
}

/// Why clients cannot reach a node.
#[derive(Debug, thiserror::Error)]
enum ListenProblem {
    #[error("listens only on {0}, and not on 0.0.0.0")]
    OnlyOn(std::net::SocketAddr),
    #[error("does not listen on port {0}")]
    NoPort(u16),
    #[error("listens on port {}, and not {expected}", others.join(", "))]
    WrongPort { others: Vec<String>, expected: u16 },
}

/// The state of the current or the last start of a container.
#[derive(Clone, Debug, Default)]
pub(super) struct Life {
    /// The container's main process if this machine shows it, or else the process that copies its
    /// output. `None` if the container does not run.
    pub(super) process: Option<u32>,
    /// Why the container does not serve, as far as the lab can see that without calling it.
    pub(super) trouble: Option<String>,
    /// Whether the container listens on some port, but not on its client port.
    pub(super) has_wrong_port: bool,
    started_at: String,
    requested_shutdown: Option<Shutdown>,
    exit_code: i32,
}

/// How the lab ends a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shutdown {
    Kill,
    /// Sends the service's `stop_signal`, and SIGKILL 3 s later.
    Graceful,
}

impl Container {
    pub(super) fn new(
        context: &Arc<ContainerContext>,
        name: String,
        service: Service,
        folder: PathBuf,
    ) -> Self {
        Container {
            name,
            service,
            node: None,
            name_in_links: None,
            port: None,
            folder,
            context: Arc::clone(context),
            life: watch::Sender::default(),
            turn: Mutex::default(),
            early_restarts: AtomicU32::new(0),
        }
    }

    pub(super) fn life(&self) -> Life {
        self.life.borrow().clone()
    }

    /// Makes the assertion file for a node's next start, and returns a hard link to it. The link's
    /// name is fixed, because a container's environment cannot change between starts.
    pub(super) fn renew_assertion_file(&self) -> std::io::Result<Option<PathBuf>> {
        if self.node.is_none() {
            return Ok(None);
        }
        let Some(file) = self.context.commands.spawner.assertion_file(&self.folder)? else {
            return Ok(None);
        };
        let link = file.with_file_name(".current");
        // Before the first start there is no link to remove.
        let _ = std::fs::remove_file(&link);
        std::fs::hard_link(file, &link).map(|()| Some(link))
    }

    /// Begins to watch a container that Compose has started.
    pub(super) async fn adopt(self: &Arc<Self>) -> Result<(), String> {
        let output = self.copy_output(&["logs", "--follow"]).await?;
        self.begin_life(&inspect(&self.name).await?, output);
        Ok(())
    }

    /// Saves the container's output after Compose has failed. Describes the container's failing
    /// health check or non-zero exit, if it has one.
    pub(super) async fn examine(&self) -> Option<String> {
        let state = inspect(&self.name).await.ok()?.state;
        self.copy_output(&["logs"]).await.ok()?.ended().await.ok()?;
        match (state.running, state.exit_code) {
            (true, _) => Some(format!(
                "`{}` {}",
                self.service.name,
                state.health_problem()?
            )),
            (false, 0) => None,
            (false, code) => Some(self.describe_exit(code)),
        }
    }

    /// Starts the container on the volumes that it has, unless it runs.
    pub(super) async fn start(self: Arc<Self>) -> Result<(), String> {
        run_to_completion(async move {
            let _turn = self.turn.lock().await;
            let before = self.life();
            if before.process.is_some() {
                return Ok(());
            }
            self.renew_assertion_file().map_err(error_text)?;
            // Unlike `docker logs`, `docker start --attach` gives only the output of this start.
            let output = self.copy_output(&["start", "--attach"]).await?;
            loop {
                let has_given_up = output.has_ended();
                let now = inspect(&self.name).await?;
                if now.state.started_at != before.started_at {
                    self.begin_life(&now, output);
                    return Ok(());
                }
                if has_given_up {
                    return Err(format!(
                        "the engine cannot start it; {}",
                        self.quote_stderr()
                    ));
                }
                sleep(INSPECT_INTERVAL / 5).await;
            }
        })
        .await
    }

    /// Replaces the container, which has ended, by the one that `project` describes now.
    pub(super) async fn replace(self: Arc<Self>, project: Project) -> Result<(), String> {
        run_to_completion(async move {
            let _turn = self.turn.lock().await;
            if self.life().process.is_some() {
                return Ok(());
            }
            self.renew_assertion_file().map_err(error_text)?;
            let up = [
                "up",
                "--detach",
                "--no-build",
                "--no-deps",
                "--force-recreate",
            ];
            let up = [&up[..], &["--", &self.service.name]].concat();
            self.context.commands.compose(&project, &up).await?;
            self.adopt().await
        })
        .await
    }

    /// Kills or stops the container. Returns its exit once the engine has reported it and its
    /// output is complete.
    pub(super) async fn end(self: Arc<Self>, how: Shutdown) -> Result<Exit, String> {
        run_to_completion(async move {
            let _turn = self.turn.lock().await;
            if self.life().process.is_none() {
                return Err("it is not running".to_owned());
            }
            self.life
                .send_modify(|life| life.requested_shutdown = Some(how));
            let ordered = match how {
                Shutdown::Kill => {
                    self.close_port().await;
                    docker(&["kill", &self.name]).await
                }
                Shutdown::Graceful => docker(&["stop", "-t", "3", &self.name]).await,
            };
            ordered
                .inspect_err(|_| self.life.send_modify(|life| life.requested_shutdown = None))?;
            let mut life = self.life.subscribe();
            let ended = life.wait_for(|life| life.process.is_none()).await;
            Ok(exit(ended.map_err(error_text)?.exit_code))
        })
        .await
    }

    /// Freezes or thaws the container. Returns when the engine reports that state.
    pub(super) async fn set_paused(self: Arc<Self>, paused: bool) -> Result<(), String> {
        run_to_completion(async move {
            let _turn = self.turn.lock().await;
            let verb = if paused { "pause" } else { "unpause" };
            let ordered = docker(&[verb, &self.name]).await;
            let state = inspect(&self.name).await?.state;
            if state.running && state.paused == paused {
                Ok(())
            } else {
                ordered.and(Err(format!("the engine did not {verb} it")))
            }
        })
        .await
    }

    /// Resets the recorded state of a container that has just started, and spawns a task that
    /// watches it until it exits.
    fn begin_life(self: &Arc<Self>, now: &Inspection, output: Arc<Child>) {
        // The container's pid may mean nothing here: the engine may be in a virtual machine, or
        // this program in a container.
        let groups = std::fs::read_to_string(format!("/proc/{}/cgroup", now.state.pid));
        let is_visible = groups.is_ok_and(|groups| groups.contains(&now.id));
        let life = Life {
            process: Some(if is_visible {
                now.state.pid
            } else {
                output.pid()
            }),
            trouble: Some("is starting".to_owned()),
            started_at: now.state.started_at.clone(),
            ..Life::default()
        };
        self.life.send_replace(life);
        let is_first = !self.context.has_served.load(Ordering::SeqCst);
        let awaits_health =
            now.state.has_health_check() && (is_first || !self.context.has_readiness_check);
        tokio::spawn(Arc::clone(self).watch_until_exit(output, awaits_health));
    }

    /// Waits until the container exits, publishes its exit code, and handles an exit that the lab
    /// did not request. `log_follower` is the process that copies the container's output. The
    /// future is boxed because a restart recurses.
    fn watch_until_exit(
        self: Arc<Self>,
        log_follower: Arc<Child>,
        awaits_health: bool,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let exit_code = tokio::select! {
                exit_code = self.wait_for_exit_code() => exit_code,
                Err(why) = self.watch_service(awaits_health) => Err(why),
            };
            self.close_port().await;
            let code = match exit_code {
                Ok(code) => code,
                Err(why) => return self.abort_run(format!("cannot watch {}: {why}", self.name)),
            };

            // Wait for the last lines first, so that the output is complete once the exit is known.
            let _ = timeout(OUTPUT_TIMEOUT, log_follower.ended()).await;
            log_follower.destroy();
            let was_requested = self.publish_exit(code);

            if !was_requested && !self.context.commands.is_shutting_down() {
                self.handle_unexpected_exit(code).await;
            }
        })
    }

    /// Runs `docker wait`, which prints the exit code when the container has ended.
    async fn wait_for_exit_code(&self) -> Result<i32, String> {
        let output = docker(&["wait", &self.name]).await?;
        output.trim().parse().map_err(error_text)
    }

    /// Tells waiting tasks that the container has exited. Returns whether the lab caused the exit.
    fn publish_exit(&self, code: i32) -> bool {
        let mut requested_shutdown = None;
        self.life.send_modify(|life| {
            life.process = None;
            life.exit_code = code;
            requested_shutdown = life.requested_shutdown;
        });
        match requested_shutdown {
            None => false,
            Some(Shutdown::Graceful) => true,
            // Any other code shows that the container exited by itself before the kill.
            Some(Shutdown::Kill) => code == KILLED,
        }
    }

    /// Polls the container, to open or close its client port and to record why it does not serve.
    /// Returns only on an error, or once a container without a client port is healthy.
    async fn watch_service(&self, mut awaits_health: bool) -> Result<(), String> {
        loop {
            let listen_problem = self.follow_listener().await?;
            let mut trouble = listen_problem.as_ref().map(ToString::to_string);
            if awaits_health && trouble.is_none() {
                trouble = inspect(&self.name).await?.state.health_problem();
                awaits_health = trouble.is_some();
            }
            self.life.send_modify(|life| {
                life.trouble = trouble;
                life.has_wrong_port =
                    matches!(listen_problem, Some(ListenProblem::WrongPort { .. }));
            });
            if self.port.is_none() && !awaits_health {
                return Ok(());
            }
            sleep(LISTEN_INTERVALS[usize::from(listen_problem.is_none())]).await;
        }
    }

    /// Opens the clients' port on this machine if the node listens in its container. Otherwise
    /// closes the port, and returns the reason.
    async fn follow_listener(&self) -> Result<Option<ListenProblem>, String> {
        let (Some(node), Some(PortMapping { inner, port }), Some(links)) =
            (&self.node, &self.port, self.context.links.get())
        else {
            return Ok(None);
        };
        let mut listeners = links.net.listeners(node).await.map_err(error_text)?;
        // Ignore other ports on loopback, where the container engine's name server also listens.
        listeners.retain(|address| address.port() == *inner || !address.ip().is_loopback());
        let on_port = || listeners.iter().filter(|address| address.port() == *inner);
        let is_being_killed = self.life().requested_shutdown == Some(Shutdown::Kill);
        if on_port().any(|address| !address.ip().is_loopback()) && !is_being_killed {
            let published = links.net.published(node);
            let published = published.ok_or("the engine has not published its port")?;
            return port.open(published).map(|()| None).map_err(error_text);
        }
        port.close().await;
        let others = listeners.iter().map(|address| address.port().to_string());
        Ok(Some(match (on_port().next(), Vec::from_iter(others)) {
            (Some(address), _) => ListenProblem::OnlyOn(*address),
            (None, others) if others.is_empty() => ListenProblem::NoPort(*inner),
            (None, others) => ListenProblem::WrongPort {
                others,
                expected: *inner,
            },
        }))
    }

    /// Handles an exit that the lab did not ask for: restarts the container, reports a node's
    /// death, or aborts the run because a supporting service has failed.
    async fn handle_unexpected_exit(self: Arc<Self>, code: i32) {
        let wants_restart = match self.service.restart {
            RestartPolicy::Never => false,
            RestartPolicy::OnFailure => code != 0,
            RestartPolicy::Always => true,
        };
        let may_restart = self.request_restart(code);

        if wants_restart && may_restart {
            self.restart_after_pause(code).await;
        } else if let Some(node) = self.node.clone() {
            self.report_death(node, code);
        } else if code != 0 {
            self.abort_run(format!("the service {}", self.describe_exit(code)));
        }
    }

    /// Returns whether the restart policy may apply to this exit. During start-up, each request
    /// counts against a limit.
    fn request_restart(&self, code: i32) -> bool {
        if self.context.has_served.load(Ordering::SeqCst) {
            // Once the cluster has served, a node's exit goes to the monitor, whatever its policy.
            self.node.is_none() && code != KILLED
        } else {
            // Follow the policy, because many files rely on it to wait for another service.
            self.early_restarts.fetch_add(1, Ordering::SeqCst) < EARLY_RESTARTS_MAX
        }
    }

    /// Restarts the container, which has exited with `code`. Aborts the run if that fails.
    async fn restart_after_pause(self: &Arc<Self>, code: i32) {
        let name = &self.service.name;
        tracing::warn!("`{name}` ended with exit code {code}, and its policy restarts it");
        sleep(RESTART_PAUSE).await;
        if let Err(why) = Arc::clone(self).start().await {
            self.abort_run(format!("cannot restart the service `{name}`: {why}"));
        }
    }

    /// Tells the monitor that a node has exited, with the end of its stderr.
    fn report_death(&self, node: NodeName, code: i32) {
        let death = Death {
            node,
            exit: exit(code),
            stderr: tail(&self.folder.join("stderr")).unwrap_or_default(),
        };
        let _ = self.context.channels.deaths.send(death);
    }

    fn describe_exit(&self, code: i32) -> String {
        let name = &self.service.name;
        let said = self.quote_stderr();
        format!("`{name}` ended with {}; {said}", exit(code))
    }

    fn quote_stderr(&self) -> String {
        quote_output_in(&self.folder)
    }

    async fn copy_output(&self, command: &[&str]) -> Result<Arc<Child>, String> {
        let words = [command, &[&self.name]].concat();
        let copying = self.context.commands.copy_output(&words, &self.folder);
        copying.await.map_err(error_text)
    }

    async fn close_port(&self) {
        if let Some(PortMapping { port, .. }) = &self.port {
            port.close().await;
        }
    }

    /// Aborts the run with this error, unless the clean-up has begun.
    fn abort_run(&self, why: String) {
        if !self.context.commands.is_shutting_down() {
            let _ = self
                .context
                .channels
                .fatal_errors
                .send(LabError::Containers(why));
        }
    }
}

/// Converts a container's exit code. A signal shows as 128 plus its number, as in a shell.
fn exit(code: i32) -> Exit {
    Exit {
        code: Some(code),
        signal: None,
    }
}

/// Completes a change although its caller stops waiting. The engine would complete it anyway, and
/// the lab would no longer know the container's state.
async fn run_to_completion<T: Send + 'static>(
    change: impl Future<Output = Result<T, String>> + Send + 'static,
) -> Result<T, String> {
    tokio::spawn(change).await.map_err(error_text)?
}

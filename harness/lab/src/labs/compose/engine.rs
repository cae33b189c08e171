//! Finds the container engine and Compose, and asks the engine by its command line.

use std::collections::BTreeMap;
use std::io;
use std::process::{Output, Stdio};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use testimony_engine::finding::printable;

pub(super) const DOCKER: &str = "docker";
/// Compose as a plugin of the engine's command, and as a program of its own.
const COMPOSE: [&[&str]; 2] = [&[DOCKER, "compose"], &["docker-compose"]];

/// A container engine that is running, as `docker version` describes it.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Engine {
    pub(super) version: String,
    #[serde(default)]
    os: String,
    /// The processor architecture as Go names it, such as `amd64`.
    #[serde(default)]
    pub(super) arch: String,
    /// Podman reports system and architecture in one field: `linux/amd64`.
    #[serde(default)]
    os_arch: String,
}

/// Compose, in version 2 or later.
#[derive(Clone, Debug)]
pub(super) struct ComposeProgram {
    pub(super) command: Vec<String>,
    pub(super) version: String,
}

/// The part of `docker container inspect` that the lab reads.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Inspection {
    pub(super) id: String,
    pub(super) state: ContainerState,
    pub(super) network_settings: Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ContainerState {
    pub(super) running: bool,
    pub(super) paused: bool,
    pub(super) pid: u32,
    pub(super) exit_code: i32,
    pub(super) started_at: String,
    health: Value,
}

/// Why a command gave no answer that can be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    #[error("`{0}` is not installed")]
    NotInstalled(String),
    #[error("{0}")]
    Failed(String),
}

impl Engine {
    /// Finds the container engine behind the `docker` command, and checks that it runs Linux
    /// containers on this machine. The error tells the user what to change.
    pub(super) fn find() -> Result<Self, String> {
        let engine = Self::identify().map_err(|error| unreachable_engine(&error))?;
        if engine.os != "linux" {
            let os = engine.os;
            return Err(format!(
                "the engine runs containers of {os}; switch it to Linux containers"
            ));
        }
        if docker_context_is_remote() {
            return Err(
                "the engine is on another machine, where clients cannot reach the ports that the \
                 lab publishes on loopback; run Testimony there, or change DOCKER_HOST or the \
                 context"
                    .to_owned(),
            );
        }
        Ok(engine)
    }

    /// Asks Docker or Podman for its version, operating system and architecture.
    fn identify() -> Result<Self, CallError> {
        let mut engine = match Self::ask_version("{{json .Server}}")? {
            Some(server) => server,
            // A local Podman has no server, so ask about its client.
            None => Self::ask_version("{{json .Client}}")?
                .ok_or_else(|| CallError::Failed("it names no version".into()))?,
        };

        // Podman reports the system and the architecture in one field.
        if let Some((os, arch)) = engine.os_arch.split_once('/') {
            engine.os = os.to_owned();
            engine.arch = arch.to_owned();
        }
        Ok(engine)
    }

    /// Reads the part of `docker version` that `format` selects.
    fn ask_version(format: &str) -> Result<Option<Self>, CallError> {
        let said = call(&[DOCKER, "version", "--format", format], &[])?;
        parsed(&said).map_err(CallError::Failed)
    }

    /// Whether the engine's containers can run this very program.
    pub(super) fn runs_this_program(&self) -> bool {
        let own = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        };
        cfg!(target_os = "linux") && self.arch == own
    }
}

/// Whether `docker` is known to talk to an engine on another machine.
fn docker_context_is_remote() -> bool {
    let format = "{{.Endpoints.docker.Host}}";
    let endpoint = call(&[DOCKER, "context", "inspect", "--format", format], &[]);
    endpoint.is_ok_and(|endpoint| is_remote(endpoint.trim()))
}

impl ComposeProgram {
    /// Finds Compose 2 or later. The error says what to install.
    pub(super) fn find() -> Result<Self, String> {
        let mut found = "Compose is not installed".to_owned();
        for command in COMPOSE {
            let Ok(version) = call(&[command, &["version", "--short"]].concat(), &[]) else {
                continue;
            };
            let version = printable(version.trim().trim_start_matches('v'));
            // Some packagers' builds call themselves `dev`. Version 1 always has its number.
            if !version.starts_with("1.") {
                let command = command.iter().map(|word| (*word).to_owned()).collect();
                return Ok(ComposeProgram { command, version });
            }
            found = format!("`{}` is version {version}", command.join(" "));
        }
        Err(format!(
            "{found}; the compose lab needs version 2 or later, as `docker compose` or as \
             `docker-compose` (https://docs.docker.com/compose/install/)"
        ))
    }

    /// Resolves the compose files, with every variable, include and default filled in.
    pub(super) fn resolve(
        &self,
        files: &[String],
        variables: &BTreeMap<String, String>,
    ) -> Result<Value, String> {
        let mut words = Vec::from_iter(self.command.iter().map(String::as_str));
        for file in files {
            std::fs::File::open(file).map_err(|error| format!("{file} cannot be read: {error}"))?;
            words.extend(["--file", file]);
        }
        words.extend(["config", "--format", "json"]);
        let said = call(&words, &Vec::from_iter(variables)).map_err(|error| error.to_string());
        let model = said.and_then(|said| parsed(&said));
        model.map_err(|why| format!("Compose cannot read {}: {why}", files.join(", ")))
    }
}

impl ContainerState {
    pub(super) fn has_health_check(&self) -> bool {
        let status = self.health["Status"].as_str();
        status.is_some_and(|status| !status.is_empty())
    }

    /// Why the container's health check does not pass, if it has one.
    pub(super) fn health_problem(&self) -> Option<String> {
        if !self.has_health_check() || self.health["Status"] == "healthy" {
            return None;
        }
        let last = self.health["Log"].as_array().and_then(|log| log.last());
        let said = last.and_then(|entry| entry["Output"].as_str()?.trim().lines().last());
        Some(match said {
            Some(line) => format!("fails its health check: {}", printable(line)),
            None => "has not passed its health check yet".to_owned(),
        })
    }
}

/// Runs a short command and returns its stdout. It blocks, and needs no async runtime.
pub(super) fn call(words: &[&str], variables: &[(&String, &String)]) -> Result<String, CallError> {
    #[expect(
        clippy::disallowed_methods,
        reason = "this is the lab starting a process"
    )]
    let mut command = std::process::Command::new(words[0]);
    command.args(&words[1..]).envs(variables.iter().copied());
    answer(words[0], command.stdin(Stdio::null()).output())
}

/// Runs one of the engine's commands. Dropping the future ends it.
pub(super) async fn docker(words: &[&str]) -> Result<String, String> {
    let mut command = tokio::process::Command::new(DOCKER);
    // Ctrl-C in the terminal is for the harness, which still has faults to heal.
    command.args(words).process_group(0).kill_on_drop(true);
    let said = answer(DOCKER, command.stdin(Stdio::null()).output().await);
    said.map_err(|why| format!("`{DOCKER} {}` failed: {why}", words[0]))
}

pub(super) async fn inspect(container: &str) -> Result<Inspection, String> {
    let words = ["inspect", "--type=container", "--format={{json .}}"];
    parsed(&docker(&[&words[..], &[container]].concat()).await?)
}

pub(super) fn parsed<T: DeserializeOwned>(said: &str) -> Result<T, String> {
    // The parser's own message could quote a secret.
    serde_json::from_str(said).map_err(|_| "its answer is not the JSON that was asked for".into())
}

fn answer(program: &str, output: io::Result<Output>) -> Result<String, CallError> {
    let output = output.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => CallError::NotInstalled(program.to_owned()),
        _ => CallError::Failed(format!("`{program}` cannot be run: {error}")),
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let lines = said.lines().map(str::trim).filter(|line| !line.is_empty());
    match Vec::from_iter(lines).join(" / ") {
        said if said.is_empty() => Err(CallError::Failed(format!(
            "it ended with {}",
            output.status
        ))),
        said => Err(CallError::Failed(printable(&said))),
    }
}

fn unreachable_engine(error: &CallError) -> String {
    let why = error.to_string();
    if let CallError::NotInstalled(_) = error {
        format!("{why}; the compose lab needs Docker, or Podman under that name")
    } else if why.to_lowercase().contains("permission denied") {
        format!(
            "you have no permission to use the container engine; join the group `docker` and log \
             in again, or use a rootless engine ({why})"
        )
    } else {
        format!("no container engine answers; start it, or check DOCKER_HOST ({why})")
    }
}

fn is_remote(endpoint: &str) -> bool {
    let Some(("tcp" | "ssh" | "http" | "https", address)) = endpoint.split_once("://") else {
        return false;
    };
    let host = address.rsplit('@').next().unwrap_or(address);
    let is_loopback = |name: &&str| {
        let rest = host.strip_prefix(name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([':', '/']))
    };
    !["localhost", "127.0.0.1", "[::1]"].iter().any(is_loopback)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_program_asks_for_docker_to_be_installed() {
        let missing = answer(DOCKER, Err(io::ErrorKind::NotFound.into())).unwrap_err();
        assert!(unreachable_engine(&missing).contains("needs Docker"));
        let plugin = CallError::Failed("the credential helper is not installed".to_owned());
        assert!(!unreachable_engine(&plugin).contains("needs Docker"));
    }

    #[test]
    fn an_engine_is_remote_unless_its_socket_or_address_is_local() {
        for local in [
            "unix:///run/docker.sock",
            "tcp://localhost:2375",
            "tcp://[::1]",
            "",
        ] {
            assert!(!is_remote(local), "{local}");
        }
        for remote in [
            "tcp://docker:2376",
            "ssh://me@build",
            "tcp://localhost.example",
        ] {
            assert!(is_remote(remote), "{remote}");
        }
    }
}

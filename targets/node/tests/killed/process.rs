//! A node as a process of its own, which never outlives its parent.

use std::env;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, ExitCode, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, getppid, kill_process};
use serde_json::{Value, json};
use testimony_consensus::NodeId;
use testimony_consensus::bug::Bug;
use testimony_consensus::machine::store::Store;
use testimony_consensus::raft::Raft;
use testimony_node::{NodeError, NodeOptions, PeerAddress, serve};

/// The environment variable that makes this program a node, and tells it everything.
pub(crate) const NODE: &str = "TESTIMONY_TEST_NODE";

/// Runs the node that `text` describes.
pub(crate) fn run_node(text: &str) -> ExitCode {
    let description: Value = serde_json::from_str(text).unwrap();
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL)).unwrap();
    let parent = getppid().map(Pid::as_raw_nonzero).map(i32::from);
    if parent.map(i64::from) != description["parent"].as_i64() {
        return ExitCode::FAILURE;
    }
    let runtime = tokio::runtime::Runtime::new().unwrap();
    match runtime.block_on(served(options(&description))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn served(options: NodeOptions) -> Result<(), NodeError> {
    let never = std::future::pending();
    match &*options.protocol {
        #[cfg(feature = "systems")]
        "openraft" => testimony_node::serve_openraft(options, never).await,
        _ => serve::<Raft<Store>>(options, never).await,
    }
}

fn options(description: &Value) -> NodeOptions {
    let id = |value: &Value| value.as_str().unwrap().parse::<NodeId>().unwrap();
    let address = |value: &Value| value.as_str().unwrap().parse().unwrap();
    let data = description["data"].as_str().unwrap();
    let peer = address(&description["peer"]);
    let http = address(&description["http"]);
    let protocol = description["protocol"].as_str().unwrap();
    let mut options = NodeOptions::new(protocol, id(&description["id"]), data, peer, http);
    options.nodes = description["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .map(id)
        .collect();
    for (peer, addresses) in description["peers"].as_object().unwrap() {
        let addresses = PeerAddress {
            peer: address(&addresses[0]),
            http: address(&addresses[1]),
        };
        options.peers.insert(peer.parse().unwrap(), addresses);
    }
    options.settings = serde_json::from_value(description["settings"].clone()).unwrap();
    options.log_spare = serde_json::from_value(description["log_spare"].clone()).unwrap();
    options.bug = description["bug"]
        .as_str()
        .map(|name| Bug::from_name(name).unwrap());
    options
}

fn described(options: &NodeOptions) -> Value {
    let peers: serde_json::Map<String, Value> = options
        .peers
        .iter()
        .map(|(id, address)| (id.to_string(), json!([address.peer, address.http])))
        .collect();
    json!({
        "parent": std::process::id(), "protocol": options.protocol,
        "id": options.id, "data": options.data,
        "peer": options.peer_listen, "http": options.http_listen, "nodes": options.nodes,
        "peers": peers, "settings": options.settings, "log_spare": options.log_spare,
        "bug": options.bug.map(Bug::name),
    })
}

/// A node that runs, or one that is dead. It is dead when this is dropped.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
    /// The node's first line of output.
    pub(crate) ready: Value,
}

impl Process {
    /// Starts a node and waits until it says that it serves.
    pub(crate) fn start(options: &NodeOptions, errors: &Path) -> Self {
        let mut child = spawn(options, errors);
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let ready = serde_json::from_str(&line).unwrap_or_else(|_| {
            let said = std::fs::read_to_string(errors).unwrap_or_default();
            panic!("{} said {line:?} first: {said}", options.id)
        });
        Process { child, ready }
    }

    /// Starts a node that is expected not to start; its exit status and what it said.
    pub(crate) fn start_failing(options: &NodeOptions, errors: &Path) -> (ExitStatus, String) {
        let mut child = spawn(options, errors);
        let mut said = String::new();
        child
            .stdout
            .take()
            .unwrap()
            .read_to_string(&mut said)
            .unwrap();
        let status = child.wait().unwrap();
        said.push_str(&std::fs::read_to_string(errors).unwrap());
        (status, said)
    }

    /// Kills the node, and waits until it is gone.
    pub(crate) fn kill(&mut self) {
        drop(self.child.kill());
        self.child.wait().unwrap();
    }

    /// Pauses the node with SIGSTOP.
    pub(crate) fn pause(&self) {
        kill_process(Pid::from_child(&self.child), Signal::STOP).unwrap();
    }

    /// Resumes the node with SIGCONT.
    pub(crate) fn resume(&self) {
        kill_process(Pid::from_child(&self.child), Signal::CONT).unwrap();
    }

    /// Sends SIGTERM, and waits until the node has exited.
    pub(crate) fn terminate(&mut self) -> ExitStatus {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, Signal::TERM).unwrap();
        self.child.wait().unwrap()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

#[expect(clippy::disallowed_methods, reason = "these tests are about processes")]
fn spawn(options: &NodeOptions, errors: &Path) -> Child {
    let errors = std::fs::OpenOptions::new()
        .create(true)
        .append(true)
        .open(errors)
        .unwrap();
    Command::new(env::current_exe().unwrap())
        .env(NODE, described(options).to_string())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(errors)
        .spawn()
        .unwrap()
}

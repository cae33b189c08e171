//! A fake system for the tests of this crate.
//!
//! The fake's nodes are real processes that send each other bytes and answer clients with `ok`. Its
//! data live in the test itself, so it is linearizable; the test names its leader.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use testimony_engine::{
    AdminAction, AdminError, BoxFuture, Client, ClientOptions, Cluster, ClusterNode, FaultKind,
    NodeName, NodeSpec, NodeStatus, ProcessId, Program, Role, Target, TargetInfo,
};
use testimony_history::{Answer, Call, Ending, Function, Model, Reply, Value};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, interval, sleep, timeout};

use crate::os::process::{EXEC_SUBCOMMAND, Entrance, Launcher};

/// A timeout that no test reaches on any machine, unless it hangs.
pub(crate) const DEADLINE: Duration = Duration::from_secs(30);

/// The test through which the test executable starts itself as a launcher, a node or a harness. See
/// [`play_role`].
const ROLE: &str = "os::process::tests::a_node_dies_with_the_thread_that_started_it";
const NODE: &str = "fake-node";
const HARNESS: &str = "fake-harness";

/// The command line of a harness that runs in `folder` until it is killed.
pub(crate) fn harness(folder: &Path) -> (std::path::PathBuf, Vec<String>) {
    this_executable(&[HARNESS, folder.to_str().unwrap()])
}

fn this_executable(rest: &[&str]) -> (std::path::PathBuf, Vec<String>) {
    let args = ["--exact", ROLE, "--nocapture", "--"];
    let args = args
        .iter()
        .chain(rest)
        .map(|arg| (*arg).to_owned())
        .collect();
    (std::env::current_exe().unwrap(), args)
}

/// The test executable as a launcher.
pub(crate) fn launcher() -> Launcher {
    let (program, args) = this_executable(&[]);
    Launcher {
        program,
        args: args.into_iter().map(OsString::from).collect(),
    }
}

/// If this test executable was started as a launcher, a fake node or a harness, acts as that and
/// never returns.
pub(crate) async fn play_role() {
    let args: Vec<OsString> = std::env::args_os().collect();
    let args_after = |word: &str| {
        args.iter()
            .position(|arg| arg == word)
            .map(|at| &args[at + 1..])
    };

    if let Some(words) = args_after(EXEC_SUBCOMMAND) {
        be_launcher(words);
    }

    if let Some([folder]) = args_after(HARNESS) {
        crate::run::tests::be_harness(folder.as_ref()).await;
    }

    if let Some([_data, addresses @ ..]) = args_after(NODE) {
        let addresses: Vec<SocketAddr> = addresses
            .iter()
            .map(|text| text.to_str().unwrap().parse().unwrap())
            .collect();
        be_node(addresses[0], addresses[1], &addresses[2..]).await;
        std::process::exit(0);
    }
}

/// Parses the launcher's flags, and replaces this process with the program that follows `--`.
fn be_launcher(words: &[OsString]) -> ! {
    let dashes = words.iter().position(|word| word == "--").unwrap();
    let flag = |name: &str| {
        let at = words[..dashes].iter().position(|word| word == name)?;
        Some(words[at + 1].clone())
    };
    let entrance = Entrance {
        parent: flag("--parent").unwrap().to_str().unwrap().parse().unwrap(),
        net: flag("--net").map(Into::into),
        unprivileged: flag("--unprivileged").map(Into::into),
        announce_saves: words[..dashes]
            .iter()
            .any(|word| word == "--announce-saves"),
    };
    let [program, args @ ..] = &words[dashes + 1..] else {
        panic!("nothing to start");
    };
    panic!("{}", entrance.become_node(program, args));
}

/// Sends bytes to its peers, answers clients, until it is asked to end.
async fn be_node(peer: SocketAddr, client: SocketAddr, routes: &[SocketAddr]) {
    tokio::spawn(answer(peer, false));
    tokio::spawn(answer(client, true));
    for route in routes {
        tokio::spawn(chatter(*route));
    }
    signal(SignalKind::terminate()).unwrap().recv().await;
}

async fn answer(address: SocketAddr, aloud: bool) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseport(true).unwrap();
    socket.bind(address).unwrap();
    let listener = socket.listen(64).unwrap();
    while let Ok((mut stream, _)) = listener.accept().await {
        tokio::spawn(async move {
            while stream.read_u8().await.is_ok() {
                if aloud {
                    stream.write_all(b"k").await?;
                }
            }
            io::Result::Ok(())
        });
    }
}

async fn chatter(route: SocketAddr) {
    let mut beat = interval(Duration::from_millis(10));
    loop {
        beat.tick().await;
        let Ok(mut stream) = TcpStream::connect(route).await else {
            continue;
        };
        while stream.write_all(b"heartbeat").await.is_ok() {
            beat.tick().await;
        }
    }
}

/// Asks a node whether it is there.
async fn ping(cluster: &Cluster, node: &NodeName) -> io::Result<()> {
    let mut stream = TcpStream::connect(cluster.node(node).unwrap().client_listen).await?;
    stream.write_all(b"?").await?;
    stream.read_u8().await.map(|_| ())
}

/// The fake system, as a target.
#[derive(Default)]
pub(crate) struct Fake {
    pub(crate) state: Arc<Mutex<State>>,
    /// A program and its arguments, which the nodes run instead of the fake node.
    pub(crate) program: Option<(&'static str, &'static [&'static str])>,
    /// Whether the system confirms admin requests without carrying them out.
    pub(crate) lies: bool,
    /// Whether the system refuses admin requests.
    pub(crate) refuses: bool,
}

#[derive(Default)]
pub(crate) struct State {
    values: BTreeMap<Option<Value>, Value>,
    leader: Option<NodeName>,
    term: u64,
    removed: BTreeSet<NodeName>,
}

impl Fake {
    pub(crate) fn removed(&self) -> BTreeSet<NodeName> {
        self.state.lock().unwrap().removed.clone()
    }

    fn role(&self, node: &NodeName) -> (Role, u64) {
        let state = self.state.lock().unwrap();
        let first = NodeName::numbered(1);
        let leads = state.leader.as_ref().unwrap_or(&first) == node;
        (
            if leads { Role::Leader } else { Role::Follower },
            state.term,
        )
    }
}

impl Target for Fake {
    fn info(&self) -> TargetInfo {
        TargetInfo {
            name: "fake".to_owned(),
            labs: vec!["process".to_owned(), "netns".to_owned()],
            models: vec![Model::Register],
            faults: FaultKind::known()
                .take_while(|kind| !kind.is_of_power())
                .collect(),
            ..TargetInfo::default()
        }
    }

    /// Returns how to start a node: as the test's own program if it has one, and otherwise as this
    /// test executable in the role of a fake node.
    fn node(&self, cluster: &Cluster, node: &NodeName) -> NodeSpec {
        let config = cluster.node(node).unwrap();
        // Pass the data folder to either program, because tests find their nodes' processes by it.
        let data_folder = config.data.to_str().unwrap();
        NodeSpec::of(match self.program {
            Some((program, args)) => custom_node_program(program, args, data_folder),
            None => fake_node_program(config, data_folder),
        })
    }

    fn client(
        &self,
        cluster: &Cluster,
        _process: ProcessId,
        options: &ClientOptions,
    ) -> Box<dyn Client> {
        Box::new(FakeClient {
            state: Arc::clone(&self.state),
            cluster: cluster.clone(),
            timeout: options.timeout,
        })
    }

    fn status<'a>(
        &'a self,
        cluster: &'a Cluster,
        node: &'a NodeName,
    ) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async move {
            timeout(Duration::from_millis(200), ping(cluster, node))
                .await
                .ok()?
                .ok()?;
            let (role, term) = self.role(node);
            Some(NodeStatus {
                alive: true,
                role: Some(role),
                term: Some(term),
                ..NodeStatus::default()
            })
        })
    }

    fn admin<'a>(
        &'a self,
        _cluster: &'a Cluster,
        action: &'a AdminAction,
    ) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            if self.refuses {
                return Err(AdminError::Refused {
                    reason: "because".to_owned(),
                });
            }
            let mut state = self.state.lock().unwrap();
            match action {
                _ if self.lies => {}
                AdminAction::RemoveMember(node) => drop(state.removed.insert(node.clone())),
                AdminAction::AddMember(node) => drop(state.removed.remove(node)),
                AdminAction::Transfer(node) => {
                    state.leader = Some(node.clone());
                    state.term += 1;
                }
                AdminAction::Snapshot(_) => {}
            }
            Ok(())
        })
    }
}

/// The command line `program args... data_folder`.
fn custom_node_program(program: &str, args: &[&str], data_folder: &str) -> Program {
    let all_args = args.iter().copied().chain([data_folder]);
    Program {
        program: program.into(),
        args: all_args.map(str::to_owned).collect(),
        ..Program::default()
    }
}

/// The command line that runs this executable as a fake node, with its own and its peers'
/// addresses.
fn fake_node_program(node: &ClusterNode, data_folder: &str) -> Program {
    let (program, mut args) = this_executable(&[NODE, data_folder]);
    args.push(node.peer_listen.to_string());
    args.push(node.client_listen.to_string());
    args.extend(node.routes.values().map(ToString::to_string));
    Program {
        program,
        args,
        ..Program::default()
    }
}

struct FakeClient {
    state: Arc<Mutex<State>>,
    cluster: Cluster,
    timeout: Duration,
}

impl FakeClient {
    fn apply(&self, call: &Call) -> Answer {
        let mut state = self.state.lock().unwrap();
        let found = state.values.get(&call.key).cloned().unwrap_or_default();
        match (&call.f, &call.value) {
            (Function::Read, _) => Answer {
                value: Some(found),
                ..Answer::default()
            },
            (Function::Write, Some(value)) => {
                state.values.insert(call.key.clone(), value.clone());
                Answer::default()
            }
            (Function::Remove, _) => {
                let result = state.values.remove(&call.key).is_some();
                Answer {
                    result: Some(result.into()),
                    ..Answer::default()
                }
            }
            other => panic!("the fake does not know {other:?}"),
        }
    }
}

impl Client for FakeClient {
    fn invoke<'a>(&'a mut self, node: &'a NodeName, call: &'a Call) -> BoxFuture<'a, Reply> {
        Box::pin(async move {
            let ending = match timeout(self.timeout, ping(&self.cluster, node)).await {
                Ok(Ok(())) => Ending::Ok(self.apply(call)),
                Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                    Ending::Fail("refused".into())
                }
                Ok(Err(_)) | Err(_) => Ending::Info("lost".into()),
            };
            let node = Some(Arc::from(node.as_str()));
            Reply {
                ending,
                attempts: 1,
                node,
                extra: Vec::new(),
            }
        })
    }
}

/// Set for a test that is called again inside namespaces of its own.
const INSIDE: &str = "TESTIMONY_TEST_INSIDE";

/// Returns whether this process already runs in private namespaces. If not, runs `test` again in
/// new ones, asserts that it passes there, and returns false. Skips the test with a message if this
/// machine does not allow that.
pub(crate) fn is_inside(test: &str) -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    if !prerequisites::has_linux("only Linux has namespaces") {
        return false;
    }

    if !succeeds_in_namespaces("true", &[]) {
        prerequisites::skip_without("namespaces", "this machine allows no user namespaces");
    } else if succeeds_in_namespaces("nft", &["list", "tables"]) {
        assert_passes_in_namespaces(test);
    } else {
        prerequisites::skip_without("namespaces", "the package nftables is not installed");
    }
    false
}

/// Runs one test of this executable in new namespaces, and asserts that it passes.
fn assert_passes_in_namespaces(test: &str) {
    let executable = std::env::current_exe().unwrap();
    let output = run_in_namespaces(&executable, &["--exact", test, "--nocapture"]).unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stderr}\n{stdout}");
    // A name that matches no test would pass too.
    assert!(
        stdout.contains("1 passed"),
        "{test} is not the name: {stdout}"
    );
}

/// Whether a program starts in new namespaces and exits with success.
fn succeeds_in_namespaces(program: &str, args: &[&str]) -> bool {
    run_in_namespaces(Path::new(program), args).is_ok_and(|output| output.status.success())
}

/// Runs a program in new namespaces. This uses unshare(1), because the lab's own `enter` needs a
/// process with one thread.
fn run_in_namespaces(program: &Path, args: &[&str]) -> io::Result<std::process::Output> {
    #[expect(clippy::disallowed_methods, reason = "the test starts itself")]
    let mut command = std::process::Command::new("unshare");
    command.args(["--user", "--map-root-user", "--net", "--mount", "--pid"]);
    command.args(["--fork", "--kill-child", "--mount-proc", "--"]);
    command.arg(program).args(args).env(INSIDE, "1").output()
}

/// Waits until the condition holds, and panics after [`DEADLINE`].
pub(crate) async fn eventually(reached: impl Fn() -> bool) {
    let deadline = Instant::now() + DEADLINE;
    while !reached() {
        assert!(
            Instant::now() < deadline,
            "did not happen within the deadline"
        );
        sleep(Duration::from_millis(2)).await;
    }
}

/// Whether a process with this pid exists, even as a zombie.
pub(crate) fn is_there(pid: u32) -> bool {
    prerequisites::state_of(pid).is_some()
}

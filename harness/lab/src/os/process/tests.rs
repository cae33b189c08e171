//! Real processes: started, stopped, continued, killed, reaped, and gone with their starter.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::time::Duration;

use prerequisites::{Process, has_linux, has_ps, processes, state_of};
use testimony_engine::finding::Exit;
use testimony_engine::scenario::secrets::Secrets;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;

use super::*;
use crate::testing::{DEADLINE, eventually, is_there, launcher, play_role};

fn command(folder: &Path, program: &str, args: &[&str]) -> Start {
    Start {
        program: program.into(),
        args: args.iter().map(OsString::from).collect(),
        env: Vec::new(),
        net: None,
        unprivileged: None,
        saves: None,
        stdout: folder.join("stdout"),
        stderr: folder.join("stderr"),
        talks: false,
        unbuffered: false,
    }
}

async fn sleeper(spawner: &Spawner, folder: &Path) -> Child {
    let start = command(folder, "sleep", &["1000"]);
    let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
    // The launcher has become the node when it has the node's command line.
    let is_node =
        |process: &Process| process.number == child.pid() && process.line.starts_with("sleep");
    eventually(|| processes().iter().any(is_node)).await;
    child
}

#[test]
fn these_tests_and_those_of_faults_pass_on_the_side_of_macos() {
    if !has_linux("the other tests are on that side already") || !has_ps() {
        return;
    }
    #[expect(clippy::disallowed_methods, reason = "the test starts its own program")]
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["os::process::tests::", "labs::local::faults::tests::"])
        .env(system::AS_MACOS, "1")
        .env("TESTIMONY_MAY_SKIP", "linux")
        .env_remove("TESTIMONY_MUST_HAVE")
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}");
    assert!(said.contains("a_killed_node_is_gone_and_reaped"), "{said}");
}

#[tokio::test]
async fn a_node_dies_with_the_thread_that_started_it() {
    play_role().await;
    if !has_linux("only Linux has a death signal") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let child = sleeper(&spawner, folder.path()).await;
    // Only the kernel signals it, when the thread ends.
    drop(spawner);
    let exit = timeout(DEADLINE, child.ended()).await.unwrap().unwrap();
    assert_eq!(
        exit,
        Exit {
            code: None,
            signal: Some(9)
        }
    );
}

#[tokio::test]
async fn a_killed_node_is_gone_and_reaped() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let child = sleeper(&spawner, folder.path()).await;
    assert!(!child.expected_to_end());
    let exit = child.kill().await.unwrap();
    assert_eq!(exit.signal, Some(9));
    assert!(child.expected_to_end());
    assert!(!is_there(child.pid()), "a zombie is left");
    assert_eq!(
        child.kill().await.unwrap(),
        exit,
        "a second kill is no error"
    );
}

#[tokio::test]
async fn dropping_a_node_kills_and_reaps_it_even_while_it_is_paused() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let child = sleeper(&spawner, folder.path()).await;
    child.pause().await.unwrap();
    let pid = child.pid();
    drop(child);
    assert!(!is_there(pid));
}

#[tokio::test]
async fn a_paused_node_is_stopped_until_it_is_resumed() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let child = sleeper(&spawner, folder.path()).await;
    child.pause().await.unwrap();
    assert_eq!(state_of(child.pid()), Some('T'));
    assert!(!child.has_ended());
    child.resume().await.unwrap();
    assert_ne!(state_of(child.pid()).unwrap(), 'T');
}

/// Starts a shell with a child and a grandchild. Also returns the three pids, the shell's first.
async fn family_of_three(spawner: &Spawner, folder: &Path) -> (Child, Vec<u32>) {
    let script = "sh -c 'sleep 1000 & echo family $$ $!; wait' & wait";
    let start = command(folder, "sh", &["-c", script]);
    let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
    let told = || {
        let text = fs::read_to_string(folder.join("stdout")).unwrap_or_default();
        let numbers = text
            .split_once("family ")
            .map_or("", |(_, numbers)| numbers);
        let numbers = numbers.split_whitespace().map(str::parse);
        numbers.collect::<Result<Vec<u32>, _>>().unwrap()
    };
    eventually(|| told().len() == 2).await;
    let all = [vec![child.pid()], told()].concat();
    (child, all)
}

#[tokio::test]
async fn a_paused_node_stands_still_with_all_that_it_has_started() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let (child, all) = family_of_three(&spawner, folder.path()).await;
    child.pause().await.unwrap();
    assert!(all.iter().all(|member| family::is_stopped(*member)));
    child.resume().await.unwrap();
    assert!(!all.iter().any(|member| family::is_stopped(*member)));
}

#[tokio::test]
async fn a_killed_node_leaves_nothing_that_it_has_started() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let (child, all) = family_of_three(&spawner, folder.path()).await;
    child.kill().await.unwrap();
    assert!(all.iter().all(|member| family::is_gone(*member)));
}

#[tokio::test]
async fn a_kill_that_spares_children_reaches_the_server_below_its_wrappers() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let (child, all) = family_of_three(&spawner, folder.path()).await;
    let orphans = Orphans::by_killing(child.into()).await.unwrap();
    assert_eq!(orphans.count().await.unwrap(), 0);
    assert!(all.iter().all(|member| family::is_gone(*member)));
}

#[tokio::test]
async fn the_statistics_of_a_node_cover_its_descendants() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let (child, _) = family_of_three(&spawner, folder.path()).await;
    child.pause().await.unwrap();
    assert_eq!(system::current().cpu_times(&[child.pid()]).states, ['T'; 3]);
    let idle = ProcessorLoad::watch().idle_share().unwrap();
    assert!((0.0..=1.0).contains(&idle), "{idle}");
}

/// PostgreSQL's backends leave the node's process group, so only the search finds them.
#[tokio::test]
async fn a_node_that_is_destroyed_while_it_forks_leaves_no_child() {
    if !has_linux("only Linux has the program setsid") {
        return;
    }
    let spawner = Spawner::new(launcher()).unwrap();
    let script = "setsid sh -c 'for _ in $(seq 200); do sleep 100 & echo $!; done; wait' & wait";
    for _ in 0..20 {
        let folder = tempfile::tempdir().unwrap();
        let start = command(folder.path(), "sh", &["-c", script]);
        let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
        let started = || {
            let text = fs::read_to_string(folder.path().join("stdout")).unwrap_or_default();
            Vec::from_iter(text.lines().filter_map(|line| line.parse::<u32>().ok()))
        };
        eventually(|| !started().is_empty()).await;
        child.destroy();
        for member in started() {
            family::await_gone(member).await.unwrap();
        }
    }
}

/// A wrapper script does not forward signals to its server.
#[tokio::test]
async fn a_node_that_ends_leaves_nothing_that_it_has_started() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let (child, all) = family_of_three(&spawner, folder.path()).await;
    child.terminate(DEADLINE).await.unwrap();
    eventually(|| all.iter().all(|member| family::is_gone(*member))).await;
}

/// As when the harness is killed: the guard gets no message, but its pipe closes.
#[tokio::test]
async fn the_guard_kills_a_nodes_children_when_its_pipe_closes() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let (child, all) = family_of_three(&spawner, folder.path()).await;
    child.guard().shut();
    eventually(|| all.iter().all(|member| family::is_gone(*member))).await;
}

#[tokio::test]
async fn pausing_a_node_that_is_gone_fails() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let child = sleeper(&spawner, folder.path()).await;
    child.kill().await.unwrap();
    assert!(child.pause().await.is_err());
}

#[tokio::test]
async fn termination_lets_a_node_end_by_itself_and_reports_one_that_does_not() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let script = "trap 'exit 7' TERM; echo ready; while :; do sleep 0.01; done";
    let start = command(folder.path(), "sh", &["-c", script]);
    let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
    let ready = |file: &str| {
        fs::read_to_string(folder.path().join(file)).is_ok_and(|text| text.contains("ready"))
    };
    eventually(|| ready("stdout")).await;
    child.pause().await.unwrap();
    let exit = child.terminate(DEADLINE).await.unwrap();
    assert_eq!(
        exit,
        Exit {
            code: Some(7),
            signal: None
        }
    );

    let script = "trap '' TERM; echo ready >&2; while :; do sleep 0.01; done";
    let start = command(folder.path(), "sh", &["-c", script]);
    let stubborn = Child::new(spawner.start(start).await.unwrap()).unwrap();
    eventually(|| ready("stderr")).await;
    assert!(stubborn.terminate(Duration::from_millis(50)).await.is_err());
}

#[tokio::test]
async fn an_unexpected_end_is_told_with_its_exit_code() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let start = command(folder.path(), "sh", &["-c", "echo why >&2; exit 3"]);
    let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
    let exit = timeout(DEADLINE, child.ended()).await.unwrap().unwrap();
    assert_eq!(exit.to_string(), "exit code 3");
    assert!(!child.expected_to_end());
    let said = fs::read_to_string(folder.path().join("stderr")).unwrap();
    assert!(said.ends_with("why\n"), "{said}");
}

#[tokio::test]
async fn a_program_that_does_not_exist_is_told_by_the_launcher() {
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let start = command(folder.path(), "/nonexistent/node", &[]);
    let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
    let exit = timeout(DEADLINE, child.ended()).await.unwrap().unwrap();
    assert_ne!(exit.code, Some(0));
    let said = fs::read_to_string(folder.path().join("stderr")).unwrap();
    assert!(said.contains("cannot execute /nonexistent/node"), "{said}");
}

#[test]
fn a_node_is_not_started_under_a_harness_that_is_gone() {
    let Launcher { program, args } = launcher();
    // No process has the parent 0.
    let rest = [EXEC_SUBCOMMAND, "--parent", "0", "--", "sleep", "1000"];
    #[expect(clippy::disallowed_methods, reason = "the launcher is what is tested")]
    let output = std::process::Command::new(program)
        .args(args)
        .args(rest)
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success());
    assert!(
        said.contains("the harness (process 0) that started this process is gone"),
        "{said}"
    );
}

#[tokio::test]
async fn a_reserved_port_refuses_connections_until_a_node_listens_on_it() {
    let port = ReservedPort::new().unwrap();
    let error = TcpStream::connect(port.address()).await.unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::ConnectionRefused);
    // One of the two is enough, and most programs set the first only. Each has a port of its own,
    // since a connection that is closing still holds the port in the way it was opened.
    for (reuses_address, reuses_port) in [(true, false), (false, true)] {
        let port = ReservedPort::new().unwrap();
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(reuses_address).unwrap();
        socket.set_reuseport(reuses_port).unwrap();
        socket.bind(port.address()).unwrap();
        let listener = socket.listen(8).unwrap();
        let connecting = TcpStream::connect(port.address());
        let (connected, accepted) = tokio::join!(connecting, listener.accept());
        connected.unwrap();
        accepted.unwrap();
    }
}

#[tokio::test]
async fn a_bind_to_port_zero_never_gets_a_reserved_port() {
    let reserved: Vec<_> = (0..50).map(|_| ReservedPort::new().unwrap()).collect();
    let mut given = Vec::new();
    for _ in 0..50 {
        given.push(TcpListener::bind("127.0.0.1:0").await.unwrap());
    }
    for listener in given {
        let address = listener.local_addr().unwrap();
        let is_reserved = reserved.iter().any(|port| port.address() == address);
        assert!(!is_reserved, "{address}");
    }
}

#[tokio::test]
async fn a_program_that_refuses_root_runs_as_another_user_and_owns_its_data() {
    if !has_linux("only Linux has user namespaces") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let spawner = Spawner::new(launcher()).unwrap();
    let mut start = command(
        folder.path(),
        "sh",
        &["-c", "id -u && touch \"$DATA/mine\""],
    );
    start.env.push(("DATA".into(), folder.path().into()));
    start.unprivileged = Some(folder.path().to_owned());
    let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
    let exit = timeout(DEADLINE, child.ended()).await.unwrap().unwrap();
    let said = fs::read_to_string(folder.path().join("stderr")).unwrap();
    assert_eq!(exit.code, Some(0), "{said}");
    assert!(folder.path().join("mine").exists());
    let output = fs::read_to_string(folder.path().join("stdout")).unwrap();
    assert!(!output.lines().any(|line| line == "0"), "{output}");
}

/// Starts a script whose output the run searches, in a run with the secret `open-sesame`.
async fn searched(folder: &Path, script: &str) -> (Spawner, Child) {
    let secrets = Secrets::new([("PIN".to_owned(), "open-sesame".to_owned())].into());
    let spawner = Spawner::with(launcher(), [].into(), secrets).unwrap();
    let start = Start {
        unbuffered: true,
        ..command(folder, "sh", &["-c", script])
    };
    let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
    (spawner, child)
}

#[tokio::test]
async fn a_searched_line_is_in_its_file_although_its_program_never_flushes() {
    let folder = tempfile::tempdir().unwrap();
    // Like most programs in C, `sed` buffers its output unless that is a terminal.
    let script = "(echo first; sleep 1000) | sed s/first/second/";
    let (_spawner, _child) = searched(folder.path(), script).await;
    let path = folder.path().join("stdout");
    eventually(|| fs::read_to_string(&path).unwrap().ends_with("second\n")).await;
}

#[tokio::test]
async fn all_searched_lines_precede_the_exit_and_have_no_colours_or_secrets() {
    let folder = tempfile::tempdir().unwrap();
    let script =
        r"test -t 1 && ! test -t 2 && seq 50000 && printf 'open\033[31m-sesame\n'; kill -9 $$";
    let (_spawner, child) = searched(folder.path(), script).await;
    timeout(DEADLINE, child.ended()).await.unwrap().unwrap();
    let output = fs::read_to_string(folder.path().join("stdout")).unwrap();
    let numbers: String = (1..=50_000).map(|number| format!("{number}\n")).collect();
    assert!(output.ends_with(&(numbers + "${PIN}\n")));
}

//! The box by itself, with small programs in it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use testimony_box::{Account, Ending, Order, Project, paths};

use crate::example::{PYTHON, workplace};
use crate::program::{Answer, command, file, text_of};

/// Runs a Python program in the box: the account, and what it printed.
fn boxed(program: &str, change: impl FnOnce(&mut Order)) -> Option<(Account, String)> {
    let project = workplace()?;
    file(project.path(), "program.py", program);
    let ran = run_boxed(project.path(), &[PYTHON, "program.py"], change);
    assert_eq!(project.path().read_dir().expect("it is there").count(), 1);
    Some(ran)
}

/// Runs a command in the box, in the folder `project`: the account, and what it printed.
pub(super) fn run_boxed(
    project: &Path,
    words: &[&str],
    change: impl FnOnce(&mut Order),
) -> (Account, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let words = words.iter().map(|word| (*word).to_owned());
    let mut order = Order::new(words.collect(), folder.path().to_owned());
    order
        .environment
        .insert("PATH".to_owned(), "/usr/bin:/bin".to_owned());
    order.project = Some(Project {
        source: project.to_owned(),
        place: PathBuf::new(),
        start: PathBuf::new(),
    });
    change(&mut order);
    let mut supervisor = command(folder.path());
    supervisor.arg("__box");
    let account = testimony_box::run(supervisor, &order, &mut ()).expect("the box runs");
    (account, text_of(folder.path(), paths::OUTPUT))
}

/// Checks that a program passes on Linux itself and in the box, that a second run in the box is
/// the same, and that other interleavings are not. Returns what it printed in each interleaving.
#[expect(clippy::disallowed_methods, reason = "Linux itself is the reference")]
fn passes_on_linux_and_in_the_box(program: &str) -> Option<Vec<String>> {
    let first = boxed(program, |_| ())?;
    let on_linux = std::process::Command::new(PYTHON)
        .args(["-c", program])
        .output();
    Answer::of(on_linux.expect("Python starts")).exits_with(0);
    assert_eq!(boxed(program, |_| ())?, first);
    let mut runs = vec![first];
    for interleaving in 1..4 {
        runs.push(boxed(program, |order| order.interleaving = interleaving)?);
    }
    for (account, said) in &runs {
        assert_eq!(account.ending, Ending::Exited(0), "{said}");
        assert!(
            account.unknown_calls.is_empty() && account.preempted.is_empty(),
            "{account:?}"
        );
        assert!(account.files.contains(Path::new("/box/work/program.py")));
    }
    let digests = Vec::from_iter(runs.iter().map(|(account, _)| &account.digest));
    assert!(!digests[1..].contains(&digests[0]));
    Some(runs.into_iter().map(|(_, said)| said).collect())
}

#[test]
fn calls_behave_as_on_linux_and_alike_in_every_run() {
    passes_on_linux_and_in_the_box(include_str!("calls.py"));
}

#[test]
fn processes_share_locks_and_timers_and_hear_of_each_other_as_on_linux() {
    passes_on_linux_and_in_the_box(include_str!("processes.py"));
}

#[test]
fn udp_behaves_as_on_linux() {
    passes_on_linux_and_in_the_box(include_str!("udp.py"));
}

#[test]
fn links_between_hosts_are_cut_slowed_and_reset() {
    let ran = boxed(include_str!("links.py"), |order| order.has_addresses = true);
    if let Some((account, said)) = ran {
        assert_eq!(account.ending, Ending::Exited(0), "{said}");
    }
}

#[test]
fn tcp_behaves_as_on_linux_and_the_interleaving_chooses_among_listeners() {
    let Some(said) = passes_on_linux_and_in_the_box(include_str!("tcp.py")) else {
        return;
    };
    let choices = BTreeSet::from_iter(said.iter().map(|said| said.lines().next()));
    assert_eq!(choices.len(), said.len(), "{choices:?}");
}

#[test]
fn a_run_names_exactly_the_differences_from_linux_that_it_met() {
    let prelude = "import os, signal\nfrom socket import *\n\
        server = create_server(('127.0.0.1', 0))\n\
        it, peer = create_connection(address := server.getsockname()), server.accept()[0]\n";
    for (program, words) in [
        ("it.send(b'x'); peer.close()", None),
        ("it.send(bytes(1 << 20), MSG_DONTWAIT)", Some("was full")),
        ("peer.shutdown(SHUT_RD); it.send(b'x')", Some("SHUT_RD")),
        ("it.getsockopt(IPPROTO_TCP, TCP_INFO, 8)", Some("TCP_INFO")),
        ("os.kill(os.getpid(), signal.SIGTSTP)", Some("SIGTSTP")),
        ("server.close(); socket().bind(address)", Some("EADDRINUSE")),
        (
            "peer.close(); it.sendfile(open('program.py', 'rb'))",
            Some("sendfile"),
        ),
        (
            "peer.close(); it.shutdown(SHUT_WR); it.connect(address)",
            Some("after its connection had ended"),
        ),
        (
            "assert f':{address[1]:04X} ' in open('/proc/net/tcp').read()",
            Some("/proc/net/tcp"),
        ),
        ("socket(AF_INET, SOCK_RAW, 1)", Some("another protocol")),
        (
            "socket(type=SOCK_DGRAM).sendto(b'x', ('224.0.0.1', 9))",
            Some("multicast"),
        ),
        (
            "socket(type=SOCK_DGRAM).setsockopt(IPPROTO_IP, IP_RECVTOS, 1)",
            Some("control messages"),
        ),
    ] {
        let Some((account, said)) = boxed(&format!("{prelude}{program}"), |_| ()) else {
            return;
        };
        match (&Vec::from_iter(account.differences)[..], words) {
            ([], None) => assert_eq!(account.ending, Ending::Exited(0), "{said}"),
            ([difference], Some(words)) => {
                assert!(difference.contains(words), "{program}: {difference}");
                assert!(!said.contains("AssertionError"), "{said}");
            }
            (all, _) => panic!("{program}: {all:?} {said}"),
        }
    }
}

#[test]
fn a_connection_that_must_not_block_is_in_progress() {
    let program = "from socket import *\nserver = create_server(('127.0.0.1', 0))\n\
        it = socket(type=SOCK_STREAM | SOCK_NONBLOCK)\nprint(it.connect_ex(server.getsockname()))";
    let Some((_, said)) = boxed(program, |_| ()) else {
        return;
    };
    assert_eq!(said, "115\n");
}

#[test]
fn one_call_less_in_a_process_leaves_the_times_of_another() {
    let program = |more: &str| {
        format!(
            "import os, time\n\
             if os.fork() == 0:\n    {more}\n    os._exit(0)\n\
             for _ in range(20):\n    time.sleep(0.01)\n\
             print(round(time.monotonic(), 5))"
        )
    };
    let Some((without, early)) = boxed(&program("pass"), |_| ()) else {
        return;
    };
    let (with, late) = boxed(&program("os.stat('/tmp')"), |_| ()).unwrap();
    assert_eq!((without.calls + 1, early), (with.calls, late));
}

#[test]
fn a_skew_moves_one_time_of_day_and_no_monotonic_clock() {
    let program = "import ctypes, json, os, time\n\
        def clocks(): return round(time.time()), round(time.monotonic())\n\
        if (child := os.fork()) == 0:\n    \
            time.sleep(1)\n    print(*clocks(), flush=True)\n    os._exit(0)\n\
        skew = json.dumps({'Skew': {'process': child, 'jump_ms': 60_000, 'drift_ppm': 0}})\n\
        ctypes.CDLL(None).syscall(0x7E57, skew.encode(), len(skew))\n\
        os.wait()\n\
        print(*clocks())";
    let Some((_, said)) = boxed(program, |_| ()) else {
        return;
    };
    assert_eq!(said, "1767225661 100001\n1767225601 100001\n");
}

#[test]
fn an_unknown_call_fails_and_is_reported_by_its_name() {
    let program = "import ctypes\nprint(ctypes.CDLL(None).syscall(425, 1, 0))";
    let Some((account, said)) = boxed(program, |_| ()) else {
        return;
    };
    assert_eq!(said, "-1\n");
    assert_eq!(Vec::from_iter(account.unknown_calls), ["io_uring_setup"]);
}

#[test]
fn a_thread_that_spins_until_another_writes_is_set_aside_alike_in_every_run() {
    let program = "import mmap, os, time\nflag = mmap.mmap(-1, 1)\nif os.fork() == 0:\n    \
                   while not flag[0]: pass\nelse:\n    time.sleep(0.01)\n    flag[0] = 1\n    \
                   os.wait()\nprint(time.monotonic_ns())";
    passes_on_linux_and_in_the_box(program);
}

#[test]
fn virtual_time_that_stands_still_ends_the_run_and_names_the_thread() {
    let blocked = "import os\nos.mkfifo('/tmp/fifo')\nopen('/tmp/fifo')";
    let asleep = "import signal\nsignal.pause()";
    for (program, words) in [(blocked, "is blocked in openat"), (asleep, "in pause")] {
        let impatient = |order: &mut Order| order.patience = Duration::from_secs(3);
        let Some((account, _)) = boxed(program, impatient) else {
            return;
        };
        let Ending::Stalled(why) = account.ending else {
            panic!("{account:?}");
        };
        assert!(
            why.contains("thread 2 (python3)") && why.ends_with(words),
            "{why}"
        );
    }
}

#[test]
fn nothing_that_a_program_writes_reaches_the_machine() {
    let program =
        "import os\nprint(os.access('/usr', os.W_OK), os.listdir('/tmp'))\nopen('new', 'w')";
    let Some((_, said)) = boxed(program, |_| ()) else {
        return;
    };
    assert!(said.starts_with("False ['hsperfdata_nobody']\n"), "{said}");
}

mod slow {
    use super::*;

    #[test]
    fn a_thread_that_computes_without_end_is_interrupted_and_named() {
        let program =
            "import os, time\nif os.fork() == 0:\n    sum(range(1 << 60))\ntime.sleep(0.2)";
        let Some((account, _)) = boxed(program, |_| ()) else {
            return;
        };
        assert_eq!(account.ending, Ending::Exited(0));
        let named = r#"thread 4 (python3) of "/usr/bin/python3 program.py""#;
        assert_eq!(Vec::from_iter(account.preempted), [named]);
    }
}

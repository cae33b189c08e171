//! `replay --stop-at`: a replay stops at the moment that was named, and leaves nothing behind.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use prerequisites::skip_without;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::{assert_same_bytes, files_of, replay_elsewhere};
use crate::example::change;
use crate::program::{Answer, command, file, has_lab, testimony, text_of, typed, wait_for};

/// Runs a tool. If it is not installed, reports the test as skipped and returns `None`.
#[expect(clippy::disallowed_methods, reason = "a person builds the server")]
pub(super) fn tool(folder: &Path, name: &str, words: &str) -> Option<Answer> {
    let output = Command::new(name)
        .args(words.split(' '))
        .current_dir(folder)
        .output();
    let output = output.inspect_err(|error| skip_without(name, &error.to_string()));
    Some(Answer::of(output.ok()?).exits_with(0))
}

/// A folder with a server in C whose cache goes stale.
fn project() -> Option<TempDir> {
    if !has_lab("virtual") {
        return None;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "cache.c", include_str!("cache.c"));
    file(folder.path(), "scenario.toml", include_str!("cache.toml"));
    tool(folder.path(), "gdb", "--version")?;
    tool(folder.path(), "cc", "-g -pthread cache.c -o cache")?;
    Some(folder)
}

pub(super) fn stop(folder: &Path, when: &str, exec: &str) -> Answer {
    testimony(
        folder,
        &["replay", "runs/latest", "--stop-at", when, "--exec", exec],
    )
}

#[track_caller]
fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    let found = text
        .split_once(before)
        .and_then(|(_, rest)| rest.split_once(after));
    let (inside, _) = found.unwrap_or_else(|| panic!("{before:?} is not in {text}"));
    inside
}

#[test]
fn gdb_shows_another_user_the_stale_value_that_a_packed_server_is_about_to_send() {
    let Some(folder) = project() else { return };
    let here = folder.path();
    typed(here, "run --verbose")
        .exits_with(1)
        .says(&["--stop-at finding"]);
    assert!(text_of(here, "runs/latest/report.html").contains("replay . --stop-at finding"));
    fs::create_dir(here.join("sent")).unwrap();
    typed(here, "pack runs/latest --output sent/red.tar.gz").exits_with(0);
    let words = "/red.tar.gz --stop-at finding --exec 'gdb -batch -ex \"frame function answer\" \
                 -ex \"print value\" -ex \"print stored > cached\" -ex \"thread 1\" -ex bt'";
    let (_there, answer) = replay_elsewhere(&here.join("sent"), words).unwrap();
    let answer = answer
        .exits_with(0)
        .complains(&["the same run as recorded"]);
    let stale = format!("$1 = {} $2 = 1", between(&answer.stdout, "read k1 → ", ")"));
    answer.says(&["before n1 answers operation", &stale, "in main ("]);
}

#[test]
fn the_data_are_those_of_the_moment_and_a_moment_that_never_comes_is_refused() {
    let Some(folder) = project() else { return };
    let here = folder.path();
    change(here, "scenario.toml", "clients = 4", "clients = 1");
    typed(here, "run").exits_with(1);
    let before = files_of(&here.join("runs"));
    let last = "echo {node} has $(tail -1 {data}/values).";
    stop(here, "n1:storing 3", last)
        .exits_with(0)
        .says(&["before n1 logs: storing 3", "n1 has saved 2."]);
    stop(here, "50ms", "test -d {data} -a ! -e {data}/values").exits_with(0);
    stop(here, "op:1", "false")
        .exits_with(2)
        .says(&["answers operation 1"])
        .complains(&["failed on every node"]);
    for (when, why) in [
        ("1h", "beyond the run"),
        ("log:never", "no line"),
        ("n2:a", "no n2"),
    ] {
        stop(here, when, "true").exits_with(2).complains(&[why]);
    }
    assert!(before == files_of(&here.join("runs")));
    change(here, "cache.c", "storing", "keeping");
    tool(here, "cc", "-g -pthread cache.c -o cache");
    stop(here, "finding", "true")
        .exits_with(0)
        .complains(&["not the recorded run", "changed: /box/work/cache"]);
    change(
        here,
        "runs/latest/plan.toml",
        "lab = \"virtual\"",
        "lab = \"process\"",
    );
    stop(here, "1s", "true")
        .exits_with(2)
        .complains(&["runs in real time"]);
}

#[test]
fn enter_a_signal_and_kill_9_leave_neither_a_node_nor_the_command() {
    let Some(folder) = project() else { return };
    typed(folder.path(), "run").exits_with(1);
    let exec = ["--exec", "sleep 600 & echo process $!; echo ready; wait"];
    for (signal, words, last) in [
        (None, &[][..], "data"),
        (Some(Signal::TERM), &[], "data"),
        (Some(Signal::KILL), &exec, "ready"),
    ] {
        let mut replay = command(folder.path());
        replay
            .args(["replay", "runs/latest", "--stop-at", "50ms"])
            .args(words);
        replay.env("TMPDIR", folder.path()).stderr(Stdio::null());
        let mut replay = replay
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(replay.stdout.as_mut().unwrap())
            .lines()
            .map(Result::unwrap);
        let lines = Vec::from_iter(lines.take_while(|line| !line.trim().starts_with(last)));
        let processes = lines.iter().filter_map(|line| {
            line.trim()
                .strip_prefix("process")?
                .split_whitespace()
                .next()
        });
        let lives = |pid: &&str| fs::read_link(format!("/proc/{pid}/exe")).is_ok();
        let living = || processes.clone().filter(lives).count();
        assert_eq!(living(), if words.is_empty() { 2 } else { 3 }, "{lines:?}");
        match signal {
            Some(signal) => kill_process(Pid::from_child(&replay), signal).unwrap(),
            None => writeln!(replay.stdin.as_mut().unwrap()).unwrap(),
        }
        wait_for("the end of the processes", || living() == 0);
        assert_eq!(replay.wait().unwrap().success(), words.is_empty());
    }
}

#[test]
fn a_crash_behind_a_script_shows_the_frames_of_its_thread_without_their_arguments() {
    let Some(folder) = project() else { return };
    let here = folder.path();
    change(
        here,
        "scenario.toml",
        "seed",
        "virtual.environment.MISTAKE = \"crash\"\nseed",
    );
    typed(here, "run --verbose").exits_with(1).says(&[
        "replay: | #0 look_up (...) at cache.c:21 | #1 serve",
        "two runs gave the same bytes",
    ]);
    stop(here, "finding", "gdb -batch -ex 'print mistake'")
        .exits_with(0)
        .says(&["before n1 dies", "\"crash\""]);
    let first = here.join("runs/latest").canonicalize().unwrap();
    typed(here, "replay runs/latest").exits_with(1);
    assert_same_bytes(&first, &here.join("runs/latest"));
}

#[test]
fn the_simulator_prints_its_replicas_and_one_of_them_holds_the_stale_value() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    let run = "run --lab sim --bug stale-leader-read --nodes 3 --seed 1 --time 4s --rate 50";
    typed(here, run).exits_with(1);
    let stop_at = |when| testimony(here, &["replay", "runs/latest", "--stop-at", when]);
    let said = stop_at("finding")
        .exits_with(0)
        .complains(&["the same run as recorded"])
        .stdout;
    let node = between(&said, "before ", " answers");
    let read = between(&said, ": read ", ")");
    let state = between(&said, &format!("\n{node}\n"), "disk");
    assert!(state.contains(&read.replace(" → ", "\":")), "{said}");
    stop_at("log:leads")
        .exits_with(0)
        .says(&["\"role\":\"leader\"", "store {}"]);
    stop_at("injection:1")
        .exits_with(0)
        .says(&["before injection 1"]);
    for (when, why) in [
        ("1h", "beyond the run"),
        ("op:99", "number 99"),
        ("injection:99", "number 99"),
    ] {
        stop_at(when).exits_with(2).complains(&[why]);
    }
    stop(here, "1s", "true")
        .exits_with(2)
        .complains(&["the simulator starts none"]);
    change(here, "runs/latest/plan.toml", "rate = 50", "rate = 40");
    stop_at("1s")
        .exits_with(0)
        .complains(&["not the recorded run"]);
}

#[test]
fn a_crash_before_the_cluster_serves_has_a_backtrace_and_can_be_stopped_at() {
    let Some(folder) = project() else { return };
    let here = folder.path();
    file(
        here,
        "cache.c",
        "int main(void) { return *(volatile int *)0; }",
    );
    tool(here, "cc", "-g cache.c -o cache");
    typed(here, "run")
        .exits_with(4)
        .complains(&["main () at cache.c:1"]);
    stop(here, "finding", "true")
        .exits_with(0)
        .says(&["before n1 dies"]);
}

#[test]
fn a_finding_that_is_made_after_the_end_stops_the_simulator_at_its_end() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    let hunt = "hunt --bug snapshot-misses-last --no-audit --seed 1001 --jobs 1";
    typed(here, hunt).exits_with(1);
    typed(here, "replay runs/latest --stop-at finding")
        .exits_with(0)
        .says(&["STOPPED", "store {"]);
}

#[test]
fn a_node_on_the_jvm_shows_its_java_frames_when_it_exits_and_when_it_is_stopped() {
    let Some(folder) = project() else { return };
    let here = folder.path();
    file(here, "Exits.java", include_str!("Exits.java"));
    if tool(here, "javac", "Exits.java").is_none() {
        return;
    }
    let command = r#""sh", "-c", "./cache {port} {data}; exit $?""#;
    let java = r#""java", "-Xmx32m", "-Xint", "Exits", "{port}""#;
    change(here, "scenario.toml", command, java);
    typed(here, "run")
        .exits_with(1)
        .says(&["from jhsdb", "Exits.giveUp, line 26"]);
    typed(here, "replay runs/latest --stop-at finding")
        .exits_with(0)
        .says(&["jhsdb jstack --pid"]);
}

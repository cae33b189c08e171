//! The program on machines that offer less than a Linux with all its features.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tempfile::{TempDir, tempdir};

use crate::program::{Answer, file, has_lab, text_of, typed};

const SHORT_RUN: &str = "run --target raft --lab netns --nodes 3 --time 3s --seed 1";

/// Calls the program from a shell that has run `setup`.
#[expect(
    clippy::disallowed_methods,
    reason = "only a shell sets a limit for one program"
)]
fn after(setup: &str, folder: &Path, line: &str) -> Answer {
    let script = format!("{setup} && exec \"$0\" {line}");
    let output = Command::new("sh")
        .args(["-c", &script, env!("CARGO_BIN_EXE_testimony")])
        .current_dir(folder)
        .env_remove("GITHUB_ACTIONS")
        .env_remove("GITHUB_STEP_SUMMARY")
        .output();
    Answer::of(output.expect("the shell starts"))
}

/// A machine on which some programs are replaced by scripts.
struct Machine(TempDir);

impl Machine {
    fn with(programs: &[&str], script: &str) -> Self {
        let folder = tempdir().expect("a temporary folder");
        for program in programs {
            let path = file(folder.path(), program, format!("#!/bin/sh\n{script}\n"));
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("it is ours");
        }
        Machine(folder)
    }

    /// Its `nft` counts no packets, so the lab cannot verify a cut.
    fn without_cuts() -> Self {
        let script = r#"case "$*" in *list*) echo too old >&2; exit 1 ;; esac
            PATH=${PATH#*:}:/usr/sbin:/sbin exec nft "$@""#;
        Machine::with(&["nft"], script)
    }

    fn call(&self, line: &str) -> Answer {
        after("PATH=$PWD:$PATH", self.0.path(), line)
    }

    fn faults_of_netns(&self) -> Vec<String> {
        let doctor: Value = serde_json::from_str(&self.call("doctor --json").stdout).expect("JSON");
        assert_eq!(doctor["labs"][2]["name"], "netns");
        serde_json::from_value(doctor["labs"][2]["faults"].clone()).expect("a list of names")
    }
}

#[cfg(slow_tests)]
#[test]
fn on_the_side_of_macos_kills_and_pauses_are_verified_with_a_low_soft_limit() {
    if !prerequisites::has_ps() {
        return;
    }
    let folder = tempdir().unwrap();
    let setup = "export TESTIMONY_AS_MACOS=1 && ulimit -Sn 40";
    let line = "run --target raft --nodes 3 --time 5s --seed 1 --nemesis kill-one,pause-one";
    let answer = after(setup, folder.path(), line).exits_with(0);
    assert!(
        !answer.stdout.contains("without effect"),
        "{}",
        answer.stdout
    );
}

#[test]
fn on_the_side_of_macos_the_labs_of_linux_are_refused_before_they_start() {
    let folder = tempdir().unwrap();
    for lab in ["virtual", "netns"] {
        let line = format!("run --target raft --lab {lab} --time 1s --nemesis none");
        after("export TESTIMONY_AS_MACOS=1", folder.path(), &line)
            .exits_with(4)
            .complains(&["lab needs Linux", "in a container"]);
    }
    assert!(!folder.path().join("runs/latest").exists());
}

#[test]
fn a_lab_that_runs_out_of_descriptors_neither_passes_nor_accuses() {
    let folder = tempdir().unwrap();
    after(
        "ulimit -n 90",
        folder.path(),
        "run --target raft --time 5s --seed 1",
    )
    .exits_with(4)
    .complains(&["could not open or accept a connection", "ulimit -Hn"]);
}

#[cfg(slow_tests)]
#[test]
fn the_trials_need_no_installed_program_that_syncs() {
    if !has_lab("netns") {
        return;
    }
    let usual = Machine::with(&[], "").faults_of_netns();
    assert_eq!(
        Machine::with(&["sync", "cat"], "exit 0").faults_of_netns(),
        usual
    );
}

#[cfg(slow_tests)]
#[test]
fn a_run_leaves_out_what_the_machine_cannot_inject_and_says_so() {
    if !has_lab("netns") {
        return;
    }
    let machine = Machine::without_cuts();
    let possible = machine.faults_of_netns();
    assert!(!possible.contains(&"halves".to_owned()), "{possible:?}");

    machine
        .call(SHORT_RUN)
        .exits_with(0)
        .says(&["left out isolate-leader, halves"]);
    let plan: toml::Table = text_of(machine.0.path(), "runs/latest/plan.toml")
        .parse()
        .unwrap();
    for injection in plan["injections"].as_array().unwrap() {
        let kind = injection["kind"].as_str().unwrap();
        assert!(possible.contains(&kind.to_owned()), "{kind}");
    }
}

#[cfg(slow_tests)]
#[test]
fn a_fault_that_is_named_or_stored_is_refused_before_anything_starts() {
    if !has_lab("netns") {
        return;
    }
    let machine = Machine::without_cuts();
    let folder = machine.0.path();
    typed(
        folder,
        &format!("{SHORT_RUN} --nemesis halves --out stored"),
    )
    .exits_with(0);
    for line in [
        "run --target raft --lab netns --nemesis kill-one,halves",
        "hunt --target raft --lab netns --nemesis halves",
        "run stored/latest/plan.toml",
        "replay stored/latest",
    ] {
        let complaint = ["cannot inject `halves` on this machine", "too old"];
        machine.call(line).exits_with(4).complains(&complaint);
        assert!(!folder.join("runs").exists(), "{line}");
    }
}

#[cfg(slow_tests)]
#[test]
fn runs_in_shared_memory_outlast_their_namespaces() {
    if !has_lab("netns") {
        return;
    }
    let Ok(shared) = tempfile::tempdir_in("/dev/shm") else {
        return prerequisites::skip_without("namespaces", "there is no /dev/shm");
    };
    let folder = tempdir().unwrap();
    std::os::unix::fs::symlink(shared.path(), folder.path().join("link")).unwrap();
    let line = "run --target raft --lab netns --nodes 1 --time 1s --nemesis none --seeds 2 \
                --jobs 2 --out link/new/runs --junit link/ci/junit.xml";
    typed(folder.path(), line).exits_with(0);
    assert!(shared.path().join("new/runs/latest/report.html").is_file());
    assert!(shared.path().join("ci/junit.xml").is_file());
}

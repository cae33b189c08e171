//! A cluster that already runs: `cluster.py` of `examples/your-system`.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use prerequisites::{FreePort, state_of};
use rustix::process::Signal;

use crate::example::{change, example};
use crate::harness::Harness;
use crate::program::{testimony, wait_for};

const SCENARIO: &str = "external.toml";

/// Three servers, which end when this is dropped.
pub(crate) struct Cluster {
    python: Child,
    _claims: [FreePort; 6],
}

impl Cluster {
    fn start(folder: &Path, options: &[&str]) -> Self {
        Cluster::start_for(SCENARIO, folder, options)
    }

    /// Starts the servers on free ports, and writes those into the scenario.
    #[expect(
        clippy::disallowed_methods,
        reason = "the cluster is started by hand, as a person does"
    )]
    pub(crate) fn start_for(scenario: &str, folder: &Path, options: &[&str]) -> Self {
        let claims = [0; 6].map(|_| FreePort::claim());
        let ports = claims.each_ref().map(|claim| claim.address.port());
        for (place, port) in ports.iter().take(3).enumerate() {
            let usual = format!("127.0.0.1:{}", 8001 + place);
            change(folder, scenario, &usual, &format!("127.0.0.1:{port}"));
        }
        let mut command = Command::new("python3");
        let ports = format!("--ports={}", ports.map(|port| port.to_string()).join(","));
        command.arg("cluster.py").arg(ports).args(options);
        command.current_dir(folder);
        let mut python = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the cluster starts");
        let stdout = python.stdout.take().expect("it is piped");
        let addresses = BufReader::new(stdout).lines().take(3);
        assert_eq!(addresses.flatten().count(), 3);
        Cluster {
            python,
            _claims: claims,
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // The script exits when its standard input is closed.
        drop(self.python.stdin.take());
        let _ = self.python.wait();
    }
}

fn is_running(folder: &Path, node: &str) -> bool {
    let pid = fs::read_to_string(folder.join(format!("cluster/{node}.pid"))).expect("its number");
    let state = pid.trim().parse().ok().and_then(state_of);
    state.is_some_and(|state| !matches!(state, 'T' | 'Z'))
}

/// `timeout` sends SIGTERM, and so does a CI system that cancels a job.
#[cfg(slow_tests)]
#[test]
fn a_terminated_run_heals_the_users_cluster_before_it_exits() {
    if !prerequisites::has_ps() {
        return;
    }
    let Some(folder) = example("your-system") else {
        return;
    };
    let folder = folder.path();
    let _cluster = Cluster::start(folder, &[]);
    let harness = Harness::start(folder, &[SCENARIO, "--seed", "5"]);
    let paused = || {
        ["n1", "n2", "n3"]
            .iter()
            .any(|node| !is_running(folder, node))
    };
    wait_for("a paused server", paused);
    harness.signal(Signal::TERM);
    assert!(!paused());
}

#[cfg(slow_tests)]
#[test]
fn a_cluster_without_faults_is_found_as_well_and_the_report_says_so() {
    let Some(folder) = example("your-system") else {
        return;
    };
    let folder = folder.path();
    let _cluster = Cluster::start(folder, &["--stale"]);
    let path = folder.join(SCENARIO);
    let text = fs::read_to_string(&path).unwrap();
    let (before, after) = text.split_once("[external.faults.pause]").unwrap();
    let (_, system) = after.split_once("\n\n").unwrap();
    fs::write(&path, format!("{before}{system}")).unwrap();
    let words = ["run", SCENARIO, "--time", "8s", "--seed", "5", "--verbose"];
    let answer = testimony(folder, &[&words[..], &["--nemesis=none"]].concat()).exits_with(1);
    assert!(answer.stdout.contains("none planned"), "{}", answer.stdout);
}

#[test]
fn the_process_lab_refuses_the_scenario_of_an_external_cluster() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    testimony(folder.path(), &["init", "--target", "external"]).exits_with(0);
    // The scenario of an external cluster has no command that the process lab could start.
    let words = ["run", "scenario.toml", "--lab", "process"];
    testimony(folder.path(), &words)
        .exits_with(2)
        .complains(&["[system.start]"]);
}

#[cfg(slow_tests)]
mod slow {
    use tokio::signal::unix::{SignalKind, signal};

    use super::*;

    /// Lets SIGHUP reach the programs that the tests start, also if the tests run under `nohup`.
    /// A child goes on ignoring an ignored signal, but does not inherit a handler.
    fn stop_ignoring_hang_ups() {
        let runtime = tokio::runtime::Runtime::new().expect("a runtime starts");
        let _context = runtime.enter();
        // Tokio keeps its handler when the listener is dropped.
        drop(signal(SignalKind::hangup()).expect("SIGHUP gets a handler"));
    }

    #[test]
    fn a_cluster_that_runs_is_broken_by_its_users_commands_and_goes_on_afterwards() {
        let Some(folder) = example("your-system") else {
            return;
        };
        let folder = folder.path();
        let _cluster = Cluster::start(folder, &[]);
        let words = ["run", SCENARIO, "--time", "8s", "--seed", "5"];
        let answer = testimony(folder, &words).exits_with(0);
        assert!(answer.stdout.contains("PASS"), "{}", answer.stdout);
        let doubt = "no verdict is promised";
        assert!(!answer.stdout.contains(doubt), "{}", answer.stdout);
        let injections = fs::read_to_string(folder.join("runs/latest/injections.jsonl")).unwrap();
        assert!(injections.contains("\"verified\":true"), "{injections}");
        assert!(injections.contains("\"name\":\"pause\""), "{injections}");
        // What an earlier run has left is not taken for an answer of this one.
        let words = [
            "run",
            SCENARIO,
            "--time",
            "3s",
            "--seed",
            "5",
            "--nemesis",
            "none",
        ];
        testimony(folder, &words).exits_with(0);
        for node in ["n1", "n2", "n3"] {
            wait_for("the server", || is_running(folder, node));
        }
    }

    #[test]
    fn every_command_heals_the_users_cluster_after_every_signal() {
        let Some(folder) = example("your-system") else {
            return;
        };
        let folder = folder.path();
        stop_ignoring_hang_ups();
        let _cluster = Cluster::start(folder, &[]);
        let paused = || {
            ["n1", "n2", "n3"]
                .iter()
                .any(|node| !is_running(folder, node))
        };
        let run = ["run", SCENARIO, "--time", "60s", "--seed", "5"];
        let hunt = ["hunt", SCENARIO, "--seed", "5"];
        for words in [&run[..], &["confirm", "red"], &["replay", "red"], &hunt] {
            for signal in [Signal::HUP, Signal::TERM, Signal::INT] {
                let harness = Harness::of(folder, words, &[]);
                wait_for("a paused server", paused);
                let answer = harness.signal(signal);
                assert!(!paused(), "{words:?}, {signal:?}: {}", answer.stderr);
            }
            // A true finding would end the later runs before their faults, so one is made up.
            if words == run {
                let latest = folder.join("runs/latest").canonicalize().unwrap();
                fs::rename(latest, folder.join("red")).unwrap();
                let stall = r#"{"kind":"stall","severity":"violation","time":1,"nodes":["n1"],"#;
                let stall = format!("{stall}\"cause\":\"stall\",\"text\":\"n1 stalled.\"}}\n");
                fs::write(folder.join("red/findings.jsonl"), stall).unwrap();
            }
        }
    }

    #[test]
    fn a_fault_whose_command_fails_did_not_take_effect() {
        let Some(folder) = example("your-system") else {
            return;
        };
        let folder = folder.path();
        let _cluster = Cluster::start(folder, &[]);
        change(folder, SCENARIO, "kill -STOP", "echo no such switch; false");
        let words = ["run", SCENARIO, "--time", "5s", "--seed", "5"];
        let answer = testimony(folder, &words).exits_with(4);
        assert!(
            answer.stdout.contains("injections.jsonl"),
            "{}",
            answer.stdout
        );
        let injections = fs::read_to_string(folder.join("runs/latest/injections.jsonl")).unwrap();
        assert!(injections.contains("no such switch"), "{injections}");
    }
}

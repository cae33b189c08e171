//! A run passes only with every proof, and a hunt repeats a run that lacks one.

#[cfg(slow_tests)]
mod pairs;
mod storm;

use std::path::Path;

use serde_json::{Value, json};

use crate::program::{file, text_of, typed};

const DECLARED: &str = "expected-exit exiting-fault damaged-data failed-disk removed";
const OPEN: &str = "out-of-memory disk-full lab-differed ended-from-outside cut-off switched-off \
    interrupted failed-kill";

fn crash(severity: &str, excuse: Option<&str>) -> String {
    let finding = json!({
        "kind": "crash", "severity": severity, "time": 1, "nodes": ["n1"],
        "cause": "crash: exit code 1", "text": "n1 ended by itself.", "excuse": excuse,
    });
    format!("{finding}\n")
}

/// Fails unless every command that judges the stored run exits with this code, and says so in JSON.
#[track_caller]
fn all_commands_exit_with(folder: &Path, code: i32, outcome: &str) {
    typed(folder, "report runs/latest").exits_with(code);
    let checked = typed(folder, "check runs/latest --json").exits_with(code);
    for json in [checked.stdout, text_of(folder, "runs/latest/verdict.json")] {
        let verdict: Value = serde_json::from_str(&json).expect("it is JSON");
        assert_eq!(verdict["outcome"], outcome, "{json}");
    }
}

#[test]
fn no_excuse_lets_a_stored_run_with_a_bug_pass() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let run = "run --lab sim --target single --time 1s --rate 20 --seed 1 --nemesis none";
    typed(folder, run).exits_with(0);
    let findings = "runs/latest/findings.jsonl";
    for excuse in OPEN.split_whitespace() {
        file(folder, findings, crash("broken", Some(excuse)));
        all_commands_exit_with(folder, 4, "broken");
    }
    let declared = DECLARED.split(' ').map(|name| crash("warning", Some(name)));
    let declared = String::from_iter(declared);
    file(folder, findings, &declared);
    all_commands_exit_with(folder, 0, "pass");
    file(folder, findings, crash("violation", None) + &declared);
    all_commands_exit_with(folder, 1, "violation");

    file(folder, findings, "");
    file(folder, "runs/latest/ending.json", "{}");
    all_commands_exit_with(folder, 4, "broken");
}

#[test]
fn a_hunt_names_its_first_runs_and_what_its_lab_cannot_show() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = "hunt --target raft --nodes 3 --time 2s --rate 30 --seeds 7..8 --no-shrink";
    let passed = typed(folder.path(), &format!("{hunt} --verbose")).exits_with(0);
    passed.says(&["the failover run: pass", "unexplored the simulator"]);
    let found = typed(folder.path(), &format!("{hunt} --bug local-reads --json")).exits_with(1);
    let found: Value = serde_json::from_str(&found.stdout).unwrap();
    assert_eq!(found["findings"][0]["first_runs"], json!(["failover"]));
    assert_eq!(found["findings"][0]["seeds"], json!([]));
}

#[cfg(all(slow_tests, target_os = "linux"))]
mod slow {
    use super::*;
    use crate::example::workplace;
    use crate::program::Answer;

    const SYSTEM: &str = "nodes = 1
        rate = 20
        clients = 2
        warm_up = '500ms'
        time = '1500ms'
        recovery = '1s'
        final_reads = '1s'
        findings.patience = '2s'
        injections = [
            { at = '500ms', duration = '100ms', kind = 'kill-one', \
                fault = { do = 'kill', nodes = ['n1'] } },
        ]
        variables.MISTAKE = 'none'
        system.start.command = ['/usr/bin/python3', 'server.py', '{ip}', '{port}', '{data}']
        system.ready.path = '/status'";
    const CLIENTS: &str = "workload = { name = 'kv', keys = 1, operations_per_key = 9999 }
        system.http.read = { path = '/read/{key}', ok = 200, value = '/v' }
        system.http.write = { path = '/write/{key}/{value}', ok = 200, failed = 503 }";
    const WORKLOAD: &str = r#"system.workload = { completed = '^ok', command = '''
        until [ -e $TESTIMONY_STOP ]; do
            curl -sfo /dev/null $TESTIMONY_URLS/write/k/1 && echo ok; sleep 0.1
        done''' }"#;

    fn run_with(at: &Path, lines: &[&str], command: &str) -> Answer {
        file(at, "server.py", include_str!("decision/server.py"));
        let scenario = format!("{SYSTEM}\n{}", lines.join("\n"));
        file(at, "scenario.toml", scenario);
        typed(at, command)
    }

    const HUNT: &str = "hunt --lab process --seeds 1..2 --no-shrink";

    #[test]
    fn a_symptom_that_recurs_is_a_finding_whose_plan_passes_once_it_is_fixed() {
        let Some(at) = workplace() else { return };
        let at = at.path();
        let hunted = run_with(at, &[CLIENTS], &format!("{HUNT} --set MISTAKE=rots"));
        hunted.exits_with(1).says(&["left a key unreadable"]);
        all_commands_exit_with(at, 1, "violation");
        typed(at, "run runs/latest/plan.toml").exits_with(1);
        typed(at, "run runs/latest/plan.toml --set MISTAKE=none").exits_with(0);
    }

    #[test]
    fn a_symptom_that_does_not_recur_leaves_the_hunt_undecided_in_every_format() {
        let Some(at) = workplace() else { return };
        let at = at.path();
        let scenario = SYSTEM.replace("'none'", "'dies once'");
        file(at, "server.py", include_str!("decision/server.py"));
        file(at, "scenario.toml", format!("{scenario}\n{CLIENTS}"));
        let hunt = format!("{HUNT} --shard 1/1 --junit junit.xml");
        let hunted = typed(at, &hunt).exits_with(3);
        hunted.says(&["open undecided: n1 ended by itself", "did not show that"]);
        assert!(text_of(at, "junit.xml").contains("UNDECIDED"));
        typed(at, "merge runs").exits_with(3);
    }

    #[test]
    fn a_check_that_fails_without_faults_too_accuses_nothing() {
        let Some(at) = workplace() else { return };
        let lines = [CLIENTS, "system.check.command = 'exit 1'"];
        let hunted = run_with(at.path(), &lines, HUNT).exits_with(4);
        hunted.says(&["the scenario or its programs may be the cause"]);
    }

    #[test]
    fn a_workload_program_that_dies_of_a_refused_connection_accuses_nothing() {
        let Some(at) = workplace() else { return };
        let careless = WORKLOAD.replace("&& echo ok;", "|| exit 1; echo ok;");
        let scenario = SYSTEM.replace("duration = '100ms'", "duration = '900ms'");
        file(at.path(), "server.py", include_str!("decision/server.py"));
        file(
            at.path(),
            "scenario.toml",
            format!("{scenario}\n{careless}"),
        );
        let hunted = typed(at.path(), HUNT).exits_with(4);
        hunted.says(&["A fault was in effect"]);
    }

    #[test]
    fn a_workload_program_has_to_be_served_after_the_last_heal() {
        let Some(at) = workplace() else { return };
        run_with(at.path(), &[WORKLOAD], "run --seed 1").exits_with(0);
        let hung = run_with(at.path(), &[WORKLOAD], "run --seed 1 --set MISTAKE=hangs");
        hung.exits_with(1).says(&["completed no operation within"]);
    }

    #[test]
    fn a_torn_line_of_assertions_breaks_the_run() {
        let Some(at) = workplace() else { return };
        let torn = run_with(at.path(), &[CLIENTS], "run --seed 1 --set MISTAKE=tears");
        torn.exits_with(4).says(&["assertions that cannot be read"]);
    }

    #[test]
    fn a_hunt_that_chooses_the_virtual_lab_also_runs_in_real_time() {
        let Some(at) = workplace() else { return };
        let chosen = run_with(at.path(), &[CLIENTS], "hunt --seeds 5..6 --verbose").exits_with(0);
        let chosen = chosen.says(&["in the virtual lab", "real time 2 runs"]);
        chosen.says(&["unexplored races between two system calls were not searched for"]);
        let named = typed(at.path(), "hunt --seeds 5..6 --lab virtual").exits_with(0);
        named.says(&["unexplored the virtual lab does not interleave"]);
    }
}

//! Findings that a kind of fault excuses.

use std::path::Path;

use crate::program::{Answer, file, typed};

/// Both bugs lose writes: one when all nodes are killed, and one when the leader is cut off.
const UNSYNCED: &str = "write-without-sync";
const UNREPLICATED: &str = "ack-before-majority";
const EXCUSE: &str = "findings.excuses = [{ faults = ['kill-all'], findings = ['lost-writes'] }]";

fn run(at: &Path, bug: &str, lines: &str) -> Answer {
    let scenario = format!(
        "target = 'raft'\nbug = '{bug}'\nlab = 'sim'\nseed = 1\ntime = '15s'\nrate = 50\n\
         sim.audit = false\n{lines}"
    );
    file(at, "scenario.toml", scenario);
    typed(at, "run")
}

#[cfg(slow_tests)]
#[test]
fn a_run_passes_without_the_excused_losses_and_still_finds_others() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    let kills = "nemesis = { kinds = ['kill-all'], gap = '3s' }";
    run(at, UNSYNCED, kills).exits_with(1);
    run(at, UNSYNCED, &format!("{kills}\n{EXCUSE}"))
        .exits_with(0)
        .says(&[
            "apart from what its scenario excuses",
            "after the first fault to judge",
        ]);
    assert!(!at.join("runs/latest/witness.jsonl").exists());
    typed(at, "hunt --seeds 3")
        .exits_with(0)
        .says(&["had a symptom that the scenario excuses"]);
    let cuts = "nemesis = { kinds = ['kill-all', 'isolate-leader'], gap = '2s', swarm = false }";
    run(at, UNREPLICATED, &format!("{cuts}\n{EXCUSE}")).exits_with(1);

    // The violation was found in one period, but the page has every call, and no order.
    let data = crate::explorer::data_of(at, "runs/latest/report.html");
    let history = crate::program::text_of(at, "runs/latest/history.jsonl");
    let is_call = |line: &&str| line.contains("\"invoke\"") && !line.contains("nemesis");
    let calls = history.lines().filter(is_call).count();
    assert_eq!(data["operations"].as_array().unwrap().len(), calls);
    let mut keys = data["keys"].as_array().unwrap().iter();
    assert!(keys.all(|key| key["order"].is_null()));
}

#[cfg(slow_tests)]
#[test]
fn a_run_of_which_only_the_warm_up_is_judged_does_not_pass() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let kills = "warm_up = '10s'\nnemesis = { kinds = ['kill-all'], gap = '3s' }";
    let endless = EXCUSE.replace(" }]", ", for = '1h' }]");
    run(folder.path(), UNSYNCED, &format!("{kills}\n{endless}"))
        .exits_with(4)
        .says(&["less than a tenth of the results after the first fault"]);
}

#[test]
fn a_run_of_which_only_the_writes_are_judged_does_not_pass() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let lines = "workload.name = 'register'\nnemesis.kinds = ['kill-all']\n\
        findings.excuses = [{ faults = ['kill-all'], findings = ['stale-reads'], for = '1h' }]";
    run(folder.path(), UNSYNCED, lines)
        .exits_with(4)
        .says(&["left 0 of"]);
}

#[test]
fn an_excuse_that_cannot_work_is_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (lines, expected) in [
        (
            format!("{EXCUSE}\nworkload.name = 'txn'"),
            "choose such a workload",
        ),
        (EXCUSE.replace("'kill-all'", ""), "at least one"),
        (EXCUSE.replace("lost-writes", "losses"), "lost-writes"),
    ] {
        run(folder.path(), UNSYNCED, &lines)
            .exits_with(2)
            .complains(&[expected]);
    }
}

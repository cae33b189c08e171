//! A command owes what the user has written, and passes only with a judged run for each debt.

use std::net::TcpListener;

use crate::program::{file, text_of, typed};

const BRIEF: &str = "target = 'raft'\nlab = 'sim'\nnodes = 3\ntime = '2s'\nrate = 30\n";

#[test]
fn a_cluster_without_faults_is_tested_only_if_the_scenario_asks_for_none() {
    let folder = tempfile::tempdir().unwrap();
    let node = TcpListener::bind("127.0.0.1:0").unwrap();
    let scenario = format!(
        "lab = 'external'\nexternal.nodes.n1 = 'http://{}'
        system.http.read = {{ path = '/{{key}}', value = 'body', ok = 200 }}
        system.http.write = {{ path = '/{{key}}/{{value}}', ok = 200 }}",
        node.local_addr().unwrap()
    );
    file(folder.path(), "scenario.toml", scenario);
    for line in ["run", "hunt", "run --nemesis all"] {
        typed(folder.path(), line)
            .exits_with(2)
            .complains(&["has no fault", "set `nemesis` to none"]);
    }
    typed(folder.path(), "hunt --nemesis none --dry-run").exits_with(0);
}

#[test]
fn a_regression_is_not_left_out_because_its_scenario_has_another_name() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let scenario = format!("{BRIEF}bug = 'local-reads'\nnemesis = 'none'\n");
    file(at, "scenario.toml", format!("{scenario}name = 'store'"));
    typed(at, "run --seed 1").exits_with(1);
    typed(at, "keep runs/latest").exits_with(0);

    // One node has no stale replica, so only the regression can be red.
    file(at, "scenario.toml", format!("{scenario}name = 'store-v2'"));
    typed(at, "run --nodes 1")
        .exits_with(2)
        .complains(&["`name` has changed", "--no-regressions"]);
    typed(at, "run --nodes 1 --seed 1 --no-regressions").exits_with(0);

    file(at, "other.toml", format!("{scenario}name = 'other'"));
    typed(at, "run other.toml --nodes 1 --seed 1")
        .exits_with(0)
        .complains(&["is about another system"]);
}

#[test]
fn a_seed_in_which_no_fault_fits_does_not_end_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let run = "run --lab sim --time 200ms --rate 20";
    typed(at, &format!("{run} --seed 4"))
        .exits_with(2)
        .complains(&["no fault fits"]);

    // The seed comes last, and then first.
    for seeds in ["3..5", "4..6"] {
        typed(at, &format!("{run} --seeds {seeds} --junit junit.xml"))
            .exits_with(0)
            .complains(&["no fault fits into seed 4"]);
        assert_eq!(text_of(at, "junit.xml").matches("<testcase").count(), 2);
    }
}

#[test]
fn a_hunt_draws_its_debts_first_and_does_not_pass_without_them() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let debts = "nemesis.weights = { kill-all = 1, pause-leader = 1 }
        hunt = { failover = '250ms', settings.snapshot-every = ['7', '8', '20..30'] }";
    file(at, "scenario.toml", [BRIEF, debts].concat());
    typed(at, "hunt --seeds 40..41")
        .exits_with(4)
        .says(&["no judged run had", "`snapshot-every = "]);
    typed(at, "merge runs/results.json --out owing").exits_with(4);

    // Neither shard has enough runs for the three values.
    for shard in 1..=2 {
        typed(at, &format!("hunt --seeds 40..44 --shard {shard}/2")).exits_with(0);
    }
    typed(at, "merge runs --out merged").exits_with(0);
}

#[test]
fn a_thin_seed_is_repeated_for_longer_while_a_fault_is_owed() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = "target = 'raft'\nnodes = 3\nwarm_up = '500ms'\ntime = '2s'\nrate = 3
        nemesis = 'pause-one'\nhunt.failover = '250ms'";
    file(folder.path(), "scenario.toml", scenario);
    typed(folder.path(), "hunt --seeds 2..3 --verbose")
        .exits_with(0)
        .says(&["gave way to a longer run"]);
}

#[test]
fn a_hunt_below_its_floor_or_its_minimums_is_undecided() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let hunt = |minimums: &str, options: &str| {
        let keys = format!("hunt = {{ failover = '250ms', at_least = {{ {minimums} }} }}");
        file(at, "scenario.toml", [BRIEF, &keys].concat());
        typed(at, &format!("hunt --jobs 1 {options}"))
    };

    // No seed but the first begins after the time is up.
    hunt("", "--seed 7 --for 1ms")
        .exits_with(3)
        .says(&["1 judged seed, and a pass needs 10", "that takes --for"]);
    typed(at, "merge runs/results.json --out merged").exits_with(3);
    hunt("runs = 1", "--seed 7 --for 1ms").exits_with(0);
    hunt("faults = 1, fault_kinds = 1", "--seeds 7..8").exits_with(0);
    hunt("elections = 500", "--seeds 7..8")
        .exits_with(3)
        .says(&["a pass needs 500: give it more seeds"]);
}

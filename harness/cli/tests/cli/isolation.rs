//! Runs with transactions: the workloads, the planted bugs, and the level that decides.

use crate::program::{Answer, file, text_of, typed};

fn simulated(options: &str) -> Answer {
    let folder = tempfile::tempdir().expect("a temporary folder");
    typed(
        folder.path(),
        &format!("run --lab sim --seed 1 --nodes 3 --rate 100 {options}"),
    )
}

#[cfg(slow_tests)]
#[test]
fn a_mix_with_deletes_passes_a_correct_raft_and_finds_a_bug() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mix =
        "[workload]\nname = 'rw-register'\nmix = { read = 3, read-then-write = 2, delete = 1 }\n";
    file(folder.path(), "s.toml", mix);
    let line = "run s.toml --target raft --lab sim --seed 1 --nodes 3 --rate 100 --time 2s";
    typed(folder.path(), line).exits_with(0);
    let history = text_of(folder.path(), "runs/latest/history.jsonl");
    assert!(history.contains(r#"["delete","#));
    let broken = format!("{line} --nemesis none --bug txn-lost-update");
    typed(folder.path(), &broken).exits_with(1);
}

#[test]
fn each_special_workload_finds_its_bug_without_faults() {
    for (workload, bug) in [
        ("bank", "txn-lost-update"),
        ("long-fork", "txn-read-outside-snapshot"),
        ("predicate", "txn-write-skew"),
    ] {
        let options = format!("--nemesis none --time 2s --workload {workload} --bug {bug}");
        simulated(&options).exits_with(1);
    }
}

#[cfg(slow_tests)]
#[test]
fn a_plan_replays_its_transactions_at_its_level() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = |line| typed(folder.path(), line);
    let history = || text_of(folder.path(), "runs/latest/history.jsonl");
    run("run --lab sim --seed 1 --time 1s --nemesis none --bug txn-write-skew --level si")
        .exits_with(0);
    let first = history();
    run("replay runs/latest").exits_with(0);
    assert!(history() == first, "the replay differs");
    run("run runs/latest/plan.toml --level serializable").exits_with(1);
}

#[cfg(slow_tests)]
#[test]
fn real_servers_commit_transactions_and_show_a_planted_bug() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = |options| {
        typed(
            folder.path(),
            &format!("run --target raft --nemesis none --seed 1 {options}"),
        )
    };
    // A single node holds no elections, however busy the machine is.
    run("--nodes 1 --time 1s --workload txn").exits_with(0);
    run("--nodes 3 --bug txn-lost-update").exits_with(1);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn each_planted_bug_breaks_strict_serializability_and_keeps_a_weaker_level() {
        for (bug, anomaly, kept) in [
            ("txn-read-outside-snapshot", "g-single", "read-committed"),
            ("txn-lost-update", "lost update", "read-committed"),
            ("txn-write-skew", "write skew", "snapshot-isolation"),
            ("txn-stale-read", "g-single-", "serializable"),
        ] {
            let options = format!("--time 5s --bug {bug}");
            let said = simulated(&options).exits_with(1).stdout;
            assert!(said.to_lowercase().contains(anomaly), "{said}");
            simulated(&format!("{options} --level {kept}")).exits_with(0);
        }
    }

    #[test]
    fn a_correct_raft_passes_every_workload_under_faults() {
        for workload in ["txn", "rw-register", "bank", "long-fork", "predicate"] {
            simulated(&format!("--time 5s --workload {workload}")).exits_with(0);
        }
    }
}

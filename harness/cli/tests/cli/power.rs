//! Power losses find a missing sync, and accuse no server that syncs.

use std::fs;
use std::path::Path;

use prerequisites::skip_without;
use testimony_engine::{Plan, Scenario};
use testimony_systems::{scenario, targets};

use crate::example::{PYTHON, change, example_in_lab};
use crate::program::{Answer, file, has_lab, typed};

/// One power loss in a short run, with deadlines for a busy machine.
const BRIEF: &str = "nodes = 1\nseed = 1\nwarm_up = '1s'\ntime = '2s'\nverify_timeout = '30s'\n\
                     nemesis = { kinds = ['power-loss'], duration = '100ms..100ms', gap = '9s..9s' }\n";

/// The example's server with one more statement after each write to its log.
fn server(after_write: &str, settings: &str) -> Option<tempfile::TempDir> {
    let folder = example_in_lab("your-system", "netns")?;
    let write = r#".encode() + b"\n")"#;
    change(
        folder.path(),
        "server.py",
        write,
        &format!("{write}; {after_write}"),
    );
    change(
        folder.path(),
        "scenario.toml",
        "nodes = 3",
        &format!("{BRIEF}{settings}"),
    );
    Some(folder)
}

fn run(folder: &Path) -> Answer {
    typed(folder, "run scenario.toml")
}

#[test]
fn the_planted_bug_loses_a_named_write() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    if has_lab("netns") {
        file(
            folder.path(),
            "scenario.toml",
            format!("{BRIEF}bug = 'write-without-sync'\nworkload.name = 'counter'"),
        );
        run(folder.path()).exits_with(1).says(&[
            "'s add c",
            "and acknowledged at",
            "synced anything between the call and the loss: n1 last synced at",
        ]);
    }
}

#[cfg(slow_tests)]
#[test]
fn a_server_that_syncs_passes() {
    if let Some(folder) = server("os.fsync(self.file.fileno())", "") {
        run(folder.path())
            .exits_with(0)
            .says(&["1 verified", "n1 forgot"]);
    }
}

/// The labs that lose power. The quick tests take only the cheaper one.
const LABS: &[&str] = if cfg!(slow_tests) {
    &["virtual", "netns"]
} else {
    &["virtual"]
};

/// Runs `store.py`, which keeps its values in this `way`, through two power losses.
fn run_store(lab: &str, way: &str) -> Option<Answer> {
    if !has_lab(lab) {
        return None;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "store.py", include_str!("power/store.py"));
    file(
        folder.path(),
        "engines.py",
        include_str!("power/engines.py"),
    );
    let scenario = include_str!("power/store.toml").replace("python3", PYTHON);
    file(folder.path(), "scenario.toml", scenario);
    Some(typed(
        folder.path(),
        &format!("run --lab {lab} --set WAY={way}"),
    ))
}

#[test]
fn a_loss_counts_if_the_node_was_writing_although_it_synced_every_update() {
    for (lab, way) in LABS
        .iter()
        .flat_map(|lab| [(lab, "dsync"), (lab, "mapped")])
    {
        if let Some(run) = run_store(lab, way) {
            run.exits_with(0).says(&["2 verified", "n1 forgot"]);
        }
    }
}

#[test]
fn a_loss_is_idle_if_only_the_start_of_the_node_changes_its_folder() {
    for run in LABS.iter().filter_map(|lab| run_store(lab, "elsewhere")) {
        run.exits_with(4)
            .says(&["2 idle", "Nothing in `{data}` changed"]);
    }
}

#[test]
fn an_unused_descriptor_with_o_dsync_saves_nothing() {
    for run in LABS.iter().filter_map(|lab| run_store(lab, "idle-dsync")) {
        run.exits_with(1).says(&["n1 never synced"]);
    }
}

/// Asserts the exit code of each way to run an engine.
fn assert_exits(ways: &[(&str, i32)]) {
    for (way, code) in ways {
        for run in LABS.iter().filter_map(|lab| run_store(lab, way)) {
            assert_eq!(run.code, *code, "{way}: {}", run.stdout);
        }
    }
}

#[cfg(slow_tests)]
#[test]
fn a_call_that_only_looks_like_a_sync_saves_nothing() {
    for way in ["worker", "path", "device", "empty", "address"] {
        assert_exits(&[(&format!("careless-{way}"), 1)]);
    }
}

#[test]
fn sqlite_loses_writes_only_without_its_syncs() {
    assert_exits(&[("sqlite-wal-full", 0), ("sqlite-wal-off", 1)]);
}

/// SQLite commits by removing its journal, and syncs that only with `EXTRA`: see
/// <https://sqlite.org/pragma.html#pragma_synchronous>.
#[cfg(slow_tests)]
#[test]
fn sqlite_with_a_journal_needs_the_sync_of_its_folder() {
    assert_exits(&[("sqlite-delete-extra", 0)]);
    // Only the last commit is lost, and in real time a later write may hide that.
    if let Some(run) = run_store("virtual", "sqlite-delete-full") {
        run.exits_with(1);
    }
}

#[test]
fn lmdb_loses_writes_only_without_its_syncs() {
    let library = format!("/usr/lib/{}-linux-gnu/liblmdb.so.0", std::env::consts::ARCH);
    if !Path::new(&library).exists() {
        return skip_without("lmdb", "install Debian's liblmdb0");
    }
    assert_exits(&[("lmdb-sync", 0), ("lmdb-nosync", 1)]);
}

/// Commit 722ff9e wrote the plan from the scenario.
#[test]
fn a_scenario_and_a_plan_of_the_first_release_keep_their_faults() {
    let read = |name: &str| {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/power");
        fs::read_to_string(folder.join(name)).expect("the file is there")
    };
    let released = Plan::from_toml(&read("plan.toml")).expect("a plan");
    for name in ["scenario.toml", "plan.toml"] {
        let draft = Scenario::from_toml(&read(name)).expect("a scenario");
        let info = scenario::info_in(draft.system.as_ref().expect("a system"), None, None);
        let plan = Plan::resolve(draft, &info).expect("a plan");
        assert_eq!(plan.injections, released.injections, "{name}");
    }
    let mut usual = targets().into_iter().flat_map(|target| target.faults);
    assert!(!usual.any(|kind| kind.is_of_power()));
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::program::text_of;

    #[test]
    fn a_server_that_starts_only_with_its_unsynced_data_is_unavailable() {
        let mark = "os.fsync(os.open(self.file.name + '.used', os.O_CREAT))";
        let Some(folder) = server(mark, "recovery = '1s'\nfinal_reads = '100ms'") else {
            return;
        };
        let folder = folder.path();
        let read = "whole = file.read()";
        let check = format!("{read}; assert whole or not os.path.exists(path + '.used'), 'no log'");
        change(folder, "server.py", read, &check);
        run(folder).exits_with(1).says(&[
            "n1 does not start from what it had synced",
            "AssertionError: no log",
        ]);
        assert!(text_of(folder, "runs/latest/verdict.json").contains(r#""finding":"unavailable""#));
        let log = |when| {
            text_of(
                folder,
                &format!("runs/latest/nodes/n1/{when}-power-loss/log"),
            )
        };
        assert!(log("after").is_empty() && !log("before").is_empty());
    }
}

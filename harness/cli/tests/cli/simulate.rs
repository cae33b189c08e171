//! Runs in the simulated lab, called as a person calls them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::program::{file, testimony, typed};

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

/// The names and contents of all files below a folder.
fn files(root: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(root).expect("the folder can be read") {
        let path = entry.expect("an entry").path();
        if path.is_file() {
            let name = path.file_name().expect("a name").to_string_lossy();
            all.insert(name.into_owned(), fs::read(&path).expect("it can be read"));
        }
    }
    all
}

#[test]
fn the_same_seed_leaves_the_same_bytes_in_another_process() {
    let first = folder();
    let second = folder();
    let words = [
        "run", "--lab", "sim", "--time", "5s", "--rate", "30", "--seed", "7",
    ];
    for folder in [&first, &second] {
        testimony(folder.path(), &words).exits_with(0);
    }
    let latest = |folder: &tempfile::TempDir| files(&folder.path().join("runs/latest"));
    let left = latest(&first);
    let again = latest(&second);
    let names: Vec<&String> = left.keys().collect();
    for name in [
        "history.jsonl",
        "plan.toml",
        "story.jsonl",
        "verdict.json",
        "report.html",
    ] {
        assert!(left.contains_key(name), "{name} is not among {names:?}");
    }
    for (name, bytes) in &left {
        assert!(again.get(name) == Some(bytes), "{name} differs");
    }
    testimony(first.path(), &["replay", "runs/latest"]).exits_with(0);
    assert!(latest(&first) == left, "a replay leaves other bytes");
    testimony(first.path(), &["run", "runs/latest/plan.toml"]).exits_with(0);
    assert!(latest(&first) == left, "the plan leaves other bytes");
}

#[test]
fn a_target_that_cannot_be_simulated_is_not_called_unknown() {
    for target in ["maelstrom", "etcd"] {
        testimony(
            folder().path(),
            &["run", "--lab", "sim", "--target", target],
        )
        .exits_with(2)
        .complains(&[target, "has no lab called `sim`"]);
    }
}

/// The report of `two-leaders.toml` has the story that targets/consensus/docs/protocols.md quotes.
#[test]
fn two_leaders_are_as_the_documentation_tells_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let text =
        fs::read_to_string(root.join("targets/consensus/docs/protocols.md")).expect("the page");
    let story = text.lines().filter(|line| line.contains(" s  "));
    let story: Vec<String> = story.map(|line| line.replace('"', "&quot;")).collect();
    assert!(story.len() > 10, "{story:?}");
    let folder = folder();
    let example = root.join("examples/two-leaders.toml");
    let words = ["run", &example.display().to_string()];
    testimony(folder.path(), &words).exits_with(0);
    let report = folder.path().join("runs/latest/report.html");
    let report = fs::read_to_string(report).expect("a report");
    for line in story {
        assert!(report.contains(&line), "{line}");
    }
}

#[test]
fn a_campaign_finds_a_planted_bug_and_says_how_to_find_it_again() {
    let folder = folder();
    let line = "run --lab sim --bug local-reads --seeds 0..8 --time 2s --shard 1/1 --json";
    let answer = typed(folder.path(), line).exits_with(1);
    let campaign: Value = serde_json::from_str(&answer.stdout).expect("one JSON object");
    let found = &campaign["findings"][0];
    assert_eq!(found["finding"], "linearizability");
    let kept = folder
        .path()
        .join(found["folder"].as_str().expect("a folder"));
    testimony(folder.path(), &["check", &kept.display().to_string()]).exits_with(1);
    let again = found["command"].as_str().expect("a command");
    let words: Vec<&str> = again.split(' ').skip(1).chain(["--json"]).collect();
    let answer = testimony(folder.path(), &words).exits_with(1);
    let repeated: Value = serde_json::from_str(&answer.stdout).expect("one JSON object");
    assert_eq!(repeated["what"], found["what"]);
}

#[cfg(slow_tests)]
#[test]
fn the_number_of_jobs_and_of_parts_changes_nothing() {
    let folder = folder();
    let campaign = |more: &str| {
        let line = "run --lab sim --seeds 3..9 --time 4s --rate 20 --json --keep-going";
        let answer = typed(folder.path(), &format!("{line} {more}")).exits_with(0);
        let mut campaign: Value = serde_json::from_str(&answer.stdout).expect("one JSON object");
        campaign["seconds"] = Value::Null;
        campaign
    };
    let whole = campaign("--shard 1/1 --jobs 1");
    assert_eq!(whole, campaign("--shard 1/1 --jobs 3"));
    let parts = ["1/2", "2/2"].map(|part| campaign(&format!("--shard {part}")).to_string());
    let parts = parts.map(|part| part.replace("\"seconds\":null", "\"seconds\":1.0"));
    for (name, part) in ["one.json", "two.json"].into_iter().zip(&parts) {
        file(folder.path(), name, part);
    }
    let merged = testimony(folder.path(), &["merge", "one.json", "two.json", "--json"]);
    let merged: Value = serde_json::from_str(&merged.exits_with(0).stdout).expect("JSON");
    for key in ["seeds", "operations", "passed", "findings"] {
        assert_eq!(merged[key], whole[key], "{key}");
    }
}

#[test]
fn a_cluster_that_was_not_tested_is_broken_and_an_unknown_target_is_refused() {
    let folder = folder();
    let idle = "run --lab sim --seeds 0..2 --rate 1 --time 1s";
    typed(folder.path(), idle).exits_with(4);
    let words = ["run", "--lab", "sim", "--target", "no-such-system"];
    testimony(folder.path(), &words)
        .exits_with(2)
        .complains(&["no-such-system", "raft"]);
    let lies = ["run", "--target=raft", "--nemesis", "lie", "--time", "2s"];
    testimony(folder.path(), &lies)
        .exits_with(2)
        .complains(&["process lab"]);
}

/// The only node of a cluster commits before its disk has answered. What a crash then takes back
/// has never been sent or acknowledged.
#[cfg(slow_tests)]
#[test]
fn a_raft_node_alone_breaks_no_property_when_it_crashes() {
    let folder = folder();
    let seeds = ["run", "--lab", "sim", "--nodes", "1", "--seeds", "0..20"];
    let rest = ["--time", "10s", "--rate", "30", "--nemesis", "kill-all"];
    testimony(folder.path(), &[&seeds[..], &rest].concat()).exits_with(0);
}

#[cfg(slow_tests)]
#[test]
fn a_history_that_passes_does_not_make_its_run_pass() {
    let folder = folder();
    let target = ["run", "--lab", "sim", "--target", "two-phase-commit"];
    let rest = ["--nemesis", "lose-leader", "--time", "5s", "--seed", "1"];
    testimony(folder.path(), &[&target[..], &rest].concat()).exits_with(1);
    testimony(folder.path(), &["check", "runs/latest/history.jsonl"]).exits_with(0);
    testimony(folder.path(), &["check", "runs/latest"]).exits_with(1);
    // Nor does a file beside it that is only broken.
    let nothing = "{\"testimony\":1,\"model\":\"register\"}\n";
    file(folder.path(), "nothing.jsonl", nothing);
    let both = ["check", "nothing.jsonl", "runs/latest"];
    testimony(folder.path(), &both).exits_with(1);
}

#[test]
fn a_simulation_does_not_pass_over_the_scenario_of_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    testimony(at, &["init", "--target", "own"]).exits_with(0);
    let refused = typed(at, "run --lab sim --seeds 1").exits_with(2);
    refused.complains(&["using scenario.toml", "has no lab called `sim`"]);
    let other = "run --lab sim --target=single --seeds=1 --time=2s --nemesis=none";
    typed(at, other).exits_with(0);
}

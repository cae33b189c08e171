//! Many runs: several at a time, in shards, and merged. `ci/engines/check` tries the real engines.

mod engines;

use std::fs;
use std::path::Path;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::harness::{Harness, processes_in};
use crate::program::{Answer, command, file, has_lab, text_of, typed, wait_for};

/// Short simulated runs, of which every one shows the bug.
const RED: &str = "--lab sim --bug torn-cas --nodes 3 --time 1s";

fn json(answer: &Answer) -> Value {
    serde_json::from_str(&answer.stdout).expect("one JSON object")
}

/// The addresses that a campaign's page links to.
fn links(page: &str) -> Vec<&str> {
    let rests = page.split("href=\"").skip(1);
    Vec::from_iter(rests.filter_map(|rest| rest.split('"').next()))
}

/// How many runs below a folder have begun to record.
fn recordings(folder: &Path) -> usize {
    let runs = fs::read_dir(folder.join("runs"))
        .into_iter()
        .flatten()
        .flatten();
    let has_begun =
        |run: &Path| fs::metadata(run.join("history.jsonl")).is_ok_and(|file| file.len() > 2_000);
    runs.filter(|run| !run.path().is_symlink() && has_begun(&run.path()))
        .count()
}

#[cfg(slow_tests)]
#[test]
fn shards_that_were_moved_merge_into_one_row_that_links_to_its_runs() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    for shard in 1..=2 {
        let line = format!("run {RED} --seeds 4 --keep-going --shard {shard}/2 --jobs {shard}");
        typed(here, &format!("{line} --out out-{shard}")).exits_with(1);
        fs::rename(
            here.join(format!("out-{shard}")),
            here.join(format!("moved-{shard}")),
        )
        .unwrap();
    }
    let merged = typed(here, "merge moved-2 moved-1 moved-2 --out page --json").exits_with(1);
    let merged = json(&merged);
    assert!(
        merged["seeds"] == 4 && merged["causes"][0]["count"] == 4,
        "{merged}"
    );
    let page = text_of(here, "page/index.html");
    assert_eq!(links(&page).len(), 4);
    assert!(
        links(&page)
            .iter()
            .all(|link| here.join("page").join(link).is_file())
    );
    let again = merged["causes"][0]["smallest"]["command"].as_str().unwrap();
    typed(here, again.trim_start_matches("testimony")).exits_with(1);
}

#[test]
fn one_failing_run_gives_a_rate_unless_the_hunt_stopped_at_it() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    let cases = [
        ("--seeds 1 --keep-going", "1 of 2 runs showed it"),
        (
            "--seeds 40 --jobs 1",
            "1 run showed it, which gives no rate",
        ),
    ];
    let hunt = "hunt --lab sim --bug torn-cas --nodes 3 --no-shrink";
    for (options, words) in cases {
        typed(here, &format!("{hunt} {options}")).exits_with(1);
        let page = text_of(here, "runs/index.html");
        assert!(page.contains(words), "{options}");
    }
}

#[test]
fn a_hunt_with_a_missing_or_killed_shard_is_no_pass() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    file(
        here,
        "scenario.toml",
        "target = 'raft'\ntime = '4s'\nrate = 20\n",
    );
    for index in ["1", "2"] {
        let mut shard = command(here);
        shard.args(["hunt", "--seeds", "4", "--shard", "auto", "--json"]);
        shard.envs([("CI_NODE_INDEX", index), ("CI_NODE_TOTAL", "2")]);
        let answer = Answer::of(shard.output().unwrap()).exits_with(0);
        file(here, &format!("{index}.json"), answer.stdout);
    }
    typed(here, "merge 2.json 1.json")
        .exits_with(0)
        .says(&["4 seeds, 4 passed"]);
    file(here, "2.json", "");
    let missing = ["2.json is empty", "part 2/2 of the seeds 0..4 is missing"];
    typed(here, "merge 2.json 1.json")
        .exits_with(2)
        .says(&missing);
    typed(here, "merge runs").exits_with(0);
}

#[test]
fn an_interrupted_simulated_hunt_says_what_it_has_covered() {
    let folder = tempfile::tempdir().unwrap();
    let mut hunt = command(folder.path());
    hunt.args("hunt --target raft --time 2s --shard 1/1 --jobs 1".split(' '));
    let hunt = hunt
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for("the shard's file", || {
        folder.path().join("runs/shard-1-of-1.json").exists()
    });
    kill_process(Pid::from_child(&hunt), Signal::INT).unwrap();
    let answer = Answer::of(hunt.wait_with_output().unwrap());
    assert_ne!(answer.code, 0);
    answer.says(&["hunt of raft", "the hunt was interrupted"]);
}

#[cfg(slow_tests)]
#[test]
fn jobs_run_side_by_side_in_namespaces_of_their_own_and_all_hear_an_interrupt() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path();
    let lab = if has_lab("netns") { "netns" } else { "process" };
    let words = format!(
        "--target raft --lab {lab} --nodes 3 --rate 20 --nemesis none --seeds 5 --jobs 2 --json"
    );
    let harness = Harness::start(here, &Vec::from_iter(words.split(' ')));
    wait_for("two runs at once", || recordings(here) == 2);
    let answer = harness
        .interrupt()
        .exits_with(4)
        .complains(&["3 seeds left out"]);
    let runs = json(&answer);
    for seed in 0..2 {
        assert!(
            runs[seed]["seed"] == seed && runs[seed]["verdict"] == "linearizable",
            "{runs}"
        );
    }
    assert!(processes_in(here).is_empty());
}

#[test]
fn no_job_outlives_a_harness_that_is_killed() {
    let folder = tempfile::tempdir().unwrap();
    let words = "--target raft --nodes 1 --rate 20 --nemesis none --seeds 2 --jobs 2";
    let mut harness = Harness::start(folder.path(), &Vec::from_iter(words.split(' ')));
    wait_for("two runs at once", || recordings(folder.path()) == 2);
    harness.kill();
    wait_for("the end of all nodes", || {
        processes_in(folder.path()).is_empty()
    });
}

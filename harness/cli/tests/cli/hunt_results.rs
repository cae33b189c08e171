//! The page and the file of a hunt: merged from shards, compared with earlier hunts, and read for
//! what the failing runs share.

use std::path::Path;
use std::process::Stdio;

use serde_json::{Value, json};

use crate::example::workplace;
use crate::program::{command, file, text_of, typed, wait_for};

/// Some of its runs crash.
const CRASHING: &str =
    "target = 'single'\nbug = 'crash-taken-for-damage'\ntime = '2s'\nrate = 30\nnodes = 3\n";

fn results(at: &Path, out: &str) -> Value {
    serde_json::from_str(&text_of(&at.join(out), "results.json")).expect("it is JSON")
}

/// The rows of a summary, but for those that name a folder.
fn rows(summary: &str) -> Vec<&str> {
    let lines = summary
        .lines()
        .rev()
        .skip_while(|line| !line.starts_with("  "));
    let rows = lines.take_while(|line| line.starts_with("  "));
    rows.filter(|row| !row.contains("recorded in")).collect()
}

#[cfg(slow_tests)]
#[test]
fn merged_shards_say_all_that_one_hunt_says() {
    // With that bug the first run fails too, in each shard.
    for (system, code) in [("--target raft", 0), ("--bug local-reads", 1)] {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path();
        let hunt = format!("hunt {system} --nodes 3 --time 2s --rate 40 --seeds 4 --keep-going");
        let whole = typed(at, &format!("{hunt} --no-shrink --out whole")).exits_with(code);
        for shard in 1..=2 {
            typed(at, &format!("{hunt} --no-shrink --shard {shard}/2"));
        }
        let merged = typed(at, "merge runs").exits_with(code);
        let merged = merged.says(&["never had", "never varied", "availability"]);
        assert_eq!(rows(&merged.stdout), rows(&whole.stdout));
        let merged = results(at, "runs");
        let of_this_call = "page file parts seconds started causes findings shards next";
        for (field, value) in results(at, "whole").as_object().unwrap() {
            if !of_this_call.split(' ').any(|name| name == field) {
                assert_eq!(&merged[field], value, "{field}");
            }
        }
    }
}

#[test]
fn the_shard_of_an_older_release_merges_and_claims_no_coverage() {
    let folder = tempfile::tempdir().unwrap();
    let part = json!({"first": 0, "end": 4, "of": 1, "part": 1});
    let shard = json!({
        "command": "hunt", "target": "raft", "lab": "sim", "parts": [part], "seeds": 4,
        "operations": 90, "virtual_seconds": 8.0, "seconds": 1.0, "passed": 3, "undecided": 0,
        "broken": 0, "findings": [], "troubles": {},
        "shards": [{
            "part": part, "planned": 4, "finished": true, "runs": 4, "passed": 3, "operations": 90,
            "faults": 7, "virtual_micros": 8_000_000, "causes": [], "known": {"^crash": 1},
        }],
    });
    file(folder.path(), "old.json", shard.to_string());
    let merged = typed(folder.path(), "merge old.json").exits_with(0);
    let merged = merged.says(&["and 7 faults", "1 with a known cause", "not recorded"]);
    assert!(!merged.stdout.contains("none was injected"));
    let damaged = shard.to_string().replace("\"^crash\":1", "");
    file(folder.path(), "old.json", damaged);
    typed(folder.path(), "merge old.json")
        .exits_with(2)
        .complains(&["what became of all runs"]);
}

#[cfg(slow_tests)]
#[test]
fn only_a_hunt_that_tests_alike_counts_against_a_finding() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let hunt = "hunt --target single --time 2s --rate 30 --nodes 3 --workload register --no-shrink";
    typed(
        at,
        &format!("{hunt} --seeds 20 --bug crash-taken-for-damage --out red"),
    )
    .exits_with(1);
    for weaker in [
        "",
        "--promise eventual",
        "--no-audit",
        "--nemesis pause",
        "--clients 10",
    ] {
        typed(at, &format!("{hunt} --seeds 1 --earlier red {weaker}"));
        let trend = &results(at, "runs")["earlier_findings"][0]["trend"];
        assert_eq!(trend["mark"], "unseen");
        assert_eq!(
            trend["differences"] == json!([]),
            weaker.is_empty(),
            "{weaker}: {trend}"
        );
    }
}

#[cfg(slow_tests)]
#[test]
fn a_pasted_entry_covers_its_runs_and_one_that_lacks_its_evidence_covers_none() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let hunt = |known: &str| {
        file(at, "scenario.toml", format!("{CRASHING}{known}"));
        typed(
            at,
            "hunt --seeds 12 --keep-going --no-shrink --earlier runs --junit junit.xml",
        )
    };
    hunt("").exits_with(1).says(&["marks 1 new,"]);
    let suggestion = results(at, "runs")["causes"][0]["suggestion"].clone();
    let entry = suggestion["toml"].as_str().unwrap();
    let linked = format!("{entry}settings.nodes = ['2..4']\nissue = 'https://example.org/1'");
    hunt(&linked)
        .exits_with(0)
        .says(&["marks 0 new, 1 ongoing,"]);
    let junit = text_of(at, "junit.xml");
    for part in [r#"failures="0" errors="0" skipped="1""#, ">ongoing: "] {
        assert!(junit.contains(part), "{junit}");
    }
    assert_eq!(
        results(at, "runs")["known_causes"][0]["count"],
        suggestion["covers"]
    );
    assert!(text_of(at, "runs/index.html").contains("href=\"https://example.org/1\""));
    hunt(&format!(
        "{entry}settings.nodes = ['5']\n{entry}log = 'never logged'"
    ))
    .exits_with(1);
    let misspelt = hunt(&format!("{entry}settings.node = ['3']")).exits_with(2);
    misspelt.complains(&["the setting `node`", "nodes"]);
}

#[cfg(slow_tests)]
#[test]
fn earlier_results_that_cannot_be_used_change_no_exit_code_and_are_not_overwritten() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let brief = "--nodes 3 --time 2s --rate 30 --seeds 2 --no-shrink";
    typed(at, &format!("hunt --target broadcast {brief}")).exits_with(1);
    file(at, "results.json", "{\"mine\": 1}");
    let earlier = "--earlier runs --earlier results.json --earlier absent.json";
    typed(at, &format!("hunt --target single {brief} {earlier}"))
        .exits_with(0)
        .says(&["0 new, compared with 0 earlier hunts"])
        .complains(&["are about broadcast", "no earlier hunt yet in absent.json"]);
    assert_eq!(text_of(at, "results.json"), "{\"mine\": 1}");
}

#[test]
fn a_killed_hunt_leaves_no_pass_and_still_remembers_the_earlier_ones() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let hunt = "hunt --target single --time 2s --rate 30 --jobs 1 --earlier runs";
    typed(at, &format!("{hunt} --seeds 2")).exits_with(0);
    let mut endless = command(at)
        .args(hunt.split(' '))
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    wait_for("its page", || {
        text_of(at, "runs/index.html").contains("No pass")
    });
    endless.kill().unwrap();
    endless.wait().unwrap();
    let left = results(at, "runs");
    assert_eq!(left["outcome"], "broken");
    assert_eq!(left["earlier_hunts"][0]["passed"], 2);
}

#[cfg(slow_tests)]
#[test]
fn a_hunt_goes_on_to_longer_runs_and_those_do_not_refute_a_finding_of_short_ones() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    let scenario = include_str!("hunt_results/scenario.toml")
        .replace("time = \"500ms\"\n", "")
        .replace("rate = 60", "rate = 10");
    file(at, "scenario.toml", scenario);
    file(at, "server.py", include_str!("hunt_results/server.py"));
    file(at, "bugs", "stale");
    let red = "hunt --seeds 19..20 --set CACHE=on --keep-going --no-shrink --out red";
    typed(at, red)
        .exits_with(1)
        .says(&["never ran a run of medium duration, a run of long duration"]);

    let goes_on = "hunt --seed 4000 --for 1h --jobs 1 --set CACHE=on --no-shrink --earlier red";
    typed(at, goes_on).exits_with(1).says(&["from seed 4020"]);

    typed(at, "hunt --seeds 4020..4021 --set CACHE=off --earlier red")
        .exits_with(0)
        .says(&["0 runs passed since", "it had no short runs"]);
    for exact in ["--seeds 4000..4001", "--seeds 4000..4002 --shard 1/2"] {
        let next = typed(at, &format!("hunt {exact} --set CACHE=off --earlier red"));
        next.says(&["from seed 4000", "1 run passed since"]);
    }
}

#[cfg(slow_tests)]
pub(crate) mod slow {
    use std::process::Command;

    use prerequisites::skip_without;

    use super::*;
    use crate::program::Answer;

    /// A folder with a small server that has these bugs.
    pub(crate) fn store_with(bugs: &str) -> Option<tempfile::TempDir> {
        let folder = workplace()?;
        let at = folder.path();
        file(at, "server.py", include_str!("hunt_results/server.py"));
        file(
            at,
            "scenario.toml",
            include_str!("hunt_results/scenario.toml"),
        );
        file(at, "bugs", bugs);
        Some(folder)
    }

    fn marks(results: &Value) -> String {
        let lists = ["causes", "known_causes", "earlier_findings"].map(|name| &results[name]);
        let findings = lists.iter().flat_map(|list| list.as_array()).flatten();
        let mut marks = Vec::from_iter(findings.map(|finding| {
            let trend = &finding["trend"];
            format!(
                "{} {} since {}",
                finding["kind"], trend["mark"], trend["first_commit"]
            )
        }));
        marks.sort();
        marks.join(", ").replace('"', "")
    }

    #[test]
    fn a_crash_stays_a_second_bug_comes_and_the_first_is_fixed() {
        let Some(folder) = store_with("") else { return };
        let at = folder.path();
        let hunt = |night: u64, options: &str| {
            let line =
                format!("hunt --seeds {night}00..{night}18 --keep-going --no-shrink {options}");
            let mut hunt = command(at);
            hunt.args(line.split(' '))
                .env("GITHUB_SHA", format!("c{night}"));
            Answer::of(hunt.output().unwrap())
        };
        for (night, bugs, expected) in [
            (1, "crash", "crash new since c1"),
            (
                2,
                "crash stale",
                "crash ongoing since c1, linearizability new since c2",
            ),
            (
                3,
                "stale",
                "crash gone since c1, linearizability ongoing since c2",
            ),
        ] {
            file(at, "bugs", bugs);
            hunt(night, "--earlier runs/results.json").exits_with(1);
            assert_eq!(marks(&results(at, "runs")), expected);
            for shard in 1..=2 {
                hunt(night, &format!("--shard {shard}/2 --out shards"));
            }
            typed(at, "merge shards --out merged --earlier merged").exits_with(1);
            assert_eq!(marks(&results(at, "merged")), expected);
        }

        let stale = results(at, "merged")["causes"][0].clone();
        let shared = stale["shared"].to_string();
        assert!(shared.contains("CACHE") && shared.contains("keeping the cached value of"));
        let entry = "[[hunt.known]]\nsignature = 'linearizability'\nlog = 'cached value of .*k1'";
        file(at, "scenario.toml", text_of(at, "scenario.toml") + entry);
        hunt(3, "--earlier runs").exits_with(0);
        assert_eq!(
            results(at, "runs")["known_causes"][0]["count"],
            stale["count"]
        );
    }

    #[test]
    fn the_runs_of_a_planted_bug_share_what_that_bug_needs() {
        for (bug, word) in [
            ("snapshot-misses-last", "snapshot"),
            ("unsafe-membership", "member"),
            ("term-not-persisted", "kill"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let brief = "--nodes 3 --time 6s --rate 30 --seeds 200 --keep-going --no-shrink";
            // The audit sees an unsaved term before any kill.
            let hunt = format!("hunt --bug {bug} --no-audit {brief}");
            typed(folder.path(), &hunt).exits_with(1);
            let shared = results(folder.path(), "runs")["causes"][0]["shared"].to_string();
            assert!(shared.contains(word), "{bug}: {shared}");
        }
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "only a browser can use the page")]
    fn a_browser_filters_the_findings_and_follows_a_link_to_a_run() {
        if Command::new("chromium").arg("--version").output().is_err() {
            return skip_without("chromium", "the page of a hunt is tested in a browser");
        }
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path();
        let hunt = "hunt --bug half-quorum --time 4s --seeds 20 --keep-going --no-shrink";
        typed(at, hunt).exits_with(1);
        let mut browser = Command::new("chromium");
        browser.args([
            "--headless",
            "--no-sandbox",
            "--allow-file-access-from-files",
        ]);
        browser.args([
            "--host-resolver-rules=MAP * ~NOTFOUND",
            "--user-data-dir=profile",
        ]);
        browser.args(["--virtual-time-budget=5000", "--dump-dom"]);
        browser.arg(file(
            at,
            "browser.html",
            include_str!("hunt_results/browser.html"),
        ));
        let seen = Answer::of(browser.current_dir(at).output().unwrap());
        seen.says(&["fits true; several true; shows isolation; opens banner violation;"]);
    }
}

//! What any release has stored opens whole in this one.
//!
//! `ci/release/store` had each release write its archive in `stored/`. The name of a run or a
//! history there ends in the outcome that the release gave it. No test starts a stored program. If
//! one fails, mend the program, and leave the archives as they are: users have such files too.

use std::fs::{self, File};
use std::path::Path;
use std::thread;

use serde_json::{Value, json};

use crate::program::{file, text_of, typed};

const CRATE: &str = env!("CARGO_MANIFEST_DIR");

/// The fields of a verdict that say what was recorded and found. The others may change, such as
/// wordings, times, and which of several illegal keys is shown.
const VERDICT: &[&str] = &[
    "verdict",
    "model",
    "operations",
    "partitions",
    "target",
    "bug",
    "lab",
    "seed",
    "name",
    "variables",
    "summary",
    "stopped_early",
    "anomalies",
];

/// The same for the results of many runs.
const RESULTS: &[&str] = &[
    "outcome",
    "target",
    "bug",
    "lab",
    "seeds",
    "runs",
    "passed",
    "violations",
    "undecided",
    "broken",
    "operations",
    "faults",
    "workloads",
    "strikes",
];

/// Calls `test` with the unpacked archive of each release from `first` on. The changelog names the
/// releases, so a release without an archive fails.
fn in_each_release_since(first: &str, test: fn(&Path)) {
    let changelog = text_of(Path::new(CRATE), "../../CHANGELOG.md");
    let mut releases = Vec::new();
    for heading in changelog.lines().rev() {
        if let Some(rest) = heading.strip_prefix("## ")
            && let Some((release, _)) = rest.split_once(" (commit ")
        {
            releases.push(release);
        }
    }
    let first = releases.iter().position(|release| *release == first);
    let first = first.expect("the changelog names the release");

    thread::scope(|scope| {
        for release in &releases[first..] {
            // A panic names its thread, and so the release.
            let thread = thread::Builder::new().name(format!("release {release}"));
            let spawned = thread.spawn_scoped(scope, move || {
                let archive = File::open(format!("{CRATE}/tests/cli/stored/{release}.tar.zst"))
                    .expect("`ci/release/store` has written the release's archive");
                let folder = tempfile::tempdir().expect("a temporary folder");
                let mut archive = tar::Archive::new(zstd::Decoder::new(archive).expect("zstd"));
                archive.unpack(folder.path()).expect("the archive unpacks");
                test(folder.path());
            });
            spawned.expect("a thread");
        }
    });
}

/// The paths from `folder` that begin with `start`, such as `runs/sim-`. There has to be one.
fn paths(folder: &Path, start: &str) -> Vec<String> {
    let (parent, _) = start.rsplit_once('/').expect("a folder");
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder.join(parent)).expect("the archive has the folder") {
        let name = entry.expect("an entry").file_name();
        let path = format!("{parent}/{}", name.display());
        if path.starts_with(start) {
            paths.push(path);
        }
    }
    assert!(!paths.is_empty(), "the archive has no {start}*");
    paths.sort();
    paths
}

/// The exit code of the outcome with which the name in `path` ends.
fn code_of(path: &str) -> i32 {
    let (_, end) = path.rsplit_once('-').expect("an outcome");
    match end.split('.').next() {
        Some("pass") => 0,
        Some("violation") => 1,
        Some("broken") => 4,
        _ => panic!("{path} names no outcome"),
    }
}

/// Calls the program with `--json`, and returns what it prints if it exits with `code`.
#[track_caller]
fn answer(folder: &Path, line: &str, code: i32) -> Value {
    let answer = typed(folder, &format!("{line} --json"));
    assert_eq!(
        answer.code, code,
        "{line}\n{}{}",
        answer.stdout, answer.stderr
    );
    serde_json::from_str(&answer.stdout).expect("the answer is JSON")
}

fn read_json(folder: &Path, path: &str) -> Value {
    serde_json::from_str(&text_of(folder, path)).expect("the file is JSON")
}

fn json_lines(text: &str) -> Value {
    let mut records = Vec::new();
    for line in text.lines() {
        records.push(serde_json::from_str(line).expect("the line is JSON"));
    }
    Value::Array(records)
}

fn toml_as_json(text: &str) -> Value {
    toml::from_str(text).expect("the text is TOML")
}

/// Fails unless `now` has all that `stored` has. An object may have gained fields.
#[track_caller]
fn assert_kept(stored: &Value, now: &Value, place: &str) {
    match (stored, now) {
        (Value::Object(fields), Value::Object(_)) => {
            for (name, value) in fields {
                assert_kept(value, &now[name], &format!("{place}.{name}"));
            }
        }
        (Value::Array(stored), Value::Array(now)) => {
            assert_eq!(stored.len(), now.len(), "the length of {place}");
            for (index, value) in stored.iter().enumerate() {
                assert_kept(value, &now[index], &format!("{place}[{index}]"));
            }
        }
        _ => assert_eq!(stored, now, "{place}"),
    }
}

/// Like `assert_kept`, for those of the `fields` that the release had.
#[track_caller]
fn assert_fields_kept(stored: &Value, now: &Value, fields: &[&str], place: &str) {
    assert!(stored["operations"].as_u64() > Some(0), "{place} is empty");
    for name in fields {
        if let Some(value) = stored.get(name) {
            assert_kept(value, &now[name], &format!("{place}: {name}"));
        }
    }
}

/// The `fields` of each object in a `list`, which may be absent.
fn columns(list: &Value, fields: &[&str]) -> Vec<Value> {
    let mut rows = Vec::new();
    for object in list.as_array().into_iter().flatten() {
        rows.push(fields.iter().map(|name| object[name].clone()).collect());
    }
    rows
}

/// The plan as the program has understood it, which it writes anew for a run's page.
fn plan_on(page: &str) -> Value {
    let (_, rest) = page
        .split_once("<summary>plan.toml</summary><pre><code>")
        .expect("the page has the plan");
    let (escaped, _) = rest.split_once("</code>").expect("the plan ends");
    let text = escaped
        .replace("&quot;", "\"")
        .replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&amp;", "&");
    toml_as_json(&text)
}

/// Has `report` judge `input`, which is the folder `run` or its pack, and compares the new verdict
/// and page with what the release stored in that folder.
fn assert_run_opens_whole(folder: &Path, run: &str, input: &str) {
    let verdict = read_json(folder, &format!("{run}/verdict.json"));
    let plan = toml_as_json(&text_of(folder, &format!("{run}/plan.toml")));
    let injections = json_lines(&text_of(folder, &format!("{run}/injections.jsonl")));
    // What `report` fails to write must not be taken from the release.
    for name in ["verdict.json", "report.html"] {
        fs::remove_file(folder.join(input).join(name)).expect("the release wrote the file");
    }

    let report = typed(folder, &format!("report {input}"));
    assert_eq!(
        report.code,
        code_of(run),
        "{input}\n{}{}",
        report.stdout,
        report.stderr
    );

    let now = read_json(folder, &format!("{input}/verdict.json"));
    assert_fields_kept(&verdict, &now, VERDICT, input);
    // Releases before 0.1.2 had no list of findings.
    if let Some(findings) = verdict.get("findings") {
        let fields = ["kind", "severity", "time", "nodes", "cause"];
        assert_eq!(
            columns(findings, &fields),
            columns(&now["findings"], &fields),
            "{input}"
        );
        assert_eq!(verdict["finding"], now["finding"], "{input}");
    }

    let page = text_of(folder, &format!("{input}/report.html"));
    assert_kept(&plan, &plan_on(&page), &format!("{input}: plan"));
    for injection in injections.as_array().expect("a list") {
        let number = &injection["injection"];
        // A fault of the user's own goes by its name.
        let kind = injection["action"].get("name");
        let kind = kind.unwrap_or(&injection["kind"]).as_str().expect("a name");
        let row = format!(r#"<td class="number">{number}</td><th scope="row">{kind}</th>"#);
        assert!(page.contains(&row), "the page of {input} lacks {injection}");
    }
}

#[test]
fn a_run_keeps_its_outcome_and_all_its_findings_injections_and_keys() {
    in_each_release_since("0.1.0", |folder| {
        for run in paths(folder, "runs/") {
            assert_run_opens_whole(folder, &run, &run);
        }
    });
}

#[test]
fn the_history_of_a_run_keeps_every_field_of_every_event() {
    in_each_release_since("0.1.0", |folder| {
        for run in paths(folder, "runs/") {
            let stored = json_lines(&text_of(folder, &format!("{run}/history.jsonl")));
            let now = typed(folder, &format!("convert {run} - --to jsonl")).exits_with(0);
            assert_kept(
                &stored,
                &json_lines(&now.stdout),
                &format!("{run}: history"),
            );
        }
    });
}

#[test]
fn a_simulated_run_replays_with_its_plan_its_faults_and_its_outcome() {
    in_each_release_since("0.1.0", |folder| {
        for run in paths(folder, "runs/sim-") {
            answer(folder, &format!("replay {run} --out again"), code_of(&run));

            let plan = toml_as_json(&text_of(folder, &format!("{run}/plan.toml")));
            let now = toml_as_json(&text_of(folder, "again/latest/plan.toml"));
            assert_kept(&plan, &now, &format!("{run}: plan"));
            for name in ["injections.jsonl", "history.jsonl"] {
                let stored = json_lines(&text_of(folder, &format!("{run}/{name}")));
                let now = json_lines(&text_of(folder, &format!("again/latest/{name}")));
                assert_kept(&stored, &now, &format!("{run}: {name}"));
            }
        }
    });
}

#[test]
fn a_plan_runs_without_its_folder() {
    in_each_release_since("0.1.0", |folder| {
        let plan = text_of(folder, "runs/sim-violation/plan.toml");
        file(folder, "plan.toml", plan);
        let now = answer(folder, "run plan.toml --no-regressions", 1);
        let verdict = read_json(folder, "runs/sim-violation/verdict.json");
        assert_fields_kept(&verdict, &now, VERDICT, "plan.toml");
    });
}

#[test]
fn a_converted_or_shrunk_history_keeps_its_verdict() {
    in_each_release_since("0.1.0", |folder| {
        for history in paths(folder, "histories/") {
            let name = history.trim_start_matches("histories/");
            let stored = read_json(folder, &format!("checked/{name}.json"));
            let now = answer(folder, &format!("check {history}"), code_of(&history));
            assert_fields_kept(&stored, &now, VERDICT, &history);
        }
    });
}

#[test]
fn a_counterexample_is_still_a_violation() {
    in_each_release_since("0.1.0", |folder| {
        for run in ["sim-violation", "process-violation", "netns-violation"] {
            typed(folder, &format!("check runs/{run}/counterexample.jsonl")).exits_with(1);
        }
    });
}

#[test]
fn a_reading_reads_its_file_as_it_did() {
    in_each_release_since("0.1.2", |folder| {
        let stored = read_json(folder, "checked/calls.csv.json");
        let now = answer(folder, "check calls.csv --reading reading.toml", 1);
        assert_fields_kept(&stored, &now, VERDICT, "calls.csv");
        for count in ["completed", "failed", "unknown"] {
            assert_eq!(
                stored["understood"][count], now["understood"][count],
                "{count}"
            );
        }
    });
}

#[test]
fn a_pack_unpacks_to_its_run_and_its_project() {
    in_each_release_since("0.1.2", |folder| {
        let run = "runs/virtual-violation";
        let now = answer(folder, "check packs/virtual-violation.tar.gz", 1);
        let history = now["file"].as_str().unwrap();
        let unpacked = history.trim_end_matches("/history.jsonl");

        assert_ne!(unpacked, run);
        for name in ["history.jsonl", "project/server.py", "nodes/n1/commands"] {
            let stored = text_of(&folder.join(run), name);
            assert_eq!(stored, text_of(&folder.join(unpacked), name), "{name}");
        }
        assert_run_opens_whole(folder, run, unpacked);
    });
}

/// The command that made the run that the regression came from.
const USUAL_RUN: &str = "run sim.toml --nodes 3 --clients 3 --rate 15 --time 2s --seed 1";

#[test]
fn a_regression_is_red_with_its_whole_plan() {
    in_each_release_since("0.1.2", |folder| {
        let regression = paths(folder, "testimony-regressions/").remove(0);
        let text = text_of(folder, &regression);
        let runs = text.lines().find_map(|line| line.strip_prefix("# runs: "));
        let trying = format!("trying {regression}: {} run", runs.unwrap());

        let red = typed(folder, USUAL_RUN)
            .exits_with(1)
            .complains(&[&trying, "is red again"]);

        assert!(!red.stderr.contains("differs"), "{}", red.stderr);
        let plan = toml_as_json(&text);
        let mut now = toml_as_json(&text_of(folder, "runs/latest/plan.toml"));
        // Each run of a regression has a seed of its own.
        now["seed"] = plan["seed"].clone();
        assert_kept(&plan, &now, &regression);
    });
}

#[test]
fn a_regression_follows_a_fix_in_its_scenario() {
    // Earlier plans do not say which of their keys came from the scenario.
    in_each_release_since("0.1.5", |folder| {
        let fixed = text_of(folder, "sim.toml").replace("bug = \"local-reads\"", "");
        file(folder, "sim.toml", fixed);
        typed(folder, USUAL_RUN)
            .exits_with(0)
            .complains(&["sim.toml differs in bug, so", "has passed"]);
    });
}

#[test]
fn a_measured_rate_still_counts() {
    in_each_release_since("0.1.2", |folder| {
        let mut runs = paths(folder, "runs/sim-");
        runs.retain(|run| folder.join(run).join("rate.json").exists());
        let stored = read_json(folder, &format!("{}/rate.json", runs[0]));
        let now = answer(folder, &format!("keep {}", runs[0]), 0);
        assert_eq!(
            now["rate"],
            json!({ "hits": stored["hits"], "runs": stored["runs"] })
        );
    });
}

/// Fails unless the results `now` have the counts and the findings of the `stored` ones.
#[track_caller]
fn assert_results_kept(stored: &Value, now: &Value, place: &str) {
    assert_fields_kept(stored, now, RESULTS, place);
    let fields = ["seed", "finding", "what"];
    assert_eq!(
        columns(&stored["findings"], &fields),
        columns(&now["findings"], &fields),
        "{place}"
    );
    // Releases before 0.1.2 did not group their findings.
    if let Some(causes) = stored.get("causes") {
        let fields = ["outcome", "kind", "cause", "count"];
        assert_eq!(
            columns(causes, &fields),
            columns(&now["causes"], &fields),
            "{place}"
        );
    }
}

#[test]
fn shards_merge_to_the_same_counts_and_findings() {
    in_each_release_since("0.1.0", |folder| {
        for shards in paths(folder, "shards/") {
            let stored = read_json(folder, &format!("{shards}/merged.json"));
            let merge = format!("merge {shards}/1.json {shards}/2.json");
            let now = answer(folder, &merge, code_of(&shards));
            assert_results_kept(&stored, &now, &shards);
        }
    });
}

#[test]
fn the_results_of_a_hunt_keep_their_counts_and_findings() {
    in_each_release_since("0.1.4", |folder| {
        for hunt in paths(folder, "hunts/") {
            let now = answer(folder, &format!("merge {hunt}"), code_of(&hunt));
            assert_results_kept(&read_json(folder, &hunt), &now, &hunt);
        }
    });
}

#[test]
fn a_hunt_remembers_every_finding_of_the_hunts_before_it() {
    in_each_release_since("0.1.4", |folder| {
        let earlier = "hunts/second-violation.json";
        let hunt = format!(
            "hunt hunt.toml --bug local-reads --seeds 0..1 --no-shrink --no-regressions \
             --earlier {earlier}"
        );
        let now = answer(folder, &hunt, 1);

        let mut remembered = columns(&now["causes"], &["cause", "trend"]);
        remembered.extend(columns(&now["earlier_findings"], &["cause", "trend"]));
        let stored = columns(&read_json(folder, earlier)["causes"], &["cause", "trend"]);
        assert!(!stored.is_empty());
        for finding in stored {
            let same = remembered.iter().find(|other| other[0] == finding[0]);
            let trend = &same.unwrap_or_else(|| panic!("{finding} is forgotten"))[1];
            assert_eq!(trend["first_seen"], finding[1]["first_seen"], "{finding}");
            let hits = trend["rate"]["hits"].as_u64();
            assert!(
                hits >= finding[1]["rate"]["hits"].as_u64(),
                "{finding}: {trend}"
            );
        }
    });
}

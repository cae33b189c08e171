//! What the commands print by default, and that their text and their JSON agree.

use std::path::Path;

use serde_json::Value;

use crate::program::{Answer, command, file, text_of, typed};

const STALE: &str = "run --lab sim --bug stale-leader-read --nodes 3 --seed 1 --time 4s --rate 50";
const CALM: &str = "target = 'raft'\nlab = 'sim'\nnodes = 3\nrate = 30\nseed = 1\ntime = '2s'\n";
/// A fault that is too short for an election, so that a pass has a warning.
const SHORT_PAUSE: &str = "injections = [{ at = '1s', duration = '10ms', kind = 'pause-leader', \
                           fault = { do = 'pause', nodes = ['leader'] } }]";

fn first_words(text: &str) -> Vec<&str> {
    text.lines()
        .filter_map(|line| line.split_whitespace().next())
        .collect()
}

fn object(at: &Path, line: &str) -> Value {
    let answer = typed(at, &format!("{line} --json"));
    serde_json::from_str(&answer.stdout).expect(&answer.stderr)
}

/// The arguments of the next command, which must be the same in the text and in the JSON.
#[track_caller]
fn next(at: &Path, line: &str) -> String {
    let text = typed(at, line).stdout;
    let (_, words) = text.split_once("\nnext: testimony ").expect(&text);
    let words = words.trim_end();
    assert_eq!(
        object(at, line)["next"],
        format!("testimony {words} --json")
    );
    words.to_owned()
}

#[test]
fn a_violation_is_the_harm_the_timeline_the_table_the_page_and_one_next() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let brief = typed(at, STALE).exits_with(1).stdout;
    let [banner, harm, timeline, table, end] = Vec::from_iter(brief.split("\n\n"))[..] else {
        panic!("{brief}");
    };
    assert!(
        banner.starts_with("VIOLATION") && harm.contains(" stale, by "),
        "{brief}"
    );
    assert!(
        timeline.lines().all(|line| line.contains(" s    ")),
        "{brief}"
    );
    assert!(table.contains("operation → answer"), "{brief}");
    // The audit has made a second finding.
    assert_eq!(first_words(end), ["invariant", "report", "next:"]);

    let whole = typed(at, "report runs/latest --verbose").says(&["how bad", "again testimony"]);
    for line in [harm, timeline, table].into_iter().flat_map(str::lines) {
        assert!(whole.stdout.contains(line), "{line}");
    }
    assert!(next(at, "check runs/latest").starts_with("replay "));
}

#[test]
fn a_pass_has_no_row_without_something_to_say() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    file(at, "scenario.toml", CALM);
    let brief = typed(at, "run --nemesis none --workload register")
        .exits_with(0)
        .stdout;
    assert_eq!(
        first_words(&brief),
        ["PASS", "calls", "faults", "end", "report", "next:"],
        "{brief}"
    );
    assert!(!brief.contains("heal"), "{brief}");
    typed(at, "report runs/latest --verbose").says(&["maybe lost nothing", "errors", "judged"]);
}

#[test]
fn the_text_and_the_json_of_a_pass_have_the_same_warnings() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    file(at, "scenario.toml", [CALM, SHORT_PAUSE].concat());
    let run = "run --time-limit 50s";
    let text = typed(at, run).exits_with(0);
    let warnings: Vec<String> = serde_json::from_value(object(at, run)["warnings"].take()).unwrap();
    let [of_command, of_one_pass] = &warnings[..] else {
        panic!("{warnings:?}");
    };
    let text = text.complains(&[&format!("warning: {of_command}"), of_one_pass]);
    assert!(
        of_one_pass.contains("this run tried pause"),
        "{of_one_pass}"
    );
    assert_eq!(
        (text.stdout + &text.stderr)
            .to_lowercase()
            .matches("warning: ")
            .count(),
        1
    );
}

#[test]
fn a_warning_of_a_hunt_is_in_its_json_in_its_results_and_in_a_merge() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let ignored = "virtual.interleaving = 1";
    file(at, "ignored.toml", [CALM, ignored].concat());
    let hunt = "hunt ignored.toml --seeds 7..8";
    let warnings = object(at, hunt)["warnings"].take();
    let first = warnings[0].as_str().expect("the simulator ignores a key");

    let results: Value = serde_json::from_str(&text_of(at, "runs/results.json")).unwrap();
    assert_eq!(results["warnings"], warnings);
    let merge = "merge runs/results.json --out merged";
    assert_eq!(object(at, merge)["warnings"], warnings);
    typed(at, merge).complains(&[&format!("warning: {first}")]);
}

#[cfg(slow_tests)]
#[test]
fn next_leads_from_init_to_a_hunt_of_the_same_system() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    assert_eq!(
        object(at, "init s.toml")["next"],
        "testimony run --dry-run s.toml --json"
    );
    file(at, "s.toml", [CALM, SHORT_PAUSE].concat());
    let mut line = "run --dry-run s.toml --clients 4".to_owned();
    for expected in [
        "run s.toml --clients 4 --nemesis none --time 5s",
        "run s.toml --clients 4",
        "hunt s.toml --clients 4",
    ] {
        line = next(at, &line);
        assert_eq!(line, expected);
    }
}

#[test]
fn next_checks_a_client_first_and_has_no_secret_and_no_option_after_a_program() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let own = "variables.MODE = 'a'
        system.start.command = ['./node', '{peers}']
        system.client.command = './client'\n";
    file(at, "s.toml", own);
    assert_eq!(next(at, "run s.toml --dry-run"), "client --check s.toml");

    file(at, "s.toml", format!("secrets = ['TOKEN']\n{own}"));
    let dry = object(
        at,
        "run s.toml --dry-run --set MODE=b --set TOKEN=hush-hush-hush",
    );
    assert_eq!(dry["before_next"], "export TOKEN");
    assert!(
        dry["next"].to_string().contains("MODE=b") && !dry.to_string().contains("hush"),
        "{dry}"
    );

    typed(at, "run --lab maelstrom --dry-run --json -- true").says(&["--time 5s --json -- true\""]);
}

#[test]
fn a_hunt_has_one_banner_and_its_card_begins_with_the_harm() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let hunt = "hunt --bug local-reads --seed 1 --time 1s --nodes 3 --rate 30 --workload register \
                --no-shrink";
    let text = typed(at, hunt).exits_with(1).stdout;
    assert_eq!(text.matches("VIOLATION").count(), 1, "{text}");
    assert!(
        first_words(&text).ends_with(&["runs", "page:", "next:"]),
        "{text}"
    );
    assert!(text.lines().count() <= 30, "{text}");

    let results: Value = serde_json::from_str(&text_of(at, "runs/results.json")).unwrap();
    let run = &results["causes"][0]["smallest"];
    assert_eq!(results["what"], run["what"]);
    let next = results["next"].as_str().unwrap().replace(" --json", "\n");
    assert!(text.ends_with(&next), "{text}");

    let page = text_of(at, "runs/index.html");
    let harm = run["harm"].as_str().unwrap();
    assert!(
        page.contains(&format!("<h3>{harm}</h3><p class=\"faults\">It")),
        "{page}"
    );
    assert!(!page.contains("before the time was up"));
    // A hunt that ends at its first finding knows neither its rate nor its coverage.
    assert!(!page.contains("interval") && !page.contains("under each fault"));
}

#[test]
fn a_wrong_answer_is_said_to_follow_the_invariant_that_broke_before_it() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = "hunt --bug stale-leader-read --nodes 3 --time 2s --rate 30 --seeds 1 --no-shrink";
    typed(folder.path(), hunt)
        .exits_with(1)
        .says(&["always after another finding (invariant: Fresh Reads"]);
}

#[test]
fn a_passing_hunt_counts_its_first_runs_and_keeps_its_limits() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let hunt = "hunt --target raft --nodes 3 --time 2s --rate 30 --seeds 7..8";
    let brief = typed(at, hunt).exits_with(0).says(&[
        "runs 2: 2 passed; including 1 first run",
        "never had",
        "never varied",
        "unexplored",
    ]);
    assert!(!brief.stdout.contains("first runs"), "{}", brief.stdout);
    assert!(text_of(at, "runs/index.html").contains("Nothing found in 2 runs"));
}

#[test]
fn a_passing_hunt_leads_to_a_longer_one_from_its_next_seed() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let same = "hunt --target raft --nodes 3 --rate 30 --time 2s --no-shrink";
    let longer = next(at, &format!("{same} --seeds 7..8 --for 40m"));
    assert_eq!(longer, format!("{same} --for 1h20m --seed 8"));
    typed(at, &format!("{longer} --dry-run")).exits_with(0);

    let results: Value = serde_json::from_str(&text_of(at, "runs/results.json")).unwrap();
    assert_eq!(results["next"], format!("testimony {longer} --json"));
}

#[test]
fn a_failed_start_quotes_both_streams() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let scenario = "nodes = 1\nnemesis = 'none'
        system.start.command = ['sh', 'node.sh', '{port}']
        system.http.read = { path = '/{key}', value = 'body', ok = 200 }
        system.http.write = { path = '/{key}/{value}', ok = 200 }";
    file(at, "scenario.toml", scenario);
    file(
        at,
        "node.sh",
        "echo a note >&2; echo bind: Address already in use; exit 1",
    );
    typed(at, "run").exits_with(4).complains(&[
        "stderr: a note",
        "stdout: bind: Address already in use",
        "ports of its own",
    ]);
}

#[test]
fn no_report_advises_a_lab_that_the_platform_lacks() {
    let folder = tempfile::tempdir().unwrap();
    let mut run = command(folder.path());
    run.args(STALE.split(' '))
        .arg("--verbose")
        .env("TESTIMONY_AS_MACOS", "1");
    let whole = Answer::of(run.output().unwrap()).exits_with(1).stdout;
    assert!(!whole.contains("--interleavings"), "{whole}");
}

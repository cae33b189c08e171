//! Which system a command tests if its arguments do not say. The tests use the quick simulator.

use std::fs;
use std::path::Path;

use crate::program::{Answer, command, file, testimony, typed};

/// A run that is over at once.
const BRIEF: [&str; 9] = [
    "run",
    "--seed",
    "1",
    "--time",
    "2s",
    "--rate",
    "30",
    "--nemesis",
    "none",
];

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

fn brief(folder: &Path, more: &[&str]) -> Answer {
    testimony(folder, &[&BRIEF, more].concat())
}

#[test]
fn a_scenario_that_is_here_is_run_unless_something_else_is_typed() {
    let folder = folder();
    let scenario = "target = \"quorum\"\nlab = \"sim\"\n";
    file(folder.path(), "scenario.toml", scenario);
    let answer = brief(folder.path(), &[]).exits_with(0);
    assert!(answer.stdout.contains("PASS  quorum"), "{}", answer.stdout);
    answer.complains(&["using scenario.toml"]);
    let answer = brief(folder.path(), &["--target", "paxos", "--lab", "sim"]).exits_with(0);
    assert!(answer.stdout.contains("PASS  paxos"), "{}", answer.stdout);
    assert!(
        !answer.stderr.contains("scenario.toml"),
        "{}",
        answer.stderr
    );
    let answer = brief(folder.path(), &["--lab", "sim"]).exits_with(0);
    assert!(answer.stdout.contains("PASS  quorum"), "{}", answer.stdout);
    // A system of one's own cannot be simulated, and no other is tested in its place.
    let own = "system.start.command = ['./node']\nsystem.client.command = './client'";
    file(folder.path(), "scenario.toml", own);
    let answer = brief(folder.path(), &["--lab", "sim"]).exits_with(2);
    answer.complains(&["no lab called `sim`", "--target raft"]);
}

#[test]
fn a_command_that_names_no_system_is_refused() {
    let folder = folder();
    let at = folder.path();
    file(at, "load.toml", "rate = 30");
    for line in [
        "run",
        "run --dry-run",
        "run --lab process",
        "run load.toml",
        "hunt",
        "campaign --on slurm --shards 2 --print -- run --seeds 2",
    ] {
        typed(at, line).exits_with(2).complains(&[
            "names a system",
            "testimony init",
            "--target raft",
        ]);
    }
    let simulated = brief(at, &["--lab", "sim"]).exits_with(0);
    simulated.says(&["PASS raft", "next: testimony run --lab sim"]);
}

#[test]
fn a_scenario_that_says_nothing_is_refused() {
    let folder = folder();
    file(folder.path(), "scenario.toml", "# target = \"etcd\"\n");
    for words in [
        &["run"][..],
        &["run", "scenario.toml"],
        &["hunt", "scenario.toml"],
    ] {
        testimony(folder.path(), words).exits_with(2).complains(&[
            "scenario.toml has no settings",
            "testimony init scenario.toml",
        ]);
    }
}

/// A pipeline may publish the file whatever became of the run.
#[test]
fn a_refused_run_leaves_no_test_report_of_an_earlier_one_that_passed() {
    let folder = folder();
    let report = || fs::read_to_string(folder.path().join("runs/junit.xml")).expect("it is there");
    let words = ["--lab", "sim", "--junit", "runs/junit.xml"];
    brief(folder.path(), &words).exits_with(0);
    assert!(!report().contains("<error"), "{}", report());
    brief(
        folder.path(),
        &[&words[..], &["--workload", "kvv"]].concat(),
    )
    .exits_with(2);
    assert!(report().contains("did not finish"), "{}", report());
}

/// GitHub shows only ten errors of a step, and no step summary that exceeds 1 MiB.
#[cfg(slow_tests)]
#[test]
fn github_is_told_of_every_run_within_what_it_shows() {
    let folder = folder();
    let page = file(folder.path(), "page.md", "x".repeat((1 << 20) - 5_000));
    // Too short for a single operation.
    let idle = "run --lab sim --nemesis none --rate 1 --time 100ms --seeds 0..13 --keep-going";
    let output = command(folder.path())
        .args(idle.split(' '))
        .env("GITHUB_ACTIONS", "true")
        .env("GITHUB_STEP_SUMMARY", &page)
        .output();
    let answer = Answer::of(output.expect("the program starts")).exits_with(4);
    let errors = answer
        .stderr
        .lines()
        .filter(|line| line.starts_with("::error"));
    let errors: Vec<&str> = errors.collect();
    assert_eq!(errors.len(), 10, "{errors:?}");
    assert!(
        errors[9].ends_with("::broken: seeds 9, 10, 11, 12"),
        "{errors:?}"
    );
    let page = fs::read_to_string(page).expect("the page is text");
    assert!(page.len() <= 1 << 20 && page.contains("## ⚠️ Broken"));
    assert!(
        page.trim_end().ends_with("have their folders."),
        "{}",
        page.len()
    );
}

#[test]
fn a_placeholder_that_would_stay_text_is_refused() {
    let folder = folder();
    let dry_run = |of_node: &str, of_client: &str| {
        let scenario = format!(
            "variables.SIZE = 1
            system.services.queue.command = ['./queue']
            system.start.command = ['./node', '{{service.queue.port}}', '{of_node}']
            system.client.command = ['./client', '{of_client}']"
        );
        file(folder.path(), "scenario.toml", scenario);
        brief(folder.path(), &["--dry-run"])
    };
    for word in ["{services.queue.ip}", "{queue.ip}", "{ service.queue.ip }"] {
        dry_run(word, "")
            .exits_with(2)
            .complains(&[word, "write {service.queue.ip}"]);
    }
    dry_run("{variables.SIZE}", "")
        .exits_with(2)
        .complains(&["write {var.SIZE}"]);
    dry_run("", "{service.queue.ip}")
        .exits_with(2)
        .complains(&["only where a node starts"]);
    dry_run(
        "{env.SIZE} ${queue.port} {{queue.ip} {other.ip}",
        "{var.SIZE}",
    )
    .exits_with(0);
}

#[test]
fn a_percentage_out_of_range_is_refused_unless_its_plan_is_stored() {
    use testimony_engine::{Plan, Scenario};

    let resolved = |text: &str| {
        let draft = Scenario::from_toml(text).unwrap();
        Plan::resolve(draft, &testimony_systems::bundled::raft::info())
    };
    for (kind, fault) in [("corrupt-links", "corrupt"), ("starve", "starve")] {
        let scenario = format!(
            "seed = 1\nlab = 'netns'\n[[injections]]\nat = '1s'\nduration = '1s'\nkind = '{kind}'
            fault = {{ do = '{fault}', nodes = ['n1'], percent = 77 }}"
        );
        let refusal = resolved(&scenario.replace("77", "177")).unwrap_err();
        assert!(refusal.to_string().contains("100"), "{refusal}");
        let stored = resolved(&scenario).unwrap().to_toml().replace("77", "177");
        assert_eq!(
            Plan::from_toml(&stored).unwrap(),
            resolved(&stored).unwrap()
        );
    }
}

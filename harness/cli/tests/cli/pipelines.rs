//! The GitHub action and the GitLab template, carried out step by step as their runners do, with
//! programs in place of `cargo`, `git` and `testimony` that write down how they were called.

mod github;
mod gitlab;
mod workplace;

use github::Github;
use gitlab::Gitlab;
use workplace::{Ended, yaml};

use crate::own::privacy::{ENVIRONMENT, assert_no_secret_in, lay_project};
use crate::program::text_of;

/// The inputs of the action or the template: the scenario, the arguments, the seeds.
type Inputs = [&'static str; 3];

const SCENARIO: Inputs = ["ci/scenario.toml", "", "3"];

#[test]
fn a_scenario_is_run_with_seeds_that_no_other_build_has() {
    let ran = |seeds: &str, out: &str| {
        format!("run --seeds {seeds} --out {out} --junit {out}/junit.xml ci/scenario.toml")
    };
    let mut github = Github::new();
    github.job(0, 0).uses(SCENARIO).exits_with(0);
    let out = github
        .place
        .path("temp/testimony-runs")
        .display()
        .to_string();
    assert_eq!(
        github.place.calls(),
        ["built".to_owned(), ran("21..24", &out)]
    );
    let mut gitlab = Gitlab::new();
    gitlab.job(SCENARIO, 0).exits_with(0);
    let expected = ["built".to_owned(), ran("21..24", "testimony-runs")];
    assert_eq!(gitlab.place.calls(), expected);
}

#[test]
fn a_job_that_names_only_its_scenario_hunts() {
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    assert_eq!(yaml("github/action.yml")["inputs"]["seeds"]["default"], "");
    let template = yaml("gitlab/testimony.yml");
    assert_eq!(template[".testimony"]["variables"]["TESTIMONY_SEEDS"], "");

    let inputs = ["ci/scenario.toml", "", ""];
    github.job(0, 1).uses(inputs).exits_with(1);
    gitlab.job(inputs, 1).exits_with(1);
    for calls in [github.place.calls(), gitlab.place.calls()] {
        let call = calls.last().expect("it was called");
        let hunt = "hunt --for 10m --seed 7000000000 --earlier";
        assert!(call.starts_with(hunt), "{call}");
    }
}

#[test]
fn the_action_hunts_from_a_seed_that_no_other_build_has() {
    let mut github = Github::new();
    github.more = vec![("inputs.hunt", "5m")];
    github.job(0, 1).uses(SCENARIO).exits_with(1);
    let call = github.place.calls().pop().expect("it was called");
    assert!(
        call.starts_with("hunt --for 5m --seed 7000000000 --earlier"),
        "{call}"
    );
    assert!(call.ends_with("junit.xml ci/scenario.toml"), "{call}");
}

#[cfg(slow_tests)]
#[test]
fn a_nightly_hunt_goes_on_after_a_finding_and_marks_it_by_the_night_before() {
    let said = [
        "",
        "--target broadcast --time 2s --rate 30 --nodes 3 --no-shrink",
        "3",
    ];
    let mut github = Github::new();
    github.more = vec![("inputs.hunt", "5m")];
    github.event = "schedule";
    github.place.use_real_program_for_three_seeds();
    let mut gitlab = Gitlab::hunting();
    gitlab.set("CI_PIPELINE_SOURCE", "schedule");
    gitlab.place.use_real_program_for_three_seeds();
    for mark in ["new", "ongoing"] {
        github.build += 1;
        github.artifacts.clear();
        github.job(0, 1).uses(said).exits_with(1);
        let summary = text_of(&github.place.path("temp"), "summary");
        assert!(
            summary.contains(&format!("| {mark} | linearizability |")),
            "{summary}"
        );
        assert!(summary.contains(" of 3 runs"), "{summary}");

        gitlab.job(said, 1).exits_with(1);
        let runs = gitlab.place.path("repository/testimony-runs");
        let junit = text_of(&runs, "junit.xml");
        assert!(junit.contains(&format!("1 {mark}, compared")), "{junit}");
        let name = r#"name="hunt of broadcast: linearizability""#;
        let (_, case) = junit.split_once(name).expect(&junit);
        assert!(case.contains(&format!(">{mark}: ")), "{junit}");
        assert!(!junit.contains("--keep-going"), "{junit}");
        std::fs::remove_dir_all(runs).unwrap();
    }
}

#[test]
fn a_passing_hunt_uploads_its_page_and_no_passing_run() {
    let leaves = "mkdir 2-known 2-green && touch index.html
        printf violation >2-known/.removable && printf pass >2-green/.removable";
    let mut github = Github::new();
    github.more = vec![("inputs.hunt", "5m")];
    github.place.write("leaves", leaves);
    github.job(0, 0).uses(SCENARIO).exits_with(0);
    let list = "tar -tzf ../temp/*.packed/runs.tar.gz | sort";
    assert_eq!(
        github.place.shell(&["sh"], list, &[]).said,
        "./\n./2-known/\n./index.html\n"
    );
    let mut gitlab = Gitlab::hunting();
    gitlab.place.write("leaves", leaves);
    gitlab.job(SCENARIO, 0).exits_with(0);
    assert_eq!(
        gitlab.place.shell(&["sh"], "ls testimony-runs", &[]).said,
        "2-known\n2-known.tar.gz\nindex.html\n"
    );
}

#[test]
fn every_leg_runs_its_shard_and_uploads_it_for_the_job_that_merges() {
    let mut github = Github::new();
    github.more = vec![("inputs.shards", "3"), ("strategy.job-total", "2")];
    let short = github.job(1, 0).uses(SCENARIO).exits_with(2);
    short.says("the matrix has 2 legs");
    github.more[1] = ("strategy.job-total", "3");
    github.place.write("leaves", "touch shard-2-of-3.json");
    github.job(1, 0).uses(SCENARIO).exits_with(0);
    let call = github.place.calls().pop().expect("it was called");
    assert!(call.contains("21..24") && call.ends_with("--shard 2/3 ci/scenario.toml"));
    assert_eq!(github.artifacts.len(), 1);

    let download = "mkdir shards && mv ../temp/testimony-runs.packed shards && rm ../leaves";
    github.place.shell(&["sh"], download, &[]).exits_with(0);
    github.more = vec![("inputs.merge", "shards")];
    github.job(0, 4).uses(["", "", ""]).exits_with(4);
    let runs = github.place.path("temp/testimony-runs");
    let merge = format!("merge {0} --out {0} --earlier {0}.earlier", runs.display());
    assert_eq!(github.place.calls().last(), Some(&merge));
    let unpacked = format!("ls '{}'/*/shard-2-of-3.json", runs.display());
    github.place.shell(&["sh"], &unpacked, &[]).exits_with(0);
}

/// Everything after `--` goes to the user's program, so the pipeline's own options must come first.
#[test]
fn arguments_come_last_and_are_no_patterns() {
    let said = ["", "--lab maelstrom -- ./node.py *", "1"];
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    github.job(0, 0).uses(said).exits_with(0);
    gitlab.job(said, 0).exits_with(0);
    for calls in [github.place.calls(), gitlab.place.calls()] {
        let call = calls.last().expect("it was called");
        assert!(
            call.ends_with("junit.xml --lab maelstrom -- ./node.py *"),
            "{call}"
        );
    }
}

#[test]
fn a_pipeline_that_says_nothing_to_test_is_red_before_anything_is_built() {
    let wrong: [(Inputs, &str); 6] = [
        (["", "", "3"], "nothing says what to test"),
        (["", "--time 20s", "3"], "nothing says what to test"),
        (
            ["", "--lab netns --nodes 5", "3"],
            "nothing says what to test",
        ),
        (
            ["ci/scenari.toml", "", "3"],
            "there is no file ci/scenari.toml",
        ),
        (["ci/scenario.toml", "", "0"], "is \"0\": give a number"),
        (
            ["ci/scenario.toml", "", "many"],
            "is \"many\": give a number",
        ),
    ];
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    for (said, why) in wrong {
        github.job(0, 0).uses(said).exits_with(2).says(why);
        gitlab.job(said, 0).exits_with(2).says(why);
    }
    assert!(github.artifacts.is_empty());
    for said in [
        "--target etcd",
        "--bug=stale-reads",
        "ci/scenario.toml --time 20s",
    ] {
        github.job(0, 0).uses(["", said, "3"]).exits_with(0);
        gitlab.job(["", said, "3"], 0).exits_with(0);
    }
    assert_eq!(
        github.place.calls().len(),
        4,
        "built once, and run three times"
    );
    assert_eq!(gitlab.place.calls().len(), 4);
}

#[cfg(slow_tests)]
#[test]
fn a_build_outlives_a_red_run_and_not_a_change_of_the_program() {
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    for verdict in [1, 3, 4, 0] {
        github.artifacts.clear();
        github.job(0, verdict).uses(SCENARIO).exits_with(verdict);
        gitlab.job(SCENARIO, verdict).exits_with(verdict);
    }
    assert_eq!((github.place.builds(), gitlab.place.builds()), (1, 1));
    // The same branch is pinned as before, and has moved on.
    github
        .place
        .write("action/harness/cli/main.rs", "fn main() { new() }");
    gitlab.place.write("tip", "2222\trefs/heads/main\n");
    for _ in 0..2 {
        github.job(0, 0).uses(SCENARIO).exits_with(0);
        gitlab.job(SCENARIO, 0).exits_with(0);
    }
    assert_eq!((github.place.builds(), gitlab.place.builds()), (2, 2));
}

#[test]
fn the_evidence_of_every_leg_and_every_use_has_a_name_of_its_own() {
    let mut github = Github::new();
    for leg in 0..3 {
        let mut job = github.job(leg, 1);
        // With `continue-on-error`, a job goes on after a red step.
        for _ in 0..2 {
            job.uses(SCENARIO).exits_with(1);
        }
    }
    assert_eq!(github.artifacts.len(), 6);
    // The first artifact keeps the name that it had in earlier releases.
    assert!(
        github
            .artifacts
            .contains("testimony-runs-linearizability-1")
    );
}

#[test]
fn the_evidence_is_a_tar_with_modes_and_links_and_without_hidden_files() {
    let mut github = Github::new();
    let leaves = "mkdir -p red/project/.ssh && ln -s red latest && touch junit.xml red/.removable
        cd red/project && touch .ssh/id .netrc 'a:b?' start && chmod 755 start";
    github.place.write("leaves", leaves);
    github
        .job(0, 1)
        .uses(SCENARIO)
        .exits_with(1)
        .says("Hidden files are not uploaded");
    let unpack = r#"cd "$PLACE"/temp/*.packed && test -f junit.xml && sort left-out.txt
        mkdir new && tar -xzf runs.tar.gz -C new && cd new
        test -L latest && test -x latest/project/start && find . -type f | sort"#;
    let unpacked = github.place.shell(&["bash", "-e"], unpack, &[]);
    let left_out = "./red/project/.netrc\n./red/project/.ssh\n";
    let files = "./junit.xml\n./red/project/a:b?\n./red/project/start\n";
    assert_eq!(unpacked.said, [left_out, files].concat());
}

#[test]
fn the_evidence_has_a_pack_of_each_red_run_and_of_no_other() {
    let mut github = Github::new();
    let leaves = "mkdir 2-red 2-green
        printf violation >2-red/.removable && printf pass >2-green/.removable";
    github.place.write("leaves", leaves);
    github.job(0, 1).uses(SCENARIO).exits_with(1);
    let list = r#"cd "$PLACE"/temp/*.packed && grep -H . 2*.tar.gz"#;
    let listed = github.place.shell(&["bash", "-e"], list, &[]);
    assert_eq!(listed.said, "2-red.tar.gz:2-red\n");
}

#[test]
fn neither_pipeline_uploads_a_private_file_or_a_value_of_its_environment() {
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    let real = testimony_engine::quoted(env!("CARGO_BIN_EXE_testimony"));
    let exported = ENVIRONMENT.map(|(name, value)| format!("export {name}='{value}'\n"));
    let script = format!("#!/bin/sh\n{}exec {real} \"$@\"\n", exported.concat());
    for place in [&github.place, &gitlab.place] {
        if lay_project(&place.path("repository")).is_none() {
            return;
        }
        place.install("testimony", &script);
    }

    let inputs = ["scenario.toml", "", "1"];
    github.job(0, 1).uses(inputs).exits_with(1);
    gitlab.job(inputs, 1).exits_with(1);
    for (place, artifact) in [
        (&github.place, "temp/testimony-runs.packed"),
        (&gitlab.place, "repository/testimony-runs"),
    ] {
        let list = format!("tar -tzf \"$PLACE\"/{artifact}/2*.tar.gz");
        place.shell(&["sh"], &list, &[]).says("project/server.py");
        assert_no_secret_in(&place.path(artifact));
    }
    assert_no_secret_in(&github.place.path("temp/summary"));
}

#[test]
fn a_release_is_downloaded_for_its_own_sources_only() {
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    github.place.release("");
    gitlab.place.release("");
    gitlab.pin("v1.2.3");
    github.job(0, 1).uses(SCENARIO).exits_with(1);
    gitlab.job(SCENARIO, 1).exits_with(1);
    assert_eq!((github.place.builds(), gitlab.place.builds()), (0, 0));
    // The branch has moved on, and still has that version.
    github.place.write("action/checker/a", "mended");
    gitlab.pin("main");
    github
        .job(0, 0)
        .uses(SCENARIO)
        .exits_with(0)
        .says("other sources");
    gitlab.job(SCENARIO, 0).exits_with(0);
    assert_eq!((github.place.builds(), gitlab.place.builds()), (1, 1));
}

#[test]
fn nothing_is_fetched_from_a_repository_that_was_not_named() {
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    github.place.release("");
    github.source = "";
    let ended = github.job(0, 0).uses(SCENARIO);
    ended.exits_with(0).says("no repository is known");
    assert_eq!(github.place.builds(), 1);

    gitlab.set("TESTIMONY_REPOSITORY", "");
    let ended = gitlab.job(SCENARIO, 0);
    ended.exits_with(2).says("set TESTIMONY_REPOSITORY");
    // A mirror of the releases is enough.
    gitlab.place.release("");
    gitlab.pin("v1.2.3");
    let mirror = format!("{}/owner/repo/releases", gitlab.place.server());
    gitlab.set("TESTIMONY_RELEASES", &mirror);
    gitlab.job(SCENARIO, 0).exits_with(0);
    assert_eq!(gitlab.place.builds(), 0);
}

#[test]
fn the_installer_of_a_release_knows_the_repository_that_published_it() {
    let github = Github::new();
    github.place.release("");
    let install = r#"sh "$PLACE"/owner/repo/releases/*/*/install.sh --version 1.2.3 --to bin"#;
    let ended = github.place.shell(&["sh", "-e"], install, &[]);
    ended.exits_with(0).says("is installed as bin/testimony");
}

#[test]
fn a_download_that_does_not_match_its_checksum_is_not_run() {
    let mut github = Github::new();
    let mut gitlab = Gitlab::new();
    for place in [&github.place, &gitlab.place] {
        place.release("echo | tee -a *.tar.gz");
    }
    gitlab.pin("v1.2.3");
    github
        .job(0, 0)
        .uses(SCENARIO)
        .exits_with(4)
        .says("checksum");
    gitlab.job(SCENARIO, 0).exits_with(4).says("checksum");
    assert!(github.place.calls().is_empty() && gitlab.place.calls().is_empty());
}

#[test]
fn the_action_pins_every_other_action_to_a_commit() {
    let action = yaml("github/action.yml");
    for step in action["runs"]["steps"].as_array().unwrap() {
        let Some(other) = step["uses"].as_str() else {
            continue;
        };
        let (_, version) = other.split_once('@').unwrap();
        let is_hex = version.bytes().all(|digit| digit.is_ascii_hexdigit());
        assert!(is_hex && version.len() == 40, "{other}");
    }
}

/// Makes a passing hunt whose results are its arguments, and returns the results that it was given
/// as the earlier ones.
fn remembered_by(github: &mut Github, arguments: &'static str) -> String {
    let leaves =
        format!("cat ../*.earlier/results.json >remembered; printf %s '{arguments}' >results.json");
    github.place.write("leaves", &leaves);
    github.more = vec![("inputs.hunt", "5m")];
    github.job(0, 0).uses(["", arguments, "3"]).exits_with(0);
    text_of(&github.place.path("temp/testimony-runs"), "remembered")
}

#[cfg(slow_tests)]
#[test]
fn each_call_of_a_reusable_workflow_has_its_own_artifact_and_memory() {
    let mut github = Github::new();
    let calls = ["--target etcd", "--target redis", "--target redis"];
    for arguments in calls {
        remembered_by(&mut github, arguments);
    }
    assert_eq!(github.artifacts.len(), 3);

    github.build += 1;
    for arguments in calls {
        assert_eq!(remembered_by(&mut github, arguments), arguments);
    }
}

#[test]
fn a_job_keeps_its_memory_when_its_arguments_change() {
    let mut github = Github::new();
    remembered_by(&mut github, "--target etcd");
    github.build += 1;
    let earlier = remembered_by(&mut github, "--target etcd --jobs 2");
    assert_eq!(earlier, "--target etcd");
}

#[test]
fn no_name_depends_on_a_value_that_may_be_secret() {
    let mut one = Github::new();
    let mut other = Github::new();
    remembered_by(&mut one, "--target etcd --set A=hush=1 --set=B=hush");
    remembered_by(&mut other, "--target etcd --set A=quiet=2 --set=B=quiet");
    assert_eq!(one.caches, other.caches);
    assert_eq!(one.artifacts, other.artifacts);
}

#[test]
fn gitlab_builds_with_the_compiler_of_the_templates_image() {
    let template = yaml("gitlab/testimony.yml");
    let image = template[".testimony"]["image"].as_str().unwrap();
    let ours = format!("{}.1", image.trim_start_matches("rust:"));
    for (installed, chosen) in [(ours.as_str(), ours.as_str()), ("1.70.0", "")] {
        let mut gitlab = Gitlab::new();
        gitlab.set("RUST_VERSION", installed);
        gitlab.job(SCENARIO, 0).exits_with(0);
        assert_eq!(text_of(&gitlab.place.path(""), "toolchain"), chosen);
    }
}

#[test]
fn gitlab_has_time_for_a_hunt_of_a_whole_night() {
    let mut gitlab = Gitlab::hunting();
    gitlab.set("TESTIMONY_HUNT", "12h");
    gitlab.job(SCENARIO, 0).exits_with(0);
}

#[test]
fn gitlab_refuses_a_hunt_that_would_outlast_its_job() {
    let mut gitlab = Gitlab::hunting();
    gitlab.set("CI_JOB_TIMEOUT", "3600");
    for long in [
        "1h",
        "58m",
        "1.5 hours",
        "50min 500s",
        "1d2h",
        "1w",
        "1M",
        "1y",
    ] {
        let needed = humantime::parse_duration(long).unwrap().as_secs() + 180;
        gitlab.set("TESTIMONY_HUNT", long);
        let ended = gitlab.job(SCENARIO, 0);
        ended.exits_with(2).says(&format!("needs {needed} s"));
    }
    assert_eq!(gitlab.place.builds(), 0);

    for short in ["55m", "0.5h", "09m", "90000ms"] {
        gitlab.set("TESTIMONY_HUNT", short);
        gitlab.job(SCENARIO, 0).exits_with(0);
    }
}

#[test]
fn gitlab_counts_the_build_against_the_time_of_the_job() {
    let mut gitlab = Gitlab::hunting();
    let clock = r#"if grep -q built "$PLACE/calls"; then echo 900; else echo 0; fi"#;
    gitlab.place.install("date", &format!("#!/bin/sh\n{clock}"));
    gitlab.set("CI_JOB_TIMEOUT", "3600");
    gitlab.set("TESTIMONY_HUNT", "50m");
    gitlab
        .job(SCENARIO, 0)
        .exits_with(2)
        .says("times out in 2700 s");
    // The next job has the build in its cache.
    gitlab.job(SCENARIO, 0).exits_with(0);
}

#[test]
fn gitlab_packs_ten_runs_and_prefers_the_examples_of_the_findings() {
    let leaves = "for run in 20 21 22 23 24 25 26 27 28 29 2rare 2small; do
            mkdir $run && printf violation >$run/.removable
        done
        mkdir 1broken && touch 2small/.shrunk && echo testimony-runs/2rare >junit.xml";
    let mut gitlab = Gitlab::hunting();
    gitlab.place.write("leaves", leaves);
    gitlab.job(SCENARIO, 1).exits_with(1);
    let list = "cd testimony-runs && echo *.tar.gz";
    let packs = gitlab.place.shell(&["sh"], list, &[]).said;
    assert_eq!(
        packs.replace(".tar.gz", ""),
        "20 21 22 23 24 25 26 27 2rare 2small\n"
    );
}

#[test]
fn gitlab_gets_only_the_pack_and_the_report_of_a_run_that_does_not_fit() {
    let leaves = "mkdir 21 22 23 && touch 21/data 22/data 22/report.html 23/plan.toml
        printf pass >23/.removable";
    let sizes = r#"if [ -f "$2/data" ]; then echo 60000; else echo 4; fi"#;
    let mut gitlab = Gitlab::new();
    gitlab.place.write("leaves", leaves);
    gitlab.place.install("du", &format!("#!/bin/sh\n{sizes}"));
    gitlab.job(SCENARIO, 4).exits_with(4);
    let list = "cd testimony-runs && echo */* *.tar.gz && cat left-out.txt";
    assert_eq!(
        gitlab.place.shell(&["sh"], list, &[]).said,
        "21/data 22/report.html 23/plan.toml 21.tar.gz 22.tar.gz\n22\n"
    );
}

impl Ended {
    #[track_caller]
    fn exits_with(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{}", self.said);
        self
    }

    #[track_caller]
    fn says(self, part: &str) {
        assert!(
            self.said.contains(part),
            "{part:?} is not in {:?}",
            self.said
        );
    }
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn the_action_finds_the_mistake_of_a_compose_scenario() {
        let mut github = Github::new();
        if crate::compose::lay_recipe(&github.place.path("repository")).is_none() {
            return;
        }
        github.place.use_real_program();
        // The run ends at its first violation.
        let arguments = "--set MISTAKE=1 --nemesis halves --time 2m";
        let ended = github.job(0, 0).uses(["scenario.toml", arguments, "1"]);
        assert_eq!(ended.code, 1, "{}", ended.said);
        assert!(ended.said.contains("VIOLATION"), "{}", ended.said);
    }
}

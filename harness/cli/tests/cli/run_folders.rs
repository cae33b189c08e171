//! What runs leave on the disk, and what happens where they cannot.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::program::{Answer, command, file, text_of, typed, wait_for};

const PASS: &str = "run --lab sim --target raft --time 2s --nemesis none";
const SHORT: &str = "run --lab sim --target raft --time 1s --rate 30 --nemesis none";
const VIOLATION: &str = "run --lab sim --bug local-reads --time 2s --seed 1";

#[cfg(slow_tests)]
#[test]
fn a_run_that_a_person_has_renamed_or_added_to_stays() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    typed(folder, &format!("{SHORT} --seeds 5")).exits_with(0);
    let runs = fs::read_dir(folder.join("runs")).unwrap();
    let mut runs = Vec::from_iter(runs.map(|entry| entry.unwrap().path()));
    runs.sort();
    let kept = [
        runs[0].with_added_extension("important"),
        format!("{}-important-1", runs[1].display()).into(),
        file(&runs[2], "why.txt", "mine"),
    ];
    fs::rename(&runs[0], &kept[0]).unwrap();
    fs::rename(&runs[1], &kept[1]).unwrap();
    typed(folder, &format!("report {}", runs[3].display())).exits_with(0);
    typed(folder, &format!("{SHORT} --seed 9 --out-limit 1B")).exits_with(0);
    assert!(kept.iter().all(|path| path.exists()));
    assert!(!runs[3].exists() && !runs[4].exists());
}

#[test]
fn a_file_or_link_of_the_user_that_is_called_latest_stays() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let stays = || {
        typed(folder, &format!("{SHORT} --seed 1 --out ."))
            .exits_with(0)
            .complains(&["latest was not moved", "--out"]);
        assert_eq!(text_of(folder, "latest"), "mine");
        assert_eq!(text_of(folder, ".latest"), "mine too");
    };
    let latest = file(folder, "latest", "mine");
    file(folder, ".latest", "mine too");
    stays();
    fs::rename(&latest, folder.join("v2")).unwrap();
    std::os::unix::fs::symlink("v2", latest).unwrap();
    stays();
}

#[cfg(slow_tests)]
#[test]
fn a_file_that_cannot_be_written_costs_neither_verdict_nor_exit_code() {
    for (run, code, verdict) in [(VIOLATION, 1, "VIOLATION"), (PASS, 0, "PASS")] {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let survives = |line: &str| {
            typed(folder, line)
                .exits_with(code)
                .says(&[verdict])
                .complains(&["cannot be"])
        };
        file(folder, "file", "");
        survives(&format!("{run} --junit file/x"));
        for option in ["--html", "--evidence", "--junit"] {
            survives(&format!("check runs/latest {option} file/x"));
        }
        let page = folder.join("runs/latest/report.html");
        fs::remove_file(&page).unwrap();
        fs::create_dir(page).unwrap();
        assert!(
            !survives("report runs/latest")
                .stdout
                .contains("report.html")
        );
    }
}

#[cfg(slow_tests)]
#[test]
fn the_report_is_opened_on_demand_and_a_missing_browser_costs_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let browser = file(folder, "browser", "#!/bin/sh\ncp \"$1\" opened.html\n");
    fs::set_permissions(&browser, fs::Permissions::from_mode(0o755)).unwrap();
    let open = |line: &str, browser: &str| {
        let mut command = command(folder);
        command
            .args(line.split(' '))
            .arg("--open")
            .env("BROWSER", browser);
        Answer::of(command.output().unwrap()).exits_with(1)
    };
    open(VIOLATION, "./browser");
    wait_for("the browser", || folder.join("opened.html").exists());
    open("report runs/latest", "./none").complains(&["./none did not open", "report.html"]);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn a_violation_keeps_the_data_and_names_the_report_and_a_command_that_shows_it_again() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let answer = typed(
            folder,
            "run --bug local-reads --nodes 3 --time 15s --seed 1 --verbose",
        )
        .exits_with(1);
        assert!(
            fs::read_dir(folder.join("runs/latest/nodes/n1/data"))
                .unwrap()
                .count()
                > 0
        );
        let mut last = answer.stdout.lines().rev();
        assert!(last.next().unwrap().starts_with("next: testimony shrink"));
        let again = last
            .next()
            .unwrap()
            .strip_prefix("  again      testimony ")
            .unwrap();
        let report = last.next().unwrap().strip_prefix("  report     ").unwrap();
        assert!(
            again.starts_with("replay runs/2") && again.ends_with("--until-violation 5"),
            "{again}"
        );
        typed(folder, &format!("{again} --out-limit 1B")).exits_with(1);
        assert!(folder.join(report).is_file(), "what is replayed stays");
    }

    #[test]
    fn passes_make_room_and_an_older_violation_stays() {
        let folder = tempfile::tempdir().unwrap();
        let runs = folder.path().join("runs");
        typed(folder.path(), VIOLATION).exits_with(1);
        let violation = runs.join("latest").canonicalize().unwrap();
        typed(folder.path(), &format!("{PASS} --seeds 6 --out-limit 6MB"))
            .exits_with(0)
            .complains(&["that passed, to stay below 6.00 MB"]);
        assert!(violation.join("counterexample.jsonl").exists());
        assert!(runs.join("latest/report.html").exists());
        assert!(fs::read_dir(runs).unwrap().count() < 7);
    }

    #[test]
    fn a_pass_keeps_the_data_only_on_demand() {
        let folder = tempfile::tempdir().unwrap();
        for (option, is_kept) in [("", false), ("--keep-data", true)] {
            typed(
                folder.path(),
                &format!("run --target raft --nodes 1 --time 1s --rate 30 --nemesis none {option}"),
            )
            .exits_with(0);
            assert_eq!(
                folder.path().join("runs/latest/nodes/n1/data").exists(),
                is_kept
            );
        }
    }
}

//! A command replaces only its own output, and leaves a file whole or absent.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use prerequisites::has_linux;
use tempfile::{TempDir, tempdir};

use crate::harness::Harness;
use crate::program::{file, has_lab, in_shell, text_of, typed, wait_for};

const LOAD: &str = "--nodes 3 --clients 3 --rate 20 --time 2s";
const LOST_WRITE: &str = r#"{"testimony":1,"model":"register"}
{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"ok","f":"write","value":1}
{"process":0,"type":"invoke","f":"read"}
{"process":0,"type":"ok","f":"read","value":null}
"#;
/// Makes a write beyond 2 KiB or more fail, as on a full disk. Shells differ in the unit.
const LITTLE_ROOM: &str = "trap '' XFSZ; ulimit -f 4";

/// A folder with a history, a scenario, a red run and a hunt's results.
fn project() -> TempDir {
    let folder = tempdir().expect("a temporary folder");
    let at = folder.path();
    file(at, "lost.jsonl", LOST_WRITE);
    file(at, "raft.toml", "target = \"raft\"\nlab = \"sim\"\n");
    let red = format!("run --lab sim --bug local-reads --seed 1 {LOAD}");
    typed(at, &red).exits_with(1);
    let hunt = format!("hunt raft.toml --seeds 1..2 --out hunted {LOAD}");
    typed(at, &hunt).exits_with(0);
    folder
}

/// Every file below a folder, with its bytes.
fn files_in(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder).expect("the folder is there") {
        let path = entry.expect("the folder can be read").path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            files.insert(path.clone(), fs::read(path).expect("the file can be read"));
        }
    }
    files
}

#[track_caller]
fn is_refused(folder: &Path, line: &str, why: &str) {
    let before = files_in(folder);
    let answer = typed(folder, line).exits_with(2).complains(&[why]);
    assert_eq!(answer.stdout, "", "{line}");
    assert!(before == files_in(folder), "`{line}` has changed a file");
}

#[test]
fn every_command_replaces_its_own_output_and_an_empty_file_but_no_strangers() {
    let folder = project();
    let at = folder.path();
    let run = format!("run raft.toml --seeds 1..2 {LOAD}");
    let hunt = format!("hunt raft.toml --seeds 1..2 {LOAD}");
    let commands = [
        ("check lost.jsonl --html o/page", "page", 1),
        ("check lost.jsonl --follow --html o/page", "page", 1),
        (
            "check lost.jsonl ./lost.jsonl --html o/x",
            "lost.jsonl.html",
            1,
        ),
        ("check lost.jsonl --junit o/junit", "junit", 1),
        ("check lost.jsonl --evidence o", "verdict.json", 1),
        ("check lost.jsonl --evidence o", "counterexample.jsonl", 1),
        ("convert lost.jsonl o/h.jsonl", "h.jsonl", 0),
        ("convert lost.jsonl o/h.edn.zst", "h.edn.zst", 0),
        ("shrink lost.jsonl --output o/small", "small", 1),
        ("pack runs/latest --output o/pack", "pack", 0),
        ("man --out o", "testimony-check.1", 0),
        ("merge hunted/results.json --out o", "results.json", 0),
        ("merge hunted/results.json --out o", "index.html", 0),
        (&format!("{run} --junit o/junit"), "junit", 0),
        (
            &format!("{run} --shard 1/1 --out o"),
            "shard-1-of-1.json",
            0,
        ),
        (&format!("{hunt} --junit o/junit"), "junit", 0),
        (&format!("{hunt} --out o"), "results.json", 0),
        (&format!("{hunt} --out o"), "index.html", 0),
    ];
    for (line, name, code) in commands {
        let out = at.join("o");
        fs::create_dir(&out).unwrap();
        for strangers in [LOST_WRITE, "<!DOCTYPE html><title>Notes</title>"] {
            file(&out, name, strangers);
            is_refused(at, line, "so it stays");
        }

        let output = file(&out, name, "");
        for _ in 0..2 {
            typed(at, line).exits_with(code);
            assert_ne!(output.metadata().unwrap().len(), 0, "{line}");
        }
        fs::remove_dir_all(out).unwrap();
    }

    is_refused(at, "init raft.toml", "so it stays");
    let maelstrom = "maelstrom test -w lin-kv --bin /bin/cat --junit lost.jsonl";
    is_refused(at, maelstrom, "so it stays");
    is_refused(at, "check --html lost.jsonl runs/latest", "so it stays");
    is_refused(
        at,
        "check runs/latest --evidence runs/latest",
        "so it stays",
    );
}

#[test]
fn no_command_replaces_its_input_even_if_it_wrote_that() {
    let folder = project();
    let at = folder.path();
    typed(at, "convert lost.jsonl own.jsonl").exits_with(0);
    typed(at, "check lost.jsonl --evidence ev").exits_with(1);
    typed(at, "pack runs/latest --output own.tar.gz").exits_with(0);
    typed(at, "check own.tar.gz").exits_with(1);
    symlink("own.jsonl", at.join("link.jsonl")).unwrap();
    file(at, "empty.toml", "");
    for line in [
        "convert own.jsonl own.jsonl --force",
        "convert own.jsonl link.jsonl",
        "convert own.jsonl empty.toml --to csv --reading empty.toml",
        "check own.jsonl --html own.jsonl",
        "check runs/latest --junit runs/latest/history.jsonl",
        "check ev/counterexample.jsonl --evidence ev",
        "shrink ev/counterexample.jsonl --output ev/counterexample.jsonl",
        "pack own.tar.gz --output own.tar.gz",
        "merge hunted/results.json --out hunted",
        "run empty.toml --lab sim --junit empty.toml",
        "hunt empty.toml --lab sim --junit empty.toml",
        "init empty.toml --from empty.toml",
    ] {
        is_refused(at, line, "is an input of this command");
    }
    in_shell(at, "testimony convert - own.jsonl < own.jsonl").exits_with(2);

    let again = format!("hunt raft.toml --seeds 2..3 --out hunted --earlier hunted {LOAD}");
    typed(at, &again).exits_with(0);
}

#[test]
fn an_archive_or_a_regression_of_the_users_stays() {
    let folder = project();
    let at = folder.path();
    in_shell(at, "tar -C runs -czhf mine.tar.gz latest").exits_with(0);
    is_refused(at, "pack runs/latest --output mine.tar.gz", "so it stays");

    // A measured run is kept without being shrunk.
    typed(at, "confirm runs/latest").exits_with(1);
    typed(at, "keep runs/latest").exits_with(0);
    typed(at, "keep runs/latest").exits_with(0);
    for (path, kept) in files_in(&at.join("testimony-regressions")) {
        fs::write(path, [&kept[..], b"# mine\n"].concat()).unwrap();
    }
    is_refused(at, "keep runs/latest", "so it stays");
}

#[test]
fn a_table_is_replaced_only_by_force() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    file(at, "lost.jsonl", LOST_WRITE);
    typed(at, "convert lost.jsonl calls.csv").exits_with(0);
    is_refused(at, "convert lost.jsonl calls.csv", "--force");
    typed(at, "convert lost.jsonl calls.csv --force").exits_with(0);
}

#[test]
fn links_modes_and_streams_are_as_before_after_a_write() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    file(at, "lost.jsonl", LOST_WRITE);
    let closed = file(at, "closed.html", "");
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o600)).unwrap();
    symlink("closed.html", at.join("link.html")).unwrap();
    typed(at, "check lost.jsonl --html link.html --junit /dev/null").exits_with(1);
    assert!(at.join("link.html").is_symlink() && text_of(at, "closed.html").contains("<html"));
    assert_eq!(
        closed.metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );

    file(at, "log", "mine\n");
    let run = format!("testimony run --lab sim --target raft --seed 1 {LOAD}");
    in_shell(at, &format!("{run} --junit /dev/stdout >> log")).exits_with(0);
    let log = text_of(at, "log");
    assert!(log.starts_with("mine\n") && log.contains("PASS"), "{log}");
    assert_eq!(log.matches("<testsuites ").count(), 1, "{log}");
}

#[test]
fn an_output_that_breaks_off_is_absent_and_the_earlier_one_stays() {
    let folder = project();
    let at = folder.path();
    typed(at, "convert lost.jsonl earlier.jsonl").exits_with(0);
    let before = files_in(at);
    for (line, code) in [
        ("convert runs/latest new.jsonl", 4),
        ("convert runs/latest earlier.jsonl", 4),
        ("pack runs/latest", 4),
        ("check lost.jsonl --html page.html", 1),
    ] {
        in_shell(at, &format!("{LITTLE_ROOM}; testimony {line}"))
            .exits_with(code)
            .complains(&["cannot be written"]);
        assert!(before == files_in(at), "`{line}` has left a file");
    }
}

#[test]
fn a_simulated_run_that_cannot_be_stored_names_its_violation_and_never_passes() {
    let folder = tempdir().unwrap();
    let run = format!("{LITTLE_ROOM}; testimony run --lab sim --seed 1 {LOAD}");
    in_shell(folder.path(), &format!("{run} --bug local-reads"))
        .exits_with(1)
        .says(&["VIOLATION"])
        .complains(&["cannot be written"]);
    in_shell(folder.path(), &format!("{run} --target raft"))
        .exits_with(4)
        .says(&["BROKEN", "cannot be written"]);
}

#[test]
fn an_answer_that_cannot_be_written_is_no_pass_and_hides_no_violation() {
    if !has_linux("it has /dev/full") {
        return;
    }
    let folder = project();
    for (line, code) in [
        ("merge hunted/results.json --json", 4),
        ("targets", 4),
        ("--version", 4),
        ("check lost.jsonl", 1),
    ] {
        in_shell(folder.path(), &format!("testimony {line} > /dev/full"))
            .exits_with(code)
            .complains(&["standard output cannot be written"]);
    }
}

#[test]
fn two_hunts_in_one_folder_keep_their_own_results() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    let load = Vec::from_iter(LOAD.split(' '));
    let green = Harness::of(at, &["hunt", "--lab", "sim", "--target", "raft"], &load);
    wait_for("the first results", || {
        at.join("runs/results.json").exists()
    });

    let red = format!("hunt --lab sim --bug local-reads --seeds 1..9 --no-shrink {LOAD}");
    typed(at, &red)
        .exits_with(1)
        .says(&["page: runs/index-2.html"])
        .complains(&["runs/results-2.json"]);
    green.interrupt();
    assert!(text_of(at, "runs/results-2.json").contains("\"outcome\":\"violation\""));
    assert!(!text_of(at, "runs/results.json").contains("local-reads"));
}

#[test]
fn ctrl_c_ends_a_simulated_run_with_its_history_and_a_verdict() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    let words = ["run", "--lab", "sim", "--target", "raft", "--time", "3000s"];
    let harness = Harness::of(at, &words, &["--rate", "20"]);
    wait_for("the plan", || at.join("runs/latest/plan.toml").exists());
    harness.interrupt().exits_with(4).says(&["interrupted"]);
    assert!(text_of(at, "runs/latest/history.jsonl").contains("\"invoke\""));
}

#[test]
fn the_next_command_removes_the_temporary_folders_of_a_killed_one() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    fs::create_dir(at.join("tmp")).unwrap();
    let run = "TMPDIR=$PWD/tmp testimony run --lab sim --target raft";
    let killed = format!(
        "{run} --seeds 2 --jobs 2 --time 3000s >/dev/null 2>&1 &
         until [ -e runs/latest ]; do sleep 0.05; done; kill -9 $!; wait"
    );
    in_shell(at, &killed);
    assert_ne!(fs::read_dir(at.join("tmp")).unwrap().count(), 0);
    in_shell(at, &format!("{run} --seed 1 {LOAD}")).exits_with(0);
    assert_eq!(fs::read_dir(at.join("tmp")).unwrap().count(), 0);
}

#[test]
fn clean_up_spares_a_red_run_and_an_edited_plan() {
    let folder = project();
    let at = folder.path();
    let latest = || at.join("runs/latest").canonicalize().unwrap();
    let run = format!("run raft.toml --seed 1 {LOAD}");
    let red = latest();
    typed(at, &run).exits_with(0);
    let edited = latest();
    typed(at, &run).exits_with(0);
    let passed = latest();
    file(
        &edited,
        "plan.toml",
        text_of(&edited, "plan.toml") + "# mine\n",
    );

    typed(at, &format!("{run} --out-limit 1B")).exits_with(0);
    for name in ["plan.toml", "history.jsonl", "report.html"] {
        assert!(red.join(name).exists());
    }
    assert!(edited.exists() && !passed.exists());
}

#[test]
fn a_nodes_file_outside_of_its_folder_is_refused() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    file(at, "node.conf", "mine");
    let scenario = |path: &str| {
        let text = format!(
            r#"variables.up = "../.."
            [system]
            start = {{ command = ["true"], files = [{{ path = "{path}", text = "ours" }}] }}
            http.read = {{ path = "/{{key}}", value = "body", ok = 200 }}
            http.write = {{ method = "PUT", path = "/{{key}}", body = "{{value}}", ok = 200 }}"#
        );
        file(at, "scenario.toml", text);
    };
    let absolute = at.join("node.conf").display().to_string();
    for path in [
        "node.conf",
        &absolute,
        "{data}/../../x",
        "{data}/{var.up}/x",
    ] {
        scenario(path);
        is_refused(at, "run --lab process", "Begin the path with `{data}/`");
    }
    for path in ["{data}/a/b", "{data}/../conf", "{data}.conf"] {
        scenario(path);
        typed(at, "run --lab process --dry-run").exits_with(0);
    }
}

#[cfg(slow_tests)]
#[test]
fn a_full_disk_hides_no_wrong_answer_of_real_servers_and_accuses_no_correct_ones() {
    if !has_lab("netns") || !has_lab("virtual") {
        return;
    }
    for lab in ["process", "virtual"] {
        for (system, code) in [("--bug local-reads", 1), ("--target raft", 4)] {
            let folder = tempdir().unwrap();
            let line = format!(
                "mkdir small && unshare --map-root-user --mount sh -c '
                 mount -t tmpfs -o size=50m none small
                 testimony run --lab {lab} {system} --nodes 3 --rate 50 --nemesis halves \
                     --time 600s --seed 1 --to-the-end --out small &
                 until [ $(cat small/latest/injections.jsonl | wc -l) -ge 3 ]; do sleep 0.1; done
                 cat /dev/zero > small/filler
                 wait $!'"
            );
            in_shell(folder.path(), &line).exits_with(code);
        }
    }
}

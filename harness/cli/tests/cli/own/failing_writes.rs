//! Writes below the data folder fail or are cut short, and count only if one has.

use std::collections::BTreeSet;
use std::path::Path;

use super::SCENARIO;
use crate::example::{PYTHON, change, example_in_lab};
use crate::program::{file, text_of, typed};

/// The labs that fail writes. The tests of the README's command take only the cheaper one.
const LABS: &[&str] = if cfg!(slow_tests) {
    &["virtual", "netns"]
} else {
    &["virtual"]
};

/// The example on one node, with faults that come 2 s apart. Each has a kind, and further keys.
fn server(lab: &str, faults: &[(&str, &str)]) -> Option<tempfile::TempDir> {
    let folder = example_in_lab("your-system", lab)?;
    let mut keys = format!(
        "nodes = 1\nseed = 1\nlab = '{lab}'\nwarm_up = '200ms'\ntime = '{}s'\ninjections = [",
        2 * faults.len()
    );
    for (index, (kind, fault)) in faults.iter().enumerate() {
        keys += &format!(
            "{{ at = '{}s', duration = '500ms', kind = '{kind}', \
             fault = {{ nodes = ['n1'], {fault} }} }},",
            2 * index
        );
    }
    change(folder.path(), SCENARIO, "nodes = 3", &(keys + "]"));
    change(folder.path(), SCENARIO, "rate = 100", "rate = 30");
    change(folder.path(), SCENARIO, "python3", PYTHON);
    Some(folder)
}

/// The same on this kind of `disk`.
fn server_on(disk: &str, lab: &str, faults: &[(&str, &str)]) -> Option<tempfile::TempDir> {
    let folder = server(lab, faults)?;
    change(
        folder.path(),
        SCENARIO,
        "seed = 1",
        &format!("seed = 1\ndisk = '{disk}'"),
    );
    Some(folder)
}

/// Keeps the server's own log outside its data folder.
fn move_log_outside(folder: &Path) {
    change(
        folder,
        "server.py",
        r#"folder, "log""#,
        r#"folder, "../log""#,
    );
}

/// Runs `writes.py` under one fault, and returns the lines that it prints.
fn spoilt_calls(lab: &str, disk: &str, fault: (&str, &str)) -> Option<Vec<String>> {
    let folder = server_on(disk, lab, &[fault])?;
    let folder = folder.path();
    move_log_outside(folder);
    file(folder, "writes.py", include_str!("writes.py"));
    change(
        folder,
        "server.py",
        "    main()",
        "    import writes; main()",
    );
    if lab == "netns" && cfg!(target_arch = "x86_64") {
        file(folder, "async", "");
    }

    let run = typed(folder, "run").exits_with(0);
    run.says(&["2 verified", "1 restart"]);
    let lines = text_of(folder, "runs/latest/nodes/n1/stdout");
    Some(lines.lines().map(str::to_owned).collect())
}

const NO_SPACE: (&str, &str) = ("write-failure", "do = 'fail-writes', error = 'no-space'");

#[test]
fn every_kind_of_write_fails_but_only_below_the_data_folder() {
    for &lab in LABS {
        let Some(lines) = spoilt_calls(lab, "ext4", NO_SPACE) else {
            continue;
        };
        let mut expected = BTreeSet::from([
            "write ENOSPC",
            "writev ENOSPC",
            "reserved EIO",
            "hole ENOSPC",
            "fallocate EIO",
            "grow EIO",
        ]);
        if lab == "netns" && cfg!(target_arch = "x86_64") {
            expected.insert("async EAGAIN");
        }
        let seen = BTreeSet::from_iter(lines.iter().map(String::as_str));
        assert_eq!(seen, expected, "{lab}");
    }
}

#[test]
fn a_full_disk_has_no_room_for_a_hole_and_has_some_in_reserved_space_unless_it_copies() {
    let full = ("full-disk", "do = 'fill-disk'");
    for (lab, disk) in LABS
        .iter()
        .flat_map(|lab| [(lab, "ext4"), (lab, "copy-on-write")])
    {
        let Some(lines) = spoilt_calls(lab, disk, full) else {
            continue;
        };
        let has = |line: &str| lines.iter().any(|seen| seen == line);
        assert!(has("hole ENOSPC"), "{lab}: {lines:?}");
        assert_eq!(has("reserved ENOSPC"), disk != "ext4", "{lab}: {lines:?}");
    }
}

#[test]
fn a_write_within_a_page_fails_whole_on_ext4() {
    let Some(folder) = server("virtual", SHORT_WRITE_AND_KILL) else {
        return;
    };
    typed(folder.path(), "run").exits_with(0);
    let journal = text_of(folder.path(), "runs/latest/injections.jsonl");
    assert!(
        journal.contains("n1 ended after 1 failed write"),
        "{journal}"
    );
}

#[cfg(slow_tests)]
#[test]
fn a_short_write_leaves_its_first_bytes_and_the_next_one_to_its_file_fails() {
    let mut seen = BTreeSet::new();
    for &lab in LABS {
        for skip in 0..3 {
            let fault = format!(
                "do = 'fail-writes', error = 'io', skip = {skip}, times = 2, cut_short = true, \
                 one_file = true"
            );
            let Some(lines) = spoilt_calls(lab, TORN, ("write-failure", &fault)) else {
                continue;
            };
            let expected = [
                ["write short 5", "write EIO"],
                ["writev short 3", "writev EIO"],
                ["reserved short 3", "fallocate EIO"],
            ];
            // In real time, the fault may begin amid the script's calls.
            let is_expected = expected.iter().any(|pair| lines == pair);
            assert!(
                is_expected || (lab == "netns" && lines.len() == 2),
                "{lines:?}"
            );
            if lab == "virtual" {
                assert!(seen.insert(lines), "each `skip` hits another call");
            }
        }
    }
}

/// The disk on which the short lines of the example can be cut.
const TORN: &str = "torn-appends";

const SHORT_WRITE_AND_KILL: &[(&str, &str)] = &[
    (
        "write-failure",
        "do = 'fail-writes', times = 1, cut_short = true",
    ),
    ("kill-one", "do = 'kill'"),
];

#[cfg(slow_tests)]
#[test]
fn a_server_that_stops_at_a_short_write_passes() {
    for &lab in LABS {
        let Some(folder) = server_on(TORN, lab, SHORT_WRITE_AND_KILL) else {
            continue;
        };
        typed(folder.path(), "run").exits_with(0);
        let journal = text_of(folder.path(), "runs/latest/injections.jsonl");
        assert!(
            journal.contains("n1 ended after a short write"),
            "{journal}"
        );
    }
}

#[test]
fn a_server_that_overlooks_a_short_write_is_found_at_its_next_start() {
    for &lab in LABS {
        let Some(folder) = server_on(TORN, lab, SHORT_WRITE_AND_KILL) else {
            continue;
        };
        change(folder.path(), "server.py", "== len(line)", "> 0");
        let run = typed(folder.path(), "run").exits_with(1);
        run.says(&["JSONDecodeError"]);
    }
}

#[test]
fn a_server_that_outlives_a_failed_write_is_restarted_without_a_planned_kill() {
    let fault = SHORT_WRITE_AND_KILL[0];
    let Some(folder) = server_on(TORN, "virtual", &[fault]) else {
        return;
    };
    change(folder.path(), "server.py", "== len(line)", "> 0");
    let run = typed(folder.path(), "run").exits_with(1);
    run.says(&["JSONDecodeError", "kill-one", "torn-appends changed log"]);
}

#[test]
fn a_server_that_acknowledges_a_failed_write_is_killed_before_that_is_overwritten() {
    let fault = ("write-failure", "do = 'fail-writes', times = 2");
    let Some(folder) = server("virtual", &[fault, fault]) else {
        return;
    };
    change(folder.path(), "server.py", "os._exit(1)", "pass");
    // In about one run of ten, the key is written again before it is read.
    typed(folder.path(), "run --seeds 1..6 --jobs 1").exits_with(1);
    let journal = text_of(folder.path(), "runs/latest/injections.jsonl");
    assert!(journal.contains("n1 was killed after"), "{journal}");
}

#[cfg(slow_tests)]
#[test]
fn a_crash_after_the_heal_is_not_excused_once_the_server_has_written_again() {
    let fault = [("write-failure", "do = 'fail-writes', times = 1")];
    let Some(folder) = server("virtual", &fault) else {
        return;
    };
    let folder = folder.path();
    change(folder, SCENARIO, "time = '2s'", "time = '4s'");
    let goes_on = "threading.Timer(2.5, os.abort).start(); raise OSError";
    change(folder, "server.py", "os._exit(1)", goes_on);
    let run = typed(folder, "run").exits_with(1);
    run.says(&["signal 6"]);
}

#[cfg(slow_tests)]
#[test]
fn a_fault_under_which_no_write_fails_does_not_count() {
    let faults = [
        ("write-failure", "do = 'fail-writes'"),
        ("full-disk", "do = 'fill-disk'"),
    ];
    for fault in faults {
        let Some(folder) = server("virtual", &[fault]) else {
            return;
        };
        move_log_outside(folder.path());
        let run = typed(folder.path(), "run").exits_with(4);
        run.says(&["not seen to take effect"]);
    }
}

#[cfg(slow_tests)]
#[test]
fn a_fault_that_has_missed_once_is_tried_again() {
    let misses = ("write-failure", "do = 'fail-writes', skip = 100000");
    let faults = [&[misses], SHORT_WRITE_AND_KILL].concat();
    let Some(folder) = server_on(TORN, "virtual", &faults) else {
        return;
    };
    change(folder.path(), "server.py", "== len(line)", "> 0");
    let run = typed(folder.path(), "run").exits_with(1);
    run.says(&["JSONDecodeError"]);
}

#[cfg(slow_tests)]
#[test]
fn a_hunt_gives_up_a_fault_only_after_ten_misses() {
    // The server never syncs, so every try misses.
    let Some(folder) = server("virtual", &[("disk-failure", "do = 'fail-disk'")]) else {
        return;
    };
    for (runs, is_dropped) in [(3, false), (12, true)] {
        let hunt = format!("hunt --seeds {runs} --jobs 1 --json");
        let answer = typed(folder.path(), &hunt).exits_with(4);
        let results: serde_json::Value = serde_json::from_str(&answer.stdout).unwrap();
        assert_eq!(
            results["dropped"][0] == "disk-failure",
            is_dropped,
            "{runs}"
        );
    }
}

#[test]
fn a_fault_that_fails_no_write_is_refused() {
    let fault = [("write-failure", "do = 'fail-writes', times = 0")];
    let Some(folder) = server("virtual", &fault) else {
        return;
    };
    let run = typed(folder.path(), "run").exits_with(2);
    run.complains(&["`times` is at least 1"]);
}

#[test]
fn a_server_that_has_opened_its_log_for_reading_only_is_restarted_at_the_heal() {
    let Some(folder) = server("virtual", &[("read-only-disk", "do = 'lock-disk'")]) else {
        return;
    };
    let folder = folder.path();
    let opens = r#"open(path, "ab" if os.access(folder, os.W_OK) else "rb""#;
    change(folder, "server.py", r#"open(path, "ab""#, opens);
    change(folder, "server.py", "os.truncate(path, len(complete))", "");
    change(
        folder,
        "server.py",
        "os._exit(1)",
        "raise ConnectionResetError",
    );
    typed(folder, "run").exits_with(0);
    let journal = text_of(folder, "runs/latest/injections.jsonl");
    assert!(journal.contains("was restarted"), "{journal}");
}

#[test]
fn a_fault_goes_to_a_node_that_writes() {
    let Some(folder) = server("virtual", &[NO_SPACE]) else {
        return;
    };
    let folder = folder.path();
    // Only the primary, n1, keeps a log.
    change(folder, SCENARIO, "nodes = 1", "nodes = 2");
    change(folder, SCENARIO, "['n1']", "['n2']");
    let saves = "def append(self, line):\n        if 'n2' in self.file.name:\n            return";
    change(folder, "server.py", "def append(self, line):", saves);
    typed(folder, "run");
    let journal = text_of(folder, "runs/latest/injections.jsonl");
    assert!(
        journal.contains("n1 ended after 1 failed write"),
        "{journal}"
    );
}

#[test]
fn a_panic_just_after_a_failed_write_is_excused_and_quoted() {
    let Some(folder) = server("virtual", &[NO_SPACE]) else {
        return;
    };
    let panics = "os.write(2, b'panic: cannot save\\n'); raise ConnectionResetError";
    change(folder.path(), "server.py", "os._exit(1)", panics);
    let run = typed(folder.path(), "run").exits_with(0);
    run.says(&["panic: cannot save"]);
}

/// A thread that logs a panic once, when the disk takes no file. The lab does not see that call.
const PANICS_IN_A_THREAD: &str = r#"def panic(folder):
    import time
    while os.access(folder, os.W_OK):
        time.sleep(0.05)
    try:
        os.mkdir(folder + "/snapshot")
    except OSError as error:
        os.write(2, f"panic: {WORDS}\n".encode())


class Node:
    def __init__(self, options):
        threading.Thread(target=panic, args=[options.data], daemon=True).start()"#;

#[test]
fn a_panic_on_a_read_only_disk_is_excused_and_quoted() {
    for (words, quote) in [
        ("{error}", "panic: [Errno 30] Read-only file system"),
        ("no folder", "panic: no folder"),
    ] {
        let Some(folder) = server("virtual", &[("read-only-disk", "do = 'lock-disk'")]) else {
            return;
        };
        let folder = folder.path();
        move_log_outside(folder);
        let node = "class Node:\n    def __init__(self, options):";
        let panics = PANICS_IN_A_THREAD.replace("{WORDS}", words);
        change(folder, "server.py", node, &panics);
        typed(folder, "run").exits_with(0).says(&[quote]);
    }
}

//! Tests which runs are pruned, and which never are.

use super::*;

const MB: u64 = 1_000_000;

/// A run with a megabyte of history and one of data, both random so that no file system compresses
/// them.
fn run(out: &Path, second: u32, mark: Option<&str>) -> PathBuf {
    let run = out.join(format!("20260101T0000{second:02}Z-raft-1"));
    fs::create_dir_all(run.join("nodes/n1/data")).unwrap();
    let mut chance = testimony_engine::Chance::new(1, "bytes");
    let bytes: Vec<u8> = (0..MB / 8)
        .flat_map(|_| chance.below(u64::MAX).to_le_bytes())
        .collect();
    for name in ["history.jsonl", "nodes/n1/data/log"] {
        fs::write(run.join(name), &bytes).unwrap();
    }
    if let Some(mark) = mark {
        fs::write(run.join(MARK), mark).unwrap();
    }
    run
}

fn megabytes<const N: usize>(runs: &[PathBuf; N]) -> [u64; N] {
    runs.each_ref().map(|run| disk::size(run) / MB)
}

#[test]
fn passes_go_first_then_data_then_broken_runs_and_never_the_newest() {
    let out = tempfile::tempdir().unwrap();
    let all = [
        (1, "undecided"),
        (2, "pass"),
        (3, "broken"),
        (4, "pass"),
        (5, "pass"),
    ];
    let all = all.map(|(second, mark)| run(out.path(), second, Some(mark)));
    let left = |limit, room| {
        Runs::usual(out.path()).prune(&all[4], limit * MB, room * MB);
        megabytes(&all)
    };
    assert_eq!(left(11, 99), [2, 2, 2, 2, 2]);
    assert_eq!(left(10, 99), [2, 0, 2, 2, 2]);
    assert_eq!(left(6, 99), [1, 0, 2, 0, 2]);
    assert_eq!(
        left(6, 0),
        [1, 0, 1, 0, 2],
        "a full disk costs only passes and data"
    );
    assert_eq!(left(4, 99), [0, 0, 1, 0, 2]);
    assert_eq!(left(0, 99), [0, 0, 0, 0, 2]);
}

#[test]
fn a_red_or_killed_run_loses_only_its_data_unless_it_repeats_a_finding() {
    let out = tempfile::tempdir().unwrap();
    let mut runs = Runs::usual(out.path());
    let all = [
        (1, "violation", &["crash"][..]),
        (2, "violation", &["crash"]),
        (3, "violation", &["crash", "stall"]),
        (4, "violation", &["stall"]),
        (5, "violation", &[]),
        (6, "", &[]),
    ];
    let all = all.map(|(second, mark, findings)| {
        let run = run(out.path(), second, Some(mark));
        runs.make_room(&run, &findings.iter().map(ToString::to_string).collect());
        run
    });
    runs.prune(out.path(), 0, 0);
    assert_eq!(megabytes(&all), [1, 0, 1, 0, 1, 1]);
}

#[test]
fn what_is_unmarked_renamed_linked_or_in_use_stays() {
    let out = tempfile::tempdir().unwrap();
    let elsewhere = tempfile::tempdir().unwrap();
    let out = out.path();
    let renamed = out.join("the-lost-write");
    fs::rename(run(out, 1, Some("violation")), &renamed).unwrap();
    let linked = run(elsewhere.path(), 2, Some("pass"));
    std::os::unix::fs::symlink(&linked, out.join(linked.file_name().unwrap())).unwrap();
    let all = [
        renamed,
        linked,
        run(out, 3, None),
        run(out, 4, Some("pass")),
        run(out, 5, Some("pass")),
    ];
    let _hold = Hold::on(&all[3]);
    Runs::usual(out).prune(out, 0, 0);
    assert_eq!(megabytes(&all), [2, 2, 2, 2, 0]);
}

#[test]
fn data_stay_after_anything_but_a_pass_up_to_a_size() {
    let out = tempfile::tempdir().unwrap();
    let all = [1, 2, 3].map(|second| run(out.path(), second, None));
    prune_data(&all[0], RunOutcome::Pass, 2 * MB);
    prune_data(&all[1], RunOutcome::Broken, 2 * MB);
    prune_data(&all[2], RunOutcome::Violation, MB / 2);
    assert_eq!(megabytes(&all), [1, 2, 1]);
}

#[test]
fn a_link_to_other_data_is_not_followed() {
    let out = tempfile::tempdir().unwrap();
    let elsewhere = tempfile::tempdir().unwrap();
    let other = run(elsewhere.path(), 0, None);
    for (second, part) in [(1, "nodes"), (2, "nodes/n1"), (3, "nodes/n1/data")] {
        let run = run(out.path(), second, Some("violation"));
        fs::remove_dir_all(run.join(part)).unwrap();
        std::os::unix::fs::symlink(other.join(part), run.join(part)).unwrap();
        prune_data(&run, RunOutcome::Pass, 0);
        assert!(run.join(part).is_symlink());
    }
    Runs::usual(out.path()).prune(out.path(), 0, 0);
    assert_eq!(megabytes(&[other]), [2]);
}

#[test]
fn a_run_without_a_list_stays_if_it_has_an_unusual_name_in_it() {
    let out = tempfile::tempdir().unwrap();
    let all = [1, 2, 3].map(|second| run(out.path(), second, Some("pass")));
    fs::write(all[0].join("todo.txt"), "").unwrap();
    fs::create_dir(all[1].join("nodes/before-the-fix")).unwrap();
    Runs::usual(out.path()).prune(out.path(), 0, 0);
    assert_eq!(megabytes(&all), [2, 2, 0]);
}

//! The log against crashes, damage, and other nodes.

use std::path::PathBuf;

use tempfile::TempDir;

use super::*;
use crate::storage::example::{RecordList, records};
use crate::storage::frame;
use crate::storage::steps::TEMPORARY;

type Log = DurableLog<RecordList>;

/// More than any of these tests writes.
const SPARE: usize = 1 << 20;

fn identity() -> Identity {
    Identity {
        id: NodeId(1),
        protocol: "raft".to_owned(),
        nodes: [1, 2, 3].map(NodeId).into(),
    }
}

fn open(path: &Path) -> Log {
    Log::open(path, identity(), SPARE).unwrap().log
}

fn refused(path: &Path) -> StorageError {
    refused_as(path, identity())
}

fn refused_as(path: &Path, identity: Identity) -> StorageError {
    let opened = Log::open(path, identity, SPARE);
    opened.err().expect("this directory must be refused")
}

fn save(log: &mut Log, range: std::ops::Range<u64>) {
    records(range)
        .into_iter()
        .for_each(|record| log.stage(record));
    log.commit().unwrap();
}

/// A log with five committed records.
fn filled(path: &Path) -> Log {
    let mut log = open(path);
    save(&mut log, 1..6);
    log
}

fn names(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path).unwrap();
    let mut names: Vec<_> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

fn log_file(path: &Path) -> PathBuf {
    let name = names(path).into_iter().find(|name| name.starts_with("log"));
    path.join(name.unwrap())
}

#[test]
fn what_is_committed_comes_back() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("a/b");
    drop(filled(&path));
    let mut log = open(&path);
    assert_eq!(log.disk().records, records(1..6));
    save(&mut log, 6..8);
    drop(log);
    assert_eq!(open(&path).disk().records, records(1..8));
}

#[test]
fn what_is_only_staged_is_lost() {
    let folder = TempDir::new().unwrap();
    let mut log = filled(folder.path());
    records(6..9)
        .into_iter()
        .for_each(|record| log.stage(record));
    drop(log);
    assert_eq!(open(folder.path()).disk().records, records(1..6));
}

#[test]
fn no_two_starts_have_the_same_number() {
    let folder = TempDir::new().unwrap();
    let mut lives = vec![open(folder.path()).boot_id()];
    for spare in [SPARE, 0, SPARE] {
        let mut log = Log::open(folder.path(), identity(), spare).unwrap().log;
        lives.push(log.boot_id());
        (0..20).for_each(|number| save(&mut log, number..number + 1));
        assert_eq!(log.boot_id(), *lives.last().unwrap());
    }
    assert!(
        lives.is_sorted_by(|earlier, later| earlier < later),
        "{lives:?}"
    );
}

#[test]
fn a_log_that_has_outgrown_its_sum_begins_anew() {
    let folder = TempDir::new().unwrap();
    let mut log = Log::open(folder.path(), identity(), 100).unwrap().log;
    for number in 0..200 {
        save(&mut log, number..number + 1);
        let state = Base::new(NodeId(1), 1, log.disk()).encode().unwrap();
        let length = fs::metadata(log_file(folder.path())).unwrap().len();
        let most = 2 * state.len() + 200;
        assert!(usize::try_from(length).unwrap() <= most, "{length} {most}");
    }
    assert!(log.file_number < 20, "{} generations", log.file_number);
    drop(log);
    assert_eq!(open(folder.path()).disk().records, records(0..200));
    assert_eq!(names(folder.path()).len(), 3, "lock, identity and log");
}

#[test]
fn a_torn_tail_is_cut_and_the_log_goes_on() {
    let folder = TempDir::new().unwrap();
    let mut log = filled(folder.path());
    save(&mut log, 6..9);
    drop(log);
    let path = log_file(folder.path());
    let whole = fs::read(&path).unwrap();
    fs::write(&path, &whole[..whole.len() - 1]).unwrap();
    let mut log = open(folder.path());
    assert_eq!(log.disk().records, records(1..6));
    save(&mut log, 6..7);
    drop(log);
    assert_eq!(open(folder.path()).disk().records, records(1..7));
}

/// A disk writes sectors in any order, and a crash may come between any two.
#[test]
fn a_last_frame_of_which_any_sector_is_missing_is_cut() {
    const SECTOR: usize = 512;
    let folder = TempDir::new().unwrap();
    let mut log = filled(folder.path());
    save(&mut log, 6..500);
    drop(log);
    let path = log_file(folder.path());
    let whole = fs::read(&path).unwrap();
    let last = frame::find(&whole, 2).unwrap();
    let sectors = (last.next_multiple_of(SECTOR)..whole.len()).step_by(SECTOR);
    assert!(sectors.clone().count() > 5);
    for sector in sectors {
        let folder = TempDir::new().unwrap();
        drop(filled(folder.path()));
        let mut torn = whole.clone();
        let end = whole.len().min(sector + SECTOR);
        torn[sector..end].fill(0);
        fs::write(log_file(folder.path()), &torn).unwrap();
        assert_eq!(
            open(folder.path()).disk().records,
            records(1..6),
            "{sector}"
        );
    }
}

#[test]
fn damage_before_the_tail_is_refused_with_file_place_and_advice() {
    let folder = TempDir::new().unwrap();
    let mut log = filled(folder.path());
    save(&mut log, 6..9);
    drop(log);
    let path = log_file(folder.path());
    let mut bytes = fs::read(&path).unwrap();
    let second = frame::find(&bytes, 1).unwrap();
    bytes[second + 20] ^= 1;
    fs::write(&path, &bytes).unwrap();
    let text = refused(folder.path()).to_string();
    let place = format!("log-0000000001 is corrupt at byte {second}: checksum mismatch");
    assert!(text.contains(&place), "{text}");
    assert!(text.contains("remove the node from the cluster"), "{text}");
    let left = fs::read(&path).unwrap();
    assert_eq!(left, bytes, "the evidence is left as it was");
}

#[test]
fn a_directory_serves_one_process_at_a_time() {
    let folder = TempDir::new().unwrap();
    let log = filled(folder.path());
    let error = refused(folder.path());
    assert!(matches!(error, StorageError::Locked { .. }), "{error}");
    drop(log);
    open(folder.path());
}

#[test]
fn a_node_refuses_the_data_of_another_node_and_of_another_protocol() {
    let folder = TempDir::new().unwrap();
    drop(filled(folder.path()));
    let other = Identity {
        id: NodeId(2),
        ..identity()
    };
    let text = refused_as(folder.path(), other).to_string();
    assert!(text.contains("the state of n1, not of n2"), "{text}");
    let other = Identity {
        protocol: "paxos".to_owned(),
        ..identity()
    };
    let text = refused_as(folder.path(), other).to_string();
    assert!(text.contains("the state of raft, not of paxos"), "{text}");
}

#[test]
fn the_first_nodes_are_remembered_and_not_overruled() {
    let folder = TempDir::new().unwrap();
    drop(filled(folder.path()));
    let other = Identity {
        nodes: [NodeId(1)].into(),
        ..identity()
    };
    let opened = Log::open(folder.path(), other, SPARE).unwrap();
    assert_eq!(opened.identity, identity());
}

#[test]
fn a_lost_log_or_identity_is_refused_not_forgotten() {
    for name in ["log-0000000001", "identity.json"] {
        let folder = TempDir::new().unwrap();
        drop(filled(folder.path()));
        fs::remove_file(folder.path().join(name)).unwrap();
        let error = refused(folder.path()).to_string();
        assert!(error.contains("does not start"), "{name}: {error}");
    }
}

#[test]
fn a_making_that_was_interrupted_is_completed() {
    let empty = Base::new(NodeId(1), FIRST_GENERATION, RecordList::default());
    let name = log_name(FIRST_GENERATION);
    let mut steps = Vec::from(publish(&name, empty.encode().unwrap()));
    steps.extend(publish_identity(&identity()));
    for done in 0..=steps.len() {
        let folder = TempDir::new().unwrap();
        steps[..done]
            .iter()
            .for_each(|step| step.execute(folder.path()).unwrap());
        drop(filled(folder.path()));
        assert_eq!(
            open(folder.path()).disk().records,
            records(1..6),
            "after {done}"
        );
    }
}

/// A directory as a crash leaves it after `done` steps. With `half`, the next file is written in
/// part. The bits of `lost` select which renames and removals since the last sync are missing.
fn crashed(steps: &[Step], done: usize, lost: u32, half: bool) -> TempDir {
    let folder = TempDir::new().unwrap();
    drop(filled(folder.path()));
    let synced = steps[..done]
        .iter()
        .rposition(|step| *step == Step::SyncDirectory);
    let mut unsynced = 0;
    for (at, step) in steps[..done].iter().enumerate() {
        let is_name = matches!(step, Step::Rename { .. } | Step::Remove { .. });
        let is_lost = is_name && synced.is_none_or(|synced| synced < at) && {
            unsynced += 1;
            lost & (1 << (unsynced - 1)) != 0
        };
        if !is_lost {
            step.execute(folder.path()).unwrap();
        }
    }
    if half && let Some(Step::Create { name, bytes }) = steps.get(done) {
        assert!(name.ends_with(TEMPORARY));
        fs::write(folder.path().join(name), &bytes[..bytes.len() / 2]).unwrap();
    }
    folder
}

#[test]
fn a_crash_at_any_point_of_a_new_generation_loses_nothing() {
    let next = Base::new(
        NodeId(1),
        2,
        RecordList {
            records: records(1..6),
        },
    );
    let mut steps = Vec::from(publish(&log_name(2), next.encode().unwrap()));
    steps.push(Step::Remove { name: log_name(1) });
    for done in 0..=steps.len() {
        for (lost, half) in [(0, false), (0, true), (1, false), (2, false), (3, false)] {
            let place = format!("{done} steps, lost {lost:b}, half {half}");
            let folder = crashed(&steps, done, lost, half);
            let mut log = open(folder.path());
            assert_eq!(log.disk().records, records(1..6), "{place}");
            save(&mut log, 6..7);
            drop(log);
            assert_eq!(open(folder.path()).disk().records, records(1..7), "{place}");
            assert_eq!(names(folder.path()).len(), 3, "leftovers after {place}");
        }
    }
}

#[test]
fn an_error_of_the_system_names_the_file() {
    let folder = TempDir::new().unwrap();
    let file: PathBuf = folder.path().join("file");
    fs::write(&file, b"").unwrap();
    let error = refused(&file.join("data"));
    assert!(error.to_string().contains("file/data"), "{error}");
}

//! Random programs against a model that remembers every value of every block, and the rules that
//! depend on time or on a race. `tests/lab/power.rs` compares real programs with a real ext4.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Duration;

use rustix::fs::{FallocateFlags, fallocate};
use tempfile::TempDir;
use testimony_engine::power::Forgotten;
use testimony_engine::{Chance, DiskRules};

use super::{FileEffect, Scope, Shadow};

const BLOCK: usize = 512;

fn sync(path: PathBuf) -> FileEffect {
    let seen = path.metadata().unwrap();
    FileEffect::Sync(path, seen, Scope::Data)
}

/// A shadowed folder with one file.
struct Bench {
    folder: TempDir,
    path: PathBuf,
    shadow: Shadow,
}

impl Bench {
    fn with(content: &str) -> Self {
        Bench::on("ext4", content)
    }

    fn on(disk: &str, content: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        fs::write(&path, content).unwrap();
        let rules = DiskRules::try_from(disk.to_owned()).unwrap();
        let shadow = Shadow::read(folder.path(), rules).unwrap();
        Bench {
            folder,
            path,
            shadow,
        }
    }

    fn file(&self) -> File {
        File::options().write(true).open(&self.path).unwrap()
    }

    fn note(&mut self, notice: impl FnOnce(PathBuf) -> FileEffect) {
        self.shadow.note(&notice(self.path.clone())).unwrap();
    }

    fn commit(&mut self) {
        self.note(|path| sync(path.with_file_name("")));
    }

    fn lose(&mut self, written_back: u32, seed: u64) -> (Vec<u8>, Forgotten) {
        let loss = self
            .shadow
            .lose(written_back, &mut Chance::new(seed, "loss"))
            .unwrap();
        self.shadow.put_back(&loss).unwrap();
        (fs::read(&self.path).unwrap(), loss.forgotten)
    }
}

/// For each block its synced value and then the later ones, and how many blocks were synced.
#[derive(Default)]
struct Model {
    blocks: Vec<Vec<u8>>,
    synced: usize,
}

impl Model {
    /// Writes, syncs and preallocates: as a log does, at random places, or both.
    fn play(&mut self, bench: &mut Bench, scatter: u32, chance: &mut Chance) {
        let file = bench.file();
        let mut tip = self.blocks.len();
        for value in (1..=u8::MAX).take(chance.index(256)) {
            let count = 1 + chance.index(90);
            match chance.below(100) {
                0 => {
                    self.blocks.resize(self.blocks.len() + 1_024, vec![0]);
                    let size = (self.blocks.len() * BLOCK) as u64;
                    bench.note(|path| FileEffect::Allocate(path, size));
                    fallocate(&file, FallocateFlags::empty(), 0, size).unwrap();
                }
                1 => tip += 10 * count,
                2..40 => {
                    bench.note(sync);
                    for values in self.blocks.iter_mut().filter(|values| values.len() > 1) {
                        values.drain(..values.len() - 1);
                    }
                    self.synced = self.blocks.len();
                }
                _ if chance.percent(scatter) => {
                    self.write(&file, chance.index(2_000), count, value);
                }
                _ => {
                    self.write(&file, tip, count, value);
                    tip += count - chance.index(2);
                }
            }
        }
    }

    fn write(&mut self, file: &File, at: usize, count: usize, value: u8) {
        file.write_all_at(&vec![value; count * BLOCK], (at * BLOCK) as u64)
            .unwrap();
        self.blocks
            .resize(self.blocks.len().max(at + count), vec![0]);
        self.blocks[at..at + count]
            .iter_mut()
            .for_each(|values| values.push(value));
    }

    /// Checks a file after a loss and goes on from it. Returns how many bytes it lost, without and
    /// with the zeros past its end.
    fn accept(&mut self, bytes: &[u8], seed: u64) -> std::ops::RangeInclusive<u64> {
        let left = bytes.len() / BLOCK;
        assert!(
            (self.synced..=self.blocks.len()).contains(&left),
            "seed {seed}"
        );
        let cut_off = self.blocks.split_off(left);
        let zeros = cut_off.iter().filter(|values| **values == [0]).count();
        let mut lost = cut_off.len();
        for (block, values) in bytes.chunks(BLOCK).zip(&mut self.blocks) {
            assert!(
                block == [block[0]; BLOCK] && values.contains(&block[0]),
                "seed {seed}"
            );
            lost += usize::from(values.last() != Some(&block[0]));
            *values = vec![block[0]];
        }
        self.synced = left;
        ((lost - zeros) * BLOCK) as u64..=(lost * BLOCK) as u64
    }
}

#[test]
fn every_block_keeps_its_synced_value_or_a_later_one_and_the_rest_is_counted() {
    let seeds = prerequisites::cluster_seeds(10).end;
    let mut harmful = 0;
    for (seed, disk) in (0..seeds).zip(["ext4", "ext4", "posix"].into_iter().cycle()) {
        let mut bench = Bench::on(disk, "");
        let mut model = Model::default();
        let mut chance = Chance::new(seed, "program");
        for written_back in [0, 50] {
            model.play(&mut bench, [0, 15, 100][chance.index(3)], &mut chance);
            let (bytes, forgotten) = bench.lose(written_back, seed);
            assert!(
                model.accept(&bytes, seed).contains(&forgotten.bytes),
                "seed {seed}"
            );
            harmful += u64::from(forgotten.bytes > 0);
        }
    }
    assert!(harmful > seeds / 2, "only {harmful} losses lost anything");
}

#[test]
fn names_last_after_five_seconds_and_content_after_thirty() {
    for (seconds, content, names) in [(4, "old", 1), (5, "old", 0), (29, "old", 0), (30, "new", 0)]
    {
        let mut bench = Bench::with("old");
        bench.file().write_all_at(b"new", 0).unwrap();
        File::create(bench.folder.path().join("other")).unwrap();
        (0..seconds).for_each(|_| bench.shadow.age(Duration::from_secs(1)).unwrap());
        let (bytes, forgotten) = bench.lose(0, 0);
        assert_eq!(
            (&bytes[..], forgotten.names),
            (content.as_bytes(), names),
            "{seconds} s"
        );
    }
}

#[test]
fn the_seed_chooses_the_pages_that_were_written_back() {
    let left = |seed| {
        let mut bench = Bench::with(&"o".repeat(1 << 17));
        bench.file().write_all_at(&vec![b'n'; 1 << 17], 0).unwrap();
        let (bytes, _) = bench.lose(50, seed);
        bytes
    };
    let torn = left(1);
    assert!(torn.contains(&b'o') && torn.contains(&b'n'));
    assert!(torn == left(1) && torn != left(2));
}

#[test]
fn a_sync_between_a_notice_and_its_call_does_not_hide_the_call() {
    let mut bench = Bench::with("old");
    bench.note(|path| FileEffect::Truncate(path, 1));
    bench.commit();
    bench.file().set_len(1).unwrap();
    bench.commit();
    let (bytes, _) = bench.lose(0, 0);
    assert_eq!(bytes, b"o");
}

#[test]
fn a_long_log_commits_a_name_only_with_a_first_write_to_preallocated_space() {
    for (far_write, names_lost) in [(None, 1), (Some(900_000), 0)] {
        let mut bench = Bench::with("");
        let file = bench.file();
        bench.note(|path| FileEffect::Allocate(path, 1 << 20));
        fallocate(&file, FallocateFlags::empty(), 0, 1 << 20).unwrap();
        for page in 0..5 {
            file.write_all_at(b"record", page * 4_096).unwrap();
            bench.note(sync);
        }
        File::create(bench.folder.path().join("other")).unwrap();
        for offset in [4 * 4_096 + 6].into_iter().chain(far_write) {
            file.write_all_at(b"record", offset).unwrap();
        }
        bench.note(sync);
        let (_, forgotten) = bench.lose(0, 0);
        assert_eq!(forgotten.names, names_lost, "{far_write:?}");
    }
}

#[test]
fn a_truncation_that_fails_loses_nothing() {
    let mut bench = Bench::with("old");
    bench.note(|path| FileEffect::Truncate(path, 0));
    bench.commit();
    assert_eq!(bench.lose(0, 0), (b"old".to_vec(), Forgotten::default()));
}

#[test]
fn a_folder_that_changes_during_the_loss_is_refused() {
    let mut bench = Bench::with("old");
    let loss = bench.shadow.lose(0, &mut Chance::new(0, "loss")).unwrap();
    bench.file().write_all_at(b"late", 0).unwrap();
    assert!(bench.shadow.put_back(&loss).is_err());
}

#[test]
fn a_linked_folder_outside_is_named_and_left_alone() {
    let mut bench = Bench::with("old");
    let outside = tempfile::tempdir().unwrap();
    let log = outside.path().canonicalize().unwrap().join("log");
    fs::write(&log, "synced").unwrap();
    bench.note(|_| sync(log.clone()));
    fs::write(&log, "unsynced").unwrap();
    std::os::unix::fs::symlink(outside.path(), bench.folder.path().join("wal")).unwrap();
    let (_, forgotten) = bench.lose(0, 0);
    assert_eq!(
        (forgotten.names, forgotten.outside),
        (1, vec![log.display().to_string()])
    );
    assert_eq!(fs::read(log).unwrap(), b"unsynced");
}

/// Plays steps such as `write a/x new`, loses power, and lists the files and the rules that took
/// anything. The folder starts with `file`, which holds `old`, and the empty folders `a` and `b`.
fn left_by(disk: &str, steps: &str) -> String {
    let mut bench = Bench::on(disk, "old");
    let root = bench.folder.path();
    let shadow = &mut bench.shadow;
    for folder in ["a", "b"] {
        fs::create_dir(root.join(folder)).unwrap();
    }
    shadow.settle().unwrap();
    for step in steps.split("; ") {
        let words = Vec::from_iter(step.split(' '));
        let path = root.join(words[1]);
        let last = words[words.len() - 1];
        match words[0] {
            "write" => {
                shadow.note(&FileEffect::Truncate(path.clone(), 0)).unwrap();
                fs::write(path, last).unwrap();
            }
            "patch" => {
                let file = File::options().write(true).open(path).unwrap();
                file.write_all_at(last.as_bytes(), 0).unwrap();
            }
            "move" => {
                let from = path.clone();
                let to = root.join(last);
                let rename = FileEffect::RenameOrLink {
                    from,
                    to,
                    may_replace: true,
                };
                shadow.note(&rename).unwrap();
                fs::rename(path, root.join(last)).unwrap();
            }
            "remove" => fs::remove_file(path).unwrap(),
            "fail" => shadow.fail_sync(&path, &path.metadata().unwrap()).unwrap(),
            "wait" => shadow
                .age(Duration::from_secs(last.parse().unwrap()))
                .unwrap(),
            _ => shadow.note(&sync(path)).unwrap(),
        }
    }
    let loss = shadow.lose(0, &mut Chance::new(0, "loss")).unwrap();
    shadow.put_back(&loss).unwrap();
    let file = |path: &PathBuf| {
        let content = fs::read_to_string(root.join(path)).ok()?;
        Some(format!("{}={content}", path.display()))
    };
    let files = loss.after.entries.keys().filter_map(file);
    let rules = shadow.effects().keys().map(|rule| rule.name().to_owned());
    Vec::from_iter(files.chain(rules)).join(" ")
}

#[test]
fn each_stricter_rule_takes_only_what_was_not_synced_and_is_named_if_it_does() {
    let table = "
        write a/x new; sync a/x                   | a/x=new file=old | file=old folder-syncs
        write a/x new; sync a/x; sync b           | a/x=new file=old | file=old folder-syncs
        write a/x new; sync a/x; sync a           | a/x=new file=old | a/x=new file=old
        write a/x new; wait 30                    | a/x=new file=old | a/x=new file=old
        remove file; wait 5                       |                  | file=old folder-syncs
        move file a/x; sync .                     | a/x=old          | a/x=old
        move file a/x; move a/x b/x; sync b       | b/x=old          | b/x=old
        write x new; sync x; move x file; wait 5  | file=new         | file=old folder-syncs
        write x new; sync x; move x file; sync .  | file=new         | file=new
        write x new; move x file; sync .          | file=new         | file= bare-renames
        write x new; move x file; sync .; sync file | file=new       | file=new
        write file newer; wait 5                  | file=newer       | file= bare-renames
        write file newer                          | file=old         | file=old
        write file newer; sync file               | file=newer       | file=newer
        patch file new; fail file; sync file      | file=new         | file=old failed-syncs
        patch file new; sync file; fail file      | file=new         | file=new
        patch file new; fail file; patch file new; sync file | file=new | file=new failed-syncs";
    for row in table.trim().lines() {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let left = ["ext4", "posix"].map(|disk| left_by(disk, cells[0]));
        assert_eq!(left, cells[1..], "{}", cells[0]);
    }
    let bare = left_by("bare-renames", "write x new; move x file; wait 5");
    assert_eq!(bare, "file= bare-renames");
}

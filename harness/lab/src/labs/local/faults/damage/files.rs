//! Finds the files in which a node stores data, damages them, and takes the damage back.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use testimony_engine::Chance;

/// The most bytes of data that a truncation cuts off a file.
const CUT_MAX: u64 = 4_096;
/// How many bytes before the damage are compared too, to tell whether the node has rewritten that
/// place.
const CONTEXT: u64 = 64;
static ZEROS: [u8; 1 << 16] = [0; 1 << 16];

/// A file with data.
pub(super) struct StoredFile {
    pub(super) path: PathBuf,
    /// The file's length without trailing zeros. Logs are often preallocated, and damage to the
    /// unused part would test little.
    used: u64,
}

/// One damaged place of a file.
pub(super) struct Change {
    path: PathBuf,
    offset: u64,
    /// The bytes from `offset` on, before and after the damage.
    before: Vec<u8>,
    after: Vec<u8>,
    /// The length of the file before the damage.
    length: u64,
}

/// The files with data in the folder, by name and without `configuration`. There is at least one.
///
/// Symbolic and hard links may lead to files that the run did not make, so they are left alone.
pub(super) fn stored(folder: &Path, configuration: &[&Path]) -> io::Result<Vec<StoredFile>> {
    let mut found = Vec::new();
    let mut open = vec![folder.to_owned()];
    while let Some(path) = open.pop() {
        let metadata = fs::symlink_metadata(&path)?;
        let is_own = metadata.nlink() == 1 && !configuration.contains(&&*path);
        if metadata.is_dir() {
            for entry in fs::read_dir(&path)? {
                open.push(entry?.path());
            }
        } else if metadata.is_file() && is_own && !metadata.permissions().readonly() {
            let used = used(&File::open(&path)?, metadata.len())?;
            found.extend((used > 0).then_some(StoredFile { path, used }));
        }
    }
    found.sort_by(|first, other| first.path.cmp(&other.path));
    if found.is_empty() {
        let text = "its data folder holds no data: have the node keep its files in `{data}`";
        return Err(io::Error::other(text));
    }
    Ok(found)
}

/// Deletes everything in the folder. The folder itself stays, since it may be a mount point.
pub(super) fn empty(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

pub(super) fn flip(file: &StoredFile, chance: &mut Chance) -> io::Result<(String, Change)> {
    let byte = chance.below(file.used);
    let bit = chance.below(8);
    let change = Change::apply(&file.path, byte, byte + 1, |open, before| {
        let flipped = before.last().map_or(0, |old| old ^ (1 << bit));
        open.write_all_at(&[flipped], byte)
    })?;
    Ok((format!("flipped bit {bit} of byte {byte}"), change))
}

pub(super) fn truncate(file: &StoredFile, chance: &mut Chance) -> io::Result<(String, Change)> {
    let lost = chance.between(1, file.used.min(CUT_MAX));
    let kept = file.used - lost;
    let change = Change::apply(&file.path, kept, file.used, |open, _| open.set_len(kept))?;
    Ok((
        format!("cut the last {lost} of {} bytes", file.used),
        change,
    ))
}

impl Change {
    /// Lets `damage` change the bytes `from..to`, and verifies that they have changed.
    fn apply(
        path: &Path,
        from: u64,
        to: u64,
        damage: impl FnOnce(&File, &[u8]) -> io::Result<()>,
    ) -> io::Result<Change> {
        let file = File::options().read(true).write(true).open(path)?;
        let offset = from.saturating_sub(CONTEXT);
        let length = file.metadata()?.len();
        let before = read(&file, offset, to - offset)?;
        damage(&file, &before)?;
        let after = read(&file, offset, to - offset)?;
        if after == before {
            return Err(io::Error::other("the damaged file reads as before"));
        }
        Ok(Change {
            path: path.to_owned(),
            offset,
            before,
            after,
            length,
        })
    }

    /// Takes back the damage and nothing else. Returns false, and changes nothing, if the node has
    /// rewritten that place or removed the file.
    pub(super) fn undo(&self) -> io::Result<bool> {
        let file = match File::options().read(true).write(true).open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            opened => opened?,
        };
        if read(&file, self.offset, self.before.len() as u64)? != self.after {
            return Ok(false);
        }
        file.write_all_at(&self.before, self.offset)?;
        if self.after.len() < self.before.len() {
            file.set_len(self.length)?;
        }
        Ok(true)
    }
}

/// The length of the file without the zeros at its end.
fn used(file: &File, mut end: u64) -> io::Result<u64> {
    while end > 0 {
        let start = end.saturating_sub(ZEROS.len() as u64);
        let chunk = read(file, start, end - start)?;
        // Comparing slices is much faster than the search, and a tail may have 64 MB of zeros.
        if !ZEROS.starts_with(&chunk) {
            let last = chunk.iter().rposition(|byte| *byte != 0).unwrap_or(0);
            return Ok(start + last as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}

/// Up to `count` bytes from `offset` on.
fn read(mut file: &File, offset: u64, count: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(offset))?;
    file.take(count).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_changes_the_data_and_its_undo_restores_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        for seed in 0..200 {
            let mut chance = Chance::new(seed, "test");
            let length = [1, 50, 9_000][chance.index(3)];
            let mut whole = Vec::from_iter((1..=255).cycle().take(length));
            whole.resize(length + [0, 100_000][chance.index(2)], 0);
            fs::write(&path, &whole).unwrap();
            let file = &stored(folder.path(), &[]).unwrap()[0];
            let (_, change) = [flip, truncate][chance.index(2)](file, &mut chance).unwrap();
            let damaged = fs::read(&path).unwrap();
            assert_ne!(damaged.get(..length), Some(&whole[..length]), "{seed}");
            assert!(change.undo().unwrap());
            assert!(fs::read(&path).unwrap() == whole, "{seed}");
        }
    }

    #[test]
    fn what_the_node_has_written_since_is_never_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        fs::write(&path, "one two three").unwrap();
        let file = &stored(folder.path(), &[]).unwrap()[0];
        let (_, change) = truncate(file, &mut Chance::new(1, "test")).unwrap();
        let newer = [fs::read(&path).unwrap(), b"!".to_vec()].concat();
        fs::write(&path, &newer).unwrap();
        assert!(!change.undo().unwrap());
        assert_eq!(fs::read(&path).unwrap(), newer);
    }

    #[test]
    fn links_configuration_and_empty_files_are_no_data() {
        let root = tempfile::tempdir().unwrap();
        let [data, outside, link] = ["data", "outside", "link"].map(|name| root.path().join(name));
        fs::create_dir(&data).unwrap();
        fs::write(&outside, "the user's").unwrap();
        fs::hard_link(&outside, data.join("hard")).unwrap();
        std::os::unix::fs::symlink(root.path(), data.join("soft")).unwrap();
        fs::write(data.join("zeros"), [0; 9]).unwrap();
        let configuration = data.join("server.conf");
        fs::write(&configuration, "port = 1").unwrap();
        assert!(stored(&data, &[&configuration]).is_err());
        std::os::unix::fs::symlink(&data, &link).unwrap();
        assert!(stored(&link, &[]).is_err());
        empty(&data).unwrap();
        assert_eq!(fs::read_dir(&data).unwrap().count(), 0);
        assert_eq!(fs::read_to_string(&outside).unwrap(), "the user's");
    }
}

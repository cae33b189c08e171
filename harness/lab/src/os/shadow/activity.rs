//! Whether a node changes its folder while it serves. If not, a power loss hits nothing.
//!
//! What a node writes as it starts, such as a lock or its process id, holds no update, and does not
//! count. Only content shows a change: a write to a mapped file is no system call, and need not
//! change the file's times.

use std::collections::BTreeMap;
use std::fs::{self, DirEntry, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::pages::Pages;

/// A hash of the content of each path below a folder.
type Hashes = BTreeMap<PathBuf, u64>;

/// What a node has done to its folder since its last power loss.
#[derive(Debug, Default)]
pub(crate) enum FolderActivity {
    /// The node does not serve, and has changed nothing while it did.
    #[default]
    Starting,
    /// The node serves, and began to with this content.
    Serving(Hashes),
    Written,
}

impl FolderActivity {
    /// Notes that the node answers.
    pub(crate) fn note_serving(&mut self, folder: &Path) -> io::Result<()> {
        if matches!(self, FolderActivity::Starting) {
            *self = FolderActivity::Serving(read_hashes(folder)?);
        }
        Ok(())
    }

    /// Notes that the node's processes have ended.
    pub(crate) fn note_ended(&mut self, folder: &Path) -> io::Result<()> {
        let FolderActivity::Serving(before) = self else {
            return Ok(());
        };
        // A removed file is no change, since a node may remove its lock when it stops.
        let now = read_hashes(folder)?;
        *self = if now
            .iter()
            .all(|(path, hash)| before.get(path) == Some(hash))
        {
            FolderActivity::Starting
        } else {
            FolderActivity::Written
        };
        Ok(())
    }
}

fn read_hashes(folder: &Path) -> io::Result<Hashes> {
    let mut hashes = Hashes::new();
    add_hashes(folder, &mut hashes)?;
    Ok(hashes)
}

fn add_hashes(folder: &Path, hashes: &mut Hashes) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        match add_hash(&entry?, hashes) {
            // A running node may remove a file at any time.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            other => other?,
        }
    }
    Ok(())
}

fn add_hash(entry: &DirEntry, hashes: &mut Hashes) -> io::Result<()> {
    let path = entry.path();
    let metadata = entry.metadata()?;
    let mut hasher = DefaultHasher::new();
    if metadata.is_dir() {
        add_hashes(&path, hashes)?;
    } else if metadata.is_symlink() {
        fs::read_link(&path)?.hash(&mut hasher);
    } else if metadata.is_file() {
        let mut pages = Pages::default();
        pages.resize(metadata.len());
        pages.read(&File::open(&path)?, 0..u64::MAX)?;
        pages.hash(&mut hasher);
    }
    hashes.insert(path, hasher.finish());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays steps such as `serve` or `log=1`, and says whether the node has written.
    fn has_written(steps: &str) -> bool {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        fs::create_dir(folder.join("wal")).unwrap();
        let mut activity = FolderActivity::default();
        for step in steps.split(' ') {
            match step.split_once('=') {
                Some((name, "")) => fs::remove_file(folder.join(name)).unwrap(),
                Some((name, text)) => fs::write(folder.join(name), text).unwrap(),
                None if step == "serve" => activity.note_serving(folder).unwrap(),
                None => activity.note_ended(folder).unwrap(),
            }
        }
        matches!(activity, FolderActivity::Written)
    }

    #[test]
    fn only_what_a_node_changes_while_it_serves_counts() {
        for steps in [
            "serve wal/log=1 end",
            "log=1 serve log=2 end",
            "serve log=1 serve end",
            "serve log=1 end serve end",
            "serve end serve log=1 end",
        ] {
            assert!(has_written(steps), "{steps}");
        }
        for steps in [
            "serve end",
            "pid=1 serve end pid=2 serve end",
            "pid=1 serve end pid=2 end",
            "pid=1 serve pid= end",
        ] {
            assert!(!has_written(steps), "{steps}");
        }
    }
}

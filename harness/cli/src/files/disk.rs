//! Files that this program writes, and the room that they take.

pub(crate) mod output;
pub(crate) mod scratch;

use std::fs::{self, File, Metadata};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::fs::Access;

use crate::shell::failure::Failure;
use scratch::ScratchFile;

/// Writes a file in a folder of our own; [`output::write`] is for those that a user names. The file
/// takes its name only when it is whole. An error names it.
pub(crate) fn write_to(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> Result<(), Failure> {
    let written = ScratchFile::new_in(folder_of(path)).and_then(|fresh| {
        // Renaming would ignore that the old file is read-only, or closed to other users.
        if let Ok(old) = fs::metadata(path) {
            rustix::fs::access(path, Access::WRITE_OK)?;
            if old.permissions() != fresh.file.metadata()?.permissions() {
                fresh.file.set_permissions(old.permissions())?;
            }
        }

        let mut out = BufWriter::new(fresh.file.try_clone()?);
        write(&mut out)?;
        out.flush()?;
        fresh.keep_as(path)
    });
    written
        .with_context(|| format!("{} cannot be written", path.display()))
        .map_err(Failure::Broken)
}

/// Makes the folder that runs are written into, unless it exists, and clears up after killed
/// commands. Git is told to ignore a new folder with the usual name. One that the user has named
/// may be meant for a commit.
pub(crate) fn make_out(out: &Path) -> io::Result<()> {
    let is_new = !out.exists();
    fs::create_dir_all(out)?;
    if is_new && out == Path::new("runs") {
        fs::write(out.join(".gitignore"), "*\n")?;
    }

    scratch::sweep(out);
    scratch::sweep(&std::env::temp_dir());
    Ok(())
}

/// The folder that holds a file.
pub(crate) fn folder_of(file: &Path) -> &Path {
    match file.parent() {
        Some(parent) if parent != Path::new("") => parent,
        _ => Path::new("."),
    }
}

fn is_same_file(one: &Metadata, other: &Metadata) -> bool {
    one.dev() == other.dev() && one.ino() == other.ino()
}

/// The bytes of the disk that a file or folder takes, as far as it can be read. Links are not
/// followed.
pub(crate) fn size(path: &Path) -> u64 {
    let Ok(metadata) = fs::symlink_metadata(path) else {
        return 0;
    };
    let inside = metadata
        .is_dir()
        .then(|| entries(path).map(|entry| size(&entry)).sum());
    metadata.blocks() * 512 + inside.unwrap_or(0)
}

/// What is in a folder; nothing if it cannot be read.
pub(crate) fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
}

/// Whether this is a folder, and no link to one.
pub(crate) fn is_folder(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_dir())
}

/// The free bytes on a folder's file system, if it reports them.
pub(crate) fn free(folder: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(folder)
        .ok()
        .filter(|disk| disk.f_blocks > 0)?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Removes a folder with all in it; an error names it.
pub(crate) fn remove(folder: &Path) -> Result<(), Failure> {
    fs::remove_dir_all(folder)
        .with_context(|| format!("{} cannot be removed", folder.display()))
        .map_err(Failure::Broken)
}

/// A size such as `1.50 MB`.
pub(crate) fn in_words(bytes: u64) -> String {
    match (bytes.max(1).ilog10() / 3).min(4) {
        0 => format!("{bytes} B"),
        power => {
            let unit = ["kB", "MB", "GB", "TB"][power as usize - 1];
            format!("{:.2} {unit}", bytes as f64 / 1_000_u64.pow(power) as f64)
        }
    }
}

//! Keeps the run's folders in sight when the namespaces get a `/dev/shm` of their own. Whatever was
//! written into that one would be gone at the end.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::mount::mount_bind_recursive;

pub(crate) const PATH: &str = "/dev/shm";
/// The variable that lists the folders to keep, in JSON.
const KEPT: &str = "TESTIMONY_KEPT_FOLDERS";

/// Tells the process that makes the namespaces which of these folders lie in shared memory. Those
/// are made if they do not exist.
pub(super) fn announce(folders: &[PathBuf], command: &mut Command) -> io::Result<()> {
    let Ok(root) = fs::canonicalize(PATH) else {
        return Ok(());
    };
    let mut needed = folders.to_vec();
    needed.push(std::env::temp_dir());
    needed.push(".".into());
    needed.extend(
        Path::new(command.get_program())
            .parent()
            .map(Path::to_owned),
    );

    let mut kept = Vec::new();
    for folder in needed {
        // A folder that cannot be made is reported by the code that needs it.
        if lies_in(&root, &folder) && fs::create_dir_all(&folder).is_ok() {
            kept.push(folder.canonicalize()?.into_os_string());
        }
    }
    command.env(KEPT, serde_json::to_string(&kept)?);
    Ok(())
}

/// Whether the existing part of a path leads into `root`, perhaps through a link.
fn lies_in(root: &Path, path: &Path) -> bool {
    let path = std::path::absolute(path).unwrap_or_default();
    let existing = path
        .ancestors()
        .find_map(|ancestor| ancestor.canonicalize().ok());
    existing.is_some_and(|real| real.starts_with(root))
}

/// A folder of the machine's shared memory, opened before a mount hides it.
pub(super) struct KeptFolder {
    path: PathBuf,
    opened: File,
}

impl KeptFolder {
    pub(super) fn open_announced() -> io::Result<Vec<Self>> {
        let Ok(list) = std::env::var(KEPT) else {
            return Ok(Vec::new());
        };
        let mut folders = Vec::new();
        for path in serde_json::from_str::<Vec<OsString>>(&list)? {
            folders.push(KeptFolder {
                opened: File::open(&path)?,
                path: path.into(),
            });
        }
        Ok(folders)
    }

    /// Whether this is `/dev/shm` itself, which the namespaces then have to share.
    pub(super) fn is_whole_dev_shm(&self) -> bool {
        fs::canonicalize(PATH).is_ok_and(|root| root == self.path)
    }

    pub(super) fn mount_again(&self) -> io::Result<()> {
        fs::create_dir_all(&self.path)?;
        let hidden = format!("/proc/self/fd/{}", self.opened.as_raw_fd());
        Ok(mount_bind_recursive(hidden, &self.path)?)
    }
}

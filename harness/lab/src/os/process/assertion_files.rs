//! Gives each start of a program a file for the assertions of an Antithesis SDK.
//!
//! Some SDKs truncate the file, so no two starts share one. It lies beside the program's output
//! and not among its data, which a power loss may take.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The environment variable that tells an Antithesis SDK where to write assertions.
pub(crate) const VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";

/// The folder of the assertion files of a program whose logs are in `output`.
pub(crate) fn folder(output: &Path) -> PathBuf {
    output.join("assertions")
}

/// The assertion file for a program's start with this number, counted from 1.
pub(crate) fn path(output: &Path, start: u64) -> PathBuf {
    folder(output).join(format!("{start}.jsonl"))
}

/// Creates the assertion file for one start of a program, and returns its absolute path.
pub(crate) fn create(output: &Path, start: u64) -> io::Result<PathBuf> {
    fs::create_dir_all(folder(output))?;
    let path = std::path::absolute(path(output, start))?;
    // The program may run as another user, and an SDK that cannot write stays silent.
    File::create_new(&path)?.set_permissions(Permissions::from_mode(0o666))?;
    Ok(path)
}

/// Removes the files that no SDK has written to.
pub(crate) fn remove_empty(output: &Path) {
    for entry in fs::read_dir(folder(output)).into_iter().flatten().flatten() {
        // An empty file that stays does no harm.
        if entry.metadata().is_ok_and(|metadata| metadata.len() == 0) {
            let _ = fs::remove_file(entry.path());
        }
    }
    let _ = fs::remove_dir(folder(output));
}

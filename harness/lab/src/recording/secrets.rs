//! Removes secrets from the files that programs wrote into a run's folder themselves, such as a
//! node's data. The lab's own files and the programs' output are redacted as they are written.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;

use testimony_engine::scenario::secrets::{Redaction, Secrets};

const PIECE: usize = 1 << 18;
/// The depth down to which the lab chooses the names: `nodes/NAME/data`. Only deeper names can
/// contain a secret.
const OWN_LEVELS: usize = 3;

/// Redacts the files of a run that is over. It follows no link.
///
/// # Errors
/// The first file that could not be read or replaced; the others are redacted all the same.
pub fn remove_secrets(folder: &Path, secrets: &Secrets) -> io::Result<()> {
    if secrets.is_empty() {
        Ok(())
    } else {
        redact_folder(folder, 1, secrets)
    }
}

/// Whether a file holds the value of a secret.
///
/// # Errors
/// If it cannot be read.
pub fn holds_secret(path: &Path, secrets: &Secrets) -> io::Result<bool> {
    Ok(!secrets.is_empty() && copy(path, &mut io::sink(), secrets)?)
}

fn redact_folder(folder: &Path, level: usize, secrets: &Secrets) -> io::Result<()> {
    // Renaming an entry while the folder is being read could show it twice, or hide another.
    let entries: Vec<_> = fs::read_dir(folder)?.collect::<io::Result<_>>()?;
    let mut first_error = Ok(());
    for entry in entries {
        let path = entry.path();
        let named = |error: io::Error| io::Error::other(format!("{}: {error}", path.display()));
        let done = match entry.file_type() {
            Ok(kind) if kind.is_dir() => redact_folder(&path, level + 1, secrets),
            // A secret such as `1234` or `type` must not damage the plan or the history.
            Ok(_) if level == 1 && is_structured(&path) => Ok(()),
            Ok(kind) if kind.is_file() => redact_file(&path, secrets).map_err(named),
            kind => kind.map(drop).map_err(named),
        };
        let name = entry.file_name().to_string_lossy().into_owned();
        let renamed = if level > OWN_LEVELS && secrets.occur_in(&name) {
            fs::rename(&path, folder.join(&*secrets.redact(&name))).map_err(named)
        } else {
            Ok(())
        };
        first_error = first_error.and(done).and(renamed);
    }
    first_error
}

fn is_structured(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["json", "jsonl", "toml"]
        .iter()
        .any(|known| extension == *known)
}

/// Writes a new file, because the old one may be a hard link to a file of the user's.
fn redact_file(path: &Path, secrets: &Secrets) -> io::Result<()> {
    if !holds_secret(path, secrets)? {
        return Ok(());
    }
    let fresh = path.with_file_name(".testimony-redacted");
    let mut out = File::create_new(&fresh)?;
    let replaced = copy(path, &mut out, secrets)
        .and_then(|_| out.set_permissions(path.metadata()?.permissions()))
        .and_then(|()| fs::rename(&fresh, path));
    // If no redacted copy can be written, delete the file, so that no secret remains.
    replaced.or_else(|_| fs::remove_file(fresh).and(fs::remove_file(path)))
}

/// Copies a file without its secrets, and returns whether it had any.
fn copy(path: &Path, out: &mut impl Write, secrets: &Secrets) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let mut redaction = Redaction::default();
    let mut piece = Vec::new();
    let mut redacted = Vec::new();
    loop {
        let is_last = (&mut file).take(PIECE as u64).read_to_end(&mut piece)? == 0;
        redaction.feed(secrets, &piece, is_last, &mut redacted);
        out.write_all(&redacted)?;
        piece.clear();
        redacted.clear();
        if is_last {
            return Ok(redaction.has_replaced());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_leaves_the_data_and_files_outside_the_run_stay_as_they_are() {
        let top = tempfile::tempdir().unwrap();
        let run = top.path().join("run");
        let outside = top.path().join("mine");
        let data = run.join("nodes/n1/data");
        fs::create_dir_all(&data).unwrap();
        fs::write(&outside, "4711").unwrap();
        fs::hard_link(&outside, data.join("hard")).unwrap();
        std::os::unix::fs::symlink(&outside, data.join("soft")).unwrap();
        let padding = "\0".repeat(PIECE - 2);
        fs::write(data.join("log-4711"), format!("{padding}4711")).unwrap();
        fs::write(run.join("history.jsonl"), r#"{"time":4711}"#).unwrap();

        let secrets = Secrets::new([("PIN".to_owned(), "4711".to_owned())].into());
        remove_secrets(&run, &secrets).unwrap();

        let text = |path: &Path| fs::read_to_string(path).unwrap();
        assert_eq!(text(&data.join("log-${PIN}")), format!("{padding}${{PIN}}"));
        assert_eq!(text(&data.join("hard")), "${PIN}");
        assert_eq!(text(&outside), "4711");
        assert_eq!(text(&run.join("history.jsonl")), r#"{"time":4711}"#);
    }
}

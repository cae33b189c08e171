//! Decides which files of a project are private, and so get into no run's folder, pack or job.

use std::fmt;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use memchr::memmem;
use testimony_box::{Project, paths};
use testimony_engine::Plan;
use testimony_engine::plan::virtual_lab::Fingerprint;

use super::project::{CARRIED, project_at, stand_in, within};
use super::{PAGE, RunFolder, UNSHRUNK};

/// Stands in a fingerprint for the hash of a private file, with which a reader could test guesses.
pub(crate) const NO_HASH: &str = "secret";
/// How much of a file is searched for a key at a time.
const PIECE_BYTES: u64 = 1 << 20;
/// A key's first line comes within so many bytes of its label, also as a string in source code.
const KEY_START_BYTES: usize = 200;
/// The least length of a line of a key in PEM. One of Ed25519 has 64 characters.
const KEY_LINE_MIN: usize = 40;
/// The permission bits by which a file's group and all other users may read it.
const READERS: u32 = 0o044;

/// Why a file is private.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Privacy {
    Hidden,
    Closed,
    Identity,
    Key,
    HoldsSecret,
}

impl fmt::Display for Privacy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Privacy::Hidden => "hidden",
            Privacy::Closed => "closed to other users",
            Privacy::Identity => "the `connection.identity`",
            Privacy::Key => "a private key",
            Privacy::HoldsSecret => "a secret or a value of the environment",
        })
    }
}

/// Tells the private files of one copy of a project.
#[derive(Clone)]
pub(crate) struct PrivateFiles {
    project: Project,
    /// The project's folder on this machine, without links.
    root: PathBuf,
    /// Those of [`READERS`] who may read the scenario. Under `umask 077` every file is closed,
    /// which then says nothing about any of them.
    readers: u32,
    identity: Option<PathBuf>,
}

impl PrivateFiles {
    /// If the scenario is not in `project`, the plan's file in the folder `run` takes its place.
    pub(crate) fn new(project: &Project, plan: &Plan, run: Option<&Path>) -> Self {
        let root = fs::canonicalize(&project.source).unwrap_or_else(|_| project.source.clone());
        let here = within(project, &project.start).unwrap_or_default();
        let origin = plan.keys.origin.as_ref();
        let scenario = origin.and_then(|origin| here.join(&origin.scenario).canonicalize().ok());
        let readers = match (scenario, run) {
            (Some(scenario), _) => readers_below(&root, &scenario),
            (None, Some(run)) => readers_below(run, &run.join("plan.toml")),
            (None, None) => readers_below(&root, &here),
        };

        let connection = plan
            .system
            .as_ref()
            .and_then(|system| system.connection.as_ref());
        let identity = connection.and_then(|connection| connection.identity.as_ref());
        PrivateFiles {
            project: project.clone(),
            root,
            readers,
            identity: identity.and_then(|path| here.join(path).canonicalize().ok()),
        }
    }

    /// Why the file at this path below the project's top is private, if it is. A link is as
    /// private as the file that it leads to.
    pub(crate) fn judge(&self, relative: &Path) -> Option<Privacy> {
        if is_hidden(relative) {
            return Some(Privacy::Hidden);
        }
        let file = within(&self.project, relative)?.canonicalize().ok()?;
        if file.strip_prefix(&self.root).is_ok_and(is_hidden) {
            return Some(Privacy::Hidden);
        }
        if self.identity.as_ref() == Some(&file) {
            return Some(Privacy::Identity);
        }
        if self.readers & !readers_below(&self.root, &file) != 0 {
            return Some(Privacy::Closed);
        }
        holds_private_key(&file).then_some(Privacy::Key)
    }
}

/// Tells the private files among the copies in a run's folder, which an older release has made or
/// a user has put there.
pub(crate) struct PrivateCopies {
    copies: PrivateFiles,
    /// The project that has these files, if it is here or around the run's folder. Only that has
    /// the permissions of the folders.
    originals: Option<PrivateFiles>,
}

impl PrivateCopies {
    pub(crate) fn find(run: &RunFolder, plan: &Plan) -> Self {
        let start = Path::new(plan.virtual_lab.folder.as_deref().unwrap_or_default());
        let here = std::env::current_dir().unwrap_or_default();
        let place = run.path().canonicalize().unwrap_or_default();
        let folders = [here.as_path()]
            .into_iter()
            .chain(place.ancestors().skip(1));
        let originals = folders
            .filter_map(|folder| project_at(folder, start).ok())
            .find(|project| stand_in(run.path(), project).is_none())
            .map(|project| PrivateFiles::new(&project, plan, Some(run.path())));

        let carried = Project {
            source: run.file(CARRIED),
            place: PathBuf::new(),
            start: start.to_owned(),
        };
        let mut copies = PrivateFiles::new(&carried, plan, Some(run.path()));
        if let Some(originals) = &originals {
            copies.readers = originals.readers;
        }
        PrivateCopies { copies, originals }
    }

    /// Whether the copy at this path below the project's top is private.
    pub(crate) fn contains(&self, relative: &Path) -> bool {
        let mut all = self.originals.iter().chain([&self.copies]);
        all.any(|files| files.judge(relative).is_some())
    }
}

/// Whether a file of a run's folder is a private one that a command or the user has copied there.
pub(crate) fn is_private_copy(run: &Path, relative: &Path) -> bool {
    // These quote only the scenario and the calls, and a pack is of no use without them.
    let own = ["plan.toml", UNSHRUNK, PAGE, "history.jsonl"];
    if own.iter().any(|name| relative == Path::new(name)) {
        return false;
    }
    let file = run.join(relative);
    let readers = readers_below(run, &run.join("plan.toml"));
    readers & !readers_below(run, &file) != 0 || holds_private_key(&file)
}

/// The files of the project that a run has read, by their paths below its top, each with its hash.
pub(crate) fn files_of_project(fingerprint: &Fingerprint) -> impl Iterator<Item = (&Path, &str)> {
    fingerprint.files.iter().filter_map(|(path, hash)| {
        let relative = Path::new(path).strip_prefix(paths::PROJECT).ok()?;
        Some((relative, hash.as_str()))
    })
}

/// A path up to its first hidden part, so that a message names `.venv` once, and not its files.
pub(crate) fn up_to_hidden(relative: &Path) -> &Path {
    let hidden = relative.ancestors().filter(|path| is_hidden(path));
    hidden.last().unwrap_or(relative)
}

fn is_hidden(relative: &Path) -> bool {
    let mut names = relative.iter();
    names.any(|name| name.as_encoded_bytes().starts_with(b"."))
}

/// Those of [`READERS`] who may read `path`, once they have reached `root`.
fn readers_below(root: &Path, path: &Path) -> u32 {
    let mode = |path: &Path| {
        path.metadata()
            .map_or(u32::MAX, |status| status.permissions().mode())
    };
    let mut readers = READERS & mode(path);
    for folder in path.ancestors().skip(1) {
        if !root.starts_with(folder) {
            // The bit to enter a folder stands two places below the bit to read.
            readers &= mode(folder) << 2;
        }
    }
    readers
}

/// Whether a file of text has a private key. A file that cannot be read cannot be copied either.
fn holds_private_key(path: &Path) -> bool {
    // Opening a pipe would block.
    if !path.is_file() {
        return false;
    }
    let Ok(mut file) = File::open(path) else {
        return false;
    };

    let mut text = Vec::new();
    while let Ok(1..) = (&mut file).take(PIECE_BYTES).read_to_end(&mut text) {
        if text.contains(&0) {
            return false;
        }
        if has_private_key(&text) {
            return true;
        }
        // A key may begin at the end of this piece.
        text.drain(..text.len().saturating_sub(2 * KEY_START_BYTES));
    }
    false
}

/// Whether a text has a private key in PEM, also within a string of JSON. Programs that read such
/// keys contain the first line too, so the key itself has to follow.
fn has_private_key(text: &[u8]) -> bool {
    const LABEL: &[u8] = b"PRIVATE KEY-----";
    memmem::find_iter(text, LABEL).any(|at| {
        let rest = &text[at + LABEL.len()..];
        let rest = &rest[..rest.len().min(KEY_START_BYTES)];
        let mut words = rest.split(|byte| !byte.is_ascii_alphanumeric() && !b"+/".contains(byte));
        words.any(|word| word.len() >= KEY_LINE_MIN) || memmem::find(rest, b"DEK-Info: ").is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &str = "MadeUpMadeUpMadeUpMadeUpMadeUpMadeUpMadeUpMadeUpMadeUpMadeUp0123";

    #[test]
    fn a_key_is_told_from_a_certificate_and_from_code_that_reads_keys() {
        let begin = |label: &str| format!("-----BEGIN {label}-----");
        for key in [
            format!("{}\n{BODY}\n", begin("PRIVATE KEY")),
            format!("{}\r\n  {BODY}", begin("OPENSSH PRIVATE KEY")),
            format!("{}\nDEK-Info: DES-CBC,00\n", begin("RSA PRIVATE KEY")),
            format!("KEY = ('{}\\n'\n       '{BODY}\\n'", begin("PRIVATE KEY")),
            format!(r#"{{"key":"{}\n{BODY}"}}"#, begin("EC PRIVATE KEY")),
        ] {
            assert!(has_private_key(key.as_bytes()), "{key}");
        }
        for other in [
            format!("{}\n{BODY}\n", begin("CERTIFICATE")),
            format!("if line == '{}':\n    read()", begin("PRIVATE KEY")),
        ] {
            assert!(!has_private_key(other.as_bytes()), "{other}");
        }
    }

    #[test]
    fn a_key_is_found_anywhere_in_a_long_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for before in [0, PIECE_BYTES - 50, PIECE_BYTES - 20, 2 * PIECE_BYTES] {
            let filler = "#".repeat(usize::try_from(before).unwrap());
            let text = format!("{filler}-----BEGIN PRIVATE KEY-----\n{BODY}\n");
            fs::write(&file, text).unwrap();
            assert!(holds_private_key(file.path()), "{before}");
        }

        // A program may have the test keys of its libraries, and no replay can do without it.
        fs::write(&file, format!("\0-----BEGIN PRIVATE KEY-----\n{BODY}")).unwrap();
        assert!(!holds_private_key(file.path()));
    }

    #[test]
    fn a_file_is_closed_only_beside_a_scenario_that_is_not() {
        let top = tempfile::tempdir().unwrap();
        let root = top.path().canonicalize().unwrap();
        fs::create_dir(root.join("own")).unwrap();
        for (name, mode) in [("all", 0o644), ("group", 0o640), ("own/all", 0o644)] {
            fs::write(root.join(name), "").unwrap();
            fs::set_permissions(root.join(name), fs::Permissions::from_mode(mode)).unwrap();
        }
        fs::set_permissions(root.join("own"), fs::Permissions::from_mode(0o700)).unwrap();
        fs::write(root.join(".env"), "").unwrap();
        std::os::unix::fs::symlink(".env", root.join("link")).unwrap();

        let judged_beside = |scenario: &str| {
            let files = PrivateFiles {
                project: project_at(&root, Path::new("")).unwrap(),
                root: root.clone(),
                readers: readers_below(&root, &root.join(scenario)),
                identity: None,
            };
            ["all", "group", "own/all", "link"].map(|name| files.judge(Path::new(name)))
        };
        let closed = Some(Privacy::Closed);
        let hidden = Some(Privacy::Hidden);
        assert_eq!(judged_beside("all"), [None, closed, closed, hidden]);
        assert_eq!(judged_beside("group"), [None, None, closed, hidden]);
        assert_eq!(judged_beside("own/all"), [None, None, None, hidden]);
    }
}

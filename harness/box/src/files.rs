//! Files look the same in every box, whichever file system holds them.
//!
//! Files from outside cannot change during a run. Reading them takes no virtual time and lets no
//! other thread run, so it does not matter where a loader finds a library, or whether Python finds
//! a module compiled.

mod allocation;
mod listing;
mod procfs;
mod status;
mod terminal;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};

use libc::{AT_FDCWD, SYS_creat, SYS_open, SYS_openat};
use rustix::fs::FileType;
use rustix::io::{Errno, Result};

use crate::kernel::page::SCRATCH;
use crate::kernel::tracee::Tracee;
use crate::kernel::{int, register};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::FileId;
use crate::machine::thread::OpenFile;
use crate::sandbox::facts::FILES;
use crate::sandbox::mounts::{OWN_FOLDERS, SUPERVISOR_FOLDER};
use crate::terms::{Order, paths};
pub(crate) use allocation::fallocate;
use listing::Listings;
use procfs::Content;
use status::Inodes;
pub(crate) use status::statfs;

/// This folder is hidden in the project. Python would otherwise find a compiled module on one
/// machine only, and read other files than those that a run's folder carries.
const PYTHON_CACHE: &str = "__pycache__";

/// Where a file comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    /// Programs create the file during the run.
    Run,
    /// The file is in the user's project folder.
    Project,
    /// `/proc` or `/sys`.
    Kernel,
    /// The file belongs to the host system, such as a library.
    System,
}

/// Whether this is the file of libstdc++, in any version.
fn is_cpp_library(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default();
    name.as_bytes().starts_with(b"libstdc++.so")
}

pub(crate) struct Files {
    shown: Vec<PathBuf>,
    pub(crate) inodes: Inodes,
    listings: Listings,
    /// The files of the project that the run has opened for writing.
    written: BTreeSet<PathBuf>,
    /// The pipes that programs take for terminals.
    pub(crate) terminals: BTreeSet<FileId>,
}

impl Files {
    pub(crate) fn new(order: &Order) -> Self {
        Files {
            shown: order.shown.clone(),
            inodes: Inodes::default(),
            listings: BTreeMap::new(),
            written: BTreeSet::new(),
            terminals: BTreeSet::new(),
        }
    }

    fn origin(&self, path: &Path) -> Origin {
        let is_own = OWN_FOLDERS.iter().any(|folder| path.starts_with(folder));
        match path {
            _ if path.starts_with(paths::PROJECT) => Origin::Project,
            _ if path.starts_with("/proc") || path.starts_with("/sys") => Origin::Kernel,
            _ if self.shown.iter().any(|shown| path.starts_with(shown)) => Origin::System,
            // A pipe or a socket has no path.
            _ if is_own && path != Path::new(paths::PROGRAM) || path.is_relative() => Origin::Run,
            _ => Origin::System,
        }
    }

    /// Whether a call that names a file only looks at one that cannot change.
    pub(crate) fn reads_unchanging_file(&self, call: &Call) -> bool {
        let opens = matches!(call.number, SYS_open | SYS_openat | SYS_creat);
        !(opens && opens_to_write(call))
            && path_of(call).is_ok_and(|path| {
                self.origin(&path) != Origin::Run && !self.written.contains(&path)
            })
    }

    /// Handles the system calls `open`, `openat` and `creat`, and records how the run uses the
    /// file. `proc_net_text` generates the contents of the files in `/proc/net`.
    pub(crate) fn open(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        proc_net_text: &mut dyn FnMut(&mut Machine, &Call, &Path) -> Option<String>,
    ) -> Answer {
        let path = path_of(call)?;
        let origin = self.origin(&path);
        let opened = match origin {
            Origin::Project if is_hidden(&path) => return Err(Errno::NOENT),
            Origin::Kernel => open_proc_or_sys_file(machine, call, &path, proc_net_text)?,
            _ => machine.execute(call)?,
        };

        self.record_open(machine, call, path, origin, int(register(opened)))?;
        Ok(Reply::Value(opened))
    }

    /// Records that a program has opened the file at `path` as the descriptor `fd`.
    fn record_open(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        path: PathBuf,
        origin: Origin,
        fd: i32,
    ) -> Result<()> {
        let file = machine.descriptor(call, fd)?;
        let is_from_host = matches!(origin, Origin::Project | Origin::System);
        if is_from_host && file.kind() == FileType::RegularFile {
            self.record_dependency(machine, &path);
            track_possible_library(machine, call, &path, fd)?;
        }

        // A file from outside the box counts as unchanging, unless the run has opened it to write.
        if opens_to_write(call) {
            self.inodes.create(&file.stat, machine.clock.now());
            if origin == Origin::Project {
                self.written.insert(path);
            }
        } else if origin != Origin::Run && !self.written.contains(&path) {
            let process = machine.process(call.process)?;
            process.unchanging_descriptors.insert(fd);
        }
        Ok(())
    }

    /// After an exec, records the program at `path` and its loader as files that the run needs.
    pub(crate) fn note_program(&self, machine: &mut Machine, process: Tracee, path: &Path) {
        self.record_dependency(machine, path);
        for mapping in process.proc("maps").lines() {
            let path = mapping.find(" /").map(|at| Path::new(&mapping[at + 1..]));
            path.into_iter()
                .for_each(|path| self.record_dependency(machine, path));
        }
    }

    /// Records that the run depends on this file. A file of the project is recorded under the path
    /// that programs use, and a system file under its real path.
    fn record_dependency(&self, machine: &mut Machine, path: &Path) {
        match (self.origin(path), fs::canonicalize(path)) {
            (Origin::Project, Ok(_)) => machine.journal.files.insert(path.to_owned()),
            (_, Ok(real)) if self.origin(&real) == Origin::System && !is_generated(&real) => {
                machine.journal.files.insert(real)
            }
            _ => false,
        };
    }
}

/// Opens a file in `/proc` or `/sys`, which may be hidden or replaced by generated text.
fn open_proc_or_sys_file(
    machine: &mut Machine,
    call: &mut Call,
    path: &Path,
    proc_net_text: &mut dyn FnMut(&mut Machine, &Call, &Path) -> Option<String>,
) -> Result<i64> {
    if let Ok(name) = path.strip_prefix("/proc/net")
        && let Some(text) = proc_net_text(machine, call, name)
    {
        return open_generated_file(machine, call, &text);
    }
    match procfs::content(machine, call, path) {
        Content::Real => machine.execute(call),
        Content::Absent => Err(Errno::NOENT),
        Content::Text(text) => open_generated_file(machine, call, &text),
    }
}

/// Whether the sandbox generates this file, or it is the loader's cache of library paths.
fn is_generated(path: &Path) -> bool {
    let mut own = FILES
        .iter()
        .map(|(path, _)| *path)
        .chain(["/etc/ld.so.cache"]);
    own.any(|own| path == Path::new(own))
}

fn is_hidden(path: &Path) -> bool {
    path.iter().any(|name| name == PYTHON_CACHE)
}

fn opens_to_write(call: &Call) -> bool {
    let flags = match call.number {
        SYS_creat => return true,
        SYS_open => call.int(1),
        _ => call.int(2),
    };
    flags & (libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC) != 0
}

/// Has the call open a fresh file with this text.
fn open_generated_file(machine: &mut Machine, call: &mut Call, text: &str) -> Result<i64> {
    let path = Path::new(SUPERVISOR_FOLDER).join("text");
    fs::write(&path, text).map_err(|_| Errno::NOSPC)?;
    let name = machine
        .clock
        .page
        .fill(SCRATCH, path.as_os_str().as_bytes());
    let opened = machine.execute_as(call, SYS_open, &[name, register(libc::O_CLOEXEC)]);
    rustix::fs::unlink(&path).and(opened)
}

/// The absolute path that a call names, without `.` and `..`. Links are not followed.
pub(crate) fn path_of(call: &Call) -> Result<PathBuf> {
    let (folder, name) = match call.number {
        SYS_openat
        | libc::SYS_newfstatat
        | libc::SYS_faccessat
        | libc::SYS_faccessat2
        | libc::SYS_readlinkat
        | libc::SYS_execveat => (call.int(0), call.args[1]),
        _ => (AT_FDCWD, call.args[0]),
    };
    let name = call.thread.path(name)?;
    let mut path = if name.is_absolute() {
        PathBuf::new()
    } else {
        path_of_descriptor(call, folder)?
    };
    for part in name.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir => drop(path.pop()),
            part => path.push(part),
        }
    }
    Ok(path)
}

fn path_of_descriptor(call: &Call, number: i32) -> Result<PathBuf> {
    let link = match number {
        AT_FDCWD => format!("/proc/{}/cwd", call.thread.0),
        number => format!("/proc/{}/fd/{number}", call.thread.0),
    };
    fs::read_link(link).map_err(|_| Errno::BADF)
}

/// Updates the record of a process that has opened a file which may be a shared library.
fn track_possible_library(
    machine: &mut Machine,
    call: &Call,
    path: &Path,
    descriptor: i32,
) -> Result<()> {
    // Loading a library makes the cached mappings out of date.
    machine.process(call.process)?.mappings = None;
    if is_cpp_library(path) {
        machine.process(call.process)?.cpp_library = Some(OpenFile {
            number: descriptor,
            path: path.to_owned(),
        });
    }
    Ok(())
}

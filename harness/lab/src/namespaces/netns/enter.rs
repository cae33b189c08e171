//! Moves this program into new namespaces, before it starts any thread.
//!
//! Entering takes four processes of the same executable. The first, which the user called, stays
//! outside. The second creates the namespaces and stops, so that the first can write its user map,
//! which no process inside may do. The third is PID 1 inside: it reaps zombies, and when it ends,
//! the kernel kills every process inside. The fourth does the work that the user asked for. Each
//! forwards signals to the next and returns the exit code to the one before, and dies when that one
//! dies.

pub(super) mod shared_memory;

use std::ffi::{CStr, OsString};
use std::fs;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::io::Errno;
use rustix::mount::{MountFlags, MountPropagationFlags, mount, mount_change};
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, getpid, kill_process, set_parent_process_death_signal,
    waitid,
};
use rustix::thread::UnshareFlags;

use super::forwarder;
use super::words::{ENTER_SUBCOMMAND, FIRST_SUBCOMMAND, INSIDE_FLAG};
use crate::os::process::bind_to_parent;
use shared_memory::KeptFolder;

/// The namespaces that a run unshares in addition to the user namespace.
const OWN: UnshareFlags = UnshareFlags::NEWNET
    .union(UnshareFlags::NEWNS)
    .union(UnshareFlags::NEWPID)
    .union(UnshareFlags::NEWUTS)
    .union(UnshareFlags::NEWIPC);

/// Runs this program with `--inside` and the arguments `words` in new namespaces, and returns
/// its exit code. The command reads or writes in `folders`. The process must have one thread.
///
/// # Errors
/// If this program cannot be started again. Why it could not enter is told by the process that
/// tried, which then ends with an exit code of its own.
pub fn enter(words: &[OsString], folders: &[PathBuf]) -> io::Result<u8> {
    let mut command = call(ENTER_SUBCOMMAND)?;
    shared_memory::announce(folders, &mut command)?;
    command
        .arg(std::process::id().to_string())
        .arg("--")
        .args(words);
    // The child gets its own process group, so that Ctrl-C reaches it only once, forwarded by this
    // process.
    command.process_group(0);
    let child = command.spawn()?;
    let pid = pid_of(&child)?;
    let status = waitid(
        WaitId::Pid(pid),
        WaitIdOptions::EXITED | WaitIdOptions::STOPPED | WaitIdOptions::NOWAIT,
    )?;
    if status.is_some_and(|status| status.stopped()) {
        if let Err(error) = write_id_maps(pid) {
            kill_process(pid, Signal::KILL)?;
            return Err(explained(
                "cannot map user and group ids in the new namespaces",
                &error,
            ));
        }
        kill_process(pid, Signal::CONT)?;
    }
    forwarder::wait_for_child(&child)
}

/// Creates the namespaces, runs `words` in them, and returns the exit code. `parent` is the process
/// that called [`enter`]. The process must have one thread.
///
/// # Errors
/// If this machine forbids a step; the error says why.
pub fn cross(parent: u32, words: &[OsString]) -> io::Result<u8> {
    bind_to_parent(parent)?;
    unshare_namespaces()?;
    kill_process(getpid(), Signal::STOP)?;
    // Set the parent-death signal again: the kernel may have cleared it when the process became
    // another user.
    bind_to_parent(parent)?;
    let mut command = call(FIRST_SUBCOMMAND)?;
    command.arg("--").args(words);
    // Nothing is written to this pipe. It closes when this process dies, which tells the child.
    command.stdin(Stdio::piped());
    forwarder::wait_for_child(&command.spawn()?)
}

/// Acts as PID 1 of the new namespaces: mounts their file systems, runs `words`, and returns the
/// exit code.
///
/// # Errors
/// If this machine forbids a step; the error says why.
pub fn be_first(words: &[OsString]) -> io::Result<u8> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let parent_pipe = io::stdin().as_fd().try_clone_to_owned()?;

    let private = MountPropagationFlags::REC | MountPropagationFlags::PRIVATE;
    mount_change("/", private)
        .map_err(|error| explained("this machine refuses private mounts", &error.into()))?;
    mount_new("proc", "/proc")?;

    // The run gets its own `/dev/shm`, since a killed PostgreSQL leaves its shared memory behind.
    // The folders there that the run needs are opened first, and shown again in the new mount.
    let kept_folders = KeptFolder::open_announced()?;
    if !kept_folders.iter().any(KeptFolder::is_whole_dev_shm) {
        mount_new("tmpfs", shared_memory::PATH)?;
        for folder in &kept_folders {
            folder.mount_again()?;
        }
    }
    // The working directory may be a hidden folder, in which the disks' mounts would not appear.
    if !kept_folders.is_empty() {
        std::env::set_current_dir(std::env::current_dir()?)?;
    }

    let mut command = call(INSIDE_FLAG)?;
    command.args(words).stdin(Stdio::null());
    forwarder::run_as_init(command, parent_pipe)
}

/// Mounts a new file system of this `kind` at `place`.
fn mount_new(kind: &str, place: &str) -> io::Result<()> {
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    match mount(kind, place, kind, flags, None::<&CStr>) {
        // Not every machine has both mount points, `/proc` and `/dev/shm`.
        Ok(()) | Err(Errno::NOENT) => Ok(()),
        Err(error) => {
            let what = format!("{place} of the new namespaces cannot be mounted");
            Err(explained(&what, &error.into()))
        }
    }
}

/// Unshares the namespaces. A user namespace is included if it is allowed, since then even root
/// cannot harm anything outside. Without it, only root succeeds.
fn unshare_namespaces() -> io::Result<()> {
    #[expect(
        deprecated,
        reason = "the replacement is unsafe for the sake of other flags: this process has one \
                  thread, from which nothing can be taken"
    )]
    let unshare = rustix::thread::unshare;
    match unshare(UnshareFlags::NEWUSER | OWN) {
        Ok(()) => Ok(()),
        Err(refused) => unshare(OWN)
            .map_err(|_| explained("this machine refuses user namespaces", &refused.into())),
    }
}

fn explained(what: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{what} ({error})"))
}

/// Writes the maps of users and groups for a process that has just entered a user namespace.
fn write_id_maps(process: Pid) -> io::Result<()> {
    let folder = PathBuf::from(format!("/proc/{}", process.as_raw_pid()));
    let space = |folder: &Path| fs::read_link(folder.join("ns/user"));
    if space(&folder)? == space(Path::new("/proc/self"))? {
        return Ok(());
    }
    if !rustix::process::geteuid().is_root() {
        // Without this, only root may write the map of groups.
        fs::write(folder.join("setgroups"), "deny")?;
    }
    let user = rustix::process::geteuid().as_raw();
    let group = rustix::process::getegid().as_raw();
    fs::write(folder.join("uid_map"), id_map("/proc/self/uid_map", user)?)?;
    fs::write(folder.join("gid_map"), id_map("/proc/self/gid_map", group)?)
}

/// Root maps every id to itself. Any other user becomes root in the namespace, which has no other
/// id.
fn id_map(own: &str, number: u32) -> io::Result<String> {
    if !rustix::process::geteuid().is_root() {
        return Ok(format!("0 {number} 1\n"));
    }
    let mut id_map = String::new();
    for line in fs::read_to_string(own)?.lines() {
        if let [here, _, count] = line.split_whitespace().collect::<Vec<_>>()[..] {
            id_map.push_str(&format!("{here} {here} {count}\n"));
        }
    }
    Ok(id_map)
}

/// A command that starts this program with `word` as its first argument.
pub(super) fn call(word: &str) -> io::Result<Command> {
    #[expect(
        clippy::disallowed_methods,
        reason = "this is the lab starting a process"
    )]
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(word);
    Ok(command)
}

pub(super) fn pid_of(child: &Child) -> io::Result<Pid> {
    let number = i32::try_from(child.id()).ok();
    let impossible = || io::Error::other("the kernel returned an invalid process id");
    number.and_then(Pid::from_raw).ok_or_else(impossible)
}

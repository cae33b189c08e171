//! Controls processes on Linux, with pidfds, `/proc` and the parent's death signal.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::process::Child;
use std::sync::Arc;

use rustix::fs::{AtFlags, CWD, Gid, Uid, chownat};
use rustix::io::Errno;
use rustix::process::{
    Pid, PidfdFlags, Signal, WaitId, WaitIdOptions, pidfd_open, pidfd_send_signal,
    set_parent_process_death_signal, waitid,
};
use rustix::thread::{
    LinkNameSpaceType, UnshareFlags, move_into_link_name_space, set_thread_gid, set_thread_groups,
    set_thread_uid,
};
use testimony_box::inside::{self, Host};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::Exit;
use super::exec::{Entrance, check_parent};
use crate::os::seccomp::announce_saves;

/// The id of the user `nobody`. Programs look up their own name, and this number has one
/// everywhere.
const NOBODY: u32 = 65_534;

/// A pidfd, which keeps referring to its process even if the pid is reused.
#[derive(Debug)]
pub(super) struct Handle(Arc<OwnedFd>);

impl Handle {
    /// The child must not have been reaped, so that its pid is still its own.
    pub(super) fn of(child: &Child) -> io::Result<Self> {
        Handle::of_process(child.id())
    }

    /// Opens a handle for any process. Only a child can be waited for.
    pub(super) fn of_process(process: u32) -> io::Result<Self> {
        let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
        let impossible = || io::Error::other("the kernel returned an invalid process id");
        let opened = pidfd_open(pid.ok_or_else(impossible)?, PidfdFlags::empty())?;
        Ok(Handle(Arc::new(opened)))
    }

    /// Sends SIGSTOP. Returns whether the process still existed, so that its pid has not been
    /// reused.
    pub(super) fn stop(&self) -> bool {
        pidfd_send_signal(&self.0, Signal::STOP).is_ok()
    }

    /// Sends a signal. It is no error if the process has ended.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        match pidfd_send_signal(&self.0, signal) {
            Err(error) if error != Errno::SRCH => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Whether the process has ended, without reaping it. With `wait`, blocks until it has.
    pub(super) fn has_ended(&self, wait: bool) -> io::Result<bool> {
        let patience = if wait {
            WaitIdOptions::empty()
        } else {
            WaitIdOptions::NOHANG
        };
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT | patience;
        Ok(waitid(WaitId::PidFd(self.0.as_fd()), options)?.is_some())
    }

    /// Reaps the process if it has ended.
    pub(super) fn reap(&self) -> io::Result<Option<Exit>> {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG;
        let status = waitid(WaitId::PidFd(self.0.as_fd()), options)?;
        Ok(status.map(|status| Exit {
            code: status.exit_status(),
            signal: status.terminating_signal(),
        }))
    }
}

/// A pidfd that is registered with the async runtime, to await the process's exit.
#[derive(Debug)]
pub(super) struct ExitWatch(AsyncFd<Arc<OwnedFd>>);

impl ExitWatch {
    /// Must be called within a runtime.
    pub(super) fn of(handle: &Handle) -> io::Result<Self> {
        #[expect(
            deprecated,
            reason = "the replacement is unsafe for the sake of other types: an OwnedFd never changes"
        )]
        let end = AsyncFd::with_interest(Arc::clone(&handle.0), Interest::READABLE)?;
        Ok(ExitWatch(end))
    }

    /// Returns when the process may have ended.
    pub(super) async fn await_possible_exit(&self) -> io::Result<()> {
        // A pidfd stays readable once its process has ended, so the readiness need not be cleared.
        self.0.readable().await.map(drop)
    }
}

/// Whether the lab can see what becomes of processes; otherwise what to do about that.
pub fn sees_processes() -> Result<(), String> {
    if Path::new("/proc/self/stat").exists() {
        Ok(())
    } else {
        Err("the lab verifies pauses and kills in /proc; mount it".to_owned())
    }
}

/// Reads `/proc/PID/task/TID/file` for each thread of a process. Skips threads that have ended.
pub(crate) fn of_threads(process: u32, file: &str) -> io::Result<Vec<String>> {
    let mut texts = Vec::new();
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        texts.extend(fs::read_to_string(thread?.path().join(file)));
    }
    Ok(texts)
}

/// The states of all threads that have not ended, as letters of proc(5).
pub(super) fn states(process: u32) -> io::Result<Vec<char>> {
    let stats = of_threads(process, "stat").unwrap_or_default();
    // The command's name stands in parentheses and may itself contain anything.
    let state = |stat: &String| {
        let (_, rest) = stat.rsplit_once(") ")?;
        rest.chars().next()
    };
    let states = stats.iter().filter_map(state);
    Ok(states.filter(|state| !"ZX".contains(*state)).collect())
}

/// The direct children of a process.
pub(super) fn children(process: u32) -> io::Result<Vec<u32>> {
    // Only kernels with CONFIG_PROC_CHILDREN have this file; see proc_tid_children(5). Without a
    // fallback, a pause would miss a server that a script has started.
    if Path::new("/proc/thread-self/children").exists() {
        listed_children(process)
    } else {
        children_by_parent(process)
    }
}

/// The children of a process as the kernel lists them.
fn listed_children(process: u32) -> io::Result<Vec<u32>> {
    let lists = of_threads(process, "children")?;
    let numbers = lists.iter().flat_map(|list| list.split_whitespace());
    Ok(numbers.filter_map(|number| number.parse().ok()).collect())
}

/// Finds the children of a process by reading all of `/proc`. This is slow, but works everywhere.
fn children_by_parent(process: u32) -> io::Result<Vec<u32>> {
    let mut children = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.parse().ok());
        // A process that has ended meanwhile has no parent.
        let parent = |number: &u32| {
            let stat = fs::read_to_string(format!("/proc/{number}/stat")).ok()?;
            let (_, rest) = stat.rsplit_once(") ")?;
            rest.split(' ').nth(1)?.parse::<u32>().ok()
        };
        children.extend(number.filter(|number| parent(number) == Some(process)));
    }
    Ok(children)
}

/// Enters the node's network, drops root and intercepts syncs, as far as `entrance` asks for that.
/// Also makes this process die with the harness.
pub(super) fn enter(entrance: &Entrance) -> io::Result<()> {
    if let Some(path) = &entrance.net {
        enter_network(path)?;
    }
    if let Some(data) = &entrance.unprivileged
        && rustix::process::geteuid().is_root()
    {
        give_up_root(data)?;
    }
    // Set the parent-death signal only now, because the kernel clears it when a process changes its
    // user.
    bind_to_parent(entrance.parent)?;
    if entrance.announce_saves {
        announce_saves()?;
    }
    Ok(())
}

/// Moves this thread into a network namespace, or onto a [host](super::path_of_host) of the box.
pub(crate) fn enter_network(path: &Path) -> io::Result<()> {
    if inside::is_inside() {
        let number = path.to_string_lossy().parse().map_err(io::Error::other)?;
        return inside::move_to(Host(number));
    }
    let space = File::open(path)?;
    let kind = Some(LinkNameSpaceType::Network);
    Ok(move_into_link_name_space(space.as_fd(), kind)?)
}

/// Asks the kernel to kill this process when the thread that started it ends.
pub(crate) fn bind_to_parent(parent: u32) -> io::Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))?;
    check_parent(parent)
}

/// Enters a user namespace in which root has another id, and so owns the same files. Where that is
/// refused, it becomes another user, which is given the data.
fn give_up_root(data: &Path) -> io::Result<()> {
    // Read the group first, because it is unmapped in the new namespace.
    let group = rustix::process::getegid().as_raw();
    #[expect(
        deprecated,
        reason = "the replacement is unsafe for the sake of other flags: this process has one \
                  thread, from which nothing can be taken"
    )]
    let renamed = rustix::thread::unshare(UnshareFlags::NEWUSER);
    if renamed.is_ok() {
        fs::write("/proc/self/setgroups", "deny")?;
        fs::write("/proc/self/uid_map", format!("{NOBODY} 0 1\n"))?;
        return fs::write("/proc/self/gid_map", format!("{NOBODY} {group} 1\n"));
    }
    chown_to_nobody(data)?;
    set_thread_groups(&[])?;
    set_thread_gid(Gid::from_raw(NOBODY))?;
    Ok(set_thread_uid(Uid::from_raw(NOBODY))?)
}

/// Gives a folder and all that is in it to the user `nobody`.
fn chown_to_nobody(path: &Path) -> io::Result<()> {
    let user = Uid::from_raw(NOBODY);
    let group = Gid::from_raw(NOBODY);
    chownat(
        CWD,
        path,
        Some(user),
        Some(group),
        AtFlags::SYMLINK_NOFOLLOW,
    )?;
    if fs::symlink_metadata(path)?.is_dir() {
        for entry in fs::read_dir(path)? {
            chown_to_nobody(&entry?.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_child_is_found_with_and_without_a_list_of_children() {
        #[expect(
            clippy::disallowed_methods,
            reason = "no other code starts or ends this child"
        )]
        let mut child = Command::new("cat")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let this = std::process::id();
        let found = children_by_parent(this).unwrap();
        let listed = children(this).unwrap();
        let number = child.id();
        drop(child.stdin.take());
        child.wait().unwrap();
        assert!(found.contains(&number) && listed.contains(&number));
        assert!(!children_by_parent(number).unwrap().contains(&number));
    }
}

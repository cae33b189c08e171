//! Controls processes on Linux, with pidfds, `/proc` and the parent's death signal.

use std::fs::{self, File};
use std::io;
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustix::fs::{AtFlags, CWD, Gid, Uid, chownat};
use rustix::io::Errno;
use rustix::process::{
    PidfdFlags, Signal, WaitId, WaitIdOptions, pidfd_open, pidfd_send_signal,
    set_parent_process_death_signal, waitid,
};
use rustix::thread::{
    LinkNameSpaceType, UnshareFlags, move_into_link_name_space, set_thread_gid, set_thread_groups,
    set_thread_uid,
};
use testimony_box::inside::{self, Host};
use testimony_engine::finding::Exit;

use super::interface::{
    CpuTimes, Entrance, Handle, LoadMeter, System, ThreadTimes, check_parent, has_ended,
};
use crate::os::process::family;
use crate::os::seccomp::announce_saves;

/// The id of the user `nobody`. Programs look up their own name, and this number has one
/// everywhere.
const NOBODY: u32 = 65_534;

pub(super) struct Linux;

impl System for Linux {
    fn sees_processes(&self) -> Result<(), String> {
        if Path::new("/proc/self/stat").exists() {
            Ok(())
        } else {
            Err("the lab verifies pauses and kills in /proc; mount it".to_owned())
        }
    }

    fn handle(&self, process: u32) -> io::Result<Box<dyn Handle>> {
        let opened = pidfd_open(family::pid(process)?, PidfdFlags::empty())?;
        Ok(Box::new(Pidfd(Arc::new(opened))))
    }

    fn states(&self, process: u32) -> io::Result<Vec<char>> {
        let mut states = Vec::new();
        for stat in read_thread_files(process, "stat").unwrap_or_default() {
            // The command's name stands in parentheses and may itself contain anything.
            if let Some((_, rest)) = stat.rsplit_once(") ")
                && let Some(state) = rest.chars().next()
                && !matches!(state, 'Z' | 'X')
            {
                states.push(state);
            }
        }
        Ok(states)
    }

    fn children(&self, process: u32) -> io::Result<Vec<u32>> {
        // Only kernels with CONFIG_PROC_CHILDREN have this file; see proc_tid_children(5). Without
        // a fallback, a pause would miss a server that a script has started.
        if Path::new("/proc/thread-self/children").exists() {
            listed_children(process)
        } else {
            children_by_parent(process)
        }
    }

    fn program(&self, process: u32) -> io::Result<PathBuf> {
        fs::read_link(format!("/proc/{process}/exe"))
    }

    fn cpu_times(&self, processes: &[u32]) -> CpuTimes {
        let mut members = processes.to_vec();
        for process in processes {
            members.extend(family::descendants(*process));
        }

        let mut times = CpuTimes::default();
        for member in members {
            times.states.extend(self.states(member).unwrap_or_default());
            let Ok(threads) = fs::read_dir(format!("/proc/{member}/task")) else {
                continue;
            };
            for thread in threads.flatten() {
                if let Ok(number) = thread.file_name().to_string_lossy().parse()
                    && let Some(of_thread) = thread_times(&thread.path())
                {
                    times.threads.insert(number, of_thread);
                }
            }
        }
        times
    }

    fn watch_load(&self) -> Box<dyn LoadMeter> {
        Box::new(TicksSince(Ticks::read()))
    }

    fn ephemeral_ports(&self) -> RangeInclusive<u16> {
        let text = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
        let ends: Vec<u16> = text.split_whitespace().flat_map(str::parse).collect();
        match ends[..] {
            [first, last] => first..=last,
            _ => 0..=u16::MAX,
        }
    }

    /// See `SO_REUSEADDR` in socket(7).
    fn shares_held_ports(&self) -> bool {
        true
    }

    fn enter(&self, entrance: &Entrance) -> io::Result<()> {
        enter(entrance)
    }
}

/// A pidfd, which keeps referring to its process even if the pid is reused.
#[derive(Debug)]
struct Pidfd(Arc<OwnedFd>);

impl Handle for Pidfd {
    fn stop(&self) -> bool {
        pidfd_send_signal(&self.0, Signal::STOP).is_ok()
    }

    fn signal(&self, signal: Signal) -> io::Result<()> {
        match pidfd_send_signal(&self.0, signal) {
            Err(error) if error != Errno::SRCH => Err(error.into()),
            _ => Ok(()),
        }
    }

    fn has_ended(&self, wait: bool) -> io::Result<bool> {
        has_ended(&WaitId::PidFd(self.0.as_fd()), wait)
    }

    fn reap(&self) -> io::Result<Option<Exit>> {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG;
        let status = waitid(WaitId::PidFd(self.0.as_fd()), options)?;
        Ok(status.map(|status| Exit {
            code: status.exit_status(),
            signal: status.terminating_signal(),
        }))
    }

    fn exit_descriptor(&self) -> Option<Arc<OwnedFd>> {
        Some(Arc::clone(&self.0))
    }
}

/// The idle and the total time of all cores since boot, in clock ticks.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Ticks {
    idle: u64,
    all: u64,
}

impl Ticks {
    fn read() -> Option<Self> {
        Ticks::parse(&fs::read_to_string("/proc/stat").ok()?)
    }

    /// The first line has user, nice, system, idle, iowait, irq, softirq and steal; see proc(5).
    fn parse(stat: &str) -> Option<Self> {
        let words = stat.lines().next()?.split_whitespace().skip(1).take(8);
        let ticks: Vec<u64> = words.map_while(|word| word.parse().ok()).collect();
        Some(Ticks {
            idle: *ticks.get(3)?,
            all: ticks.iter().sum(),
        })
    }

    fn idle_share_since(self, before: Ticks) -> f64 {
        let all = self.all.saturating_sub(before.all).max(1);
        self.idle.saturating_sub(before.idle) as f64 / all as f64
    }
}

struct TicksSince(Option<Ticks>);

impl LoadMeter for TicksSince {
    fn idle_share(&self) -> Option<f64> {
        Some(Ticks::read()?.idle_share_since(self.0?))
    }
}

/// Reads a thread's `schedstat`; see Documentation/scheduler/sched-stats.rst.
fn thread_times(folder: &Path) -> Option<ThreadTimes> {
    let text = fs::read_to_string(folder.join("schedstat")).ok()?;
    let mut numbers = text.split(' ');
    Some(ThreadTimes {
        ran: Duration::from_nanos(numbers.next()?.parse().ok()?),
        waited: Duration::from_nanos(numbers.next()?.parse().ok()?),
    })
}

/// Reads `/proc/PID/task/TID/file` for each thread of a process. Skips threads that have ended.
pub(crate) fn read_thread_files(process: u32, file: &str) -> io::Result<Vec<String>> {
    let mut texts = Vec::new();
    for thread in fs::read_dir(format!("/proc/{process}/task"))? {
        texts.extend(fs::read_to_string(thread?.path().join(file)));
    }
    Ok(texts)
}

/// The children of a process as the kernel lists them.
fn listed_children(process: u32) -> io::Result<Vec<u32>> {
    let lists = read_thread_files(process, "children")?;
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
fn enter(entrance: &Entrance) -> io::Result<()> {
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

/// Moves this thread into a network namespace, or onto a host of the box.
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
    fn time_that_the_host_steals_is_not_idle() {
        let before = Ticks::parse("cpu  10 0 10 900 0 0 0 0 0 0\ncpu0 1 2 3 4").unwrap();
        let idle = |stat| Ticks::parse(stat).unwrap().idle_share_since(before);
        assert_eq!(idle("cpu  30 0 20 970 0 0 0 0 0 0"), 0.7);
        assert_eq!(idle("cpu  30 0 20 940 0 0 0 30 0 0"), 0.4);
        assert_eq!(Ticks::parse("nonsense"), None);
    }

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
        let listed = Linux.children(this).unwrap();
        let number = child.id();
        drop(child.stdin.take());
        child.wait().unwrap();
        assert!(found.contains(&number) && listed.contains(&number));
        assert!(!children_by_parent(number).unwrap().contains(&number));
    }
}

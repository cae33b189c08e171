//! Builds the box: namespaces in which every run finds the same user, host, paths and limits.

pub(crate) mod facts;
pub(crate) mod first;
pub(crate) mod mounts;

use std::fmt::Display;
use std::{fs, io};

use rustix::net::{AddressFamily, SocketType, socket};
use rustix::process::{Signal, WaitOptions, getegid, geteuid, set_parent_process_death_signal};
use rustix::thread::{CpuSet, UnshareFlags, sched_getcpu, sched_setaffinity};

use crate::kernel::setup;
use crate::terms::Order;
use facts::{HOST, USER};

/// The process in which [`enter`] has returned.
pub(crate) enum Fork {
    Child,
    ParentAfterChildExited,
}

/// Enters new namespaces, and forks their first process, which sets them up.
pub(crate) fn enter(order: &Order) -> io::Result<Fork> {
    unshare_as_box_user().map_err(|error| {
        let advice = "user.max_user_namespaces, kernel.apparmor_restrict_unprivileged_userns or a \
                      container's profile forbids them";
        refusal("no user namespaces", error, advice)
    })?;

    // Fork, because only the children of this process enter the new PID namespace.
    if setup::fork()?.is_some() {
        rustix::io::retry_on_intr(|| rustix::process::wait(WaitOptions::empty()))?;
        return Ok(Fork::ParentAfterChildExited);
    }
    set_parent_process_death_signal(Some(Signal::KILL))?;

    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o022));
    mounts::build(order)?;
    rustix::system::sethostname(HOST.as_bytes())?;
    setup::raise_loopback(&socket(AddressFamily::INET, SocketType::DGRAM, None)?)?;
    speed_up_context_switches()?;
    Ok(Fork::Child)
}

/// Tunes the kernel's scheduler for a supervisor and programs that take turns.
fn speed_up_context_switches() -> io::Result<()> {
    // Pin everything to one core, because a switch across cores takes three times as long.
    let mut core = CpuSet::new();
    core.set(sched_getcpu());
    sched_setaffinity(None, &core)?;

    // The supervisor and a program each block right after waking the other, so a preemption only
    // adds a context switch. If the kernel refuses this policy, the box is only slower.
    let _ = setup::never_preempt();
    Ok(())
}

/// Makes new namespaces, in which the caller's user and group have the number [`USER`].
fn unshare_as_box_user() -> io::Result<()> {
    let user = geteuid().as_raw();
    let group = getegid().as_raw();

    let namespaces = UnshareFlags::NEWUSER
        | UnshareFlags::NEWNS
        | UnshareFlags::NEWPID
        | UnshareFlags::NEWNET
        | UnshareFlags::NEWIPC
        | UnshareFlags::NEWUTS;
    #[expect(
        deprecated,
        reason = "the replacement is unsafe for the sake of other flags"
    )]
    rustix::thread::unshare(namespaces)?;

    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{USER} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{USER} {group} 1"))
}

/// One line that says why this machine cannot run the box.
fn refusal(what: impl Display, error: impl Into<io::Error>, advice: &str) -> io::Error {
    io::Error::other(format!("{what} ({}): {advice}", error.into()))
}

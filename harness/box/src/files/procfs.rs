//! Decides what programs find in `/proc`. Most of it tells of real time or of the machine, and is
//! absent.

use std::path::Path;

use crate::clocks::SECOND;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::Call;
use crate::sandbox::facts::{HOST, MEMORY_BYTES, PROCESSORS, RELEASE};

pub(super) enum Content {
    /// The kernel's own content.
    Real,
    Text(String),
    Absent,
}

/// The files of a process whose real content is the same in every repetition of a run.
const REAL: &str = "auxv children cmdline comm cwd environ exe fd limits maps mem root task";

pub(super) fn content(machine: &mut Machine, call: &Call, path: &Path) -> Content {
    let Some(parts) = path.to_str().and_then(|path| path.strip_prefix("/proc/")) else {
        // This path is in `/sys`, which the sandbox has already replaced with fixed files.
        return Content::Real;
    };
    let parts: Vec<&str> = parts.split('/').collect();
    let number = |word: &str| word.parse().ok().map(Tracee);
    let (owner, rest) = match parts[..] {
        [_, "task", thread, ref rest @ ..] => (number(thread), rest),
        ["self", ref rest @ ..] => (Some(call.process), rest),
        ["thread-self", ref rest @ ..] => (Some(call.thread), rest),
        [process, ref rest @ ..] => (number(process), rest),
        [] => (None, &[][..]),
    };
    let text = match (owner, rest) {
        (Some(_), []) => return Content::Real,
        (Some(_), [name, ..]) if REAL.split(' ').any(|real| real == *name) => return Content::Real,
        (Some(owner), ["stat"]) => stat(machine, owner),
        (Some(owner), ["status"]) => status(machine, owner),
        (Some(owner), ["fdinfo", descriptor]) => position_and_flags(owner, descriptor),
        (Some(owner), ["syscall"]) => stopped_call(machine, owner),
        (Some(_), ["statm"]) => Some("4096 1024 0 0 0 0 0\n".to_owned()),
        (Some(_), ["mounts"]) => machine_file_text(machine, call, "mounts"),
        (Some(_), _) => None,
        (None, _) => machine_file_text(machine, call, &parts.join("/")),
    };
    text.map_or(Content::Absent, Content::Text)
}

/// The number of the call at which a thread is stopped, with zeros for its arguments and registers.
fn stopped_call(machine: &Machine, thread: Tracee) -> Option<String> {
    Some(match &machine.threads.get(&thread)?.call {
        Some(call) => format!("{}{}\n", call.number, " 0x0".repeat(8)),
        None => "running\n".to_owned(),
    })
}

/// The lines of a descriptor's `fdinfo` that are the same in every repetition of a run.
fn position_and_flags(owner: Tracee, descriptor: &str) -> Option<String> {
    let info = owner.proc(&format!("fdinfo/{descriptor}"));
    let kept = info
        .split_inclusive('\n')
        .filter(|line| line.starts_with("pos:") || line.starts_with("flags:"));
    Some(String::from_iter(kept)).filter(|text| !text.is_empty())
}

/// The text of a file in `/proc` that describes the whole machine, if the box has that file.
fn machine_file_text(machine: &mut Machine, call: &Call, name: &str) -> Option<String> {
    let kilobytes = MEMORY_BYTES / 1024;
    let text = match name {
        "cpuinfo" => String::from_iter(
            (0..PROCESSORS).map(|processor| format!("processor\t: {processor}\n\n")),
        ),
        "meminfo" => ["MemTotal", "MemFree", "MemAvailable"]
            .map(|name| format!("{name}: {kilobytes} kB"))
            .join("\n"),
        "loadavg" => "0.00 0.00 0.00 1/1 1".to_owned(),
        "mounts" => "box / ext4 rw 0 0".to_owned(),
        "uptime" => format!("{}.00 0.00", machine.clock.now() / SECOND),
        "sys/kernel/hostname" => HOST.to_owned(),
        "sys/kernel/osrelease" => RELEASE.to_owned(),
        "sys/kernel/random/boot_id" => uuid(0),
        "sys/kernel/random/uuid" => {
            let bytes = machine.random(call.thread, size_of::<u128>()).ok()?;
            uuid(u128::from_le_bytes(bytes.try_into().ok()?))
        }
        "sys/net/core/somaxconn" => "4096".to_owned(),
        "sys/vm/overcommit_memory" => "1".to_owned(),
        _ => return None,
    };
    Some(text + "\n")
}

fn uuid(bits: u128) -> String {
    let digits = format!("{bits:032x}");
    let part = |from: usize, to: usize| &digits[from..to];
    let time = part(0, 8);
    let node = part(20, 32);
    format!(
        "{time}-{}-4{}-8{}-{node}",
        part(8, 12),
        part(13, 16),
        part(17, 20)
    )
}

/// The state letter that `/proc` shows for a thread. The kernel's own is of no use, because it sees
/// every thread as stopped by its tracer.
fn state(machine: &Machine, thread: Tracee) -> char {
    match machine.threads.get(&thread) {
        None => 'Z',
        Some(thread) if thread.is_stopped => 'T',
        Some(thread) if thread.wait.is_some() => 'S',
        Some(_) => 'R',
    }
}

/// The thread's `stat` file, with zeros for the fields that would differ between runs.
fn stat(machine: &Machine, thread: Tracee) -> Option<String> {
    // Fields, by their numbers in proc_pid_stat(5).
    const STATE: usize = 3;
    const PARENT: usize = 4;
    const GROUP: usize = 5;
    const SESSION: usize = 6;
    const THREADS: usize = 20;
    const STACK_START: usize = 28;
    const LAST_FIELD: usize = 52;
    let real = thread.proc("stat");
    let (name, fields) = real.rsplit_once(") ")?;
    let kept = |(field, number)| match number {
        PARENT | GROUP | SESSION | THREADS | STACK_START => field,
        _ => "0",
    };
    let fields = Vec::from_iter(fields.split(' ').zip(STATE..=LAST_FIELD).skip(1).map(kept));
    Some(format!(
        "{name}) {} {}\n",
        state(machine, thread),
        fields.join(" ")
    ))
}

fn status(machine: &Machine, thread: Tracee) -> Option<String> {
    const KEPT: [&str; 7] = ["Name", "Tgid", "Pid", "PPid", "Uid", "Gid", "Threads"];
    let real = Some(thread.proc("status")).filter(|text| !text.is_empty())?;
    let is_kept = |line: &&str| {
        line.split_once(':')
            .is_some_and(|(key, _)| KEPT.contains(&key))
    };
    let kept = Vec::from_iter(real.lines().filter(is_kept)).join("\n");
    let state = state(machine, thread);
    Some(format!(
        "{kept}\nState:\t{state}\nVmSize:\t16384 kB\nVmRSS:\t4096 kB\n"
    ))
}

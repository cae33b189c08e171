//! Installs the seccomp filter that stops a node's disk calls, just before the node starts, and
//! answers the calls that it stops. In the box, the supervisor takes the part of the kernel.

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};

use libc::sock_filter;
use rustix::fs::{Mode, OFlags, open};
use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use rustix::net::{RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags, recv, sendmsg};
use rustix::stdio::dup2_stdin;
use testimony_box::inside::{self, Intercepted, Interception};

use super::kernel::{self, Decision, StoppedCall};

/// The system calls that sync data to disk. Writes with `O_DSYNC` or through io_uring are not
/// included.
const SAVING: [libc::c_long; 5] = [
    libc::SYS_fsync,
    libc::SYS_fdatasync,
    libc::SYS_syncfs,
    libc::SYS_msync,
    libc::SYS_sync_file_range,
];

/// `renameat`, which the crate `libc` does not name on every architecture; from `asm/unistd.h`.
pub(crate) const SYS_RENAMEAT: libc::c_long = if cfg!(target_arch = "x86_64") {
    264
} else {
    38
};

/// The system calls besides file syncs that affect what survives a power loss, each with its filter
/// rule.
const SHADOWED: &[(libc::c_long, Rule)] = &[
    (libc::SYS_sync, Rule::Stop),
    (
        libc::SYS_openat,
        Rule::StopIf(2, libc::O_DSYNC | libc::O_TRUNC),
    ),
    (libc::SYS_openat2, Rule::Stop),
    (libc::SYS_truncate, Rule::Stop),
    (libc::SYS_ftruncate, Rule::Stop),
    (libc::SYS_fallocate, Rule::Stop),
    (SYS_RENAMEAT, Rule::Stop),
    (libc::SYS_renameat2, Rule::Stop),
    (libc::SYS_linkat, Rule::Stop),
    #[cfg(target_arch = "x86_64")]
    (
        libc::SYS_open,
        Rule::StopIf(1, libc::O_DSYNC | libc::O_TRUNC),
    ),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_creat, Rule::Stop),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_rename, Rule::Stop),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_link, Rule::Stop),
    (libc::SYS_io_submit, Rule::Stop),
    // Refuse io_uring: a sync through it would go unseen, and a power loss would discard synced
    // data.
    (libc::SYS_io_uring_setup, Rule::Refuse("io_uring_setup")),
];

/// The calls of [`SHADOWED`] that rename a file.
const RENAMING: &[libc::c_long] = &[
    SYS_RENAMEAT,
    libc::SYS_renameat2,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_rename,
];

/// The calls that write to a file, or make it larger.
pub(crate) const WRITING: &[libc::c_long] = &[
    libc::SYS_write,
    libc::SYS_pwrite64,
    libc::SYS_writev,
    libc::SYS_pwritev,
    libc::SYS_pwritev2,
    libc::SYS_sendfile,
    libc::SYS_copy_file_range,
    libc::SYS_splice,
    libc::SYS_fallocate,
    libc::SYS_ftruncate,
    libc::SYS_io_submit,
];

/// The calls that a supervisor asks to intercept besides the syncs. It sends them as one byte.
#[derive(Clone, Copy, Default)]
pub(crate) struct WantedCalls {
    /// Those of [`SHADOWED`], to simulate power losses. The writes come with them, since a filter
    /// cannot see whether a descriptor has `O_DSYNC`.
    pub(crate) shadowed: bool,
    pub(crate) renames: bool,
    pub(crate) writes: bool,
}

impl WantedCalls {
    pub(crate) fn to_byte(self) -> u8 {
        u8::from(self.shadowed) | u8::from(self.renames) << 1 | u8::from(self.writes) << 2
    }

    fn from_byte(byte: u8) -> Self {
        WantedCalls {
            shadowed: byte & 1 != 0,
            renames: byte & 2 != 0,
            writes: byte & 4 != 0,
        }
    }
}

#[derive(Clone, Copy)]
enum Rule {
    Stop,
    /// Stops the call if the argument at this index has any of these bits.
    StopIf(u32, i32),
    /// Stops the call of this name, so that the supervisor notes it and fails it with `ENOSYS`, as
    /// if the kernel lacked it.
    Refuse(&'static str),
}

/// The architecture that the system call numbers belong to, as `linux/audit.h` numbers it.
#[cfg(target_arch = "x86_64")]
const MACHINE: Option<u32> = Some(0xc000_003e);
#[cfg(target_arch = "aarch64")]
const MACHINE: Option<u32> = Some(0xc000_00b7);
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
const MACHINE: Option<u32> = None;

/// The offsets of the call's number, architecture and arguments in `struct seccomp_data`.
const NUMBER_AT: u32 = 0;
const MACHINE_AT: u32 = 4;
const ARGUMENTS_AT: u32 = 16;
/// Instructions of the filter: load a word, compare and jump, return.
const LOAD: u16 = 0x20;
const EQUALS: u16 = 0x15;
const HAS_ANY_BIT: u16 = 0x45;
const RETURN: u16 = 0x06;

/// Installs a seccomp filter that stops the syncs of this process and of the program that it
/// executes, and sends the filter's listener over standard input. Standard input is empty
/// afterwards. The process can gain no privileges from now on, by `sudo` for example.
///
/// # Errors
/// If the kernel has no seccomp listeners, or standard input is no Unix socket.
pub fn announce_saves() -> io::Result<()> {
    let machine = MACHINE.ok_or_else(|| {
        io::Error::other("the lab intercepts fsync only on x86-64 and 64-bit ARM")
    })?;
    rustix::thread::set_no_new_privs(true)?;
    let stdin = rustix::stdio::stdin();
    let mut request = [0];
    // Without a request, only the syncs are intercepted.
    let _ = recv(stdin, &mut request, RecvFlags::DONTWAIT);
    let request = WantedCalls::from_byte(request[0]);
    let listener = if inside::is_inside() {
        listen_in_the_box(request)?
    } else {
        kernel::listen_to_calls(&program(machine, request)?).map_err(explained)?
    };
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut rights = SendAncillaryBuffer::new(&mut space);
    let listeners = [listener.as_fd()];
    rights.push(SendAncillaryMessage::ScmRights(&listeners));
    sendmsg(
        stdin,
        &[IoSlice::new(b"!")],
        &mut rights,
        SendFlags::empty(),
    )?;
    let nothing = open("/dev/null", OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
    Ok(dup2_stdin(nothing)?)
}

/// Has the box intercept the calls, and returns the socket on which they arrive. The box itself
/// refuses io_uring and AIO.
fn listen_in_the_box(request: WantedCalls) -> io::Result<OwnedFd> {
    let interceptions = rules(request).filter_map(|(number, rule)| {
        let only_with = match rule {
            Rule::Stop => None,
            Rule::StopIf(index, bits) => Some((index as usize, bits.cast_unsigned().into())),
            Rule::Refuse(_) => return None,
        };
        Some(Interception { number, only_with })
    });
    let kind = SocketType::SEQPACKET;
    let flags = SocketFlags::CLOEXEC;
    let (listener, sender) = socketpair(AddressFamily::UNIX, kind, flags, None)?;
    inside::intercept(sender.as_fd(), interceptions.collect())?;
    Ok(listener)
}

/// The next call that was stopped. Waits for one; `None` if its thread was killed meanwhile.
pub(crate) fn next_stopped_call(listener: &OwnedFd) -> io::Result<Option<StoppedCall>> {
    if !inside::is_inside() {
        return kernel::next_stopped_call(listener);
    }
    let mut packet = [0; 512];
    let (length, _) = recv(listener, &mut packet, RecvFlags::DONTWAIT)?;
    let call: Intercepted = serde_json::from_slice(&packet[..length])?;
    Ok(Some(StoppedCall {
        id: call.id,
        thread: call.thread,
        number: call.number.try_into().map_err(io::Error::other)?,
        machine: MACHINE.unwrap_or_default(),
        arguments: call.arguments,
    }))
}

/// Answers a stopped call. In the box no sync is skipped, because it has to take its virtual time.
pub(crate) fn decide(listener: &OwnedFd, id: u64, decision: Decision) -> io::Result<()> {
    match decision {
        _ if !inside::is_inside() => kernel::decide(listener, id, decision),
        Decision::Fail(error) => inside::decide(id, Some(error)),
        Decision::Wrote(bytes) => inside::cut_short(id, bytes),
        Decision::Proceed | Decision::Succeed => inside::decide(id, None),
    }
}

/// The system calls to filter, each with its rule: the syncs, and those that the supervisor's
/// `request` adds. The first rule of a call applies.
fn rules(request: WantedCalls) -> impl Iterator<Item = (libc::c_long, Rule)> {
    let stops_writes = request.writes || request.shadowed;
    let writing = if stops_writes { WRITING } else { &[] };
    let shadowed = SHADOWED
        .iter()
        .copied()
        .filter(move |(call, _)| request.shadowed || (request.renames && RENAMING.contains(call)));
    let stopped = SAVING.iter().chain(writing);
    stopped.map(|call| (*call, Rule::Stop)).chain(shadowed)
}

fn explained(error: io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(libc::EBUSY) => io::Error::other(
            "Linux allows a process one seccomp listener, and this one has one already; run \
             outside the container or sandbox that intercepts system calls",
        ),
        _ => error,
    }
}

/// Whether a stopped call is one that a slow or failing disk affects.
pub(crate) fn is_sync_call(call: &StoppedCall) -> bool {
    is_native(call) && SAVING.contains(&call.number.into())
}

/// Whether a call was stopped only because it might be a write that is to fail, or syncs itself.
pub(crate) fn is_plain_write(call: &StoppedCall) -> bool {
    let number = libc::c_long::from(call.number);
    let is_shadowed = SHADOWED.iter().any(|(shadowed, _)| *shadowed == number);
    is_native(call) && WRITING.contains(&number) && !is_shadowed
}

pub(crate) fn is_rename(call: &StoppedCall) -> bool {
    is_native(call) && RENAMING.contains(&call.number.into())
}

/// The name of a stopped call, if the lab has to refuse it.
pub(crate) fn name_if_refused(call: &StoppedCall) -> Option<&'static str> {
    let number = libc::c_long::from(call.number);
    match SHADOWED.iter().find(|(shadowed, _)| *shadowed == number)? {
        (_, Rule::Refuse(name)) if is_native(call) => Some(name),
        _ => None,
    }
}

/// Whether a stopped call has the numbers of this architecture, unlike one of a 32-bit program.
pub(crate) fn is_native(call: &StoppedCall) -> bool {
    Some(call.machine) == MACHINE
}

/// Builds the seccomp filter that hands a node's `fsync` and similar calls to the supervisor, along
/// with the further calls that its `request` asks for. All other system calls are allowed.
fn program(architecture: u32, request: WantedCalls) -> io::Result<Vec<sock_filter>> {
    // Check the architecture first, because the numbers of system calls depend on it.
    let mut program = vec![
        load(MACHINE_AT),
        skip_if(EQUALS, architecture, 1),
        verdict_on_foreign_call(request),
        load(NUMBER_AT),
    ];

    // Each rule becomes `if number == call { body }`.
    for (call, rule) in rules(request) {
        let body = compile_rule(rule);
        let body_length = u8::try_from(body.len()).map_err(io::Error::other)?;
        let call_number = u32::try_from(call).map_err(io::Error::other)?;
        program.push(skip_unless(EQUALS, call_number, body_length));
        program.extend(body);
    }

    program.push(return_verdict(libc::SECCOMP_RET_ALLOW));
    Ok(program)
}

/// The instruction for calls of another architecture. It stops them if power losses are simulated,
/// so that the lab reports that it cannot see their syncs.
fn verdict_on_foreign_call(request: WantedCalls) -> sock_filter {
    if request.shadowed {
        return_verdict(libc::SECCOMP_RET_USER_NOTIF)
    } else {
        return_verdict(libc::SECCOMP_RET_ALLOW)
    }
}

/// Translates a rule into filter instructions that always return a verdict.
fn compile_rule(rule: Rule) -> Vec<sock_filter> {
    const BYTES_PER_ARGUMENT: u32 = 8;

    let stop = return_verdict(libc::SECCOMP_RET_USER_NOTIF);
    match rule {
        Rule::Stop | Rule::Refuse(_) => vec![stop],
        Rule::StopIf(argument, bits) => vec![
            load(ARGUMENTS_AT + BYTES_PER_ARGUMENT * argument),
            skip_unless(HAS_ANY_BIT, bits.cast_unsigned(), 1),
            stop,
            return_verdict(libc::SECCOMP_RET_ALLOW),
        ],
    }
}

/// Loads the word at this offset of `struct seccomp_data`.
fn load(offset: u32) -> sock_filter {
    instruction(LOAD, 0, 0, offset)
}

/// Skips `count` instructions if the `test` of the loaded word against `value` holds.
fn skip_if(test: u16, value: u32, count: u8) -> sock_filter {
    instruction(test, count, 0, value)
}

/// Skips `count` instructions unless the `test` of the loaded word against `value` holds.
fn skip_unless(test: u16, value: u32, count: u8) -> sock_filter {
    instruction(test, 0, count, value)
}

/// A jump skips `jt` instructions if its test of `k` holds, and `jf` if not.
fn instruction(code: u16, jt: u8, jf: u8, k: u32) -> sock_filter {
    sock_filter { code, jt, jf, k }
}

fn return_verdict(verdict: u32) -> sock_filter {
    instruction(RETURN, 0, 0, verdict)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Interprets the BPF filter, and returns its verdict on a call.
    fn verdict(program: &[sock_filter], machine: u32, number: u32) -> u32 {
        let mut at = 0;
        let mut loaded = 0;
        loop {
            let sock_filter { code, jt, jf, k } = program[at];
            at += 1;
            match code {
                LOAD => loaded = if k == NUMBER_AT { number } else { machine },
                EQUALS => at += usize::from(if loaded == k { jt } else { jf }),
                _ => return k,
            }
        }
    }

    #[test]
    fn exactly_the_saves_of_this_machine_are_stopped() {
        let program = program(7, WantedCalls::default()).unwrap();
        for number in 0..500 {
            let saves = SAVING.contains(&number.into());
            let stops = verdict(&program, 7, number) == libc::SECCOMP_RET_USER_NOTIF;
            assert_eq!(stops, saves, "{number}");
            assert_eq!(verdict(&program, 8, number), libc::SECCOMP_RET_ALLOW);
        }
    }
}

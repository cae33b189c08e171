//! Starts the order's command under ptrace and the filter.

use std::fs::File;
use std::io::{self, Read, Write};
use std::mem::offset_of;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use libc::{BPF_ABS, BPF_JEQ, BPF_JMP, BPF_K, BPF_LD, BPF_RET, BPF_W, seccomp_data, sock_filter};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::refusal;
use crate::kernel::setup::{fork, install_filter, reset_inherited_state};
use crate::kernel::tracee::{Tracee, next_stop};
use crate::terms::{INSIDE, Order, paths};

/// `AUDIT_ARCH_X86_64`.
const ARCHITECTURE: u32 = 0xc000_003e;
/// The exit code of a shell that cannot start a command.
const CANNOT_START: i32 = 127;

/// The limits that programs size their stacks and tables by. Every distribution allows these.
const LIMITS: [(Resource, u64); 3] = [
    (Resource::Stack, 8 << 20),
    (Resource::Nofile, 4096),
    (Resource::Core, 0),
];

/// A call that stops only if one of its arguments has a certain value.
struct StoppedForm {
    number: i64,
    /// The index of each such argument, with its value.
    arguments: &'static [(usize, u32)],
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the kernel reads 32 bits of the request"
)]
const STOPPED_FORMS: [StoppedForm; 2] = [
    StoppedForm {
        number: libc::SYS_rt_sigaction,
        arguments: &[(0, libc::SIGCHLD.cast_unsigned())],
    },
    StoppedForm {
        number: libc::SYS_ioctl,
        arguments: &[
            (0, libc::STDOUT_FILENO.cast_unsigned()),
            (1, libc::SIOCGIFCONF as u32),
        ],
    },
];

/// The words of `seccomp_data` in the poll that Go's scheduler makes whenever it is out of work:
/// code at a low address asks for 128 events, with no timeout and no mask. Such a poll never
/// blocks, interrupts no goroutine, and needs no translation, since Go only reads after a hang-up.
#[expect(
    clippy::cast_possible_truncation,
    reason = "the call's number is small"
)]
const GO_POLL: [(usize, u32); 5] = [
    (offset_of!(seccomp_data, nr), libc::SYS_epoll_pwait as u32),
    (offset_of!(seccomp_data, instruction_pointer) + 4, 0),
    (offset_of!(seccomp_data, args) + 2 * 8, 128),
    (offset_of!(seccomp_data, args) + 3 * 8, 0),
    (offset_of!(seccomp_data, args) + 4 * 8, 0),
];

/// Forks the process that runs the order's command, attaches to it with ptrace, and returns it
/// stopped. It will stop at every system call except the `untraced_calls`.
pub(crate) fn start(order: &Order, untraced_calls: &[i64]) -> io::Result<Tracee> {
    // The child waits for a byte on this pipe until the supervisor traces it.
    let (mut start_reader, mut start_writer) = io::pipe()?;
    let Some(child) = fork()? else {
        drop(start_writer);
        if start_reader.read_exact(&mut [0]).is_ok() {
            let error = become_command(order, untraced_calls);
            let _ = writeln!(io::stderr(), "cannot start {:?}: {error}", order.command);
        }
        std::process::exit(CANNOT_START);
    };

    attach_and_check_kernel_support(child)?;
    next_stop(None)?;
    start_writer.write_all(b"!")?;

    // The supervisor holds a copy of every descriptor that a thread waits for.
    raise_open_file_limit()?;
    Ok(child)
}

/// Attaches to `child` with ptrace, and checks that the kernel lets the supervisor copy a process's
/// descriptors and list its children.
fn attach_and_check_kernel_support(child: Tracee) -> io::Result<()> {
    // A container may allow ptrace itself, and forbid the call that copies descriptors.
    let process = Pid::from_raw(child.0).ok_or(io::ErrorKind::InvalidData)?;
    let advice = "kernel.yama.ptrace_scope, a container's profile or a debugger is in the way";
    child
        .seize()
        .and_then(|()| pidfd_open(process, PidfdFlags::empty()))
        .and_then(|handle| pidfd_getfd(handle, 0, PidfdGetfdFlags::empty()))
        .map_err(|error| refusal("ptrace is forbidden", error, advice))?;

    if !Path::new("/proc/thread-self/children").exists() {
        return Err(io::Error::other(
            "this kernel was built without CONFIG_PROC_CHILDREN",
        ));
    }
    Ok(())
}

fn raise_open_file_limit() -> rustix::io::Result<()> {
    let most = getrlimit(Resource::Nofile).maximum;
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: most,
            maximum: most,
        },
    )
}

fn become_command(order: &Order, untraced_calls: &[i64]) -> io::Error {
    match prepare_command(order, untraced_calls) {
        Ok(mut command) => command.exec(),
        Err(error) => error,
    }
}

/// Gives this process the streams, folder, limits and filter that the order's command inherits.
fn prepare_command(order: &Order, untraced_calls: &[i64]) -> io::Result<Command> {
    let output_path = Path::new(paths::FOLDER).join(paths::OUTPUT);
    let output = File::options()
        .create(true)
        .append(true)
        .open(output_path)?;
    rustix::stdio::dup2_stdin(File::open("/dev/null")?)?;
    rustix::stdio::dup2_stdout(&output)?;
    rustix::stdio::dup2_stderr(&output)?;

    let start = order.project.as_ref().map(|project| project.start.clone());
    std::env::set_current_dir(Path::new(paths::PROJECT).join(start.unwrap_or_default()))?;
    rustix::process::setsid()?;
    set_fixed_resource_limits()?;

    let command = build_command(order)?;
    reset_inherited_state()?;
    install_filter(&filter(untraced_calls, order.lean))?;
    Ok(command)
}

/// Sets the same resource limits in every run, since programs size their stacks and tables by them.
fn set_fixed_resource_limits() -> io::Result<()> {
    for (resource, wanted) in LIMITS {
        let allowed = getrlimit(resource).maximum.unwrap_or(wanted);
        let limit = Some(wanted.min(allowed));
        setrlimit(
            resource,
            Rlimit {
                current: limit,
                maximum: limit,
            },
        )?;
    }
    Ok(())
}

/// Builds the order's command, which inherits no environment variable.
fn build_command(order: &Order) -> io::Result<Command> {
    let [program, args @ ..] = &order.command[..] else {
        return Err(io::Error::other("the command is empty"));
    };
    #[expect(clippy::disallowed_methods, reason = "the box starts its command")]
    let mut command = Command::new(program);
    command
        .args(args)
        .env_clear()
        .envs(&order.environment)
        .env(INSIDE, "1");
    Ok(command)
}

/// Builds the seccomp filter that allows the `untraced_calls`, and stops all others for the
/// supervisor.
fn filter(untraced_calls: &[i64], allows_go_poll: bool) -> Vec<sock_filter> {
    let mut filter = Vec::from(kill_other_architectures());

    filter.push(load(offset_of!(seccomp_data, nr)));
    for &number in untraced_calls {
        if let Ok(number) = u32::try_from(number) {
            filter.extend(allow_call(number));
        }
    }
    for rule in &STOPPED_FORMS {
        filter.extend(stop_only_with_argument(rule));
    }
    if allows_go_poll {
        allow_idle_poll_of_go(&mut filter);
    }

    filter.push(return_verdict(libc::SECCOMP_RET_TRACE));
    filter
}

/// The instructions that kill 32-bit code with `SIGSYS`, because it numbers its calls differently.
fn kill_other_architectures() -> [sock_filter; 3] {
    [
        load(offset_of!(seccomp_data, arch)),
        skip_if_equal(ARCHITECTURE, 1),
        return_verdict(libc::SECCOMP_RET_KILL_PROCESS),
    ]
}

/// The instructions that allow the call if the loaded word is this `number`.
fn allow_call(number: u32) -> [sock_filter; 2] {
    [
        skip_unless_equal(number, 1),
        return_verdict(libc::SECCOMP_RET_ALLOW),
    ]
}

/// The instructions that stop the rule's call if an argument matches, and otherwise allow it. Any
/// other call skips all but the first.
fn stop_only_with_argument(rule: &StoppedForm) -> Vec<sock_filter> {
    let mut checks = Vec::new();
    for &(index, value) in rule.arguments {
        checks.extend([
            load(offset_of!(seccomp_data, args) + size_of::<u64>() * index),
            skip_unless_equal(value, 1),
            return_verdict(libc::SECCOMP_RET_TRACE),
        ]);
    }
    checks.push(return_verdict(libc::SECCOMP_RET_ALLOW));

    let number = u32::try_from(rule.number).unwrap_or(u32::MAX);
    let skipped = u8::try_from(checks.len()).unwrap_or(u8::MAX);
    checks.insert(0, skip_unless_equal(number, skipped));
    checks
}

/// Appends the instructions that allow a call with all words of [`GO_POLL`], and stop any other.
fn allow_idle_poll_of_go(filter: &mut Vec<sock_filter>) {
    let stop = return_verdict(libc::SECCOMP_RET_TRACE);
    for (offset, word) in GO_POLL {
        filter.extend([load(offset), skip_if_equal(word, 1), stop]);
    }
    filter.push(return_verdict(libc::SECCOMP_RET_ALLOW));
}

/// Loads the word at this offset of `seccomp_data`.
#[expect(clippy::cast_possible_truncation, reason = "the structure is small")]
fn load(offset: usize) -> sock_filter {
    instruction(BPF_LD | BPF_W | BPF_ABS, offset as u32, 0, 0)
}

/// Skips `count` instructions if the loaded word equals `value`.
fn skip_if_equal(value: u32, count: u8) -> sock_filter {
    instruction(BPF_JMP | BPF_JEQ | BPF_K, value, count, 0)
}

/// Skips `count` instructions if the loaded word differs from `value`.
fn skip_unless_equal(value: u32, count: u8) -> sock_filter {
    instruction(BPF_JMP | BPF_JEQ | BPF_K, value, 0, count)
}

fn return_verdict(verdict: u32) -> sock_filter {
    instruction(BPF_RET | BPF_K, verdict, 0, 0)
}

#[expect(clippy::cast_possible_truncation, reason = "opcodes have eight bits")]
fn instruction(code: u32, k: u32, jt: u8, jf: u8) -> sock_filter {
    sock_filter {
        code: code as u16,
        jt,
        jf,
        k,
    }
}

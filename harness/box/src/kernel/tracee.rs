//! A thread under ptrace: its stops, registers and memory.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use rustix::io::{Errno, Result};

use super::{PAGE_BYTES, checked, int, register, size};

pub(crate) type Registers = libc::user_regs_struct;

/// A process that a signal ends has this exit code plus the signal's number, as in a shell.
pub(crate) const SIGNALLED: i32 = 128;
/// The signal of a stop at a system call under `PTRACE_O_TRACESYSGOOD`; see ptrace(2).
const SYSTEM_CALL_TRAP: i32 = libc::SIGTRAP | 0x80;
/// A wait status holds the ptrace event above this many bits.
const EVENT_SHIFT: u32 = 16;
/// A path is read in parts of this size, because most paths are short.
const PATH_PART_BYTES: u64 = 256;

/// A traced thread, by its id. The main thread's id is that of its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tracee(pub(crate) i32);

/// Why a thread no longer runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The thread is about to make a call that the filter stops.
    Call,
    /// The thread enters or leaves a system call under `PTRACE_SYSCALL`.
    Step,
    /// The thread has made a thread or a process.
    Spawn,
    /// The thread has executed another program with `execve`.
    Exec,
    /// The thread is about to receive this signal.
    Signal(i32),
    /// A ptrace stop that needs no handling, such as the first stop of a new thread.
    Notice,
    /// The thread has ended with this exit code; 128 and its number for a signal.
    Gone(i32),
}

/// The cause of a `SIGTRAP`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trap {
    /// The thread has executed a single step.
    Step,
    /// The thread is about to execute the instruction at this address of a debug register.
    Breakpoint(u64),
    /// The program has raised the signal itself.
    OfTheProgram,
}

/// Waits for the next stop of this thread, or of any. For the latter the kernel walks all threads.
pub(crate) fn next_stop(of: Option<Tracee>) -> Result<(Tracee, Stop)> {
    let mut status = 0;
    let wanted = of.map_or(-1, |thread| thread.0);
    // SAFETY: the pointer is to an int.
    let wait = || checked(unsafe { libc::waitpid(wanted, &raw mut status, libc::__WALL) });
    let thread = rustix::io::retry_on_intr(wait)?;
    let stop = match (libc::WSTOPSIG(status), status >> EVENT_SHIFT) {
        _ if libc::WIFEXITED(status) => Stop::Gone(libc::WEXITSTATUS(status)),
        _ if libc::WIFSIGNALED(status) => Stop::Gone(SIGNALLED + libc::WTERMSIG(status)),
        (_, libc::PTRACE_EVENT_SECCOMP) => Stop::Call,
        (_, libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_VFORK) => {
            Stop::Spawn
        }
        (_, libc::PTRACE_EVENT_EXEC) => Stop::Exec,
        (SYSTEM_CALL_TRAP, 0) => Stop::Step,
        (signal, 0) => Stop::Signal(signal),
        _ => Stop::Notice,
    };
    Ok((Tracee(int(register(thread))), stop))
}

impl Tracee {
    /// Begins to trace the thread and all its future descendants, and stops it.
    pub(crate) fn seize(self) -> Result<()> {
        let options = libc::PTRACE_O_TRACESECCOMP
            | libc::PTRACE_O_TRACECLONE
            | libc::PTRACE_O_TRACEFORK
            | libc::PTRACE_O_TRACEVFORK
            | libc::PTRACE_O_TRACEEXEC
            | libc::PTRACE_O_TRACESYSGOOD
            | libc::PTRACE_O_EXITKILL;
        self.request(libc::PTRACE_SEIZE, 0, register(options))?;
        self.request(libc::PTRACE_INTERRUPT, 0, 0)
    }

    /// Resumes the thread, and delivers `signal` to it unless that is 0.
    pub(crate) fn resume(self, signal: i32) -> Result<()> {
        self.request(libc::PTRACE_CONT, 0, register(signal))
    }

    /// Lets the thread run until it enters or leaves a call.
    pub(crate) fn step(self) -> Result<()> {
        self.request(libc::PTRACE_SYSCALL, 0, 0)
    }

    /// Lets the thread run for one instruction, after which it stops with `SIGTRAP`.
    pub(crate) fn step_instruction(self) -> Result<()> {
        self.request(libc::PTRACE_SINGLESTEP, 0, 0)
    }

    /// Stops tracing the thread. It does not receive the signal that it stopped for.
    pub(crate) fn detach(self) -> Result<()> {
        self.request(libc::PTRACE_DETACH, 0, 0)
    }

    /// Blocks every signal that can be blocked.
    pub(crate) fn block_signals(self) -> Result<()> {
        // With musl, this request does not have the type that `libc::ptrace` takes.
        let request = i64::from(libc::PTRACE_SETSIGMASK);
        let thread = i64::from(self.0);
        let all = u64::MAX;
        let bytes = size_of::<u64>();
        // SAFETY: the kernel reads one set of signals, whose size is given.
        let done =
            unsafe { libc::syscall(libc::SYS_ptrace, request, thread, bytes, &raw const all) };
        checked(done).map(drop)
    }

    /// Sets one of the thread's debug registers; see volume 3, chapter 18 of Intel's manual.
    pub(crate) fn set_debug_register(self, number: usize, value: u64) -> Result<()> {
        let offset = std::mem::offset_of!(libc::user, u_debugreg) + number * size_of::<u64>();
        self.request(libc::PTRACE_POKEUSER, offset as u64, value)
    }

    /// Why the thread has stopped with `SIGTRAP`.
    pub(crate) fn trap(self) -> Result<Trap> {
        // `siginfo_t`: the signal and an error, the code and padding, an address.
        let mut info = [0_u64; size_of::<libc::siginfo_t>() / size_of::<u64>()];
        // SAFETY: the kernel writes one `siginfo_t`, and `info` has that size.
        checked(unsafe { libc::ptrace(libc::PTRACE_GETSIGINFO, self.0, 0, info.as_mut_ptr()) })?;
        Ok(match int(info[1]) {
            // The step over a system call ends with the second code.
            libc::TRAP_TRACE | libc::TRAP_BRKPT => Trap::Step,
            libc::TRAP_HWBKPT => Trap::Breakpoint(info[2]),
            _ => Trap::OfTheProgram,
        })
    }

    /// Overwrites eight bytes, also of code.
    pub(crate) fn poke(self, address: u64, word: u64) -> Result<()> {
        self.request(libc::PTRACE_POKETEXT, address, word)
    }

    fn request(self, request: impl Into<i64>, address: u64, data: u64) -> Result<()> {
        // SAFETY: callers pass only ptrace requests that take numbers, and touch no memory of this
        // process.
        checked(unsafe {
            libc::syscall(
                libc::SYS_ptrace,
                request.into(),
                i64::from(self.0),
                address,
                data,
            )
        })
        .map(drop)
    }

    /// The message of the last ptrace event: the id of a new child, or this thread's id before an
    /// exec. Fails once the thread is being killed.
    pub(crate) fn event_thread_id(self) -> Result<Tracee> {
        let mut message = 0_u64;
        // SAFETY: the kernel writes one word.
        checked(unsafe { libc::ptrace(libc::PTRACE_GETEVENTMSG, self.0, 0, &raw mut message) })?;
        Ok(Tracee(int(message)))
    }

    pub(crate) fn registers(self) -> Result<Registers> {
        // SAFETY: all fields of `Registers` are integers, so zeros are valid.
        let mut registers: Registers = unsafe { std::mem::zeroed() };
        // SAFETY: the kernel writes one `user_regs_struct`, which `registers` is.
        checked(unsafe { libc::ptrace(libc::PTRACE_GETREGS, self.0, 0, &raw mut registers) })?;
        Ok(registers)
    }

    pub(crate) fn set_registers(self, registers: &Registers) -> Result<()> {
        let registers = std::ptr::from_ref(registers);
        // SAFETY: the kernel reads one `user_regs_struct`, which `registers` points to.
        checked(unsafe { libc::ptrace(libc::PTRACE_SETREGS, self.0, 0, registers) }).map(drop)
    }

    /// Reads the registers that hold a system call, and leaves the others zero. The kernel copies
    /// registers one by one, so this is faster than reading all.
    pub(crate) fn call_registers(self) -> Result<Registers> {
        // SAFETY: all fields of `Registers` are integers, so zeros are valid.
        let mut registers: Registers = unsafe { std::mem::zeroed() };
        self.copy_call_registers(libc::PTRACE_GETREGSET, &mut registers)?;
        Ok(registers)
    }

    /// Sets the registers that hold a system call, and leaves the others as they are.
    pub(crate) fn set_call_registers(self, mut registers: Registers) -> Result<()> {
        self.copy_call_registers(libc::PTRACE_SETREGSET, &mut registers)
    }

    fn copy_call_registers(self, request: impl Into<i64>, registers: &mut Registers) -> Result<()> {
        let mut span = libc::iovec {
            iov_base: std::ptr::from_mut(registers).cast(),
            iov_len: std::mem::offset_of!(Registers, rip),
        };
        let thread = i64::from(self.0);
        let set = i64::from(libc::NT_PRSTATUS);
        // SAFETY: the kernel reads or writes the span, which lies within the registers.
        let done =
            unsafe { libc::syscall(libc::SYS_ptrace, request.into(), thread, set, &raw mut span) };
        checked(done).map(drop)
    }

    /// Sends a signal to the thread's process.
    pub(crate) fn kill(self, signal: i32) -> Result<()> {
        // SAFETY: both arguments are numbers.
        checked(unsafe { libc::kill(self.0, signal) }).map(drop)
    }

    /// Sends a signal to this thread alone.
    pub(crate) fn interrupt(self, signal: i32) -> Result<()> {
        // SAFETY: both arguments are numbers.
        checked(unsafe { libc::syscall(libc::SYS_tkill, self.0, signal) }).map(drop)
    }

    /// Sends the signal of a POSIX timer to this process, or to its `thread`.
    pub(crate) fn signal_timer(
        self,
        thread: Option<Tracee>,
        signal: i32,
        timer: i32,
        value: u64,
    ) -> Result<()> {
        // `siginfo_t`: the signal, the code, the timer, its value.
        let mut info = [0_u64; size_of::<libc::siginfo_t>() / size_of::<u64>()];
        let fields = [signal, libc::SI_TIMER, timer].map(|field| u64::from(field.cast_unsigned()));
        info[..3].copy_from_slice(&fields);
        info[3] = value;
        let process = self.0;
        let info = info.as_ptr();
        // SAFETY: the kernel reads one `siginfo_t`, and `info` points to a buffer of that size.
        let sent = unsafe {
            match thread {
                Some(thread) => {
                    libc::syscall(libc::SYS_rt_tgsigqueueinfo, process, thread.0, signal, info)
                }
                None => libc::syscall(libc::SYS_rt_sigqueueinfo, process, signal, info),
            }
        };
        checked(sent).map(drop)
    }

    /// Fills `bytes` from the thread's memory.
    pub(crate) fn read_into(self, address: u64, bytes: &mut [u8]) -> Result<()> {
        let [local, remote] = io_vectors(bytes.as_mut_ptr(), address, bytes.len());
        // SAFETY: the kernel writes at most the length of `bytes` into them.
        let moved = unsafe { libc::process_vm_readv(self.0, &local, 1, &remote, 1, 0) };
        require_complete(moved, bytes.len())
    }

    pub(crate) fn write(self, address: u64, bytes: &[u8]) -> Result<()> {
        // Skip the system call for an empty write, which is common: most polls return no event.
        if bytes.is_empty() {
            return Ok(());
        }
        let [local, remote] = io_vectors(bytes.as_ptr().cast_mut(), address, bytes.len());
        // SAFETY: the kernel only reads `bytes`.
        let moved = unsafe { libc::process_vm_writev(self.0, &local, 1, &remote, 1, 0) };
        require_complete(moved, bytes.len())
    }

    pub(crate) fn read(self, address: u64, length: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.read_into(address, &mut bytes).map(|()| bytes)
    }

    /// Reads a structure of 64-bit fields.
    pub(crate) fn read_words<const N: usize>(self, address: u64) -> Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.read_into(address, words.as_flattened_mut())?;
        Ok(words.map(u64::from_ne_bytes))
    }

    pub(crate) fn int(self, address: u64) -> Result<i32> {
        let mut bytes = [0; 4];
        self.read_into(address, &mut bytes)?;
        Ok(i32::from_ne_bytes(bytes))
    }

    /// Writes a structure of 64-bit fields, unless the address is null.
    pub(crate) fn write_words(self, address: u64, words: &[u64]) -> Result<()> {
        if address == 0 {
            return Ok(());
        }
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_ne_bytes()).collect();
        self.write(address, &bytes)
    }

    /// Reads a C string, page by page: the page after its end may not be mapped.
    pub(crate) fn path(self, mut address: u64) -> Result<PathBuf> {
        let mut path = Vec::new();
        while path.len() < size(register(libc::PATH_MAX)) {
            let length = (PAGE_BYTES - address % PAGE_BYTES).min(PATH_PART_BYTES);
            let part = self.read(address, size(length))?;
            path.extend(part.iter().take_while(|byte| **byte != 0));
            if part.contains(&0) {
                return Ok(OsString::from_vec(path).into());
            }
            address += length;
        }
        Err(Errno::NAMETOOLONG)
    }

    /// Reads one of the thread's files in `/proc`. The text is empty if the thread is gone.
    pub(crate) fn proc(self, file: &str) -> String {
        let bytes = std::fs::read(format!("/proc/{}/{file}", self.0)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// A field of the thread's `stat`, numbered as in proc_pid_stat(5), from 3 on.
    pub(crate) fn stat_field(self, number: usize) -> Option<String> {
        // The command's name stands in parentheses and may itself contain anything.
        let stat = self.proc(&format!("task/{}/stat", self.0));
        let (_, fields) = stat.rsplit_once(") ")?;
        fields.split(' ').nth(number - 3).map(str::to_owned)
    }
}

fn io_vectors(local: *mut u8, remote: u64, length: usize) -> [libc::iovec; 2] {
    let bases = [local.cast(), std::ptr::without_provenance_mut(size(remote))];
    bases.map(|iov_base| libc::iovec {
        iov_base,
        iov_len: length,
    })
}

fn require_complete(moved: isize, length: usize) -> Result<()> {
    match usize::try_from(moved) {
        Ok(moved) if moved == length => Ok(()),
        _ => Err(Errno::FAULT),
    }
}

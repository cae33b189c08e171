//! The memory that the supervisor shares with every process, and the code in it that tells time.

use std::sync::atomic::{AtomicU64, Ordering};

use rustix::io::Result;

use super::{checked, int, register};

/// The address of the shared memory in every process. It lies in the gap that Linux leaves between
/// the stack and other mappings.
pub(crate) const ADDRESS: u64 = 0x7fff_f810_0000;
const WORDS: usize = 1024;

/// The index of the word with the monotonic time in the shared page. The vDSO's image lies before
/// it.
pub(crate) const NOW: usize = 512;
pub(crate) const READS_LEFT: usize = 513;
pub(crate) const DAY_OFFSET: usize = 514;
/// The offsets from the monotonic clock to the processor time of the running process and thread.
pub(crate) const PROCESS_OFFSET: usize = 515;
pub(crate) const THREAD_OFFSET: usize = 516;
/// The first word of the area for arguments that the supervisor substitutes in a program's call.
pub(crate) const SCRATCH: usize = 520;

/// How far a reading advances the clock, so that a loop that waits for the clock ends.
pub(crate) const READING_NANOS: u64 = 25;

// The functions of the box's vDSO, 32 bytes apart. A thread that has used up its readings yields:
// it may be waiting for another thread, and this way it is stopped at the same point in every run.
std::arch::global_asm!(
    ".pushsection .rodata.testimony_vdso, \"a\"",
    ".globl testimony_vdso",
    ".hidden testimony_vdso",
    ".balign 32",
    "testimony_vdso:",
    // clock_gettime(edi: clock, rsi: timespec)
    "test edi, edi",
    "js 12f",
    "call 2f",
    "jmp 4f",
    // A negative clock is the processor time of some process or thread.
    "12: mov eax, {clock_gettime}",
    "syscall",
    "ret",
    // gettimeofday(rdi: timeval)
    ".org testimony_vdso + 32",
    "call 2f",
    "jmp 6f",
    // time(rdi: time_t)
    ".org testimony_vdso + 64",
    "call 2f",
    "jmp 8f",
    // Returns the monotonic time in rax, and the address of the clock in r8.
    ".org testimony_vdso + 96",
    "2: movabs r8, {now}",
    "dec qword ptr [r8 + 8]",
    "jg 3f",
    "mov eax, {sched_yield}",
    "syscall",
    "3: mov eax, {reading}",
    "lock xadd [r8], rax",
    "ret",
    // Clocks 2 and 3 are the caller's own processor times, whose offsets follow the day's.
    "4: lea ecx, [rdi - 2]",
    "cmp ecx, 1",
    "ja 13f",
    "add rax, [r8 + 24 + 8 * rcx]",
    "13: cmp edi, 31",
    "ja 5f",
    "mov ecx, {day_clocks}",
    "bt ecx, edi",
    "jnc 5f",
    "add rax, [r8 + 16]",
    "5: xor edx, edx",
    "mov ecx, 1000000000",
    "div rcx",
    "mov [rsi], rax",
    "mov [rsi + 8], rdx",
    "xor eax, eax",
    "ret",
    "6: test rdi, rdi",
    "jz 7f",
    "add rax, [r8 + 16]",
    "xor edx, edx",
    "mov ecx, 1000",
    "div rcx",
    "xor edx, edx",
    "mov ecx, 1000000",
    "div rcx",
    "mov [rdi], rax",
    "mov [rdi + 8], rdx",
    "7: xor eax, eax",
    "ret",
    "8: add rax, [r8 + 16]",
    "xor edx, edx",
    "mov ecx, 1000000000",
    "div rcx",
    "test rdi, rdi",
    "jz 9f",
    "mov [rdi], rax",
    "9: ret",
    ".org testimony_vdso + {bytes}",
    ".popsection",
    now = const ADDRESS + 8 * NOW as u64,
    sched_yield = const libc::SYS_sched_yield,
    clock_gettime = const libc::SYS_clock_gettime,
    reading = const READING_NANOS,
    day_clocks = const DAY_CLOCKS,
    bytes = const CODE_BYTES,
);

/// The clocks that tell the time of day, one bit for each.
pub(crate) const DAY_CLOCKS: u32 = 1 << libc::CLOCK_REALTIME
    | 1 << libc::CLOCK_REALTIME_COARSE
    | 1 << libc::CLOCK_REALTIME_ALARM
    | 1 << libc::CLOCK_TAI;

const CODE_BYTES: usize = 320;

unsafe extern "C" {
    /// The machine code of the vDSO's clock functions, which the assembler has padded to this
    /// length.
    #[link_name = "testimony_vdso"]
    pub(crate) safe static CODE: [u8; CODE_BYTES];
}

/// The distance between two functions in [`CODE`].
pub(crate) const FUNCTION_BYTES: u64 = 32;

/// The names of the functions in [`CODE`], and where they begin.
pub(crate) const FUNCTIONS: [(&str, u64); 3] = [
    ("__vdso_clock_gettime", 0),
    ("__vdso_gettimeofday", FUNCTION_BYTES),
    ("__vdso_time", 2 * FUNCTION_BYTES),
];

/// The memory shared with all traced processes. It is a System V segment, which a process attaches
/// with one call and no descriptor. It ends with the box's IPC namespace.
pub(crate) struct Page {
    pub(crate) id: i32,
    words: &'static [AtomicU64; WORDS],
}

impl Page {
    pub(crate) fn new() -> Result<Self> {
        // SAFETY: all arguments are numbers.
        let id = checked(unsafe { libc::shmget(libc::IPC_PRIVATE, WORDS * 8, 0o700) })?;
        let id = int(register(id));
        // SAFETY: the kernel chooses an address that is free.
        let address = unsafe { libc::shmat(id, std::ptr::null(), 0) };
        checked(address as i64)?;
        // SAFETY: the segment has this size, is aligned to a page, and is never detached. Other
        // processes write to it, which atomics allow.
        let words = unsafe { &*address.cast() };
        Ok(Page { id, words })
    }

    pub(crate) fn get(&self, index: usize) -> u64 {
        self.words[index].load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, index: usize, word: u64) {
        self.words[index].store(word, Ordering::Relaxed);
    }

    /// Writes `bytes` and a terminating zero, starting at word `index`. Returns their address in
    /// the traced processes.
    pub(crate) fn fill(&self, index: usize, bytes: &[u8]) -> u64 {
        self.set(index + bytes.len() / 8, 0);
        for (offset, part) in bytes.chunks(8).enumerate() {
            let mut word = [0; 8];
            word[..part.len()].copy_from_slice(part);
            self.set(index + offset, u64::from_ne_bytes(word));
        }
        ADDRESS + 8 * index as u64
    }
}

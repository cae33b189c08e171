//! Linux on x86-64, and the calls to it that no crate wraps safely: the box's only unsafe code.
//!
//! Every function hands the kernel pointers to its own values, of exactly the size that it names.
//! Addresses in another process are numbers here, and only the kernel follows them.

#![expect(
    unsafe_code,
    reason = "ptrace, fork, shared memory and the setup of a process have no safe wrapper"
)]

pub(crate) mod names;
pub(crate) mod page;
pub(crate) mod setup;
pub(crate) mod tracee;

use rustix::io::{Errno, Result};

pub(crate) const PAGE_BYTES: u64 = 4096;
/// The size of a pointer, and of the kernel's set of signals.
pub(crate) const WORD_BYTES: u64 = 8;

/// The result of a call that reports failure by -1.
fn checked(result: impl Into<i64>) -> Result<i64> {
    match result.into() {
        -1 => Err(Errno::from_io_error(&std::io::Error::last_os_error()).unwrap_or(Errno::IO)),
        result => Ok(result),
    }
}

/// An argument of type `int`: the kernel ignores the upper half of its register.
#[expect(clippy::cast_possible_truncation, reason = "as the kernel does")]
pub(crate) fn int(register: u64) -> i32 {
    register as i32
}

/// The second of two `int`s that share a word.
pub(crate) fn upper_int(word: u64) -> i32 {
    int(word >> u32::BITS)
}

/// An argument of type `size_t`.
#[expect(clippy::cast_possible_truncation, reason = "only built for 64 bits")]
pub(crate) fn size(register: u64) -> usize {
    register as usize
}

/// A signed number as a register holds it.
pub(crate) fn register(number: impl Into<i64>) -> u64 {
    number.into().cast_unsigned()
}

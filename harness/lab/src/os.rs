//! The operating system as the labs use it: processes, the clock, system calls, and the part of a
//! folder that survives a power loss.

pub(crate) mod clock;
#[cfg(target_os = "linux")]
pub(crate) mod kernel;
pub(crate) mod open_files;
pub(crate) mod process;
#[cfg(target_os = "linux")]
pub(crate) mod seccomp;
#[cfg(target_os = "linux")]
pub(crate) mod shadow;

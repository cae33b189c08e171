//! The requests that a program in the box can make of the supervisor.

use std::io;

use crate::terms::INSIDE;

/// Whether this process runs in the box.
pub fn is_inside() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// Lets the time of day of a process and its descendants jump, and then drift by parts per million.
/// Zeros set it right. The monotonic clock is the same for all processes. Returns how many
/// processes that were.
///
/// # Errors
/// Outside the box, or if there is no such process.
pub fn skew_clock(process: u32, jump_ms: i64, drift_ppm: i64) -> io::Result<usize> {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    return crate::kernel::setup::ask_for_skew(process, jump_ms, drift_ppm);
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
    {
        let _ = (process, jump_ms, drift_ppm, crate::terms::SKEW_CALL);
        Err(io::ErrorKind::Unsupported.into())
    }
}

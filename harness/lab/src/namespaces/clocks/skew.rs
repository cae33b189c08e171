//! A clock's jump and drift, and the errors of setting them.

use std::io;

/// How a clock goes wrong, from a moment on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Skew {
    /// How far the clock jumps, in milliseconds; back, if negative.
    pub jump_ms: i64,
    /// By how many millionths the clock runs fast from then on; slow, if negative.
    pub drift_ppm: i64,
    /// When the skew begins, in nanoseconds since 1970.
    pub since: u64,
}

/// Why a process's clock was not changed.
#[derive(Debug, thiserror::Error)]
pub enum ClockError {
    /// This machine or this program does not support clock faults.
    #[error("the clock of process {process} cannot be changed: {why}")]
    Impossible {
        /// The process.
        process: u32,
        /// The missing prerequisite.
        why: String,
    },
    /// The process is gone, or may not be touched.
    #[error("process {process}: {source}")]
    Process {
        /// The process.
        process: u32,
        /// The operating system's error.
        source: io::Error,
    },
}

impl Skew {
    /// A skew that begins now.
    pub fn from_now(jump_ms: i64, drift_ppm: i64) -> Self {
        #[expect(clippy::disallowed_methods, reason = "it begins at a real moment")]
        let now = std::time::SystemTime::now();
        let since = now
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap_or_default();
        Skew {
            jump_ms,
            drift_ppm,
            since: u64::try_from(since.as_nanos()).unwrap_or(u64::MAX),
        }
    }
}

//! Per-node clocks need Linux; this reports them as unsupported.

mod skew;

pub use skew::{ClockError, Skew};

/// Always fails: a clock skew patches the vDSO, which needs Linux.
pub async fn skew(process: u32, _: Skew) -> Result<usize, ClockError> {
    restore(process).await
}

/// Always fails: no clock was changed.
pub async fn restore(process: u32) -> Result<usize, ClockError> {
    let why = crate::os::process::needs_linux().to_string();
    Err(ClockError::Impossible { process, why })
}

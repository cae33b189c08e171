//! Counts the signals that ask this program to end, so that it can heal its faults and say what it
//! has found: Ctrl-C, the SIGTERM of `timeout` or a cancelled job, and the SIGHUP of a closed
//! terminal.

#[cfg(feature = "cli")]
pub(crate) mod signals;

use std::sync::atomic::{AtomicU32, Ordering};

static COUNT: AtomicU32 = AtomicU32::new(0);

/// The effect of the second interrupt.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum OnSecondInterrupt {
    /// End the process at once. For commands that have nothing to clean up.
    Exit,
    /// Only count the interrupt, and leave it to the command to end.
    Count,
}

/// From now on an interrupt is counted, and does not end the binary.
pub(crate) fn listen(second: OnSecondInterrupt) {
    #[cfg(feature = "cli")]
    signals::count_in(&COUNT, second == OnSecondInterrupt::Exit);
}

/// How many interrupts have come.
pub(crate) fn count() -> u32 {
    COUNT.load(Ordering::Relaxed)
}

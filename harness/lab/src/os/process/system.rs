//! All that the process lab does in one way on Linux, and in another on macOS.
//!
//! The side of macOS uses only what Linux offers too. So a test on Linux can choose it, by setting
//! the variable [`AS_MACOS`].

pub(super) mod interface;
#[cfg(target_os = "linux")]
pub(super) mod linux;
mod macos;

use std::io;
use std::sync::LazyLock;

use interface::System;

pub(crate) const AS_MACOS: &str = "TESTIMONY_AS_MACOS";

/// Whether the labs use the features that only Linux has.
pub fn is_linux() -> bool {
    static IS_LINUX: LazyLock<bool> =
        LazyLock::new(|| cfg!(target_os = "linux") && std::env::var_os(AS_MACOS).is_none());
    *IS_LINUX
}

pub(super) fn current() -> &'static dyn System {
    #[cfg(target_os = "linux")]
    if is_linux() {
        return &linux::Linux;
    }
    &macos::MacOs
}

/// Whether a look at processes takes milliseconds. The runtime's thread then must not make it,
/// because it also carries the links and the clients' calls.
pub(super) fn looks_are_slow() -> bool {
    !is_linux()
}

/// Looks at processes without holding up the runtime.
pub(super) async fn look<T: Send + 'static>(
    question: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if !looks_are_slow() {
        return Ok(question());
    }
    Ok(tokio::task::spawn_blocking(question).await?)
}

/// Whether the lab can see what becomes of processes; otherwise what to do about that.
pub fn sees_processes() -> Result<(), String> {
    current().sees_processes()
}

/// The load of the machine's processors from some moment on.
pub struct ProcessorLoad(Box<dyn interface::LoadMeter>);

impl ProcessorLoad {
    /// Begins to measure.
    pub fn watch() -> Self {
        ProcessorLoad(current().watch_load())
    }

    /// The share of all cores' time that was idle, from 0 to 1. `None` if it is unknown.
    pub fn idle_share(&self) -> Option<f64> {
        self.0.idle_share()
    }
}

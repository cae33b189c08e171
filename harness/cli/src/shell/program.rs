//! The `testimony` binary, which starts further copies of itself. In a user's test there is none,
//! and the library then starts no copy and takes over no signal.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::sync::OnceLock;

static PROGRAM: OnceLock<Invocation> = OnceLock::new();

/// How the binary was started.
pub(crate) struct Invocation {
    pub(crate) path: Option<PathBuf>,
    /// The command-line arguments, without the program's name.
    pub(crate) words: Vec<OsString>,
    /// Whether this process makes a run for a parent process, which passes its warnings on.
    pub(crate) is_delegate: bool,
}

pub(crate) fn install(invocation: Invocation) {
    PROGRAM.get_or_init(|| invocation);
}

/// Whether this process is the `testimony` binary, and not a user's test.
pub(crate) fn is_running() -> bool {
    PROGRAM.get().is_some()
}

pub(crate) fn is_delegate() -> bool {
    PROGRAM
        .get()
        .is_some_and(|invocation| invocation.is_delegate)
}

/// Whether this platform has the virtual lab, so that a message may advise it. This starts no
/// trial, and the machine may still forbid the lab.
pub(crate) fn has_virtual_lab() -> bool {
    #[cfg(feature = "cli")]
    return cfg!(target_arch = "x86_64") && testimony_lab::is_linux();
    #[cfg(not(feature = "cli"))]
    false
}

pub(crate) fn path() -> io::Result<PathBuf> {
    let path = PROGRAM.get().and_then(|invocation| invocation.path.clone());
    path.ok_or_else(|| io::Error::other("the testimony executable cannot be found"))
}

pub(crate) fn words() -> Vec<OsString> {
    PROGRAM
        .get()
        .map(|invocation| invocation.words.clone())
        .unwrap_or_default()
}

//! The limit on this process's open files.

use std::io;
use std::os::fd::AsFd;

use rustix::process::{Resource, getrlimit, setrlimit};

/// The limit to ask for. The links of a cluster need descriptors by the square of its nodes, and
/// the disk model keeps each data file open, of which three PostgreSQL nodes have 3,000.
const WANTED: u64 = 65_536;
/// macOS may refuse more than its `OPEN_MAX`, whatever the hard limit is; see its setrlimit(2).
const OPEN_MAX: u64 = 10_240;

/// Raises the soft limit, which is 256 in a shell on macOS. The nodes inherit it.
pub(crate) fn raise_limit() -> io::Result<()> {
    raise_to(WANTED).or_else(|_| raise_to(OPEN_MAX))
}

fn raise_to(wanted: u64) -> io::Result<()> {
    let mut limit = getrlimit(Resource::Nofile);
    let allowed = limit.maximum.map_or(wanted, |most| most.min(wanted));
    limit.current = limit.current.map(|current| current.max(allowed));
    Ok(setrlimit(Resource::Nofile, limit)?)
}

/// Fails if this process cannot open one more file.
pub(crate) fn check_room() -> io::Result<()> {
    match io::stderr().as_fd().try_clone_to_owned() {
        Err(error) if is_shortage(&error) => Err(error),
        _ => Ok(()),
    }
}

/// Whether a call has failed for lack of descriptors, ports or memory, and not through its peer.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    use libc::{EADDRNOTAVAIL, EMFILE, ENFILE, ENOBUFS, ENOMEM};
    matches!(
        error.raw_os_error(),
        Some(EMFILE | ENFILE | ENOBUFS | ENOMEM | EADDRNOTAVAIL)
    )
}

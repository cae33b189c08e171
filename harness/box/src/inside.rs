//! The requests that a program in the box can make of the supervisor. Outside the box they fail.

use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::path::Path;
use std::sync::LazyLock;

use crate::terms::INSIDE;
use crate::terms::requests::Request;
pub use crate::terms::requests::{
    Conditions, Count, Host, Intercepted, Interception, Route, Traffic,
};

/// Whether this process runs in the box.
pub fn is_inside() -> bool {
    static IS_INSIDE: LazyLock<bool> = LazyLock::new(|| std::env::var_os(INSIDE).is_some());
    *IS_INSIDE
}

/// Makes this thread's latest reading of the monotonic clock the zero of the times of
/// [points](crate::Point). Only the first call counts, and outside the box none does.
pub fn start_clock() {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    if is_inside() {
        crate::kernel::setup::start_clock();
    }
}

/// Lets the time of day of a process and its descendants jump, and then drift by parts per million.
/// Zeros set it right. The monotonic clock is the same for all processes. Returns how many
/// processes that were.
///
/// # Errors
/// If there is no such process.
pub fn skew_clock(process: u32, jump_ms: i64, drift_ppm: i64) -> io::Result<usize> {
    ask(&Request::Skew {
        process,
        jump_ms,
        drift_ppm,
    })
}

/// Lets the box hold threads at the order's [breakpoints](crate::Order::breakpoints) and take its
/// sample from now on, or no longer.
///
/// # Errors
/// Outside the box.
pub fn allow_holds(are_allowed: bool) -> io::Result<()> {
    ask(&Request::AllowHolds(are_allowed)).map(drop)
}

/// Moves the calling thread to a simulated host. Its existing sockets stay on their host.
///
/// # Errors
/// Outside the box.
pub fn move_to(host: Host) -> io::Result<()> {
    ask(&Request::MoveTo(host)).map(drop)
}

/// Makes a program that has this pipe as its standard output take it for a terminal.
///
/// # Errors
/// Outside the box.
pub fn present_as_terminal(pipe: BorrowedFd<'_>) -> io::Result<()> {
    let pipe = pipe.as_raw_fd();
    ask(&Request::PresentAsTerminal { pipe }).map(drop)
}

/// Sets the faults of these links, all at one moment.
///
/// # Errors
/// Outside the box.
pub fn set_links(links: Vec<(Route, Conditions)>) -> io::Result<()> {
    ask(&Request::SetLinks(links)).map(drop)
}

/// Resets the connections that were opened over these links, and returns how many there were.
///
/// # Errors
/// Outside the box.
pub fn reset(links: Vec<Route>) -> io::Result<usize> {
    ask(&Request::Reset(links))
}

/// The sum of a count over these links.
///
/// # Errors
/// Outside the box.
pub fn count(what: Count, links: Vec<Route>) -> io::Result<usize> {
    ask(&Request::Count(what, links))
}

/// Has the supervisor write what has [crossed](Traffic::Crossed) a link to this stream socket, as
/// lines of JSON, ten times a second.
///
/// # Errors
/// Outside the box.
pub fn watch_links(socket: BorrowedFd<'_>) -> io::Result<()> {
    let socket = socket.as_raw_fd();
    ask(&Request::WatchLinks { socket }).map(drop)
}

/// Has the supervisor also report what is [sent](Traffic::Sent) to the socket of [`watch_links`].
/// All bytes then wait on their link for a millisecond, so that the watcher can cut the link first.
///
/// # Errors
/// Outside the box.
pub fn announce_sends() -> io::Result<()> {
    ask(&Request::AnnounceSends).map(drop)
}

/// Makes these calls of this process and of all that it starts wait for a [decision](decide). The
/// supervisor sends each as an [`Intercepted`] in JSON, in one packet on this socket. It keeps the
/// socket open until the last of those processes has ended.
///
/// # Errors
/// Outside the box.
pub fn intercept(socket: BorrowedFd<'_>, calls: Vec<Interception>) -> io::Result<()> {
    let socket = socket.as_raw_fd();
    ask(&Request::Intercept { socket, calls }).map(drop)
}

/// Lets an intercepted call go on, or fail with an error number. Its thread may have been killed.
///
/// # Errors
/// Outside the box.
pub fn decide(id: u64, error: Option<i32>) -> io::Result<()> {
    ask(&Request::Decide { id, error }).map(drop)
}

/// Lets an intercepted write pass on only so many bytes of its first buffer that is not empty.
///
/// # Errors
/// Outside the box.
pub fn cut_short(id: u64, bytes: usize) -> io::Result<()> {
    ask(&Request::CutShort { id, bytes }).map(drop)
}

/// Sets the size of a folder that the order keeps [in memory](crate::Order::in_memory), and whether
/// it can be written.
///
/// # Errors
/// If it holds more than that, or is to be read-only while a file is open for writing.
pub fn remount(folder: &Path, bytes: u64, is_read_only: bool) -> io::Result<()> {
    let request = Request::Remount {
        folder: folder.to_owned(),
        bytes,
        is_read_only,
    };
    ask(&request).map(drop)
}

/// The bytes in use in one of the box's in-memory folders.
///
/// # Errors
/// If the order keeps no such folder in memory.
pub fn used_bytes(folder: &Path) -> io::Result<usize> {
    ask(&Request::UsedBytes(folder.to_owned()))
}

fn ask(request: &Request) -> io::Result<usize> {
    let request = serde_json::to_vec(request)?;
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    return crate::kernel::setup::ask_the_supervisor(&request);
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
    {
        let _ = (
            request,
            crate::terms::REQUEST_CALL,
            crate::terms::MARK_TIME_ZERO_CALL,
        );
        Err(io::ErrorKind::Unsupported.into())
    }
}

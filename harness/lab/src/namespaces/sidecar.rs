//! The program in the container that shares a node's network namespace.
//!
//! The sidecar routes the node's packets for other nodes through the packet switch, and takes the
//! lab's orders on its standard input. It needs no other program, and changes nothing outside the
//! node's network namespace.

pub(crate) mod protocol;
#[cfg(target_os = "linux")]
mod server;

#[cfg(target_os = "linux")]
pub use server::serve_as_sidecar;

/// Always fails: a sidecar runs in a container, and so on Linux.
#[cfg(not(target_os = "linux"))]
pub fn serve_as_sidecar(
    _: impl std::io::BufRead,
    _: impl std::io::Write + Send,
) -> std::io::Result<()> {
    Err(std::io::ErrorKind::Unsupported.into())
}

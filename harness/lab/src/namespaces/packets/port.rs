//! A raw socket that receives and sends the frames of one network device.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::io::Errno;
use rustix::net::sockopt::{set_socket_recv_buffer_size, set_socket_recv_buffer_size_force};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netdevice, recv, send,
    socket_with,
};

use crate::os::kernel::{self, Offload};

/// The receive buffer to ask for. Frames that do not fit into it are lost.
const BUFFER_BYTES: usize = 8 << 20;

/// A raw packet socket that is bound to one network device.
#[derive(Debug)]
pub(super) struct Port {
    socket: OwnedFd,
}

/// Makes an interface of this thread's network namespace send frames as they are on a real wire:
/// none larger than its MTU, every checksum complete. Otherwise a kernel hands over 64 KiB at once
/// with the checksum still to be computed, and would take a damaged one for whole.
///
/// # Errors
/// If there is no such interface, or the kernel does not let it.
pub fn plain_frames(interface: &str) -> io::Result<()> {
    let socket = socket_with(
        AddressFamily::INET,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        None,
    )?;
    for offload in [
        Offload::TcpSegmentation,
        Offload::Segmentation,
        Offload::Checksums,
    ] {
        kernel::switch_off(&socket, interface, offload).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("{interface}: {offload:?} stays on: {error}"),
            )
        })?;
    }
    Ok(())
}

impl Port {
    /// Opens a raw socket on an interface of this thread's network namespace. Unless it `receives`,
    /// it only sends.
    pub(super) fn open(interface: &str, receives: bool) -> io::Result<Port> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = socket_with(AddressFamily::PACKET, SocketType::RAW, flags, None)?;
        // Only root may force a buffer larger than the system's limit, so fall back to the ordinary
        // option.
        set_socket_recv_buffer_size_force(&socket, BUFFER_BYTES)
            .or_else(|_| set_socket_recv_buffer_size(&socket, BUFFER_BYTES))?;
        let index = netdevice::name_to_index(&socket, interface)?;
        kernel::bind_to_interface(&socket, index, receives)?;
        Ok(Port { socket })
    }

    /// The length of the next frame, which is put into `buffer`; `None` if none has come.
    pub(super) fn receive(&self, buffer: &mut [u8]) -> io::Result<Option<usize>> {
        match recv(&self.socket, buffer, RecvFlags::empty()) {
            Ok((length, _)) => Ok(Some(length)),
            Err(Errno::AGAIN | Errno::INTR) => Ok(None),
            // The device is down, and may come up again.
            Err(Errno::NETDOWN) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Sends a frame. Returns whether the kernel took it: it may be out of buffers, or the other
    /// end taken away.
    pub(super) fn send(&self, frame: &[u8]) -> bool {
        send(&self.socket, frame, SendFlags::empty()).is_ok()
    }
}

impl AsFd for Port {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

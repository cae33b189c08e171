//! Calls to the kernel that no crate wraps safely.
//!
//! Every function hands the kernel pointers to values of its own stack frame, of exactly the size
//! that it names, and looks at the result. No pointer outlives its call.

#![expect(
    unsafe_code,
    reason = "packet sockets, interface features, seccomp and ptrace have no safe wrapper"
)]

use std::io;
use std::mem::size_of;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};

use libc::{c_int, c_void, sock_filter, socklen_t};

/// The address family of raw packet sockets; from `linux/socket.h`.
const AF_PACKET: libc::sa_family_t = 17;
/// Frames of every protocol; from `linux/if_ether.h`.
const ETH_P_ALL: u16 = 3;
/// The option that hides outgoing frames from a packet socket; from `linux/if_packet.h`.
const PACKET_IGNORE_OUTGOING: c_int = 23;
/// Changes a feature of an interface; from `linux/sockios.h`.
const SIOCETHTOOL: libc::Ioctl = 0x8946;
/// Waits for a system call that was stopped; from `linux/seccomp.h`.
const NOTIFICATION_RECEIVE: libc::Ioctl = 0xc050_2100;
/// Answers a stopped system call.
const NOTIFICATION_SEND: libc::Ioctl = 0xc018_2101;
/// The ioctl that sets a seccomp listener's flags. The only flag is `SYNC_WAKE_UP`.
const NOTIFICATION_SET_FLAGS: libc::Ioctl = 0x4008_2104;
const SYNC_WAKE_UP: libc::c_ulong = 1;

/// Once the supervisor has received a call, only a fatal signal interrupts it; from Linux 5.19 on.
const WAIT_KILLABLE: libc::c_ulong = 1 << 5;
/// The answer that a stopped call is to be carried out; from `linux/seccomp.h`.
const GO_ON: u32 = 1;

/// A network offload, with the number of the ethtool command that sets it; from `linux/ethtool.h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Offload {
    /// The interface computes the checksums of what it sends.
    Checksums = 0x17,
    /// The interface cuts large TCP segments into frames.
    TcpSegmentation = 0x1f,
    /// The interface takes large packets of any protocol, to be cut up at the last moment.
    Segmentation = 0x24,
}

/// A system call that the kernel has stopped until the supervisor answers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoppedCall {
    /// The id by which the answer refers to the call.
    pub(crate) id: u64,
    /// The thread that made the call.
    pub(crate) thread: u32,
    /// The system call's number.
    pub(crate) number: i32,
    /// The architecture that the number is for.
    pub(crate) machine: u32,
    pub(crate) arguments: [u64; 6],
}

/// The supervisor's answer to a system call that seccomp has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// The kernel executes the call.
    Proceed,
    /// The call returns 0 without being carried out.
    Succeed,
    /// The write returns this number of bytes, fewer than it was given. The lab has written them
    /// already, or else the box does.
    Wrote(usize),
    /// The call returns this error number.
    Fail(i32),
}

/// Lets a packet socket send through an interface. If it `receives`, it also gets every frame that
/// comes in there from now on.
pub(crate) fn bind_to_interface(
    socket: impl AsFd,
    interface: u32,
    receives: bool,
) -> io::Result<()> {
    ignore_outgoing_frames(socket.as_fd())?;

    // A packet socket with the protocol 0 receives no frames.
    let address = libc::sockaddr_ll {
        sll_family: AF_PACKET,
        sll_protocol: if receives { ETH_P_ALL.to_be() } else { 0 },
        sll_ifindex: c_int::try_from(interface).map_err(io::Error::other)?,
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    let fd = socket.as_fd().as_raw_fd();
    let size = bytes::<libc::sockaddr_ll>();
    // SAFETY: the pointer is to an address of this family, and its size is given.
    check(unsafe { libc::bind(fd, (&raw const address).cast(), size) })
}

/// Hides the frames that leave an interface from a packet socket.
fn ignore_outgoing_frames(socket: impl AsFd) -> io::Result<()> {
    let fd = socket.as_fd().as_raw_fd();
    let enabled: c_int = 1;
    let value = (&raw const enabled).cast::<c_void>();
    let size = bytes::<c_int>();
    // SAFETY: the pointer is to an int, and its size is given.
    check(unsafe { libc::setsockopt(fd, libc::SOL_PACKET, PACKET_IGNORE_OUTGOING, value, size) })
}

/// The kernel's `struct ethtool_value`.
#[repr(C)]
struct EthtoolValue {
    command: u32,
    data: u32,
}

/// The kernel's `struct ifreq`, as ethtool uses it.
#[repr(C)]
struct EthtoolRequest {
    interface: [u8; libc::IFNAMSIZ],
    value: *mut EthtoolValue,
    padding: [u8; 16],
}

/// Switches off an offload of a network interface, like `ethtool -K eth0 tso off`. `socket` is any
/// socket in the interface's network namespace.
pub(crate) fn switch_off(socket: impl AsFd, interface: &str, offload: Offload) -> io::Result<()> {
    const OFF: u32 = 0;
    const { assert!(size_of::<EthtoolRequest>() == size_of::<libc::ifreq>()) };

    let mut value = EthtoolValue {
        command: offload as u32,
        data: OFF,
    };
    let mut request = EthtoolRequest {
        interface: c_interface_name(interface)?,
        value: &raw mut value,
        padding: [0; 16],
    };
    let fd = socket.as_fd().as_raw_fd();
    // SAFETY: the request has the kernel's layout, its name ends with a zero, and the value that
    // it points to lives as long as the call.
    check(unsafe { libc::ioctl(fd, SIOCETHTOOL, &raw mut request) })
}

/// Converts an interface's name to the zero-terminated array that the kernel expects.
fn c_interface_name(interface: &str) -> io::Result<[u8; libc::IFNAMSIZ]> {
    let mut name = [0; libc::IFNAMSIZ];
    if interface.len() >= name.len() {
        return Err(io::Error::other(format!(
            "{interface} is too long a name for an interface"
        )));
    }
    name[..interface.len()].copy_from_slice(interface.as_bytes());
    Ok(name)
}

/// Installs a seccomp filter for this thread and all its future programs and children. Returns the
/// listener on which the stopped calls arrive.
pub(crate) fn listen_to_calls(filter: &[sock_filter]) -> io::Result<OwnedFd> {
    let program = libc::sock_fprog {
        len: u16::try_from(filter.len()).map_err(io::Error::other)?,
        // The kernel only reads the filter, although the pointer is mutable.
        filter: filter.as_ptr().cast_mut(),
    };
    // With `WAIT_KILLABLE`, a signal does not restart a sync that the supervisor has received.
    let patient = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | WAIT_KILLABLE;
    let listener = match set_filter(&program, patient) {
        Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {
            set_filter(&program, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER)?
        }
        other => other?,
    };
    // SAFETY: the kernel has just created this descriptor, and nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(listener) })
}

/// Whether only a fatal signal interrupts a call that the supervisor has received.
pub(crate) fn shields_stopped_calls() -> bool {
    // The kernel checks the flags first, and then refuses this filter for its bad address.
    let unreadable = libc::sock_fprog {
        len: 1,
        filter: std::ptr::dangling_mut(),
    };
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | WAIT_KILLABLE;
    set_filter(&unreadable, flags).is_err_and(|error| error.raw_os_error() != Some(libc::EINVAL))
}

fn set_filter(program: &libc::sock_fprog, flags: libc::c_ulong) -> io::Result<c_int> {
    // SAFETY: the kernel only copies the program's instructions during the call. It refuses an
    // address that it cannot read, and instructions that it does not understand.
    let listener = unsafe {
        let mode = libc::c_long::from(libc::SECCOMP_SET_MODE_FILTER);
        libc::syscall(libc::SYS_seccomp, mode, flags, &raw const *program)
    };
    let listener = c_int::try_from(listener).map_err(io::Error::other)?;
    check(listener).map(|()| listener)
}

/// The next call that the filter stopped. Waits for one; `None` if its thread was killed meanwhile.
pub(crate) fn next_stopped_call(listener: impl AsFd) -> io::Result<Option<StoppedCall>> {
    // SAFETY: all fields of `seccomp_notif` are integers, and the kernel demands that they be zero.
    let mut call: libc::seccomp_notif = unsafe { std::mem::zeroed() };
    let listener = listener.as_fd().as_raw_fd();
    // SAFETY: the ioctl's number encodes the size of `seccomp_notif`, which the pointer points to.
    let received = unsafe { libc::ioctl(listener, NOTIFICATION_RECEIVE, &raw mut call) };
    if !is_still_pending(received)? {
        return Ok(None);
    }
    Ok(Some(StoppedCall {
        id: call.id,
        thread: call.pid,
        number: call.data.nr,
        machine: call.data.arch,
        arguments: call.data.args,
    }))
}

/// Has a caller and its supervisor hand one processor back and forth, which saves two wake-ups of
/// an idle one. Linux before 6.6 refuses, and is only slower.
pub(crate) fn wake_in_turns(listener: impl AsFd) {
    let listener = listener.as_fd().as_raw_fd();
    // SAFETY: the request takes a number, not a pointer.
    unsafe { libc::ioctl(listener, NOTIFICATION_SET_FLAGS, SYNC_WAKE_UP) };
}

/// Answers a stopped call. A thread that was killed meanwhile does not need to know.
pub(crate) fn decide(listener: impl AsFd, id: u64, decision: Decision) -> io::Result<()> {
    let mut answer = libc::seccomp_notif_resp {
        id,
        val: match decision {
            Decision::Wrote(bytes) => i64::try_from(bytes).map_err(io::Error::other)?,
            _ => 0,
        },
        error: match decision {
            Decision::Fail(number) => -number,
            Decision::Proceed | Decision::Succeed | Decision::Wrote(_) => 0,
        },
        flags: if decision == Decision::Proceed {
            GO_ON
        } else {
            0
        },
    };
    let listener = listener.as_fd().as_raw_fd();
    // SAFETY: the ioctl's number encodes the size of `seccomp_notif_resp`, which the pointer points
    // to.
    let sent = unsafe { libc::ioctl(listener, NOTIFICATION_SEND, &raw mut answer) };
    is_still_pending(sent).map(|_| ())
}

/// A request of ptrace(2).
#[derive(Clone, Copy)]
pub(crate) enum Trace {
    Seize,
    /// Writes a word of the traced process, also where that process may only read.
    Poke {
        at: usize,
        word: usize,
    },
    Detach,
}

/// Makes a request about a process. All that follow a seizure must come from the same thread.
pub(crate) fn trace(process: u32, request: Trace) -> io::Result<()> {
    let process = libc::pid_t::try_from(process).map_err(io::Error::other)?;
    let (request, address, data) = match request {
        Trace::Seize => (libc::PTRACE_SEIZE, 0, 0),
        Trace::Poke { at, word } => (libc::PTRACE_POKEDATA, at, word),
        Trace::Detach => (libc::PTRACE_DETACH, 0, 0),
    };
    // SAFETY: none of these requests takes a pointer into this process.
    if unsafe { libc::ptrace(request, process, address, data) } < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// The size of `T` as a socket call takes it.
fn bytes<T>() -> socklen_t {
    socklen_t::try_from(size_of::<T>()).expect("what the kernel is told is short")
}

fn check(result: c_int) -> io::Result<()> {
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Whether the stopped call was still there.
fn is_still_pending(result: c_int) -> io::Result<bool> {
    match check(result) {
        Err(error) if error.raw_os_error() == Some(libc::ENOENT) => Ok(false),
        other => other.map(|()| true),
    }
}

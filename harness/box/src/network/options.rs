//! The options of TCP and UDP sockets. Those that a Unix socket lacks are remembered here.

use std::collections::BTreeMap;

use libc::{
    IPPROTO_IPV6, IPPROTO_TCP, IPV6_V6ONLY, SO_DOMAIN, SO_ERROR, SO_LINGER, SO_PROTOCOL, SO_RCVBUF,
    SO_SNDBUF, SOL_SOCKET,
};
use rustix::io::Errno;
use testimony_engine::plan::virtual_lab::Difference;

use super::Network;
use super::buffer::BUFFER_BYTES;
use super::socket::{Socket, State};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;

/// Longer than the value of any option.
const VALUE_BYTES_MAX: usize = 512;

/// The options that ask for control messages with each datagram.
const CONTROL_OPTIONS: [(i32, i32); 6] = [
    (libc::IPPROTO_IP, libc::IP_PKTINFO),
    (libc::IPPROTO_IP, libc::IP_RECVTOS),
    (libc::IPPROTO_IP, libc::IP_RECVTTL),
    (IPPROTO_IPV6, libc::IPV6_RECVPKTINFO),
    (IPPROTO_IPV6, libc::IPV6_RECVTCLASS),
    (IPPROTO_IPV6, libc::IPV6_RECVHOPLIMIT),
];

/// The values of a socket's options, by level and name.
#[derive(Clone, Default)]
pub(super) struct Options(BTreeMap<(i32, i32), Vec<u8>>);

impl Options {
    pub(super) fn is_on(&self, level: i32, name: i32) -> bool {
        let value = self.0.get(&(level, name));
        value.is_some_and(|value| value.iter().any(|byte| *byte != 0))
    }

    pub(super) fn switch_on(&mut self, level: i32, name: i32) {
        self.0.insert((level, name), 1_i32.to_ne_bytes().to_vec());
    }

    /// Sets a linger time of zero, so that closing the socket resets its connection.
    pub(super) fn abort(&mut self) {
        let linger = [1_i32, 0].map(i32::to_ne_bytes).concat();
        self.0.insert((SOL_SOCKET, SO_LINGER), linger);
    }

    /// Whether the socket's linger time is zero, so that closing it resets the connection.
    pub(super) fn aborts(&self) -> bool {
        let value = self.0.get(&(SOL_SOCKET, SO_LINGER));
        value.is_some_and(|value| matches!(value[..], [on, _, _, _, 0, 0, 0, 0] if on != 0))
    }
}

/// Whether the kernel can handle the call's socket option, because it means the same on a Unix
/// socket.
fn kernel_handles_option(call: &Call) -> bool {
    let kept = [
        SO_DOMAIN,
        SO_ERROR,
        SO_LINGER,
        SO_PROTOCOL,
        SO_RCVBUF,
        libc::SO_REUSEADDR,
        libc::SO_REUSEPORT,
        SO_SNDBUF,
    ];
    call.int(1) == SOL_SOCKET && !kept.contains(&call.int(2))
}

impl Network {
    pub(crate) fn setsockopt(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        descriptor: &Descriptor,
    ) -> Answer {
        if kernel_handles_option(call) {
            return Ok(Reply::Kernel);
        }
        let Some(index) = self.socket_index(descriptor) else {
            return Ok(Reply::Kernel);
        };
        let socket = &mut self.sockets[index];
        let option = (call.int(1), call.int(2));
        if option == (IPPROTO_IPV6, IPV6_V6ONLY) && socket.is_v6 && socket.local.is_some() {
            return Err(Errno::INVAL);
        }
        if socket.is_udp && CONTROL_OPTIONS.contains(&option) {
            machine.journal.note_difference(Difference::ControlMessages);
        }
        let length = usize::try_from(call.int(4)).map_err(|_| Errno::INVAL)?;
        let value = call
            .thread
            .read(call.args[3], length.min(VALUE_BYTES_MAX))?;
        socket.options.0.insert(option, value);
        Reply::DONE
    }

    /// Answers `getsockopt` as a TCP or UDP socket would, although `descriptor` is a Unix socket.
    pub(crate) fn getsockopt(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        descriptor: &Descriptor,
    ) -> Answer {
        if kernel_handles_option(call) {
            return Ok(Reply::Kernel);
        }
        let Some(index) = self.socket_index(descriptor) else {
            return Ok(Reply::Kernel);
        };

        // Like Linux, cut the value down to the size of the caller's buffer.
        let [_fd, _level, _name, value_at, length_at, _] = call.args;
        let capacity = usize::try_from(call.thread.int(length_at)?).map_err(|_| Errno::INVAL)?;
        let mut value = self.requested_option_value(machine, call, descriptor, index)?;
        value.truncate(capacity);

        let length = &value.len().to_le_bytes()[..size_of::<libc::socklen_t>()];
        call.thread.write(value_at, &value)?;
        call.thread.write(length_at, length)?;
        Reply::DONE
    }

    /// Returns the value that a `getsockopt` call asks for. Reading `SO_ERROR` clears the error.
    fn requested_option_value(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        descriptor: &Descriptor,
        index: usize,
    ) -> Result<Vec<u8>, Errno> {
        let level = call.int(1);
        let name = call.int(2);
        match (level, name) {
            (SOL_SOCKET, SO_ERROR) => {
                self.poll_socket(index, descriptor)?;
                let error = self.take_error(index, descriptor);
                Ok(int_bytes(error.map_or(0, Errno::raw_os_error)))
            }
            (IPPROTO_TCP, libc::TCP_INFO) => {
                machine.journal.note_difference(Difference::TcpInfo);
                Ok(tcp_info(self.state(index, descriptor)?))
            }
            _ => Ok(stored_or_default_value(&self.sockets[index], level, name)),
        }
    }
}

fn int_bytes(value: i32) -> Vec<u8> {
    value.to_ne_bytes().to_vec()
}

/// The `struct tcp_info` of Linux 5.15 for an idle connection on loopback, with counters of zero.
fn tcp_info(state: State) -> Vec<u8> {
    const BYTES: usize = 232;
    // Each field has its offset and its value. Times are in microseconds.
    const RTO: (usize, u32) = (8, 200_000);
    const SND_MSS: (usize, u32) = (16, 32_768);
    const RCV_MSS: (usize, u32) = (20, 536);
    const PMTU: (usize, u32) = (60, 65_535);
    const RTT: (usize, u32) = (68, 100);
    const RTTVAR: (usize, u32) = (72, 50);
    const SND_CWND: (usize, u32) = (80, 10);
    const ADVMSS: (usize, u32) = (84, 65_483);
    let mut info = vec![0; BYTES];
    info[0] = state as u8;
    for (offset, value) in [RTO, SND_MSS, RCV_MSS, PMTU, RTT, RTTVAR, SND_CWND, ADVMSS] {
        info[offset..offset + 4].copy_from_slice(&value.to_ne_bytes());
    }
    info
}

/// Returns the value that the program has set for a socket option, or else its default.
fn stored_or_default_value(socket: &Socket, level: i32, name: i32) -> Vec<u8> {
    if let Some(value) = socket.options.0.get(&(level, name)) {
        return value.clone();
    }
    match (level, name) {
        (SOL_SOCKET, SO_DOMAIN) if socket.is_v6 => int_bytes(libc::AF_INET6),
        (SOL_SOCKET, SO_DOMAIN) => int_bytes(libc::AF_INET),
        (SOL_SOCKET, SO_PROTOCOL) if socket.is_udp => int_bytes(libc::IPPROTO_UDP),
        (SOL_SOCKET, SO_PROTOCOL) => int_bytes(IPPROTO_TCP),
        (SOL_SOCKET, SO_RCVBUF | SO_SNDBUF) => BUFFER_BYTES.to_le_bytes()[..4].to_vec(),
        _ => vec![0; VALUE_BYTES_MAX],
    }
}

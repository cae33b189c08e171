//! The options of TCP sockets. Those that a Unix socket lacks are remembered, and change nothing.

use std::collections::BTreeMap;

use libc::{SO_LINGER, SO_RCVBUF, SO_REUSEPORT, SO_SNDBUF, SOL_SOCKET};
use rustix::io::Errno;

use super::{BUFFER_BYTES, Network};
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;

/// Longer than `struct tcp_info`.
const VALUE_BYTES_MAX: usize = 512;

/// By level and name.
#[derive(Clone, Default)]
pub(super) struct Options(BTreeMap<(i32, i32), Vec<u8>>);

impl Options {
    pub(super) fn shares_port(&self) -> bool {
        let value = self.0.get(&(SOL_SOCKET, SO_REUSEPORT));
        value.is_some_and(|value| value.iter().any(|byte| *byte != 0))
    }

    /// Whether it lingers for no time at all.
    pub(super) fn aborts(&self) -> bool {
        let value = self.0.get(&(SOL_SOCKET, SO_LINGER));
        value.is_some_and(|value| matches!(value[..], [on, _, _, _, 0, 0, 0, 0] if on != 0))
    }
}

/// Whether the Unix socket has the option, and it means the same there.
fn is_passed_on(call: &Call) -> bool {
    let kept = [
        SO_LINGER,
        SO_RCVBUF,
        SO_REUSEPORT,
        SO_SNDBUF,
        libc::SO_DOMAIN,
        libc::SO_PROTOCOL,
    ];
    call.int(1) == SOL_SOCKET && !kept.contains(&call.int(2))
}

impl Network {
    pub(crate) fn setsockopt(&mut self, call: &Call, on: &Descriptor) -> Answer {
        let Some(socket) = self.tcp(on).filter(|_| !is_passed_on(call)) else {
            return Ok(Reply::Kernel);
        };
        let length = usize::try_from(call.int(4)).map_err(|_| Errno::INVAL)?;
        let value = call
            .thread
            .read(call.args[3], length.min(VALUE_BYTES_MAX))?;
        socket.options.0.insert((call.int(1), call.int(2)), value);
        if let (Some((number, end)), aborts) = (socket.end, socket.options.aborts()) {
            self.connections[number].aborts[end] = aborts;
        }
        Reply::DONE
    }

    pub(crate) fn getsockopt(&mut self, call: &Call, on: &Descriptor) -> Answer {
        let Some(socket) = self.tcp(on).filter(|_| !is_passed_on(call)) else {
            return Ok(Reply::Kernel);
        };
        let room = usize::try_from(call.thread.int(call.args[4])?).map_err(|_| Errno::INVAL)?;
        let option = (call.int(1), call.int(2));
        let int = |value: i32| value.to_ne_bytes().to_vec();
        let mut value = match (socket.options.0.get(&option), option) {
            (Some(value), _) => value.clone(),
            (_, (SOL_SOCKET, libc::SO_DOMAIN)) if socket.is_v6 => int(libc::AF_INET6),
            (_, (SOL_SOCKET, libc::SO_DOMAIN)) => int(libc::AF_INET),
            (_, (SOL_SOCKET, libc::SO_PROTOCOL)) => int(libc::IPPROTO_TCP),
            (_, (SOL_SOCKET, SO_RCVBUF | SO_SNDBUF)) => BUFFER_BYTES.to_le_bytes()[..4].to_vec(),
            _ => vec![0; VALUE_BYTES_MAX],
        };
        value.truncate(room);
        call.thread.write(call.args[3], &value)?;
        call.thread
            .write(call.args[4], &value.len().to_le_bytes()[..4])
            .and(Reply::DONE)
    }
}

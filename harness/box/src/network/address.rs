//! Socket addresses in a program's memory. An IPv4 address within an IPv6 one counts as IPv4.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use rustix::io::{Errno, Result};

use crate::machine::call::Call;
use crate::terms::requests::Host;

/// Reads a socket address of `length` bytes at `place` in the caller's memory.
pub(super) fn read(call: &Call, place: u64, length: i32) -> Result<SocketAddr> {
    let length = usize::try_from(length).map_err(|_| Errno::INVAL)?;
    let length = length.min(size_of::<libc::sockaddr_in6>());
    decode(&call.thread.read(place, length)?)
}

/// The caller's buffer for a socket address that a call returns, and for that address's length.
pub(super) struct AddressBuffer {
    place: u64,
    length_place: u64,
    room: usize,
}

impl AddressBuffer {
    /// Reads the size of the buffer at `place`. Returns `None` for a null pointer.
    pub(super) fn read(
        call: &Call,
        place: u64,
        length_place: u64,
    ) -> Result<Option<AddressBuffer>> {
        if place == 0 {
            return Ok(None);
        }
        let room = usize::try_from(call.thread.int(length_place)?).map_err(|_| Errno::INVAL)?;
        Ok(Some(AddressBuffer {
            place,
            length_place,
            room,
        }))
    }
}

pub(super) fn write(
    call: &Call,
    slot: Option<AddressBuffer>,
    address: SocketAddr,
    is_v6: bool,
) -> Result<()> {
    let Some(slot) = slot else {
        return Ok(());
    };
    let thread = call.thread;
    let bytes = encode(address, is_v6);
    thread.write(slot.place, &bytes[..slot.room.min(bytes.len())])?;
    thread.write(slot.length_place, &bytes.len().to_le_bytes()[..4])
}

fn decode(bytes: &[u8]) -> Result<SocketAddr> {
    let [family, 0, high, low, rest @ ..] = bytes else {
        return Err(Errno::INVAL);
    };
    let ip = match i32::from(*family) {
        libc::AF_INET => rest.first_chunk::<4>().map(|ip| IpAddr::from(*ip)),
        libc::AF_INET6 => {
            let ip = rest.get(4..).and_then(<[u8]>::first_chunk::<16>);
            ip.map(|ip| IpAddr::from(*ip).to_canonical())
        }
        _ => return Err(Errno::AFNOSUPPORT),
    };
    let port = u16::from_be_bytes([*high, *low]);
    Ok(SocketAddr::new(ip.ok_or(Errno::INVAL)?, port))
}

fn encode(address: SocketAddr, is_v6: bool) -> Vec<u8> {
    let port = address.port().to_be_bytes();
    let [inet, inet6] = [libc::AF_INET, libc::AF_INET6].map(|family| [family.to_le_bytes()[0], 0]);
    let v6 = |ip: Ipv6Addr| [&inet6[..], &port, &[0; 4], &ip.octets(), &[0; 4]].concat();
    match address.ip() {
        IpAddr::V4(ip) if !is_v6 => [&inet[..], &port, &ip.octets(), &[0; 8]].concat(),
        IpAddr::V4(ip) => v6(ip.to_ipv6_mapped()),
        IpAddr::V6(ip) => v6(ip),
    }
}

/// The wildcard address with port 0, which an unbound socket has.
pub(super) fn unspecified(is_v6: bool) -> SocketAddr {
    if is_v6 {
        (Ipv6Addr::UNSPECIFIED, 0).into()
    } else {
        (Ipv4Addr::UNSPECIFIED, 0).into()
    }
}

/// The source address for sending from `host` to `to`. `port` chooses the port of a socket that is
/// not `bound`.
pub(super) fn source(
    host: Host,
    bound: Option<SocketAddr>,
    to: SocketAddr,
    port: impl FnOnce() -> u16,
) -> SocketAddr {
    let ip = bound
        .map(|bound| bound.ip())
        .filter(|ip| !ip.is_unspecified());
    let nearest = if to.ip().is_loopback() {
        localhost(to.ip())
    } else {
        host.address().into()
    };
    SocketAddr::new(
        ip.unwrap_or(nearest),
        bound.map_or_else(port, |bound| bound.port()),
    )
}

pub(super) fn localhost(like: IpAddr) -> IpAddr {
    match like {
        IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_comes_back_from_its_bytes_and_none_from_a_part_of_them() {
        for (text, is_v6) in [
            ("127.0.0.1:80", false),
            ("127.0.0.2:7", true),
            ("[::1]:999", true),
        ] {
            let address = text.parse().unwrap();
            let bytes = encode(address, is_v6);
            assert_eq!(decode(&bytes), Ok(address));
            assert!((0..8).all(|length| decode(&bytes[..length]).is_err()));
        }
    }
}

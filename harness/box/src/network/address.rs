//! Socket addresses in a program's memory. An IPv4 address within an IPv6 one counts as IPv4.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use rustix::io::{Errno, Result};

use crate::machine::call::Call;

/// The address in the second and third argument.
pub(super) fn read(call: &Call) -> Result<SocketAddr> {
    let length = usize::try_from(call.int(2)).map_err(|_| Errno::INVAL)?;
    decode(
        &call
            .thread
            .read(call.args[1], length.min(size_of::<libc::sockaddr_in6>()))?,
    )
}

/// Writes it where the second and third argument say, unless that is null.
pub(super) fn write(call: &Call, address: SocketAddr, is_v6: bool) -> Result<()> {
    if call.args[1] == 0 {
        return Ok(());
    }
    let room = usize::try_from(call.thread.int(call.args[2])?).map_err(|_| Errno::INVAL)?;
    let bytes = encode(address, is_v6);
    call.thread
        .write(call.args[1], &bytes[..room.min(bytes.len())])?;
    call.thread
        .write(call.args[2], &bytes.len().to_le_bytes()[..4])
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
    let [inet, inet6] = [libc::AF_INET, libc::AF_INET6].map(|it| [it.to_le_bytes()[0], 0]);
    let v6 = |ip: Ipv6Addr| [&inet6[..], &port, &[0; 4], &ip.octets(), &[0; 4]].concat();
    match address.ip() {
        IpAddr::V4(ip) if !is_v6 => [&inet[..], &port, &ip.octets(), &[0; 8]].concat(),
        IpAddr::V4(ip) => v6(ip.to_ipv6_mapped()),
        IpAddr::V6(ip) => v6(ip),
    }
}

/// The address of a socket that has none.
pub(super) fn nowhere(is_v6: bool) -> SocketAddr {
    match is_v6 {
        true => (Ipv6Addr::UNSPECIFIED, 0).into(),
        false => (Ipv4Addr::UNSPECIFIED, 0).into(),
    }
}

/// The box has only loopback addresses.
pub(super) fn is_here(address: SocketAddr) -> bool {
    address.ip().is_loopback() || address.ip().is_unspecified()
}

/// Where a connection to this address arrives.
pub(super) fn destination(address: SocketAddr) -> Result<SocketAddr> {
    match address.ip() {
        ip if ip.is_unspecified() => Ok(SocketAddr::new(localhost(ip), address.port())),
        ip if ip.is_loopback() => Ok(address),
        _ => Err(Errno::NETUNREACH),
    }
}

/// Where a connection comes from, if its socket is `bound` or not.
pub(super) fn source(
    bound: Option<SocketAddr>,
    to: SocketAddr,
    port: impl FnOnce() -> u16,
) -> SocketAddr {
    let ip = bound.map(|it| it.ip()).filter(|ip| !ip.is_unspecified());
    let port = bound.map_or_else(port, |it| it.port());
    SocketAddr::new(ip.unwrap_or(localhost(to.ip())), port)
}

fn localhost(like: IpAddr) -> IpAddr {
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

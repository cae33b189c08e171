//! Which addresses and ports a host has, and which host an address leads to.
//!
//! Hosts either have an address and a loopback each, or they all share one loopback. In the second
//! case a port belongs to the host that was last bound to it, so links can be told apart as well.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use rustix::io::{Errno, Result};

use super::address::localhost;
use crate::terms::requests::Host;

/// The start of the ports that are assigned to servers. Clients have a separate range, so that they
/// never take a server's port.
const SERVERS: u16 = 20_000;
const CLIENTS: u16 = 40_000;
pub(super) const RANGE: u16 = 20_000;

/// A port of one protocol, on one host or on all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Port {
    host: Option<Host>,
    is_udp: bool,
    number: u16,
}

#[derive(Default)]
pub(super) struct Hosts {
    has_addresses: bool,
    owners: BTreeMap<Port, Host>,
    /// The offset of the port that was last assigned to a server. Ports go in order, where the
    /// kernel would draw them at random.
    servers: u16,
    clients: u16,
}

impl Hosts {
    pub(super) fn new(has_addresses: bool) -> Self {
        Hosts {
            has_addresses,
            ..Hosts::default()
        }
    }

    pub(super) fn port(&self, host: Host, number: u16, is_udp: bool) -> Port {
        Port {
            host: self.has_addresses.then_some(host),
            is_udp,
            number,
        }
    }

    /// Records that a socket of the host is bound to the port.
    pub(super) fn claim(&mut self, port: Port, host: Host) {
        self.owners.insert(port, host);
    }

    pub(super) fn port_for_server(&mut self) -> u16 {
        self.servers = (self.servers + 1) % RANGE;
        SERVERS + self.servers
    }

    pub(super) fn port_for_client(&mut self) -> u16 {
        self.clients = (self.clients + 1) % RANGE;
        CLIENTS + self.clients
    }

    /// Whether a socket of the host can be bound to this address.
    pub(super) fn has(&self, host: Host, ip: IpAddr) -> bool {
        ip.is_loopback() || ip.is_unspecified() || self.with_address(ip) == Some(host)
    }

    /// Where bytes for this address arrive.
    pub(super) fn destination(&self, address: SocketAddr) -> Result<SocketAddr> {
        match address.ip() {
            ip if ip.is_unspecified() => Ok(SocketAddr::new(localhost(ip), address.port())),
            ip if ip.is_loopback() || self.with_address(ip).is_some() => Ok(address),
            _ => Err(Errno::NETUNREACH),
        }
    }

    /// The host of a destination, as the `sender` sees it.
    pub(super) fn of(&self, sender: Host, to: SocketAddr, is_udp: bool) -> Host {
        let owner = || self.owners.get(&self.port(sender, to.port(), is_udp));
        let found = self.with_address(to.ip()).or_else(|| owner().copied());
        found.unwrap_or(sender)
    }

    fn with_address(&self, ip: IpAddr) -> Option<Host> {
        let IpAddr::V4(address) = ip else {
            return None;
        };
        let host = Host(address.octets()[3]);
        let is_host = (1..=Host::FIRST.0).contains(&host.0) && host.address() == address;
        (self.has_addresses && is_host).then_some(host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_leads_to_the_own_host_unless_all_share_it() {
        let to = SocketAddr::from(([127, 0, 0, 1], 80));
        for (has_addresses, reached) in [(true, Host(1)), (false, Host(2))] {
            let mut hosts = Hosts::new(has_addresses);
            hosts.claim(hosts.port(Host(2), 80, false), Host(2));
            assert_eq!(hosts.of(Host(1), to, false), reached);
            assert_eq!(hosts.of(Host(1), to, true), Host(1));
            let own = Host(2).address().into();
            assert_eq!(hosts.has(Host(2), own), has_addresses);
            assert!(!hosts.has(Host(1), own));
        }
    }
}

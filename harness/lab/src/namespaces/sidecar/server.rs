//! Carries out the lab's orders inside a container's network namespace.
//!
//! The sidecar routes each peer through a veth pair. The packet switch reads the frames at the
//! other end, and sends them on through the container's device. They already have the hardware
//! addresses of that device and of the peer. All other packets take their usual way.

use std::fs::{self, File};
use std::io::{self, BufRead, BufWriter, Write};
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::AsFd;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;

use testimony_engine::trigger::Form;

use super::protocol::{Attachment, Order, Outcome, SidecarReport, VERSION, hardware_address};
use crate::namespaces::netns::{Device, Netlink, connections};
use crate::namespaces::packets::{Switch, plain_frames};

const DEVICES: &str = "/sys/class/net";

/// Acts as the sidecar of a node in the compose lab, until the `orders` end.
///
/// # Errors
/// If the orders cannot be read.
pub fn serve_as_sidecar(
    orders: impl BufRead,
    output: impl Write + Send + 'static,
) -> io::Result<()> {
    let (reports, queue) = mpsc::channel();
    // A separate thread writes the reports, so that a lab that reads slowly does not block the
    // packet switch.
    thread::Builder::new().spawn(move || write_all(&queue, output))?;
    let mut sidecar = None;
    for line in orders.lines() {
        let outcome = match (serde_json::from_str(&line?), &sidecar) {
            (Ok(order), None) => Sidecar::connect(order, &reports).and_then(|connected| {
                let port = sidecar.insert(connected).probes.local_addr()?.port();
                Ok(Outcome::Connected(port))
            }),
            (Ok(order), Some(sidecar)) => sidecar.execute(order, &reports),
            (Err(_), _) => Err(other_release()),
        };
        let answer = outcome.map_err(|error| error.to_string());
        let _ = reports.send(SidecarReport::Answer(answer));
    }
    Ok(())
}

struct Sidecar {
    addresses: Vec<Ipv4Addr>,
    switch: Switch,
    sockets: Netlink,
    probes: UdpSocket,
}

impl Sidecar {
    /// Sets the sidecar up from its first order, so that packets to its peers pass the switch that
    /// applies faults. Fails unless that order is a `Connect` of this release.
    fn connect(order: Order, reports: &Sender<SidecarReport>) -> io::Result<Self> {
        let Order::Connect {
            version: VERSION,
            seed,
            networks,
        } = order
        else {
            return Err(other_release());
        };

        let netlink = Netlink::route()?;
        let mut veth_pairs = Vec::new();
        for (number, network) in networks.iter().enumerate() {
            veth_pairs.push(create_veth_pair(&netlink, number, network)?);
        }
        let sidecar = Sidecar {
            addresses: networks.iter().map(|network| network.own.address).collect(),
            switch: Switch::start_outgoing(&veth_pairs, seed)?,
            sockets: Netlink::sockets()?,
            probes: UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
        };

        sidecar.route_peers_through_switch(&netlink, &networks)?;
        sidecar.spawn_probe_receiver(reports.clone())?;
        Ok(sidecar)
    }

    /// Adds a route for each peer that leads into the veth pair of its network.
    fn route_peers_through_switch(
        &self,
        netlink: &Netlink,
        networks: &[Attachment],
    ) -> io::Result<()> {
        for (number, network) in networks.iter().enumerate() {
            let (routed_device, _) = veth_names(number);
            let device_index = read_device_property(&routed_device, "ifindex")?;
            for peer in &network.peers {
                // The switch counts a link's packets only from its first `set_cut` on.
                self.set_cut(&[peer.address], false);
                netlink.add_route(
                    device_index,
                    network.own.address,
                    peer.address,
                    peer.hardware,
                )?;
            }
        }
        Ok(())
    }

    /// Starts a thread that reports each probe from another sidecar.
    fn spawn_probe_receiver(&self, reports: Sender<SidecarReport>) -> io::Result<()> {
        let socket = self.probes.try_clone()?;
        thread::Builder::new().spawn(move || receive_probes(&socket, &reports))?;
        Ok(())
    }

    /// Carries out one order of the lab on this sidecar's links, and returns the answer. A `peer`
    /// is the list of another container's addresses.
    fn execute(&self, order: Order, reports: &Sender<SidecarReport>) -> io::Result<Outcome> {
        if let Some(why) = self.switch.failure() {
            return Err(io::Error::other(format!("the switch has stopped: {why}")));
        }

        match order {
            Order::Connect { .. } => return Err(io::ErrorKind::AlreadyExists.into()),
            Order::SetCut(peer, is_cut) => self.set_cut(&peer, is_cut),
            Order::Treat(peer, packet_faults) => {
                for (from, to) in self.address_pairs(&peer) {
                    self.switch.treat(from, to, packet_faults);
                }
            }
            Order::Probe(to, number) => {
                self.probes.send_to(&number.to_be_bytes(), to)?;
            }
            Order::WatchSends => self.report_future_sends(reports.clone()),

            // These orders are answered with data.
            Order::Count(peer) => return Ok(self.count_packets_to(&peer)),
            Order::Reset(peer) => return self.reset_connections_to(&peer).map(Outcome::Reset),
            Order::ListListeners => {
                return connections::listeners(&self.sockets).map(Outcome::Listeners);
            }
        }
        Ok(Outcome::Done)
    }

    /// From now on reports the destination, the length and the first bytes of each payload.
    fn report_future_sends(&self, reports: Sender<SidecarReport>) {
        self.switch.watch(move |(_, to), bytes| {
            let head = bytes[..bytes.len().min(Form::HEAD_BYTES)].to_vec();
            let _ = reports.send(SidecarReport::Sent(to, bytes.len(), head));
        });
    }

    /// Reads the packet counters of each link to a peer.
    fn count_packets_to(&self, peer: &[Ipv4Addr]) -> Outcome {
        let switch = &self.switch;
        let counts = self
            .address_pairs(peer)
            .into_iter()
            .map(|(from, to)| (switch.counts(from, to), switch.arrivals((from, to))))
            .collect();
        Outcome::Counted(counts)
    }

    /// Resets all connections to a peer, and returns how many there were.
    fn reset_connections_to(&self, peer: &[Ipv4Addr]) -> io::Result<usize> {
        let mut count = 0;
        for &address in peer {
            count += connections::reset(&self.sockets, address)?;
        }
        Ok(count)
    }

    fn set_cut(&self, peer: &[Ipv4Addr], is_cut: bool) {
        for pair in self.address_pairs(peer) {
            self.switch.set_cut(pair, is_cut);
        }
    }

    /// Every pair of an own address and a peer's, since a socket that is bound in one network can
    /// send into another.
    fn address_pairs(&self, peer: &[Ipv4Addr]) -> Vec<(Ipv4Addr, Ipv4Addr)> {
        let from = |own: &Ipv4Addr| Vec::from_iter(peer.iter().map(|peer| (*own, *peer)));
        self.addresses.iter().flat_map(from).collect()
    }
}

/// The device names of a veth pair: the end that the routes lead to, and the end that the packet
/// switch reads.
fn veth_names(number: usize) -> (String, String) {
    (format!("testimony{number}"), format!("testimony{number}s"))
}

/// Creates the veth pair for one container network. Returns the devices between which the packet
/// switch forwards.
fn create_veth_pair(
    links: &Netlink,
    number: usize,
    network: &Attachment,
) -> io::Result<(String, String)> {
    let hardware = network.own.hardware;
    let (routed, switched) = veth_names(number);
    let device = device_with(hardware)?;
    let mtu = read_device_property(&device, "mtu")?;
    let here = File::open("/proc/self/ns/net")?;
    // With an interface index of 0, the kernel chooses one.
    links.add_cable(
        &Device::new(&routed, 0),
        None,
        &Device::new(&switched, 0),
        here.as_fd(),
    )?;
    for end in [&routed, &switched] {
        links.configure(read_device_property(end, "ifindex")?, hardware, mtu)?;
    }
    plain_frames(&routed)?;
    Ok((switched, device))
}

fn device_with(hardware: [u8; 6]) -> io::Result<String> {
    for device in fs::read_dir(DEVICES)? {
        let device = device?;
        let address = fs::read_to_string(device.path().join("address")).unwrap_or_default();
        if hardware_address(&address) == Some(hardware) {
            return Ok(device.file_name().to_string_lossy().into_owned());
        }
    }
    let text = "the container has no device with the hardware address that the engine reports";
    Err(io::Error::other(text))
}

fn read_device_property(device: &str, property: &str) -> io::Result<u32> {
    let text = fs::read_to_string(format!("{DEVICES}/{device}/{property}"))?;
    text.trim().parse().map_err(io::Error::other)
}

fn receive_probes(socket: &UdpSocket, reports: &Sender<SidecarReport>) {
    let mut bytes = [0; 8];
    loop {
        if let Ok(8) = socket.recv(&mut bytes) {
            let _ = reports.send(SidecarReport::Heard(u64::from_be_bytes(bytes)));
        }
    }
}

fn write_all(queue: &Receiver<SidecarReport>, output: impl Write) -> io::Result<()> {
    let mut output = BufWriter::new(output);
    for first in queue {
        for report in [first].into_iter().chain(queue.try_iter()) {
            serde_json::to_writer(&mut output, &report)?;
            output.write_all(b"\n")?;
        }
        output.flush()?;
    }
    Ok(())
}

fn other_release() -> io::Error {
    io::Error::other("its image is of another release of Testimony: build or pull it again")
}

//! Reads what the scenario tells a node: its arguments, and its settings from the environment.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::str::FromStr;

use crate::{Disk, Peers};

const USAGE: &str = "usage: server ID CLIENT-ADDRESS PEER-ADDRESS ID=ADDRESS,... DATA-FOLDER";

/// One node of a cluster, with its disk and its connections to the other nodes.
pub struct Node {
    pub id: u64,
    /// The nodes with which the cluster begins, including this one.
    pub members: BTreeSet<u64>,
    pub disk: Disk,
    pub peers: Peers,
}

impl Node {
    /// The node, and the addresses at which it serves clients and peers.
    pub(crate) fn from_arguments() -> (Node, [SocketAddr; 2]) {
        let arguments = Vec::from_iter(std::env::args().skip(1));
        let [id, clients, listen, peers, data] = &arguments[..] else {
            panic!("{USAGE}");
        };
        let peer = |text: &str| {
            let (id, address) = text.split_once('=').expect(USAGE);
            (parse(id), parse(address))
        };
        let peers = BTreeMap::from_iter(peers.split_terminator(',').map(peer));
        let node = Node {
            id: parse(id),
            members: peers.keys().copied().chain([parse(id)]).collect(),
            disk: Disk::open(Path::new(data)),
            peers: Peers::new(peers),
        };
        (node, [parse(clients), parse(listen)])
    }
}

/// The value of one of the scenario's variables.
pub fn setting<T: FromStr>(name: &str) -> T {
    let value = std::env::var(name).ok().and_then(|text| text.parse().ok());
    value.unwrap_or_else(|| panic!("the variable {name} is missing or malformed"))
}

fn parse<T: FromStr>(text: &str) -> T {
    (text.parse().ok()).unwrap_or_else(|| panic!("`{text}` is malformed; {USAGE}"))
}

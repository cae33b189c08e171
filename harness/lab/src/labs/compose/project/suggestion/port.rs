//! Guesses the port at which clients call a service.

use serde_json::Value;

use super::super::model::{entries, items, plain};
use super::{NamedService, command, words};

/// Words in the name of an option or a variable that gives the client port, the surest first.
const OF_CLIENTS: [&str; 8] = [
    "client", "http", "api", "listen", "bind", "port", "addr", "address",
];
/// Words that mark an option or variable as giving a port that is not for clients.
const OF_OTHERS: [&str; 14] = [
    "peer", "peers", "raft", "cluster", "join", "gossip", "metrics", "debug", "admin", "jmx",
    "pprof", "master", "primary", "leader",
];

/// The client port of each node. A node without one gets another node's, or else the image's. The
/// list is empty if no port is found.
pub(super) fn guess_each(
    nodes: &[NamedService<'_>],
    services: &Value,
    exposed: &dyn Fn(&Value) -> Vec<u16>,
) -> Vec<u16> {
    let is_outside = |(name, _): &(&String, &Value)| nodes.iter().all(|node| node.name != *name);
    let own = |node: &NamedService<'_>| {
        let NamedService { name, service } = *node;
        let mut callers = entries(services).filter(is_outside);
        let called = || callers.find_map(|(_, caller)| called_by(caller, name));
        declared(service)
            .or_else(called)
            .or_else(|| configured(service))
    };
    let ports = Vec::from_iter(nodes.iter().map(own));
    let of_image = || exposed(nodes[0].service).first().copied();
    let any = ports.iter().flatten().next().copied().or_else(of_image);
    any.map_or_else(Vec::new, |any| {
        ports.iter().map(|port| port.unwrap_or(any)).collect()
    })
}

/// The first port that the file publishes or exposes.
pub(super) fn declared(service: &Value) -> Option<u16> {
    let published = items(&service["ports"]).filter(|port| port["protocol"] != "udp");
    let mut published = published.filter_map(|port| u16::try_from(port["target"].as_u64()?).ok());
    let exposed = |port: &Value| plain(port).trim_end_matches("/tcp").parse().ok();
    published
        .next()
        .or_else(|| items(&service["expose"]).find_map(exposed))
}

/// The port of `NODE:PORT` in the command or the environment of another service.
fn called_by(caller: &Value, node: &str) -> Option<u16> {
    let mut usable = settings(caller)
        .into_iter()
        .filter(|(name, _)| !is_of_others(name));
    usable.find_map(|(_, value)| {
        let mut addresses =
            value.split(|letter: char| !letter.is_alphanumeric() && !"-_:".contains(letter));
        addresses.find_map(|address| address.strip_prefix(node)?.strip_prefix(':')?.parse().ok())
    })
}

/// The port that the service's own options or variables name.
fn configured(service: &Value) -> Option<u16> {
    let ranked = settings(service).into_iter().filter_map(|(name, value)| {
        let rank = OF_CLIENTS
            .iter()
            .position(|known| words(&name).any(|word| word == *known))?;
        let is_bare = !value.contains(':') && !words(&name).any(|word| word == "port");
        let port = value
            .split(',')
            .next()?
            .rsplit(':')
            .next()?
            .trim_end_matches('/');
        let port: u16 = port.parse().ok().filter(|port| *port > 0)?;
        // Of `DB_PORT` and `PORT`, the shorter is the service's own.
        (!is_bare && !is_of_others(&name)).then_some((rank, name.len(), port))
    });
    ranked.min().map(|(_, _, port)| port)
}

/// Whether the name of an option or variable suggests a port that is not for clients.
fn is_of_others(name: &str) -> bool {
    words(name).any(|word| OF_OTHERS.contains(&word))
}

/// The variables, and each word of the command with the option that it follows. Names are in lower
/// case.
fn settings(service: &Value) -> Vec<(String, String)> {
    let variables = entries(&service["environment"]);
    let mut all =
        Vec::from_iter(variables.map(|(name, value)| (name.to_lowercase(), plain(value))));
    let mut option = String::new();
    for word in command(service) {
        match word.split_once('=') {
            Some((name, value)) => all.push((name.to_lowercase(), value.to_owned())),
            None if word.starts_with('-') => option = word.to_lowercase(),
            None => all.push((std::mem::take(&mut option), word)),
        }
    }
    all
}

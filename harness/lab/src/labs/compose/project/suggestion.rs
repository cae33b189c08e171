//! Guesses which services of a compose file are the nodes.
//!
//! One image often serves a database, its coordinators and a proxy. So services form a group only
//! if their names or their commands are alike too.

mod port;

use std::cmp::Reverse;

use serde_json::Value;

use super::model::{entries, items, plain, tagged};

/// Words in a name that tell the members of one group apart.
const ROLES: [&str; 12] = [
    "master",
    "primary",
    "leader",
    "seed",
    "bootstrap",
    "replica",
    "slave",
    "secondary",
    "standby",
    "follower",
    "learner",
    "node",
];
/// Words in the name or the command of a service that holds none of the clients' data.
const AUXILIARY: [&str; 17] = [
    "sentinel",
    "haproxy",
    "nginx",
    "envoy",
    "proxy",
    "lb",
    "balancer",
    "gateway",
    "client",
    "exporter",
    "ui",
    "init",
    "setup",
    "arbiter",
    "configsvr",
    "prometheus",
    "grafana",
];
/// Words in the name or the command of a service through which clients have to go.
const ROUTERS: [&str; 2] = ["router", "mongos"];

/// The settings that `testimony init --from` writes into `[compose]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suggestion {
    /// The name of the Compose project.
    pub name: String,
    /// The group of services that clients most likely call.
    pub nodes: Vec<String>,
    /// The client port of each node. Empty if no node has one.
    pub ports: Vec<u16>,
    /// The services that run beside the nodes.
    pub others: Vec<String>,
    /// The other services in groups of replicas, without the jobs that end.
    pub other_groups: Vec<Vec<String>>,
}

/// A service of the compose file.
#[derive(Clone, Copy)]
struct NamedService<'a> {
    name: &'a String,
    service: &'a Value,
}

/// How likely a group of services is the nodes. Earlier fields weigh more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct GroupRank {
    holds_data: bool,
    is_router: bool,
    size: usize,
    /// How many other groups of services this group uses. Clients usually call the group that uses
    /// the others.
    used_groups: usize,
    has_port: bool,
}

impl Suggestion {
    /// Guesses which services of a compose file are the nodes of a cluster, and their client ports.
    /// `exposed` gives the ports that a service's image exposes. Returns `None` if no service could
    /// be a node.
    pub(crate) fn guess(model: &Value, exposed: &dyn Fn(&Value) -> Vec<u16>) -> Option<Self> {
        let services = &model["services"];

        let mut groups = group_similar_services(services);

        // The group with the highest rank is taken for the nodes.
        let all = groups.clone();
        groups.sort_by_cached_key(|group| Reverse(rank(group, &all)));
        let (nodes, rest) = groups.split_first()?;

        let others = entries(services).map(|(name, _)| name.clone());
        Some(Suggestion {
            name: plain(&model["name"]),
            ports: port::guess_each(nodes, services, exposed),
            others: others.filter(|name| !names(nodes).contains(name)).collect(),
            other_groups: rest.iter().map(|group| names(group)).collect(),
            nodes: names(nodes),
        })
    }
}

fn names(group: &[NamedService<'_>]) -> Vec<String> {
    group.iter().map(|member| member.name.clone()).collect()
}

/// Ranks a group among `all` groups. The one with the highest rank is taken for the nodes.
fn rank(group: &[NamedService<'_>], all: &[Vec<NamedService<'_>>]) -> GroupRank {
    let first = group[0];
    let others = all.iter().filter(|other| other[0].name != first.name);
    let used = others.filter(|other| other.iter().any(|member| uses(first.service, member.name)));
    GroupRank {
        holds_data: !has_any_word(first, &AUXILIARY),
        is_router: has_any_word(first, &ROUTERS),
        size: group.len(),
        used_groups: used.count(),
        has_port: port::declared(first.service).is_some(),
    }
}

fn uses(service: &Value, other: &str) -> bool {
    let is_apart = |letter: char| !letter.is_alphanumeric() && !"-_".contains(letter);
    let values = entries(&service["environment"]).map(|(_, value)| plain(value));
    let mut texts = command(service).into_iter().chain(values);
    !service["depends_on"][other].is_null()
        || texts.any(|text| text.split(is_apart).any(|word| word == other))
}

/// Whether two services seem to be replicas of each other, by their images, names and commands.
fn is_alike(first: NamedService<'_>, other: NamedService<'_>) -> bool {
    let both = [first, other];
    let image = |service: &Value| {
        service["image"]
            .is_string()
            .then(|| tagged(&plain(&service["image"])))
    };
    let has_one_image = (image(first.service).is_some()
        && image(first.service) == image(other.service))
        || (!first.service["build"].is_null() && first.service["build"] == other.service["build"]);
    let has_one_job = [&AUXILIARY[..], &ROUTERS]
        .iter()
        .all(|known| has_any_word(first, known) == has_any_word(other, known));
    let [program, other_program] = both.map(|named| program(named.service));
    let is_same_program = program == other_program;
    let fits = if stem(first.name) == stem(other.name) {
        // A replica's command often differs from its primary's, which may need none.
        let is_role = |word: &str| word != "node" && ROLES.contains(&word);
        let has_role = both.iter().any(|named| words(named.name).any(is_role));
        is_same_program || program.and(other_program).is_none() || has_role
    } else {
        // Replicas with names such as red, green and blue share no word, so compare their programs.
        is_same_program
            && !both
                .iter()
                .any(|named| named.name.contains(char::is_numeric))
    };
    has_one_image && has_one_job && fits
}

/// The words of a name without those that differ within a group: numbers, single letters, roles.
fn stem(name: &str) -> Vec<&str> {
    words(name)
        .filter(|word| word.len() > 1 && !ROLES.contains(word))
        .collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphabetic())
        .filter(|word| !word.is_empty())
}

/// Whether one of these words is in the name of the service or of its program.
fn has_any_word(named: NamedService<'_>, known: &[&str]) -> bool {
    let NamedService { name, service } = named;
    let program = program(service).unwrap_or_default();
    let is_sentinel = command(service).iter().any(|word| word == "--sentinel");
    let mut all = words(name)
        .chain(words(&program))
        .chain(is_sentinel.then_some("sentinel"));
    all.any(|word| known.contains(&word))
}

/// The words with which a service starts, also those inside `sh -c`.
fn command(service: &Value) -> Vec<String> {
    let parts = items(&service["entrypoint"]).chain(items(&service["command"]));
    let line = Vec::from_iter(parts.map(plain)).join(" ");
    line.split_whitespace().map(str::to_owned).collect()
}

/// The first word of the command that is no shell, unless options come first.
fn program(service: &Value) -> Option<String> {
    let command = command(service);
    let mut names = command.iter().filter_map(|word| word.rsplit('/').next());
    let first = names.find(|name| !["sh", "bash", "-c", "-ec", "exec"].contains(name))?;
    (!first.starts_with('-')).then(|| first.replace(char::is_numeric, ""))
}

/// Groups the services that look like replicas of each other, and sorts each group by name.
fn group_similar_services(services: &Value) -> Vec<Vec<NamedService<'_>>> {
    let mut groups: Vec<Vec<NamedService<'_>>> = Vec::new();
    for (name, service) in entries(services) {
        // A service whose end another one waits for is a job, and no replica.
        let is_job = entries(services).any(|(_, other)| {
            other["depends_on"][name]["condition"] == "service_completed_successfully"
        });
        if is_job {
            continue;
        }

        let service = NamedService { name, service };
        match groups
            .iter_mut()
            .find(|group| group.iter().any(|member| is_alike(*member, service)))
        {
            Some(group) => group.push(service),
            None => groups.push(vec![service]),
        }
    }

    // Shorter names come first, so that `node2` stands before `node10`.
    for group in &mut groups {
        group.sort_by_key(|member| (member.name.len(), member.name));
    }
    groups
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each line has the names of some services of one image, and after `|` their command.
    fn suggested(lines: &[&str]) -> Suggestion {
        let mut services = json!({});
        for line in lines {
            let (names, command) = line.split_once('|').unwrap_or((line, ""));
            for name in names.split_whitespace() {
                services[name] = json!({ "image": "one", "command": [command] });
            }
        }
        Suggestion::guess(&json!({ "services": services }), &|_| vec![99]).unwrap()
    }

    #[test]
    fn services_of_one_image_are_told_apart_by_name_and_command() {
        for (lines, nodes) in [
            (&["red green blue|serve", "job|seed"][..], "red blue green"),
            (&["db10 db2", "init"], "db2 db10"),
            (
                &[
                    "e1 e2 e3|etcd",
                    "pg1 pg2 pg3|patroni --dcs=e1:2379",
                    "front|haproxy",
                ],
                "pg1 pg2 pg3",
            ),
            (
                &[
                    "kv-master",
                    "kv-replica-1|kv --replicaof kv-master",
                    "w1 w2 w3|kv --sentinel",
                ],
                "kv-master kv-replica-1",
            ),
            (&["kv", "sentinel1 sentinel2 sentinel3"], "kv"),
            (
                &["c-server1 c-server2 c-server3 c-client|agent"],
                "c-server1 c-server2 c-server3",
            ),
            (
                &["shard1-a shard1-b shard2-a|mongod", "entry1 entry2|mongos"],
                "entry1 entry2",
            ),
            (
                &["node1 node2 node3|serve", "node4|balance"],
                "node1 node2 node3",
            ),
        ] {
            assert_eq!(suggested(lines).nodes.join(" "), nodes);
        }
        assert_eq!(Suggestion::guess(&json!({}), &|_| Vec::new()), None);
    }

    #[test]
    fn a_port_comes_from_the_file_then_from_callers_then_from_the_command_then_from_the_image() {
        for (lines, port) in [
            (
                &["a1 a2|serve --listen :7000", "lb|balance a1:7001,a2:7001"][..],
                7001,
            ),
            (
                &["a1 a2|serve --peer-addr=:1 --join a1:2 --listen :7000"],
                7000,
            ),
            (
                &["a1 a2|serve --listen-addr=:26257 --http-addr=0.0.0.0:8081"],
                8081,
            ),
            (&["a1 a2|serve --raft-port 5"], 99),
        ] {
            assert_eq!(suggested(lines).ports, [port; 2], "{lines:?}");
        }
        let published = |port: u16| json!({ "image": "one", "ports": [{ "target": port }] });
        let set = json!({ "image": "one", "environment": { "DB_PORT": "5", "PORT": "83" } });
        let services = json!({ "a1": published(81), "a2": published(82), "a3": set });
        let suggestion = Suggestion::guess(&json!({ "services": services }), &|_| Vec::new());
        assert_eq!(suggestion.unwrap().ports, [81, 82, 83]);
    }
}

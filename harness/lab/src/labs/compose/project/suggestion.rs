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
/// The same of a service through which clients have to go.
const ROUTERS: [&str; 2] = ["router", "mongos"];

/// The settings that `testimony init --from` writes into `[compose]`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Suggestion {
    /// The name of the Compose project.
    pub name: String,
    /// The group of services that clients most likely call.
    pub nodes: Vec<String>,
    /// The port of each of them; empty if none of them has one.
    pub ports: Vec<u16>,
    /// The services that run beside the nodes.
    pub others: Vec<String>,
    /// The same in groups, without the jobs that end.
    pub other_groups: Vec<Vec<String>>,
}

type Named<'a> = (&'a String, &'a Value);

impl Suggestion {
    /// `None` if the file has no service. `exposed` gives the ports that a service's image exposes.
    pub(crate) fn of(model: &Value, exposed: &dyn Fn(&Value) -> Vec<u16>) -> Option<Self> {
        let services = &model["services"];
        let is_job = |name: &str| {
            let awaited = entries(services).map(|(_, it)| &it["depends_on"][name]["condition"]);
            Vec::from_iter(awaited).contains(&&"service_completed_successfully".into())
        };
        let mut groups: Vec<Vec<Named<'_>>> = Vec::new();
        for service in entries(services).filter(|(name, _)| !is_job(name)) {
            match groups
                .iter_mut()
                .find(|it| it.iter().any(|it| is_alike(*it, service)))
            {
                Some(group) => group.push(service),
                None => groups.push(vec![service]),
            }
        }
        for group in &mut groups {
            group.sort_by_key(|(name, _)| (name.len(), *name));
        }
        let all = groups.clone();
        groups.sort_by_cached_key(|group| Reverse(rank(group, &all)));
        let names = |group: &Vec<Named<'_>>| Vec::from_iter(group.iter().map(|it| it.0.clone()));
        let (nodes, rest) = groups.split_first()?;
        let others = entries(services).map(|(name, _)| name.clone());
        Some(Suggestion {
            name: plain(&model["name"]),
            ports: port::of_each(nodes, services, exposed),
            others: others.filter(|name| !names(nodes).contains(name)).collect(),
            other_groups: rest.iter().map(names).collect(),
            nodes: names(nodes),
        })
    }
}

/// The group with the highest rank is the nodes. Of equal groups, the one that uses others is in
/// front of them.
fn rank(group: &[Named<'_>], all: &[Vec<Named<'_>>]) -> (bool, bool, usize, usize, bool) {
    let first = group[0];
    let others = all.iter().filter(|it| it[0].0 != first.0);
    let used = others.filter(|other| other.iter().any(|(name, _)| uses(first.1, name)));
    let has_port = port::declared(first.1).is_some();
    let (holds_data, routes) = (!is_called(first, &AUXILIARY), is_called(first, &ROUTERS));
    (holds_data, routes, group.len(), used.count(), has_port)
}

fn uses(service: &Value, other: &str) -> bool {
    let is_apart = |letter: char| !letter.is_alphanumeric() && !"-_".contains(letter);
    let values = entries(&service["environment"]).map(|(_, value)| plain(value));
    let mut texts = command(service).into_iter().chain(values);
    !service["depends_on"][other].is_null()
        || texts.any(|it| it.split(is_apart).any(|it| it == other))
}

fn is_alike(one: Named<'_>, other: Named<'_>) -> bool {
    let both = [one, other];
    let image = |it: &Value| {
        it["image"]
            .is_string()
            .then(|| tagged(&plain(&it["image"])))
    };
    let has_one_image = (image(one.1).is_some() && image(one.1) == image(other.1))
        || (!one.1["build"].is_null() && one.1["build"] == other.1["build"]);
    let has_one_job = [&AUXILIARY[..], &ROUTERS]
        .iter()
        .all(|known| is_called(one, known) == is_called(other, known));
    let [program, other_program] = both.map(|it| program(it.1));
    let is_same_program = program == other_program;
    let fits = match stem(one.0) == stem(other.0) {
        // A replica often starts otherwise than its primary, which may need no command.
        true => {
            let has_role =
                |it: &Named<'_>| words(it.0).any(|it| it != "node" && ROLES.contains(&it));
            is_same_program || program.and(other_program).is_none() || both.iter().any(has_role)
        }
        // Names such as red, green and blue have no stem.
        false => is_same_program && !both.iter().any(|it| it.0.contains(char::is_numeric)),
    };
    has_one_image && has_one_job && fits
}

/// The words of a name without those that differ within a group: numbers, single letters, roles.
fn stem(name: &str) -> Vec<&str> {
    words(name)
        .filter(|it| it.len() > 1 && !ROLES.contains(it))
        .collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphabetic())
        .filter(|it| !it.is_empty())
}

/// Whether one of these words is in the name of the service or of its program.
fn is_called((name, service): Named<'_>, known: &[&str]) -> bool {
    let program = program(service).unwrap_or_default();
    let is_sentinel = command(service).iter().any(|it| it == "--sentinel");
    let mut all = words(name)
        .chain(words(&program))
        .chain(is_sentinel.then_some("sentinel"));
    all.any(|it| known.contains(&it))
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
    let mut names = command.iter().filter_map(|it| it.rsplit('/').next());
    let first = names.find(|it| !["sh", "bash", "-c", "-ec", "exec"].contains(it))?;
    (!first.starts_with('-')).then(|| first.replace(char::is_numeric, ""))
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
        Suggestion::of(&json!({ "services": services }), &|_| vec![99]).unwrap()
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
        assert_eq!(Suggestion::of(&json!({}), &|_| Vec::new()), None);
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
        let suggestion = Suggestion::of(&json!({ "services": services }), &|_| Vec::new());
        assert_eq!(suggestion.unwrap().ports, [81, 82, 83]);
    }
}

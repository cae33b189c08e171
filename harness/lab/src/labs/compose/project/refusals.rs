//! Finds the settings of a compose file that would affect things outside the run, or bypass its
//! faults.

use serde_json::Value;
use testimony_engine::plan::Compose;

use super::model::{entries, is_set, items, plain, replicas, sidecar_of};

/// Keys with which a service uses or makes something outside its project.
const OUTWARD_KEYS: [&str; 4] = ["external_links", "provider", "models", "use_api_socket"];

/// Validates a Docker Compose file, given as JSON, against the test's `settings`. Returns an error
/// message for each service, volume or network setting that keeps it from running.
pub(super) fn find_all(model: &Value, settings: &Compose) -> Vec<String> {
    let fault_targets = settings.linked();
    let mut errors = check_services_exist(&model["services"], &fault_targets);

    for (name, service) in entries(&model["services"]) {
        let mut problems = check_service(service);
        // A service that gets network faults has to meet further requirements.
        if fault_targets.contains(name) && problems.is_empty() {
            problems.extend(check_fault_target(model, name, &settings.nodes));
        }
        for problem in problems {
            errors.push(format!("service `{name}` {problem}"));
        }
    }
    for (name, volume) in entries(&model["volumes"]) {
        if let Some(problem) = check_volume(volume) {
            errors.push(format!("volume `{name}` {problem}"));
        }
    }
    for (name, network) in entries(&model["networks"]) {
        if let Some(problem) = check_network(network) {
            errors.push(format!("network `{name}` {problem}"));
        }
    }
    errors
}

/// Returns an error message for each of the `required` names that is missing from `services`.
fn check_services_exist(services: &Value, required: &[String]) -> Vec<String> {
    let mut errors = Vec::new();
    for missing in required.iter().filter(|name| services[name].is_null()) {
        let known = entries(services)
            .map(|(name, _)| name.as_str())
            .collect::<Vec<_>>()
            .join(", ");
        errors.push(format!(
            "there is no service `{missing}`, which [compose] lists; the file has {known}. A \
             service with `profiles` needs COMPOSE_PROFILES in [variables]"
        ));
    }
    errors
}

fn check_service(service: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if service["network_mode"] == "host" {
        found.push(
            "has `network_mode: host`, so it would use this machine's ports and network: let it \
             use a network of the file"
                .to_owned(),
        );
    }
    for key in ["network_mode", "pid", "ipc", "volumes_from"] {
        let mut values = items(&service[key]).chain([&service[key]]);
        if values.any(|value| plain(value).starts_with("container:")) {
            found.push(format!(
                "names a container in `{key}`, which is not the run's: name a service"
            ));
        }
    }
    let outward = OUTWARD_KEYS.iter().filter(|key| is_set(&service[key]));
    found.extend(outward.map(|key| format!("has `{key}`, which reaches beyond the run")));
    found
}

/// Checks that network faults can be injected at the service `name` of a Docker Compose file.
/// `nodes` are the services under test.
///
/// Returns the first problem, such as "has 2 replicas, ...", or `None` if there is none.
fn check_fault_target(model: &Value, name: &str, nodes: &[String]) -> Option<String> {
    let service = &model["services"][name];
    let is_node = nodes.iter().any(|node| node == name);
    let role = if is_node {
        "a node"
    } else {
        "a service that faults hit"
    };

    if let Some(mode) = service["network_mode"].as_str() {
        return Some(format!(
            "has `network_mode: {mode}`, and {role} needs a network of the file"
        ));
    }

    let count = replicas(service);
    if count != 1 {
        return Some(format!(
            "has {count} replicas, and {role} is one container: write a service for each"
        ));
    }

    // Clients run outside Docker, so they need a published port to reach a node.
    if is_node && has_only_internal_networks(model, service) {
        return Some(
            "is only in networks with `internal: true`, where no port can be published".to_owned(),
        );
    }

    // An added sidecar container injects the faults, so its name must still be free.
    let sidecar = sidecar_of(name);
    let is_name_taken = !model["services"][&sidecar].is_null();
    if is_name_taken {
        return Some(format!("needs the name `{sidecar}` for its sidecar"));
    }

    check_shares_network_with_nodes(model, name, nodes)
}

/// Whether every network of the service has `internal: true`.
fn has_only_internal_networks(model: &Value, service: &Value) -> bool {
    networks(service).all(|network| model["networks"][network]["internal"] == true)
}

/// Describes the first node with which the service `name` shares no network, if there is one.
fn check_shares_network_with_nodes(model: &Value, name: &str, nodes: &[String]) -> Option<String> {
    let service = &model["services"][name];
    let is_node = nodes.iter().any(|node| node == name);
    for other in nodes {
        // Check a pair of nodes in one order only, so that it is reported once.
        if is_node && other.as_str() <= name {
            continue;
        }
        let peer = &model["services"][other];
        let has_network = networks(peer).next().is_some();
        let shares_network =
            networks(peer).any(|theirs| networks(service).any(|own| own == theirs));
        if has_network && !shares_network {
            return Some(format!(
                "shares no network with the node `{other}`, so there is no link to cut"
            ));
        }
    }
    None
}

/// The names of the networks that a service is in.
fn networks(service: &Value) -> impl Iterator<Item = &String> {
    entries(&service["networks"]).map(|(network, _)| network)
}

fn check_volume(volume: &Value) -> Option<&'static str> {
    let is_in_memory = volume["driver_opts"]["type"] == "tmpfs";
    if is_set(&volume["external"]) {
        Some("is external, so the run would change data that is not its own: remove `external`")
    } else if volume["driver"]
        .as_str()
        .is_some_and(|driver| driver != "local")
    {
        Some("has a `driver`, which may keep its data outside the run: remove it")
    } else if is_set(&volume["driver_opts"]) && !is_in_memory {
        Some("has `driver_opts`, which may keep its data outside the run: remove them")
    } else {
        None
    }
}

fn check_network(network: &Value) -> Option<String> {
    if let Some(driver) = network["driver"]
        .as_str()
        .filter(|driver| *driver != "bridge")
    {
        Some(format!(
            "has the driver `{driver}`, and the lab supports only `bridge`"
        ))
    } else if is_set(&network["external"]) && network["name"] == "host" {
        Some("is this machine's own network: remove `external` and `name`".to_owned())
    } else if network["enable_ipv6"] == true {
        Some("has `enable_ipv6`, and faults reach only IPv4: remove it".to_owned())
    } else {
        None
    }
}

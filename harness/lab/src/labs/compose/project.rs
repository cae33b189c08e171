//! Turns a resolved compose file into a project of the run's own. It starts nothing.
//!
//! The project has its own name for every container, network and volume, and the run's label on
//! each. A node gives its place in the network to a sidecar, and then shares that container's
//! network namespace. So its address, its published port and its cuts outlast a restart.

pub(super) mod model;
pub(super) mod mounts;
mod refusals;
pub(super) mod suggestion;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::{Value, json};
use testimony_engine::plan::Compose;

use model::{entries, entries_mut, is_set, items, items_mut, plain, push, replicas};
use model::{sidecar_image, sidecar_of, tagged, take};
use mounts::FolderCopy;

/// The label whose value is the name of the run's project.
pub(super) const LABEL: &str = "testimony.run";
/// The hidden subcommand that must call [`serve_as_sidecar`](super::serve_as_sidecar).
pub(super) const SIDECAR_SUBCOMMAND: &str = "__sidecar";

/// The keys of a service that belong to its network namespace.
const NETWORK_NAMESPACE_SETTINGS: [&str; 8] = [
    "networks",
    "hostname",
    "domainname",
    "dns",
    "dns_opt",
    "dns_search",
    "extra_hosts",
    "mac_address",
];

/// The project that Compose gets in place of the user's file. It may hold secrets, so it is never
/// written.
#[derive(Clone, Debug)]
pub(super) struct Project {
    pub(super) name: String,
    /// The compose file as JSON. Its strings spell a dollar sign as `$$`.
    pub(super) model: Value,
    /// Where Compose looks for `.env`.
    pub(super) folder: PathBuf,
    /// The services that are nodes, in node order, and then the other services.
    pub(super) services: Vec<Service>,
    pub(super) folders_to_copy: Vec<FolderCopy>,
    /// The files of this machine that containers may write to, and so get a copy of.
    files_to_copy: BTreeSet<PathBuf>,
    /// The differences from `docker compose up` that may surprise a user.
    pub(super) notes: Vec<String>,
}

/// A service of the user's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Service {
    pub(super) name: String,
    pub(super) replicas: u64,
    pub(super) restart: RestartPolicy,
    /// The port in the container, if clients call this service.
    pub(super) client_port: Option<u16>,
}

/// When the file wants a container restarted. Once the project is up, only the lab restarts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RestartPolicy {
    Never,
    OnFailure,
    Always,
}

impl Project {
    /// Rewrites `model`, the resolved compose file as JSON, into a project that is isolated from
    /// the machine's other containers and files. The error lists every setting that prevents that.
    pub(super) fn new(
        name: &str,
        model: Value,
        compose: &Compose,
        has_client_port: impl Fn(usize) -> bool,
    ) -> Result<Self, Vec<String>> {
        let mut problems = refusals::find_all(&model, compose);
        let mut project = Project::unmodified(name, model, compose);
        problems.extend(project.replace_bind_mounts());
        if !problems.is_empty() {
            return Err(problems);
        }

        project.note_privileges();
        project.drop_absent_dependencies();
        project.alias_container_names();
        project.isolate_networks_and_volumes();
        project.share_builds();
        project.isolate_services();
        project.add_sidecars(compose, has_client_port);
        project.model["name"] = name.into();
        Ok(project)
    }

    /// Wraps the compose file as the user wrote it.
    fn unmodified(name: &str, model: Value, compose: &Compose) -> Self {
        // The nodes come first, so that a node's index is also that of its service.
        let other_services = entries(&model["services"])
            .map(|(name, _)| name)
            .filter(|name| !compose.nodes.contains(name));
        let services = compose
            .nodes
            .iter()
            .chain(other_services)
            .map(|name| Service::of(name, &model["services"][name]))
            .collect();

        let file = std::path::absolute(&compose.file[0]).unwrap_or_default();
        Project {
            name: name.to_owned(),
            services,
            folder: file.parent().map(PathBuf::from).unwrap_or_default(),
            model,
            folders_to_copy: Vec::new(),
            files_to_copy: BTreeSet::new(),
            notes: Vec::new(),
        }
    }

    /// Adds a sidecar, which injects network faults, to each node and each service that faults hit.
    fn add_sidecars(&mut self, compose: &Compose, has_client_port: impl Fn(usize) -> bool) {
        let services_with_sidecars = compose.linked();
        for (index, node) in compose.nodes.iter().enumerate() {
            let port = has_client_port(index).then(|| compose.port_of(index));
            self.services[index].client_port = port;
            self.add_sidecar(node, port, &services_with_sidecars);
        }
        for service in &compose.services {
            self.add_sidecar(service, None, &services_with_sidecars);
            self.start_before(service, &compose.nodes);
        }
    }

    /// The name that Compose gives to a service's container, counted from 1.
    pub(super) fn container(&self, service: &str, replica: u64) -> String {
        format!("{}-{service}-{replica}", self.name)
    }

    pub(super) fn service(&mut self, name: &str) -> &mut Value {
        &mut self.model["services"][name]
    }

    /// Sets `PYTHONUNBUFFERED` for a node, unless the compose file sets it. A terminal would
    /// unbuffer more runtimes, but the engine would then give it to stderr too, and loggers that
    /// change their format at a terminal would no longer match the user's patterns.
    pub(super) fn unbuffer(&mut self, node: &str) {
        let switch = &mut self.service(node)["environment"]["PYTHONUNBUFFERED"];
        if switch.is_null() {
            *switch = "1".into();
        }
    }

    /// The image of a service, as the engine names it.
    pub(super) fn image(&self, service: &str) -> String {
        plain(&self.model["services"][service]["image"])
    }

    /// A copy of the project for the first `up`, in which awaited services keep their restart
    /// policy, and the names of their containers. Without the policy, Compose would give up as soon
    /// as an awaited service exits.
    pub(super) fn with_early_restarts(&self) -> (Project, Vec<String>) {
        let mut project = self.clone();
        let mut containers = Vec::new();
        for service in &self.services {
            let conditions = entries(&self.model["services"])
                .filter_map(|(_, other)| other["depends_on"][&service.name]["condition"].as_str());
            let is_awaited = Vec::from_iter(conditions)
                .iter()
                .any(|condition| *condition != "service_started");
            let policy = match service.restart {
                RestartPolicy::OnFailure if is_awaited => "on-failure",
                RestartPolicy::Always if is_awaited => "always",
                _ => continue,
            };
            project.service(&service.name)["restart"] = policy.into();
            containers.extend(
                (1..=service.replicas).map(|replica| self.container(&service.name, replica)),
            );
        }
        (project, containers)
    }

    /// Warns of the settings that let a container change this machine. They are not refused,
    /// because some servers need them.
    fn note_privileges(&mut self) {
        for (name, service) in entries(&self.model["services"]) {
            let keys = [
                ("privileged", service["privileged"] == true),
                ("pid: host", service["pid"] == "host"),
                ("devices", items(&service["devices"]).next().is_some()),
            ];
            for (key, _) in keys.into_iter().filter(|(_, is_there)| *is_there) {
                self.notes.push(format!(
                    "service `{name}` has `{key}`, so it can change this machine"
                ));
            }
        }
    }

    /// Compose leaves out the services of inactive profiles, but keeps optional dependencies on
    /// them. It would refuse those when it reads the file again.
    fn drop_absent_dependencies(&mut self) {
        let present = Vec::from_iter(self.services.iter().map(|service| &service.name));
        for (_, service) in entries_mut(&mut self.model["services"]) {
            if let Some(Value::Object(awaited)) = service.get_mut("depends_on") {
                awaited.retain(|name, how| present.contains(&name) || how["required"] != false);
            }
        }
    }

    /// Every name by which the file's containers could find each other becomes an alias.
    fn alias_container_names(&mut self) {
        let project = plain(&self.model["name"]);
        let mut aliases = Vec::new();
        for (name, service) in entries_mut(&mut self.model["services"]) {
            let own = take(service, "container_name").map(|value| plain(&value));
            let own = own.unwrap_or_else(|| format!("{project}-{name}-1"));
            aliases.extend([(name.clone(), name.clone()), (name.clone(), own)]);
            for link in items(&take(service, "links").unwrap_or_default()) {
                let link = plain(link);
                aliases.extend(
                    link.split_once(':')
                        .map(|(to, alias)| (to.into(), alias.into())),
                );
            }
        }
        for (service, alias) in aliases {
            let networks = self.model["services"].get_mut(&service);
            let networks = networks.and_then(|service| service.get_mut("networks"));
            for (_, network) in networks.into_iter().flat_map(entries_mut) {
                if !items(&network["aliases"]).any(|known| *known == alias) {
                    push(&mut network["aliases"], alias.clone().into());
                }
            }
        }
    }

    fn isolate_networks_and_volumes(&mut self) {
        for kind in ["networks", "volumes"] {
            for (name, resource) in self.model.get_mut(kind).into_iter().flat_map(entries_mut) {
                if take(resource, "external").is_some_and(|external| is_set(&external)) {
                    self.notes.push(format!(
                        "the run makes a network of its own in place of the external `{name}`"
                    ));
                }
                resource["name"] = format!("{}_{name}", self.name).into();
                resource["labels"][LABEL] = self.name.clone().into();
                if kind == "networks" {
                    // The engine may be set to turn IPv6 on, and no fault would reach such traffic.
                    resource["enable_ipv6"] = false.into();
                }
            }
        }
    }

    /// Builds each image once and under a name of the run's, so that no tag of the user's moves.
    fn share_builds(&mut self) {
        let mut built = Vec::new();
        let mut renamed = BTreeMap::new();
        for (_, service) in entries_mut(&mut self.model["services"]) {
            let Some(mut build) = take(service, "build") else {
                continue;
            };
            take(&mut build, "tags");
            build["labels"][LABEL] = self.name.clone().into();
            let recipe = (build, service["platform"].clone());
            let number = built.iter().position(|known| *known == recipe);
            let number = number.unwrap_or_else(|| {
                let (build, _) = &recipe;
                service["build"] = build.clone();
                built.push(recipe);
                built.len() - 1
            });
            let image = format!("{}-image-{}", self.name, number + 1);
            let former = std::mem::replace(&mut service["image"], image.clone().into());
            renamed.extend(former.as_str().map(|former| (tagged(former), image)));
        }
        for (_, service) in entries_mut(&mut self.model["services"]) {
            if let Some(image) = renamed.get(&tagged(&plain(&service["image"]))) {
                service["image"] = image.clone().into();
            }
        }
    }

    fn isolate_services(&mut self) {
        for (_, service) in entries_mut(&mut self.model["services"]) {
            service["labels"][LABEL] = self.name.clone().into();
            service["restart"] = "no".into();
            // The lab reads the output back from the engine, and sends it nowhere else.
            let limits = json!({ "max-size": "100m", "max-file": "2" });
            service["logging"] = json!({ "driver": "json-file", "options": limits });
            take(service, "profiles");
            if let Some(deploy) = service.get_mut("deploy") {
                take(deploy, "restart_policy");
            }
            for port in service.get_mut("ports").into_iter().flat_map(items_mut) {
                take(port, "published");
                port["host_ip"] = "127.0.0.1".into();
            }
        }
    }

    /// Lets each node depend on the service, unless the file says how it does.
    fn start_before(&mut self, service: &str, nodes: &[String]) {
        for node in nodes {
            let dependency = &mut self.service(node)["depends_on"][service];
            if dependency.is_null() {
                *dependency = json!({ "condition": "service_started" });
            }
        }
    }

    /// Adds a sidecar service that takes over the node's network settings and publishes `port`. The
    /// node then shares the sidecar's network namespace.
    fn add_sidecar(&mut self, node: &str, port: Option<u16>, services_with_sidecars: &[String]) {
        let mut sidecar = self.sidecar_template();
        let service = self.service(node);
        move_network_settings(service, &mut sidecar);
        // A peer's packets arrive on another device than the route to it uses, so reverse-path
        // filtering has to be loose.
        sidecar["sysctls"]["net.ipv4.conf.all.rp_filter"] = "2".into();

        // Only the owner of a network namespace can publish ports.
        take(service, "ports");
        take(service, "expose");
        if let Some(port) = port {
            sidecar["ports"] = json!([{ "target": port, "host_ip": "127.0.0.1" }]);
        }

        service["network_mode"] = format!("service:{}", sidecar_of(node)).into();
        for other in services_with_sidecars {
            service["depends_on"][sidecar_of(other)] = json!({ "condition": "service_started" });
        }
        *self.service(&sidecar_of(node)) = sidecar;
        self.redirect_shared_networks_to_sidecar(node);
    }

    /// The settings that all sidecars have. Their only privileges concern the network.
    fn sidecar_template(&self) -> Value {
        json!({
            "image": sidecar_image(&self.name),
            "pull_policy": "never",
            "command": [SIDECAR_SUBCOMMAND],
            "labels": { LABEL: self.name },
            "stdin_open": true,
            "read_only": true,
            "user": "0",
            "cap_drop": ["ALL"],
            "cap_add": ["NET_ADMIN", "NET_RAW"],
            "logging": { "driver": "none" },
        })
    }

    /// Makes every service that shared the node's network namespace share its sidecar's instead.
    fn redirect_shared_networks_to_sidecar(&mut self, node: &str) {
        for (_, service) in entries_mut(&mut self.model["services"]) {
            if service["network_mode"] == format!("service:{node}") {
                service["network_mode"] = format!("service:{}", sidecar_of(node)).into();
            }
        }
    }
}

impl Service {
    fn of(name: &str, service: &Value) -> Self {
        let policy = service["deploy"]["restart_policy"]["condition"].as_str();
        let restart = match policy.or(service["restart"].as_str()) {
            None | Some("no" | "none") => RestartPolicy::Never,
            Some(word) if word.starts_with("on-failure") => RestartPolicy::OnFailure,
            Some(_) => RestartPolicy::Always,
        };
        Service {
            name: name.to_owned(),
            replicas: replicas(service),
            restart,
            client_port: None,
        }
    }
}

/// Moves all settings of the network namespace from a service to its sidecar, which owns that
/// namespace.
fn move_network_settings(service: &mut Value, sidecar: &mut Value) {
    for key in NETWORK_NAMESPACE_SETTINGS {
        if let Some(value) = take(service, key) {
            sidecar[key] = value;
        }
    }
    for (name, value) in entries(&take(service, "sysctls").unwrap_or_default()) {
        let owner = if name.starts_with("net.") {
            &mut *sidecar
        } else {
            &mut *service
        };
        owner["sysctls"][name] = value.clone();
    }
}

#[cfg(test)]
mod tests;

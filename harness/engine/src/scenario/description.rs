//! The whole `[system]` table of a scenario.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize, Serializer};

use super::access::{ClientProgram, Connection};
use super::lifecycle::{Members, Setup, Variation};
use super::own_test::{DeclaredFault, OwnTest, OwnWorkload, TestProgram};
use super::replica::ReplicaLookup;
use super::requests::Requests;
use super::{InSetup, InStart, LeaderLookup, Ready, ServiceDescription, Start, Template};
use crate::cluster::damage::Damage;
use crate::cluster::node::NodeName;
use crate::labs::{LabKind, NodeSource};
use crate::workload::Offer;

/// All that a scenario says about a system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Description {
    /// How a node starts.
    pub start: Option<Start>,
    /// Whether nodes must not run as root, which they are in the netns lab.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unprivileged: bool,
    /// How a node shows over HTTP that it serves.
    pub ready: Option<Ready>,
    /// How a node shows over HTTP that it leads.
    pub leader: Option<LeaderLookup>,
    /// How to read one node's own replica.
    pub replica: Option<ReplicaLookup>,
    /// The operations, as HTTP requests.
    #[serde(skip_serializing_if = "Requests::is_empty")]
    pub http: Requests,
    /// The settings shared by all HTTP requests.
    pub connection: Option<Connection>,
    /// The client program that performs the operations in place of HTTP requests.
    pub client: Option<ClientProgram>,
    /// The commands that run before the clients.
    pub setup: Option<Setup>,
    /// How the very first start of `n1` differs.
    pub first: Option<Variation>,
    /// How some nodes differ, by the name of their role.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, Variation>,
    /// How a node differs after its upgrade.
    pub upgrade: Option<Variation>,
    /// The commands that remove a member and add it again.
    pub members: Option<Members>,
    /// The damage to a minority's data that the system claims to survive.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub survives: Vec<Damage>,
    /// The servers beside the nodes, by their names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub services: BTreeMap<String, ServiceDescription>,
    // A file has `faults`, `workload` and `check` in `[system]`, and `take_test` moves them to the
    // plan's keys.
    #[serde(skip_serializing)]
    faults: BTreeMap<String, DeclaredFault>,
    workload: Option<OwnWorkload>,
    check: Option<TestProgram>,
}

/// A system that is only started and called as a map. `plan.toml` has its tables in another order
/// than those of other systems, and the names of stored regressions are hashes of that text.
#[derive(Serialize)]
pub(crate) struct PlainSystem<'a> {
    start: Option<&'a Start>,
    ready: Option<&'a Ready>,
    leader: Option<&'a LeaderLookup>,
    #[serde(serialize_with = "in_plain_order")]
    http: &'a Requests,
}

/// The operations that a [`PlainSystem`] may have.
const PLAIN_OPERATIONS: [&str; 8] = [
    "read", "write", "cas", "create", "contains", "remove", "append", "add",
];

fn in_plain_order<S: Serializer>(requests: &Requests, to: S) -> Result<S::Ok, S::Error> {
    let names = PLAIN_OPERATIONS.into_iter();
    to.collect_map(names.filter_map(|name| Some((name, requests.get(name)?))))
}

impl Description {
    /// The name of a node's role, and what the role changes.
    pub fn role(&self, node: &NodeName) -> Option<(&String, &Variation)> {
        let roles = || self.roles.iter();
        let listing = roles().find(|(_, role)| role.nodes.contains(node));
        listing.or_else(|| roles().find(|(_, role)| role.nodes.is_empty()))
    }

    /// Whether clients call the node.
    pub fn serves_clients(&self, node: &NodeName) -> bool {
        self.role(node).and_then(|(_, role)| role.clients) != Some(false)
    }

    /// The operations that the system offers. Those of a client program are the `announced` ones.
    pub fn offer(&self, announced: Option<&BTreeSet<String>>) -> Offer {
        let of_elements = ["contains", "remove"];
        if self.client.is_none() {
            let mut requests = of_elements.iter().filter_map(|name| self.http.get(name));
            return Offer {
                names: self.http.iter().map(|(name, _)| name.to_owned()).collect(),
                is_of_program: false,
                has_sets: requests.any(|request| request.carries("value")),
            };
        }

        // Beside an update of a map, these two are about keys.
        let names = announced.cloned().unwrap_or_default();
        let has_any = |wanted: &[&str]| wanted.iter().any(|name| names.contains(*name));
        Offer {
            has_sets: has_any(&of_elements) && !has_any(&["write", "cas", "create", "append"]),
            is_of_program: true,
            names,
        }
    }

    /// Whether nodes report that they lead.
    pub fn is_led(&self) -> bool {
        self.leader.is_some() || self.client.as_ref().is_some_and(|client| client.leader)
    }

    /// Whether Testimony itself sends HTTP requests.
    pub fn uses_http(&self) -> bool {
        self.shows_status_over_http()
            || self.replica.as_ref().is_some_and(|replica| !replica.client)
    }

    /// Whether the scenario asks for a node's status over HTTP, or has no client program to ask.
    pub fn shows_status_over_http(&self) -> bool {
        self.client.is_none() || self.ready.is_some() || self.leader.is_some()
    }

    /// The values of all headers, in which `${NAME}` stands for a secret.
    pub(crate) fn header_values(&self) -> impl Iterator<Item = &str> {
        let shared = self.connection.iter().map(|connection| &connection.headers);
        let local = self.replica.iter().flat_map(|replica| &replica.read);
        let requests = self.http.iter().map(|(_, request)| request).chain(local);
        let headers = shared.chain(requests.map(|request| &request.headers));
        headers.flat_map(BTreeMap::values).map(String::as_str)
    }

    /// Whether `lab` can cut the links between the nodes. Proxies carry only the addresses that a
    /// node is started with; namespaces also carry those that it learns.
    pub fn is_connected_in(&self, lab: &str) -> bool {
        let lab = LabKind::of(lab).row();
        self.start_uses_any(&["peers", "members"])
            || (lab.has_addresses && self.learns_addresses())
            || lab.nodes == NodeSource::Containers
    }

    /// Whether its nodes may hear of each other after their start.
    pub fn learns_addresses(&self) -> bool {
        self.setup.is_some() || self.start_uses_any(&["first-ip"])
    }

    /// Whether the description uses an `image` or `{service}`, which only containers have.
    pub(crate) fn names_containers(&self) -> bool {
        let mut variations = self.roles.values().chain(&self.first).chain(&self.upgrade);
        variations.any(|variation| variation.image.is_some())
            || self.shell_commands().any(|command| command.has("service"))
    }

    /// The commands of `setup` and `members`.
    fn shell_commands(&self) -> impl Iterator<Item = &Template<InSetup>> {
        let setup = self.setup.iter().flat_map(|setup| {
            [
                &setup.prepare,
                &setup.bootstrap,
                &setup.join,
                &setup.command,
            ]
        });
        let members = self.members.iter();
        let members = members.flat_map(|members| [&members.leave, &members.join, &members.verify]);
        setup.flatten().chain(members)
    }

    /// The texts with which a node is started, before any upgrade.
    fn start_texts(&self) -> impl Iterator<Item = &Template<InStart>> {
        let variations = self.roles.values().chain(&self.first);
        let usual = self.start.iter().flat_map(Start::templates);
        usual.chain(variations.flat_map(Variation::templates))
    }

    /// The names in all placeholders such as `{service.NAME.port}`.
    pub(crate) fn used_services(&self) -> Vec<&str> {
        let upgraded = self.upgrade.iter().flat_map(Variation::templates);
        let at_starts = self.start_texts().chain(upgraded);
        let words = at_starts.flat_map(Template::service_words);
        let words = words.chain(self.shell_commands().flat_map(Template::service_words));
        words.map(|word| word.service).collect()
    }

    /// The tables in which the placeholder of a service means nothing.
    pub(crate) fn without_commands_of_nodes(&self) -> Description {
        Description {
            start: None,
            first: None,
            roles: BTreeMap::new(),
            upgrade: None,
            setup: None,
            members: None,
            ..self.clone()
        }
    }

    /// Whether a node learns the address of this service when it is prepared or started.
    pub(crate) fn tells_nodes_of(&self, service: &str) -> bool {
        let prepare = self.setup.iter().flat_map(|setup| &setup.prepare);
        let words = self.start_texts().flat_map(Template::service_words);
        let mut words = words.chain(prepare.flat_map(Template::service_words));
        words.any(|word| word.service == service)
    }

    fn start_uses_any(&self, words: &[&str]) -> bool {
        let mut texts = self.start_texts();
        texts.any(|text| words.iter().any(|word| text.has(word)))
    }

    /// The description's keys and tables, as text.
    pub(crate) fn to_toml(&self) -> String {
        toml::to_string(self).expect("a description is tables, words and numbers")
    }

    /// The description as a [`PlainSystem`], if it has nothing else.
    pub(crate) fn as_plain(&self) -> Option<PlainSystem<'_>> {
        let others = Description {
            start: None,
            ready: None,
            leader: None,
            http: Requests::default(),
            ..self.clone()
        };
        let mut requests = self.http.iter();
        let is_plain = requests.all(|(name, _)| PLAIN_OPERATIONS.contains(&name));
        (is_plain && others == Description::default()).then_some(PlainSystem {
            start: self.start.as_ref(),
            ready: self.ready.as_ref(),
            leader: self.leader.as_ref(),
            http: &self.http,
        })
    }

    /// Takes out the tables that any target can have.
    pub(crate) fn take_test(&mut self) -> OwnTest {
        OwnTest {
            faults: std::mem::take(&mut self.faults),
            workload: self.workload.take(),
            check: self.check.take(),
        }
    }

    /// Validates the `[system]` configuration. Returns the message for the first table that
    /// contradicts another, or that a run would silently ignore.
    pub(crate) fn problem(&self, nodes: &[NodeName], has_containers: bool) -> Option<String> {
        self.problem_of_client()
            .or_else(|| self.problem_of_missing_start(has_containers))
            .or_else(|| self.problem_of_variations(nodes))
            .map(str::to_owned)
            .or_else(|| self.problem_of_roles(nodes))
    }

    /// Validates the tables that say how to call the system.
    fn problem_of_client(&self) -> Option<&str> {
        let has_client_program = self.client.is_some();
        if has_client_program && !self.http.is_empty() {
            Some("[system.client] and [system.http] both say how to call the system: remove one")
        } else if self.connection.is_some() && !self.uses_http() {
            Some("[system.connection] is for HTTP requests; a client program connects by itself")
        } else {
            self.replica.as_ref()?.problem(has_client_program)
        }
    }

    /// Returns an error message if `[system.start]` is missing although another setting needs it.
    fn problem_of_missing_start(&self, has_containers: bool) -> Option<&'static str> {
        if self.start.is_some() {
            return None;
        }
        let has_prepare = self
            .setup
            .as_ref()
            .is_some_and(|setup| setup.prepare.is_some());
        let has_variations =
            self.first.is_some() || self.upgrade.is_some() || !self.roles.is_empty();

        if !has_containers && (has_variations || has_prepare || self.members.is_some()) {
            Some("`first`, `roles`, `upgrade`, `members` and `setup.prepare` need [system.start]")
        } else if !self.survives.is_empty() {
            Some("`survives` needs [system.start]: Testimony damages only nodes that it starts")
        } else {
            None
        }
    }

    /// Validates the tables that vary how nodes start: `first`, `upgrade` and `roles`.
    fn problem_of_variations(&self, nodes: &[NodeName]) -> Option<&'static str> {
        let misplaces_role_keys = self
            .first
            .iter()
            .chain(&self.upgrade)
            .any(|variation| !variation.nodes.is_empty() || variation.clients.is_some());
        let roles_without_nodes = self.roles.values().filter(|role| role.nodes.is_empty());

        if misplaces_role_keys {
            Some("`nodes` and `clients` belong in [system.roles.NAME], not in `first` or `upgrade`")
        } else if self.upgrade == Some(Variation::default()) {
            Some("[system.upgrade] changes nothing: give `program`, `command`, `args` or `env`")
        } else if roles_without_nodes.count() > 1 {
            Some("only one role may leave out `nodes` to take the remaining nodes")
        } else if !nodes.iter().any(|node| self.serves_clients(node)) {
            Some("every node has a role with `clients = false`, so there is nothing to call")
        } else {
            None
        }
    }

    fn problem_of_roles(&self, nodes: &[NodeName]) -> Option<String> {
        let mut unlisted = nodes.to_vec();
        for (name, role) in &self.roles {
            for node in &role.nodes {
                let Some(place) = unlisted.iter().position(|other| other == node) else {
                    return Some(format!(
                        "[system.roles.{name}] lists {node}, which is listed twice or is not one \
                         of n1 to n{}",
                        nodes.len()
                    ));
                };
                unlisted.remove(place);
            }
        }
        let without = nodes.iter().find(|node| self.role(node).is_none())?;
        if !self.start_uses_any(&["role"]) {
            return None;
        }
        Some(format!(
            "the scenario uses {{role}}, but [system.roles] gives {without} none"
        ))
    }
}

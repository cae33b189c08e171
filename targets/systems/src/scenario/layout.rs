//! Fills a scenario's placeholders for a cluster: node commands, files and shell commands. Pure.

use std::collections::BTreeMap;

use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::scenario::{
    Description, External, InSetup, InStart, ServiceWord, Start, Template, Variation,
};
use testimony_engine::{Cluster, ClusterNode, NodeFile, NodeName, NodeSpec, Program};

use super::address::Address;

/// The extra ports of each node.
pub(crate) type ExtraPorts = BTreeMap<NodeName, [u16; 3]>;

/// Whether a node starts for the first time, restarts, or restarts after an upgrade.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StartKind {
    First,
    Later,
    Upgraded,
}

/// The values of a run's variables.
#[derive(Default)]
pub(crate) struct Variables {
    /// The values of all variables, including the secrets.
    pub(crate) all: BTreeMap<String, String>,
    pub(crate) secrets: Secrets,
}

pub(crate) struct Layout<'a> {
    pub(crate) variables: &'a Variables,
    pub(crate) system: &'a Description,
    pub(crate) external: Option<&'a External>,
    /// The service of each node, if they are containers.
    pub(crate) services: &'a [String],
    pub(crate) cluster: &'a Cluster,
    pub(crate) ports: Option<&'a ExtraPorts>,
}

impl Layout<'_> {
    pub(crate) fn address(&self, this: &ClusterNode) -> Address {
        let node = this.name.clone();
        let listen = this.client_listen;
        let is_secure = self
            .system
            .connection
            .as_ref()
            .is_some_and(|connection| connection.https);
        let scheme = if is_secure { "https" } else { "http" };
        let (host, port, url) = match self.external.and_then(|external| external.nodes.get(&node)) {
            Some(endpoint) => {
                let host = endpoint.host().trim_matches(['[', ']']);
                let url = endpoint.url_with(&self.variables.secrets);
                (host.to_owned(), endpoint.port(), url)
            }
            None => (
                listen.ip().to_string(),
                listen.port(),
                format!("{scheme}://{listen}"),
            ),
        };
        Address {
            node,
            host,
            port,
            url,
        }
    }

    /// The nodes that clients call, in the order of the plan.
    pub(crate) fn serving(&self) -> impl Iterator<Item = &ClusterNode> {
        let nodes = self.cluster.nodes.iter();
        nodes.filter(|node| self.system.serves_clients(&node.name))
    }

    pub(crate) fn addresses(&self) -> Vec<Address> {
        self.serving().map(|node| self.address(node)).collect()
    }

    /// Builds what the lab needs to start a node: its files, the shell commands that prepare it,
    /// and its server program.
    pub(crate) fn spec(&self, node: &NodeName, start_kind: StartKind) -> NodeSpec {
        let (Some(start), Some(this)) = (&self.system.start, self.cluster.node(node)) else {
            return NodeSpec::default();
        };

        let program = self.server_program(start, this, start_kind);
        let files = start.files.iter().map(|file| NodeFile {
            path: self.fill_placeholders(&file.path, this).into(),
            text: self.fill_placeholders(&file.text, this),
        });

        let prepare = self.system.setup.iter().flat_map(|setup| &setup.prepare);
        let preparations = prepare.map(|text| Program {
            program: "sh".into(),
            args: vec![
                "-c".into(),
                self.command(text, this, &self.cluster.nodes[0]),
            ],
            unprivileged: self.system.unprivileged,
            ..Program::default()
        });

        NodeSpec {
            files: files.collect(),
            preparations: preparations.collect(),
            programs: vec![program],
        }
    }

    /// Builds the command line and the environment of a node's server. Each variation of `start`
    /// may replace the command or only its executable, and may add arguments and variables.
    fn server_program(&self, start: &Start, node: &ClusterNode, start_kind: StartKind) -> Program {
        let mut command = start.command.clone();
        let mut env = start.env.clone();
        let mut extra_args = Vec::new();
        for variation in self.variations(&node.name, start_kind) {
            if !variation.command.is_empty() {
                command.clone_from(&variation.command);
            }
            if let (Some(executable), Some(program)) = (command.first_mut(), &variation.program) {
                executable.clone_from(program);
            }
            extra_args.extend_from_slice(&variation.args);
            env.extend(variation.env.clone());
        }
        command.extend(extra_args);

        let look_up = |name: &str| self.placeholder_value(name, node);
        let mut argv = Template::filled_command(&command, &self.variables.all, look_up).into_iter();
        Program {
            program: argv.next().unwrap_or_default().into(),
            args: argv.collect(),
            env: env
                .iter()
                .map(|(name, value)| (name.clone(), self.fill_placeholders(value, node)))
                .collect(),
            unprivileged: self.system.unprivileged,
        }
    }

    /// The variations for the node's role, for the first node and for an upgrade, as far as they
    /// apply to this start. Later ones override earlier ones.
    fn variations(&self, node: &NodeName, start_kind: StartKind) -> Vec<&Variation> {
        let mut variations = Vec::new();
        if let Some((_, role)) = self.system.role(node) {
            variations.push(role);
        }
        if start_kind == StartKind::First && self.cluster.nodes[0].name == *node {
            variations.extend(self.system.first.as_ref());
        }
        if start_kind == StartKind::Upgraded {
            variations.extend(self.system.upgrade.as_ref());
        }
        variations
    }

    fn fill_placeholders(&self, text: &Template<InStart>, node: &ClusterNode) -> String {
        text.filled_text(&self.variables.all, |name: &str| {
            self.placeholder_value(name, node)
        })
    }

    /// A shell command about `this` node, for which the node `via` takes requests.
    pub(crate) fn command(
        &self,
        text: &Template<InSetup>,
        this: &ClusterNode,
        via: &ClusterNode,
    ) -> String {
        text.filled_script(&self.variables.all, |word| {
            match word.strip_prefix("via-") {
                Some(word) => self.placeholder_value(word, via),
                None => self.placeholder_value(word, this),
            }
        })
    }

    /// Returns the text that a placeholder of the scenario, such as `{port}`, stands for at the
    /// node `this`.
    pub(crate) fn placeholder_value(&self, placeholder: &str, this: &ClusterNode) -> String {
        // A service is reached at the address that the lab routes for this node.
        if let Some(ServiceWord {
            service, is_port, ..
        }) = ServiceWord::parse(placeholder)
            && let Some(route) = this.routes.get(&NodeName::new(service))
        {
            return if is_port {
                route.port().to_string()
            } else {
                route.ip().to_string()
            };
        }

        let first = &self.cluster.nodes[0];
        let ports = self.ports.and_then(|ports| ports.get(&this.name));
        let extra_port = |number: usize| ports.map_or(0, |ports| ports[number]).to_string();
        match placeholder {
            "node" => this.name.to_string(),
            "id" => this.name.as_str().trim_start_matches('n').to_owned(),
            "role" => self
                .system
                .role(&this.name)
                .map(|(name, _)| name.clone())
                .unwrap_or_default(),
            "service" => self
                .cluster
                .nodes
                .iter()
                .zip(self.services)
                .find(|(node, _)| node.name == this.name)
                .map(|(_, service)| service.clone())
                .unwrap_or_default(),

            "url" => self.address(this).url,
            "ip" | "host" => self.address(this).host,
            "port" | "client-port" => self.address(this).port.to_string(),
            "peer-port" => this.peer_listen.port().to_string(),
            "extra-port" => extra_port(0),
            "extra-port-2" => extra_port(1),
            "extra-port-3" => extra_port(2),

            "first-ip" => self.placeholder_value("ip", first),
            "first-port" => self.placeholder_value("port", first),
            "first-peer-port" => {
                let route = this.routes.get(&first.name);
                route.unwrap_or(&first.peer_listen).port().to_string()
            }
            "peers" | "members" => {
                let with_itself = placeholder == "members";
                self.peer_list(this, with_itself)
            }

            // nginx resolves a relative path from its own prefix, so it needs this placeholder.
            // `{data}` is not made absolute, because scenarios may write `$PWD/{data}`.
            "absolute-data" if let Ok(path) = std::path::absolute(&this.data) => {
                path.display().to_string()
            }
            // The remaining placeholder is `{data}`.
            _ => this.data.display().to_string(),
        }
    }

    /// The list for `{peers}` or `{members}`: the other nodes at the addresses that the lab routes
    /// for `this`, and with `with_itself` also its own listening address.
    fn peer_list(&self, this: &ClusterNode, with_itself: bool) -> String {
        let format = self.system.start.as_ref().map(|start| start.peer.clone());
        let format = format.unwrap_or_default();
        let peer = |node: &ClusterNode| {
            let address = if node.name != this.name {
                *this.routes.get(&node.name)?
            } else if with_itself {
                this.peer_listen
            } else {
                return None;
            };
            Some(format.each.filled(|word, _| match word {
                "ip" => address.ip().to_string(),
                "port" => address.port().to_string(),
                _ => self.placeholder_value(word, node),
            }))
        };
        let peers: Vec<String> = self.cluster.nodes.iter().filter_map(peer).collect();
        peers.join(&format.separator)
    }
}

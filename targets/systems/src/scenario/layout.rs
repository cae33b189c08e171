//! Fills a scenario's placeholders for a cluster: node commands, files and shell commands. Pure.

use std::collections::BTreeMap;

use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::scenario::{Description, External, InSetup, InStart, ServiceWord, Template};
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

    /// The files, preparations and command with which a node is started.
    pub(crate) fn spec(&self, node: &NodeName, start_kind: StartKind) -> NodeSpec {
        let (Some(start), Some(this)) = (&self.system.start, self.cluster.node(node)) else {
            return NodeSpec::default();
        };

        let is_first = start_kind == StartKind::First && self.cluster.nodes[0].name == *node;
        let role = self.system.role(node).map(|(_, role)| role);
        let first = if is_first {
            self.system.first.as_ref()
        } else {
            None
        };
        let upgrade = if start_kind == StartKind::Upgraded {
            self.system.upgrade.as_ref()
        } else {
            None
        };

        // The settings for the node's role, for the first node and for an upgrade apply in this
        // order. Later ones override the command and the environment.
        let variations = [role, first, upgrade];
        let mut command = start.command.clone();
        let mut env = start.env.clone();
        let mut args = Vec::new();
        for variation in variations.into_iter().flatten() {
            if !variation.command.is_empty() {
                command.clone_from(&variation.command);
            }
            if let (Some(word), Some(program)) = (command.first_mut(), &variation.program) {
                word.clone_from(program);
            }
            args.extend_from_slice(&variation.args);
            env.extend(variation.env.clone());
        }
        command.extend(args);

        // The command, its environment and the files may all have placeholders.
        let variables = &self.variables.all;
        let word = |word: &str| self.word(word, this);
        let fill = |text: &Template<InStart>| text.filled_text(variables, word);
        let mut words = Template::filled_command(&command, variables, word).into_iter();
        let program = Program {
            program: words.next().unwrap_or_default().into(),
            args: words.collect(),
            env: env
                .iter()
                .map(|(name, value)| (name.clone(), fill(value)))
                .collect(),
            unprivileged: self.system.unprivileged,
        };
        let files = start.files.iter().map(|file| NodeFile {
            path: fill(&file.path).into(),
            text: fill(&file.text),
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

    /// A shell command about `this` node, for which the node `via` takes requests.
    pub(crate) fn command(
        &self,
        text: &Template<InSetup>,
        this: &ClusterNode,
        via: &ClusterNode,
    ) -> String {
        text.filled_script(&self.variables.all, |word| {
            match word.strip_prefix("via-") {
                Some(word) => self.word(word, via),
                None => self.word(word, this),
            }
        })
    }

    /// The value of the placeholder `word` for the node `this`.
    pub(crate) fn word(&self, word: &str, this: &ClusterNode) -> String {
        // A service is reached at the address that the lab routes for this node.
        if let Some(ServiceWord {
            service, is_port, ..
        }) = ServiceWord::parse(word)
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
        match word {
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

            "first-ip" => self.word("ip", first),
            "first-port" => self.word("port", first),
            "first-peer-port" => {
                let route = this.routes.get(&first.name);
                route.unwrap_or(&first.peer_listen).port().to_string()
            }
            "peers" => self.others(this, false),
            "members" => self.others(this, true),

            // nginx resolves a relative path from its own prefix, so it needs this placeholder.
            // `{data}` is not made absolute, because scenarios may write `$PWD/{data}`.
            "absolute-data" if let Ok(path) = std::path::absolute(&this.data) => {
                path.display().to_string()
            }
            _ => this.data.display().to_string(),
        }
    }

    /// The list for `{peers}` or `{members}`: the other nodes at the addresses that the lab routes
    /// for `this`, and with `with_itself` also its own listening address.
    fn others(&self, this: &ClusterNode, with_itself: bool) -> String {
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
                _ => self.word(word, node),
            }))
        };
        let peers: Vec<String> = self.cluster.nodes.iter().filter_map(peer).collect();
        peers.join(&format.separator)
    }
}

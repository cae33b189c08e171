//! The table `[compose]`: which services of a compose file are the nodes.

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};

use crate::labs::NodeSource;
use crate::plan::Plan;
use crate::scenario::{Description, InSetup, Template, Variation};
use crate::units::number::counted;

/// The placeholders that have a value for a container.
const PLACEHOLDERS: [&str; 10] = [
    "node",
    "service",
    "id",
    "role",
    "ip",
    "port",
    "first-ip",
    "first-port",
    "via-ip",
    "via-port",
];

/// A cluster that a compose file describes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Compose {
    /// The compose file, or several that Compose merges in this order.
    #[serde(deserialize_with = "files")]
    pub file: Vec<String>,
    /// The services that are `n1`, `n2` and so on.
    pub nodes: Vec<String>,
    /// The port that clients call inside the containers: one for all nodes, or one for each.
    #[serde(deserialize_with = "ports")]
    pub port: Vec<u16>,
    /// The services that the nodes depend on, and that faults may cut off, slow or pause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
}

impl Compose {
    /// The port of the node at this place of [`nodes`](Self::nodes).
    pub fn port_of(&self, place: usize) -> u16 {
        let port = self.port.get(place).or(self.port.first());
        port.copied().unwrap_or_default()
    }

    /// The nodes and then the services: all whose links a run can disturb.
    pub fn linked(&self) -> Vec<String> {
        [&self.nodes[..], &self.services].concat()
    }

    fn problem(&self, nodes: u32) -> Option<String> {
        let listed = counted(self.nodes.len() as u64, "node");
        let linked = self.linked();
        let mut places = linked.iter().enumerate();
        let twice = places.find(|(at, service)| linked[..*at].contains(service));
        Some(if let Some((_, service)) = twice {
            format!("[compose] lists the service `{service}` twice")
        } else if u32::try_from(self.nodes.len()) != Ok(nodes) {
            format!("[compose] lists {listed}, and `nodes` is {nodes}: leave `nodes` out")
        } else if self.port.len() != 1 && self.port.len() != self.nodes.len() {
            format!("[compose] lists {listed}: give one `port` for all of them, or one for each")
        } else if self.port.contains(&0) {
            "`port` in [compose] is 0: give the port on which a node listens for clients".into()
        } else {
            return None;
        })
    }
}

impl Plan {
    /// The first mistake of `[compose]`, or the first key that contradicts the lab.
    pub(in crate::plan) fn compose_problem(&self) -> Option<String> {
        let has_containers = self.lab_kind().row().nodes == NodeSource::Containers;
        let problem = match (&self.keys.compose, has_containers) {
            (Some(compose), true) => {
                let ignored = || ignored_in_containers(self.system.as_ref()?);
                return compose.problem(self.nodes).or_else(ignored);
            }
            (Some(_), false) => "[compose] is for lab = \"compose\"",
            (None, true) => {
                "the compose lab needs [compose]: `testimony init --from compose.yaml` writes it"
            }
            (None, false) if self.system.as_ref()?.names_containers() => {
                "`image` and {service} are for lab = \"compose\""
            }
            (None, false) => return None,
        };
        Some(problem.to_owned())
    }
}

/// A setting of `[system]` that the compose file decides, or that containers cannot support.
fn ignored_in_containers(system: &Description) -> Option<String> {
    match unsupported_key(system).or_else(|| unsupported_variation(system)) {
        Some(problem) => Some(problem.to_owned()),
        None => unknown_setup_placeholder(system),
    }
}

/// Returns an error message if `[system]` has a key that does not apply to containers.
fn unsupported_key(system: &Description) -> Option<&'static str> {
    let setup = system.setup.as_ref();
    let problem = if system.start.is_some() || system.first.is_some() || system.unprivileged {
        "the compose file says how nodes start: remove `start`, `first` and `unprivileged` from \
         [system]"
    } else if setup.is_some_and(|setup| setup.prepare.is_some()) {
        "the compose lab has no `prepare`: use a service that the nodes depend on"
    } else if system.members.is_some() || !system.survives.is_empty() {
        "the compose lab changes no members and damages no files: remove `members` and `survives` \
         from [system]"
    } else {
        return None;
    };
    Some(problem)
}

/// Returns an error message if a role or the upgrade changes more than containers allow.
fn unsupported_variation(system: &Description) -> Option<&'static str> {
    let upgrade = system.upgrade.as_ref();
    let image = upgrade.and_then(|upgrade| upgrade.image.as_ref());
    if system.roles.values().any(changes_start) {
        Some("in the compose lab, a role has only `nodes` and `clients`")
    } else if upgrade.is_some_and(|upgrade| changes_start(upgrade) || upgrade.image.is_none()) {
        Some("in the compose lab, [system.upgrade] has only `image`")
    } else if system.roles.values().any(|role| role.image.is_some()) {
        Some("`image` belongs in [system.upgrade]")
    } else if image.is_some_and(|image| image.words().next().is_some()) {
        Some("`image` takes no placeholder but {var.NAME}")
    } else {
        None
    }
}

/// Returns an error message if `[system.setup]` has a placeholder without a value for a container.
fn unknown_setup_placeholder(system: &Description) -> Option<String> {
    let setup = system.setup.clone().unwrap_or_default();
    let unknown = [&setup.bootstrap, &setup.join, &setup.command]
        .into_iter()
        .flatten()
        .flat_map(Template::<InSetup>::words)
        .find(|word| !PLACEHOLDERS.contains(word))?;
    let known = PLACEHOLDERS.map(|word| format!("{{{word}}}")).join(", ");
    Some(format!(
        "{{{unknown}}} has no value in the compose lab, which fills in {known}"
    ))
}

fn changes_start(variation: &Variation) -> bool {
    variation.templates().next().is_some()
}

fn files<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    one_or_more(from, "write the file as \"compose.yaml\", or list several")
}

fn ports<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u16>, D::Error> {
    one_or_more(
        from,
        "write the port as a number, or list one for each node",
    )
}

fn one_or_more<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    from: D,
    advice: &str,
) -> Result<Vec<T>, D::Error> {
    let list = match serde_json::Value::deserialize(from)? {
        list @ serde_json::Value::Array(_) => list,
        single => vec![single].into(),
    };
    let list = Vec::deserialize(list)
        .ok()
        .filter(|values| !values.is_empty());
    list.ok_or_else(|| D::Error::custom(advice))
}

#[cfg(test)]
mod tests {
    use testimony_core::Model;

    use crate::{LabKind, Plan, Scenario, TargetInfo};

    const SCENARIO: &str = "lab = 'compose'\nseed = 1\nnemesis = 'none'\n\
        compose = { file = 'c.yaml', nodes = ['a', 'b'], port = 80 }\n\
        system.client.command = 'client'\n";

    fn resolved(text: &str) -> Result<Plan, String> {
        let target = TargetInfo {
            name: "own".to_owned(),
            labs: LabKind::names(|_| true),
            models: vec![Model::Kv],
            ..TargetInfo::default()
        };
        let plan = Scenario::from_toml(text).and_then(|draft| Plan::resolve(draft, &target));
        plan.map_err(|error| error.to_string())
    }

    #[test]
    fn the_listed_services_are_the_nodes_and_the_plan_keeps_them() {
        let plan = resolved(&SCENARIO.replace("80", "[80, 81]")).unwrap();
        assert_eq!(plan.nodes, 2);
        assert_eq!(Plan::from_toml(&plan.to_toml()).unwrap(), plan);
        let compose = plan.keys.compose.unwrap();
        assert_eq!([compose.port_of(0), compose.port_of(1)], [80, 81]);
    }

    #[test]
    fn a_key_that_a_run_would_ignore_is_refused() {
        let with = |line: &str| format!("{SCENARIO}{line}");
        for (text, expected) in [
            (with("nodes = 3"), "leave `nodes` out"),
            (with("system.start.command = ['x']"), "says how nodes start"),
            (with("system.upgrade.program = 'x'"), "only `image`"),
            (with("system.roles.r.args = ['x']"), "only `nodes`"),
            (with("system.setup.join = 'x {peers}'"), "{peers} has no"),
            (SCENARIO.replace("'b'", "'a'"), "`a` twice"),
            (SCENARIO.replace("80", "[1, 2, 3]"), "one for each"),
            (SCENARIO.replace("80", "70000"), "as a number"),
            (SCENARIO.replace("lab = 'compose'", ""), "is for lab"),
        ] {
            let error = resolved(&text).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}

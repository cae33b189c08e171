//! The services of a plan: servers beside the nodes, which `[system.services]` describes or
//! `[compose]` names.

use super::shared_keys::SharedKeys;
use crate::cluster::node::NodeName;
use crate::fault::Selector;
use crate::labs::NodeSource;
use crate::plan::Plan;
use crate::plan::PlanError;
use crate::scenario::Description;

/// The most services in a plan. Each needs an address, and a link to each node.
const SERVICES_MAX: usize = 9;

impl SharedKeys {
    pub(in crate::plan) fn service_names(&self, system: Option<&Description>) -> Vec<NodeName> {
        let started = system.into_iter().flat_map(|system| system.services.keys());
        let composed = self.compose.iter().flat_map(|compose| &compose.services);
        let names = started.chain(composed);
        names.map(|name| NodeName::new(name)).collect()
    }
}

impl Plan {
    /// The names of the services. A link or a pause names a service as it does a node.
    pub fn service_names(&self) -> Vec<NodeName> {
        self.keys.service_names(self.system.as_ref())
    }

    /// Refuses a service that the lab cannot run, or whose faults would test nothing.
    pub(in crate::plan) fn check_services(&self) -> Result<(), PlanError> {
        let problem = self.service_problem();
        problem.map_or(Ok(()), |problem| Err(PlanError::Own(problem)))
    }

    /// The first mistake in the scenario's services, as a sentence for the user.
    fn service_problem(&self) -> Option<String> {
        if let Some(problem) = name_list_problem(&self.service_names()) {
            return Some(problem);
        }

        // The remaining rules are about `[system.services]`.
        let system = self.system.as_ref()?;
        if !system.services.is_empty() && self.lab_kind().row().nodes != NodeSource::Started {
            return Some(format!(
                "the {} lab does not start [system.services]: remove them. With a compose file, \
                 list them in `compose.services`",
                self.lab
            ));
        }
        undefined_service_problem(system).or_else(|| unused_service_problem(system))
    }
}

/// Returns an error message if there are too many services, or one has an invalid name.
fn name_list_problem(names: &[NodeName]) -> Option<String> {
    if names.len() > SERVICES_MAX {
        return Some(format!("a run has at most {SERVICES_MAX} services"));
    }
    let invalid = names.iter().find(|name| !is_fit_name(name))?;
    Some(format!(
        "a service cannot be called `{}`: use letters, digits, hyphens and underscores, and no \
         name of a node such as `n1` or `leader`",
        invalid.as_str().escape_debug()
    ))
}

/// Returns an error message if a placeholder names a service that does not exist.
fn undefined_service_problem(system: &Description) -> Option<String> {
    for name in system.used_services() {
        if !system.services.contains_key(name) {
            return Some(format!(
                "the scenario uses {{service.{name}.…}}, but has no [system.services.{name}]"
            ));
        }
    }
    None
}

/// Returns an error message if there is a service whose address no node is given.
fn unused_service_problem(system: &Description) -> Option<String> {
    let unused = system
        .services
        .keys()
        .find(|name| !system.tells_nodes_of(name))?;
    Some(format!(
        "no node is told where `{unused}` is, so its faults would test nothing: use \
         {{service.{unused}.ip}} and {{service.{unused}.port}} in [system.start]"
    ))
}

/// Whether a fault can tell this name from those of nodes, and a folder can have it.
fn is_fit_name(name: &NodeName) -> bool {
    let word = name.as_str();
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    !word.is_empty()
        && word.chars().all(is_letter)
        && !name.is_numbered()
        && matches!(Selector::from(word), Selector::Node(_))
}

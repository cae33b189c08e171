//! Maps the faults that a scenario declares to kinds, planned faults and actions.

use std::collections::{BTreeMap, BTreeSet};

use super::action::{Action, Targets};
use super::{Fault, FaultKind, Selector};
use crate::cluster::node::NodeName;
use crate::labs::{Capability, LabKind};
use crate::scenario::own_test::{BuiltIn, DeclaredFault, OwnTest};
use crate::scenario::{Aim, External};

/// The faults that only some scenarios have: those of `[system.faults]` and `[external.faults]`,
/// and those of services.
#[derive(Clone, Debug, Default)]
pub struct DeclaredFaults {
    by_name: BTreeMap<String, DeclaredFault>,
    services: Vec<NodeName>,
}

impl DeclaredFault {
    /// The kind that its injections are counted as.
    pub(crate) fn kind(&self) -> FaultKind {
        match self.built_in {
            Some(BuiltIn::TransferLeader) => FaultKind::TransferLeader,
            Some(BuiltIn::SnapshotNow) => FaultKind::SnapshotNow,
            None => FaultKind::Command,
        }
    }
}

impl DeclaredFaults {
    pub(crate) fn new(test: &OwnTest, external: Option<&External>) -> Self {
        let external = external.iter().flat_map(|external| &external.faults);
        let external = external.map(|(name, fault)| (name.clone(), fault.into()));
        DeclaredFaults {
            by_name: external.chain(test.faults.clone()).collect(),
            services: Vec::new(),
        }
    }

    pub(crate) fn with_services(self, services: Vec<NodeName>) -> Self {
        DeclaredFaults { services, ..self }
    }

    pub(crate) fn services(&self) -> &[NodeName] {
        &self.services
    }

    /// Whether the action pauses a service, or disturbs a link to one.
    pub(crate) fn hits_service(&self, action: &Action) -> bool {
        let is_service = |name: &NodeName| self.services.contains(name);
        match action.targets() {
            Targets::Links(links) => links
                .iter()
                .any(|link| is_service(&link.to) || is_service(&link.from)),
            Targets::Nodes(nodes) => nodes.into_iter().any(is_service),
        }
    }

    /// Each fault with its name.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &DeclaredFault)> {
        self.by_name.iter()
    }

    /// The declared fault that carries an action out, with its name and its node.
    pub fn of<'a>(
        &'a self,
        action: &'a Action,
    ) -> Option<(&'a str, &'a DeclaredFault, &'a NodeName)> {
        let of_kind = |kind| self.iter().find(|(_, fault)| fault.kind() == kind);
        let ((name, fault), node) = match action {
            Action::Command { name, node } | Action::Once { name, node } => {
                (self.by_name.get_key_value(name)?, node)
            }
            Action::Transfer { to } => (of_kind(FaultKind::TransferLeader)?, to),
            Action::Snapshot { node } => (of_kind(FaultKind::SnapshotNow)?, node),
            _ => return None,
        };
        Some((name, fault, node))
    }

    /// Whether two actions could not be verified apart: they are the same declared fault, or one
    /// may end a node that the other takes down too.
    pub(crate) fn conflict(&self, first: &Action, second: &Action) -> bool {
        if let Some((first_name, ..)) = self.of(first)
            && let Some((second_name, ..)) = self.of(second)
            && first_name == second_name
        {
            return true;
        }
        let first_exits = self.exiting_node(first);
        let second_exits = self.exiting_node(second);
        first_exits.is_some_and(|node| second_exits == Some(node) || second.lives().contains(node))
            || second_exits.is_some_and(|node| first.lives().contains(node))
    }

    /// The node of an action whose declared fault has `exits = true`.
    fn exiting_node<'a>(&'a self, action: &'a Action) -> Option<&'a NodeName> {
        let (_, fault, node) = self.of(action)?;
        fault.exits.then_some(node)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&DeclaredFault> {
        self.by_name.get(name)
    }

    pub(crate) fn kinds(&self) -> BTreeSet<FaultKind> {
        let mut kinds = BTreeSet::from_iter(self.by_name.values().map(DeclaredFault::kind));
        if !self.services.is_empty() {
            kinds.extend(FaultKind::known().filter(|kind| kind.needs() == Capability::Services));
        }
        kinds
    }

    /// Whether `lab` can inject this kind, through a fault that the scenario declares or else
    /// natively. A target may offer every kind, whatever its scenario declares.
    pub(crate) fn can_inject(&self, kind: FaultKind, lab: &str) -> bool {
        if self.kinds().contains(&kind) {
            kind.is_possible_in(lab)
        } else {
            let needs_declaration =
                matches!(kind.needs(), Capability::Commands | Capability::Services);
            !needs_declaration && LabKind::of(lab).can(kind.needs())
        }
    }

    /// The faults of the kind `command`, each with the node that it aims at: the `chosen` ones, or
    /// all if none is chosen.
    pub(crate) fn commands(&self, chosen: &[String]) -> Vec<(String, Aim)> {
        let commands = self.iter().filter(|(_, fault)| fault.built_in.is_none());
        let commands = commands.filter(|(name, _)| chosen.is_empty() || chosen.contains(name));
        commands
            .map(|(name, fault)| (name.clone(), fault.node))
            .collect()
    }

    /// The declared fault of this name, as a plan states it.
    pub(crate) fn planned(&self, name: String, node: Selector) -> Fault {
        if self.get(&name).is_some_and(|fault| fault.heal.is_none()) {
            Fault::Once { name, node }
        } else {
            Fault::Command { name, node }
        }
    }

    /// Replaces each declared name in a list with commas by its kind, and adds the names of the
    /// kind `command` to `chosen`.
    pub(crate) fn to_kinds(&self, words: &str, chosen: &mut Vec<String>) -> String {
        let kind = |word: &str| match self.get(word.trim()) {
            Some(fault) if !["all", "none", "command"].contains(&word.trim()) => {
                chosen.extend(fault.built_in.is_none().then(|| word.trim().to_owned()));
                fault.kind().to_string()
            }
            _ => word.to_owned(),
        };
        Vec::from_iter(words.split(',').map(kind)).join(",")
    }
}

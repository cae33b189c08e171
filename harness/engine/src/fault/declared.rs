//! Maps the faults that a scenario declares to kinds, planned faults and actions.

use std::collections::{BTreeMap, BTreeSet};

use super::action::Action;
use super::{Fault, FaultKind, Selector};
use crate::cluster::node::NodeName;
use crate::labs::LabKind;
use crate::scenario::own_test::{BuiltIn, DeclaredFault, OwnTest};
use crate::scenario::{Aim, External};

/// The faults of `[system.faults]` and `[external.faults]`, by name.
#[derive(Clone, Debug, Default)]
pub struct DeclaredFaults(BTreeMap<String, DeclaredFault>);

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
        let external = external.iter().flat_map(|it| &it.faults);
        let external = external.map(|(name, fault)| (name.clone(), fault.into()));
        DeclaredFaults(external.chain(test.faults.clone()).collect())
    }

    /// Each fault with its name.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &DeclaredFault)> {
        self.0.iter()
    }

    /// The declared fault that carries an action out, with its name and its node.
    pub fn of<'a>(
        &'a self,
        action: &'a Action,
    ) -> Option<(&'a str, &'a DeclaredFault, &'a NodeName)> {
        let of_kind = |kind| self.iter().find(|it| it.1.kind() == kind);
        let ((name, fault), node) = match action {
            Action::Command { name, node } | Action::Once { name, node } => {
                (self.0.get_key_value(name)?, node)
            }
            Action::Transfer { to } => (of_kind(FaultKind::TransferLeader)?, to),
            Action::Snapshot { node } => (of_kind(FaultKind::SnapshotNow)?, node),
            _ => return None,
        };
        Some((name, fault, node))
    }

    /// Whether two actions could not be verified apart: they are the same declared fault, or one
    /// may end a node whose life the other decides too.
    pub(crate) fn fight(&self, one: &Action, other: &Action) -> bool {
        if self
            .of(one)
            .zip(self.of(other))
            .is_some_and(|(a, b)| a.0 == b.0)
        {
            return true;
        }
        let [a, b] =
            [one, other].map(|action| self.of(action).filter(|it| it.1.exits).map(|it| it.2));
        a.is_some_and(|it| a == b || other.lives().contains(it))
            || b.is_some_and(|it| one.lives().contains(it))
    }

    pub(crate) fn get(&self, name: &str) -> Option<&DeclaredFault> {
        self.0.get(name)
    }

    pub(crate) fn kinds(&self) -> BTreeSet<FaultKind> {
        self.0.values().map(DeclaredFault::kind).collect()
    }

    /// Whether `lab` injects a kind by one of these faults, or else by itself. A target may offer
    /// every kind, whatever its scenario declares.
    pub(crate) fn can_inject(&self, kind: FaultKind, lab: &str) -> bool {
        match self.kinds().contains(&kind) {
            true => kind.is_possible_in(lab),
            false => kind != FaultKind::Command && LabKind::of(lab).can(kind.needs()),
        }
    }

    /// The faults of the kind `command`, each with the node that it aims at: the `chosen` ones, or
    /// all if none is chosen.
    pub(crate) fn commands(&self, chosen: &[String]) -> Vec<(String, Aim)> {
        let commands = self.iter().filter(|it| it.1.built_in.is_none());
        let commands = commands.filter(|it| chosen.is_empty() || chosen.contains(it.0));
        commands.map(|(name, it)| (name.clone(), it.node)).collect()
    }

    /// One of those faults as a plan states it.
    pub(crate) fn planned(&self, name: String, node: Selector) -> Fault {
        match self.get(&name).is_some_and(|it| it.heal.is_none()) {
            true => Fault::Once { name, node },
            false => Fault::Command { name, node },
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

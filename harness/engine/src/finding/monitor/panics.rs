//! The panics that nodes have logged without ending, and whether those nodes have served since.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::node::NodeName;
use crate::cluster::status::ClusterStatus;
use crate::finding::output::{gist, is_about_connection, reason};
use crate::finding::record::{Finding, FindingKind, Severity, Symptom, listed};
use crate::finding::rules::PanicRule;
use crate::proof::Excuse;
use crate::units::nanos::Nanos;

/// How many different panics are kept.
const PANICS_MAX: usize = 10;

#[derive(Clone, Debug, Default)]
pub(super) struct Panics {
    all: Vec<Finding>,
    /// The first panic of each node since it last served or started.
    unserved: BTreeMap<NodeName, Finding>,
    /// The nodes that answer no status request. Their clients go on to other nodes.
    mute: BTreeSet<NodeName>,
}

impl Panics {
    pub(super) fn all(&self) -> &[Finding] {
        &self.all
    }

    pub(super) fn logged(
        &mut self,
        now: Nanos,
        node: &NodeName,
        lines: &[String],
        rule: PanicRule,
        excuse: Option<Excuse>,
    ) {
        let text = format!(
            "{node} logged a panic and kept running: {}.",
            reason(lines).unwrap_or_default()
        );
        let mut panic = Finding::new(FindingKind::Panic, now, vec![node.clone()], text)
            .because(&gist(lines).unwrap_or_default());
        panic.lines = lines.to_vec();
        if rule == PanicRule::Warning || is_about_connection(lines) {
            panic.severity = Severity::Warning;
        }
        if excuse.is_none() {
            self.unserved.entry(node.clone()).or_insert(panic.clone());
        }
        self.keep(panic.with_any(excuse));
    }

    /// Gives an excuse to the panics that a node has logged without one from `since` on.
    pub(super) fn excuse_since(&mut self, since: Nanos, node: &NodeName, excuse: Excuse) {
        let is_meant = |panic: &Finding| {
            panic.excuse.is_none() && panic.time >= since && panic.nodes.contains(node)
        };
        self.unserved.retain(|_, panic| !is_meant(panic));
        for panic in Vec::from_iter(self.all.extract_if(.., |panic| is_meant(panic))) {
            self.keep(panic.with_excuse(excuse));
        }
    }

    fn keep(&mut self, panic: Finding) {
        // Excused panics must not take the place of others.
        let mut alike = self.all.iter().filter(|known| known.excuse == panic.excuse);
        if alike.clone().count() < PANICS_MAX && alike.all(|known| known.cause != panic.cause) {
            self.all.push(panic);
        }
    }

    pub(super) fn status(&mut self, status: &ClusterStatus) {
        if !self.unserved.is_empty() {
            let mute = status.nodes.iter().filter(|(_, answer)| !answer.alive);
            self.mute = mute.map(|(node, _)| node.clone()).collect();
        }
    }

    /// Forgets a node's panic once an update through it has completed. A node that answers no
    /// status request keeps it, since its client may have failed over.
    pub(super) fn served(&mut self, node: &NodeName) {
        if !self.mute.contains(node) {
            self.unserved.remove(node);
        }
    }

    pub(super) fn restarted(&mut self, node: &NodeName) {
        self.unserved.remove(node);
    }

    /// The crash of the first of these silent nodes that has not served since a panic.
    pub(super) fn crash_among(&self, silent: &[NodeName]) -> Option<Finding> {
        let panics = silent.iter().filter_map(|node| self.unserved.get(node));
        panics.min_by_key(|panic| panic.time)?.as_crash()
    }
}

impl Finding {
    /// The crash that this panic is if its node never serves again. `None` for any other finding.
    pub fn as_crash(&self) -> Option<Finding> {
        if self.kind != FindingKind::Panic {
            return None;
        }
        let text = format!(
            "{} logged a panic and never served again: {}.",
            listed(&self.nodes),
            reason(&self.lines).unwrap_or_default()
        );
        let mut crash = Finding::new(FindingKind::Crash, self.time, self.nodes.clone(), text);
        crash.lines.clone_from(&self.lines);
        let crash = crash.showing(Symptom::SilenceAfterPanic);
        Some(crash.because(&self.cause))
    }
}

//! Which node led when, by what the nodes said of themselves, and which faults hit it.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::{
    Action, DeclaredExit, FaultKind, InjectionRecord, NodeName, Role, StatusSample,
};

use crate::findings::run::RunFacts;

/// A fault may still have its effect this long after its heal, in nanoseconds.
pub(super) const AFTERMATH: u64 = 1_000_000_000;

/// One node's time as the leader, until another node took over.
pub(super) struct Reign<'a> {
    pub(super) node: &'a NodeName,
    /// When the node was first and last seen to lead.
    pub(super) from: u64,
    pub(super) to: u64,
    /// When the node took over, and when it was elected again, as after a restart.
    pub(super) elections: Vec<u64>,
}

/// The reigns in order. Of two nodes that both claim to lead, the one with the higher term does;
/// without terms, the one whose claim is newer, since a deposed leader may not know it yet.
pub(super) fn reigns(samples: &[StatusSample]) -> Vec<Reign<'_>> {
    let mut reigns: Vec<Reign<'_>> = Vec::new();
    // Since when each node has claimed to lead.
    let mut claims: BTreeMap<&NodeName, u64> = BTreeMap::new();
    let mut highest_term = None;

    for sample in samples {
        let now = sample.time.0;
        let mut leader = None;
        for (node, status) in sample.nodes.iter().filter(|(_, status)| status.alive) {
            if status.role == Some(Role::Leader) {
                let since = *claims.entry(node).or_insert(now);
                leader = leader.max(Some((status.term, since, node)));
            } else {
                claims.remove(node);
            }
        }

        let Some((term, since, node)) = leader else {
            continue;
        };
        // A deposed leader may still claim its old term.
        if term.is_some() && term < highest_term {
            continue;
        }
        let is_elected = since == now || term > highest_term;
        highest_term = term;

        match reigns.last_mut() {
            Some(reign) if reign.node == node => {
                reign.to = now;
                if is_elected {
                    reign.elections.push(now);
                }
            }
            _ => reigns.push(Reign {
                node,
                from: now,
                to: now,
                elections: vec![now],
            }),
        }
    }
    reigns
}

/// The latest period of leadership that had begun by `time`.
pub(super) fn reign_at<'a, 'b>(reigns: &'b [Reign<'a>], time: u64) -> Option<&'b Reign<'a>> {
    reigns[..reigns.partition_point(|reign| reign.from <= time)].last()
}

/// The time in which a fault may have been in effect, in nanoseconds.
pub(super) struct Span {
    pub(super) from: u64,
    /// The end, or `u64::MAX` if the fault never ended.
    pub(super) to: u64,
}

/// When a fault may have begun, and when it was over. A failpoint may end its node long after it
/// was switched on, and is over only when that node is back.
pub(super) fn span(run: &RunFacts<'_>, fault: &InjectionRecord) -> Span {
    let mut healed = fault.ended_at.map_or(u64::MAX, |time| time.0);
    for exit in exits_of(run, fault) {
        healed = healed.max(exit.back_at.map_or(u64::MAX, |time| time.0));
    }
    Span {
        from: fault.requested_at.0,
        to: healed,
    }
}

/// The exits that a declared fault has caused.
pub(super) fn exits_of<'a>(
    run: &RunFacts<'a>,
    fault: &InjectionRecord,
) -> impl Iterator<Item = &'a DeclaredExit> + use<'a> {
    let injection = fault.injection;
    run.exits
        .iter()
        .filter(move |exit| exit.injection == injection)
}

/// Whether a fault stopped a node or kept it from reaching a majority or a service. What a user's
/// command does to its node is not known, so it counts.
pub(super) fn hits(fault: &InjectionRecord, node: &str, nodes: u32) -> bool {
    match &fault.action {
        Action::Cut { links } => {
            let cut = links.iter().filter(|link| link.from.as_str() == node);
            let count = cut.count();
            count * 2 >= nodes as usize || (count > 0 && fault.kind == FaultKind::CutService)
        }
        Action::Command { node: aim, .. } | Action::Once { node: aim, .. } => aim.as_str() == node,
        action => stopped(action).iter().any(|name| name.as_str() == node),
    }
}

/// The nodes that an action surely keeps from working.
pub(super) fn stopped(action: &Action) -> BTreeSet<&NodeName> {
    match action {
        Action::Starve { .. } | Action::Ambush { .. } | Action::FillDisk { .. } => BTreeSet::new(),
        action => action.lives(),
    }
}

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

/// Derives from samples of the nodes' status which node led when. Returns the *reigns* in order:
/// each is one node's time as the leader, until another node took over.
pub(super) fn reigns(samples: &[StatusSample]) -> Vec<Reign<'_>> {
    let mut reigns: Vec<Reign<'_>> = Vec::new();
    let mut leading_since: BTreeMap<&NodeName, u64> = BTreeMap::new();
    let mut highest_term = None;

    for sample in samples {
        let now = sample.time.0;
        update_claims(&mut leading_since, sample);
        let Some(claim) = strongest_claim(&leading_since, sample) else {
            continue;
        };
        if is_from_deposed_leader(&claim, highest_term) {
            continue;
        }

        match reigns.last_mut() {
            Some(reign) if reign.node == claim.node => {
                reign.to = now;
                let is_reelected = claim.since == now || claim.term > highest_term;
                if is_reelected {
                    reign.elections.push(now);
                }
            }
            _ => reigns.push(begin_reign(claim.node, now)),
        }
        highest_term = claim.term;
    }
    reigns
}

/// The reigns, with no election after a fault that had stopped its winner. A sample holds the
/// answers since the one before it, so it can show a new leader that has just been killed.
pub(super) fn reigns_in_story<'a>(
    run: &RunFacts<'_>,
    samples: &'a [StatusSample],
) -> Vec<Reign<'a>> {
    let mut reigns = reigns(samples);
    for reign in &mut reigns {
        for seen_at in &mut reign.elections {
            let earlier = samples.partition_point(|sample| sample.time.0 < *seen_at);
            let Some(previous) = samples[..earlier].last() else {
                continue;
            };
            for fault in run.injections {
                if let Some(start) = fault.started_at
                    && (previous.time.0 + 1..*seen_at).contains(&start.0)
                    && stopped_nodes(&fault.action).contains(reign.node)
                {
                    *seen_at = start.0;
                }
            }
        }
        reign.from = reign.elections[0];
    }
    reigns
}

/// Whether a node still claims to lead in an old term. It is false in a system without terms.
fn is_from_deposed_leader(claim: &LeaderClaim<'_>, highest_term: Option<u64>) -> bool {
    claim.term.is_some() && claim.term < highest_term
}

/// The reign of a node that has just been elected.
fn begin_reign(node: &NodeName, now: u64) -> Reign<'_> {
    Reign {
        node,
        from: now,
        to: now,
        elections: vec![now],
    }
}

/// A node's claim to be the leader.
struct LeaderClaim<'a> {
    term: Option<u64>,
    since: u64,
    node: &'a NodeName,
}

/// Notes since when each node has claimed to lead. A node that does not answer keeps its entry.
fn update_claims<'a>(leading_since: &mut BTreeMap<&'a NodeName, u64>, sample: &'a StatusSample) {
    for (node, status) in sample.nodes.iter().filter(|(_, status)| status.alive) {
        if status.role == Some(Role::Leader) {
            leading_since.entry(node).or_insert(sample.time.0);
        } else {
            leading_since.remove(node);
        }
    }
}

/// Picks the leader among the live nodes that claim to lead: the one with the highest term, or
/// without terms the one with the newest claim, since a deposed leader may not know it yet.
fn strongest_claim<'a>(
    leading_since: &BTreeMap<&'a NodeName, u64>,
    sample: &StatusSample,
) -> Option<LeaderClaim<'a>> {
    leading_since
        .iter()
        .filter_map(|(&node, &since)| {
            let status = sample.nodes.get(node).filter(|status| status.alive)?;
            Some(LeaderClaim {
                term: status.term,
                since,
                node,
            })
        })
        .max_by_key(|claim| (claim.term, claim.since, claim.node))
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
pub(super) fn fault_span(run: &RunFacts<'_>, fault: &InjectionRecord) -> Span {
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
        action => stopped_nodes(action)
            .iter()
            .any(|name| name.as_str() == node),
    }
}

/// The nodes that an action surely keeps from working.
pub(super) fn stopped_nodes(action: &Action) -> BTreeSet<&NodeName> {
    match action {
        Action::Starve { .. } | Action::Ambush { .. } => BTreeSet::new(),
        action => action.lives(),
    }
}

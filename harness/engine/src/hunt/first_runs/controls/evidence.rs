//! Judges a control by the values that its reads have returned.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use testimony_core::Event;

use super::operations::{self, Datum, TracedCall};
use super::{Control, ControlOutcome};
use crate::cluster::place::ClientPlace;
use crate::labs::NodeSource;
use crate::plan::Plan;
use crate::recording::record::InjectionRecord;
use crate::units::nanos::Nanos;

const DRIVER_MAY_CHOOSE: &str = "the client program's driver may choose its own node";
const TOO_FEW_CALLS: &str = "its control had too few calls";

/// What the run of a control has recorded.
pub struct ControlRecording<'a> {
    /// The plan of the run.
    pub plan: &'a Plan,
    /// The whole history.
    pub events: &'a [Event],
    /// The control's only injection.
    pub injection: Option<&'a InjectionRecord>,
    /// Whether the run ended its fault early, as after a crash.
    pub is_cut_short: bool,
    /// Whether no node has sent anything to another over the lab's links.
    pub has_unused_links: bool,
}

/// A value that a read has returned, and the update that stored it.
struct Passage<'a> {
    datum: &'a Datum,
    update: &'a TracedCall,
    read: &'a TracedCall,
}

impl Control {
    /// Says what the run of this control has shown.
    pub fn judge(self, recording: &ControlRecording<'_>) -> ControlOutcome {
        let operations = operations::in_history(recording.plan, recording.events);
        match self {
            Control::Cut if recording.has_unused_links => {
                judge_unused_links(recording.plan, &operations)
            }
            Control::Cut => judge_cut(recording, &operations),
            Control::Wipe => judge_wipe(recording, &operations),
        }
    }
}

fn judge_cut(recording: &ControlRecording<'_>, operations: &[TracedCall]) -> ControlOutcome {
    let plan = recording.plan;
    let Some(cut) = time_of_cut(recording) else {
        return ControlOutcome::unchecked("the cut of its control did not last");
    };

    if let Some(passage) = find_crossing(operations, &cut) {
        // The nodes do talk, so a cut may hurt them although their data take another way.
        if !plan.service_names().is_empty() {
            return ControlOutcome::unchecked("a service may carry values across any cut");
        }
        if may_choose_node(plan) {
            return ControlOutcome::unchecked(DRIVER_MAY_CHOOSE);
        }
        return bypassed(plan, &passage, "every node was cut off from all others");
    }

    // While the lab verifies the cut, all clients may get stuck in calls that outlast it.
    let meets_cut =
        |one: &&TracedCall| one.called < cut.end && one.ended.is_none_or(|at| at > cut.start);
    let inside = || operations.iter().filter(meets_cut);
    let updates = || inside().filter(|one| !one.stored.is_empty());
    if updates().next().is_none() || inside().all(|one| one.keys_read.is_empty()) {
        return ControlOutcome::unchecked(TOO_FEW_CALLS);
    }

    // An update that cannot complete shows the cut too. But if one node serves all calls, the
    // history is the same with and without a cut.
    let nodes = Vec::from_iter(BTreeSet::from_iter(inside().map(|one| &one.node)));
    let has_served = updates()
        .any(|one| cut.contains(&one.called) && one.completed.is_some_and(|at| cut.contains(&at)));
    match nodes[..] {
        [only] if has_served => ControlOutcome::unchecked(format!("{only} answers all calls")),
        _ => ControlOutcome::Held,
    }
}

/// Links that carry nothing are as good as cut, during the whole run.
fn judge_unused_links(plan: &Plan, operations: &[TracedCall]) -> ControlOutcome {
    let crossing = find_crossing(operations, &(Nanos::ZERO..Nanos(u64::MAX)));
    if let Some(passage) = crossing
        && plan.service_names().is_empty()
    {
        if !may_choose_node(plan) {
            return bypassed(plan, &passage, "no node had used a link of the lab");
        }
        if has_only_proxies(plan) {
            return ControlOutcome::unchecked(DRIVER_MAY_CHOOSE);
        }
    }

    let updates = operations.iter().filter(|one| !one.stored.is_empty());
    let completed = updates.filter(|one| one.completed.is_some());
    let nodes = Vec::from_iter(BTreeSet::from_iter(completed.map(|one| &one.node)));
    match nodes[..] {
        [] => ControlOutcome::unchecked(TOO_FEW_CALLS),
        // That node may replicate over ports that the proxies do not carry.
        [only] if has_only_proxies(plan) => {
            ControlOutcome::unchecked(format!("{only} answers all calls"))
        }
        _ => ControlOutcome::LeftOut {
            why: "the nodes never talk to each other".to_owned(),
        },
    }
}

fn judge_wipe(recording: &ControlRecording<'_>, operations: &[TracedCall]) -> ControlOutcome {
    let Some(wiped_at) = recording.injection.and_then(|wipe| wipe.started_at) else {
        return ControlOutcome::unchecked("its control could not kill and empty all nodes");
    };

    // An update that was still open may have been sent again to the new cluster.
    let earlier = by_datum(operations, |update| {
        update.completed.is_some_and(|at| at < wiped_at)
    });
    let later = operations.iter().filter(|read| read.called > wiped_at);
    if let Some(passage) = passages(&earlier, later).next() {
        if !recording.plan.service_names().is_empty() {
            let why = "a service holds the data".to_owned();
            return ControlOutcome::LeftOut { why };
        }
        let why = format!(
            "{} was read after all nodes were killed and their `{{data}}` was emptied. Keep all \
             that a node stores in `{{data}}`, or declare the server that holds it as a service",
            passage.datum
        );
        return ControlOutcome::Failed { why };
    }

    // A cluster that is not set up yet may lack the values for other reasons.
    let healed = recording.injection.filter(|wipe| wipe.healed);
    let Some(set_up_at) = healed.and_then(|wipe| wipe.ended_at) else {
        return ControlOutcome::unchecked("its control could not set the cluster up anew");
    };
    let keys = BTreeSet::from_iter(earlier.keys().map(|datum| &datum.key));
    let could_have_failed = operations.iter().any(|read| {
        let has_earlier_key = read.keys_read.iter().any(|key| keys.contains(key));
        read.called > set_up_at && read.completed.is_some() && has_earlier_key
    });
    if could_have_failed {
        ControlOutcome::Held
    } else {
        ControlOutcome::unchecked("its control read no earlier key from the new cluster")
    }
}

/// When the links were certainly cut. The recorded end is later: it is that of the heal.
fn time_of_cut(recording: &ControlRecording<'_>) -> Option<Range<Nanos>> {
    let start = recording.injection?.started_at?;
    let planned = recording.plan.injections.first()?;
    (!recording.is_cut_short).then(|| start..start + planned.duration)
}

/// A value that was stored through one node and read from another, both within `time`.
fn find_crossing<'a>(operations: &'a [TracedCall], time: &Range<Nanos>) -> Option<Passage<'a>> {
    // An update that was retried, or has not completed, may have reached several nodes.
    let updates = by_datum(operations, |update| {
        time.contains(&update.called) && update.completed.is_some() && !update.is_retried
    });
    let reads = operations
        .iter()
        .filter(|read| read.completed.is_some_and(|at| time.contains(&at)));
    passages(&updates, reads).find(|Passage { update, read, .. }| {
        update.node != read.node && Some(update.called) < read.completed
    })
}

/// The updates that `counts` accepts, by what they have stored.
fn by_datum(
    operations: &[TracedCall],
    counts: impl Fn(&TracedCall) -> bool,
) -> BTreeMap<&Datum, &TracedCall> {
    let mut updates = BTreeMap::new();
    for update in operations.iter().filter(|update| counts(update)) {
        updates.extend(update.stored.iter().map(|datum| (datum, update)));
    }
    updates
}

/// The values of these `updates` that the `reads` have returned.
fn passages<'a>(
    updates: &BTreeMap<&'a Datum, &'a TracedCall>,
    reads: impl Iterator<Item = &'a TracedCall>,
) -> impl Iterator<Item = Passage<'a>> {
    reads.flat_map(move |read| {
        read.returned.iter().filter_map(move |datum| {
            let update = updates.get(datum)?;
            Some(Passage {
                datum,
                update,
                read,
            })
        })
    })
}

fn bypassed(plan: &Plan, passage: &Passage<'_>, circumstance: &str) -> ControlOutcome {
    let remedy = if has_only_proxies(plan) {
        "Let the nodes reach each other only at the addresses in `{peers}`, or use --lab netns"
    } else {
        "Keep each node's files in its own `{data}`, and declare a server that the nodes share as \
         a service"
    };
    let why = format!(
        "{} was written through {} and read from {}, although {circumstance}. {remedy}",
        passage.datum, passage.update.node, passage.read.node
    );
    ControlOutcome::Failed { why }
}

/// Whether a call may have gone to another node than the history says. The lab carries the
/// connections of a client program only if that runs beside a node.
fn may_choose_node(plan: &Plan) -> bool {
    let has_program = plan
        .system
        .as_ref()
        .is_some_and(|system| system.client.is_some());
    has_program && plan.clients_at != Some(ClientPlace::Beside)
}

/// Whether the lab sees only the connections to the addresses that it has given to the nodes.
fn has_only_proxies(plan: &Plan) -> bool {
    let lab = plan.lab_kind().row();
    lab.nodes == NodeSource::Started && !lab.has_addresses && !lab.has_interleavings
}

impl fmt::Display for Datum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.key.as_str() {
            "" => write!(f, "the value {}", self.value),
            key => write!(f, "{key}={}", self.value),
        }
    }
}

#[cfg(test)]
mod tests;

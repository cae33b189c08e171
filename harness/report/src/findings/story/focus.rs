//! Where a story leads: the moments of its violation, and the remarks of nodes that may explain it.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::finding::without_numbers;
use testimony_engine::{Happening, Moment};

use super::{Cast, late_messages};
use crate::findings::report::Report;

/// The most remarks of nodes that a story treats as relevant.
const REMARKS_MAX: usize = 12;
/// A remark is the tested system's own text, such as a line of etcd's log. Nothing but this word
/// shows that it is about the members.
const MEMBER: &str = "member";

/// A remark of a node, such as a line of its log.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NodeRemark {
    time: u64,
    node: String,
    text: String,
}

/// The moments and remarks that a story centres on.
#[derive(Default)]
pub(crate) struct Focus {
    /// When the first finding was seen, and when the last of the operations ended, in order.
    times: Vec<u64>,
    /// The remarks that may explain the violation.
    remarks: BTreeSet<NodeRemark>,
    /// The operations of the counterexample.
    proof: Cast,
    /// The late messages that may explain the violation.
    late_messages: Vec<Moment>,
}

impl Focus {
    /// Finds when the violation showed, and the nodes' remarks and late messages that may explain
    /// it.
    pub(crate) fn find(report: &Report<'_>, story: &[Moment], cast: &Cast) -> Self {
        let window = report.counterexample().and_then(|_| cast.window());
        let wrong_answer_at = window.map(|(_, end)| end);

        let mut times = Vec::new();
        let mut named = BTreeSet::new();
        if let Some(finding) = report.finding() {
            // A finding about the whole run has the time 0, and one after the wrong answer did not
            // lead to it.
            let found_at = finding.time.0;
            if found_at > 0 && wrong_answer_at.is_none_or(|end| found_at <= end) {
                times.push(found_at);
            }
            named.extend(finding.nodes.iter().map(|node| node.as_str()));
        }
        if let Some(time) = wrong_answer_at {
            times.push(time);
            named.extend(cast.nodes(story));
        }

        let end = times.last().copied().unwrap_or(u64::MAX);
        let remarks = if report.signature().is_some() {
            relevant_remarks(story, &named, end)
        } else {
            BTreeSet::new()
        };
        let proof = Cast::of_counterexample(report, story);
        Focus {
            late_messages: late_messages::relevant(story, end),
            times,
            remarks,
            proof,
        }
    }

    /// Whether an operation of the counterexample is called or ends at this moment.
    pub(super) fn is_of_the_proof(&self, moment: &Moment) -> bool {
        match &moment.what {
            Happening::Called { process, .. } => self.proof.calls(process, moment.time.0),
            Happening::Ended { process, .. } => self.proof.ends(process, moment.time.0),
            _ => false,
        }
    }

    /// The time of the violation, at which the story ends; `None` if it goes on to the end of the
    /// run.
    pub(crate) fn end(&self) -> Option<u64> {
        self.times.last().copied()
    }

    /// The nanoseconds from `time` to the next moment of the violation. In a story without such
    /// moments, later times count as nearer.
    pub(super) fn distance(&self, time: u64) -> u64 {
        let next = self.times.iter().find(|next| **next >= time);
        next.or(self.times.last())
            .unwrap_or(&u64::MAX)
            .saturating_sub(time)
    }

    pub(super) fn tells_late_message(&self, moment: &Moment) -> bool {
        self.late_messages.contains(moment)
    }

    pub(crate) fn is_relevant(&self, time: u64, node: &str, says: &str) -> bool {
        self.remarks.contains(&NodeRemark {
            time,
            node: node.to_owned(),
            text: says.to_owned(),
        })
    }
}

/// The last remark of each kind that a node made before the `end`, for the rarest kinds. The
/// `named` nodes come first, and of their remarks those about members, which decide what a majority
/// is.
fn relevant_remarks(story: &[Moment], named: &BTreeSet<&str>, end: u64) -> BTreeSet<NodeRemark> {
    // Remarks that differ only in their numbers are of one kind.
    let mut counts = BTreeMap::new();
    let mut last = BTreeMap::new();
    for moment in story.iter().filter(|moment| moment.time.0 <= end) {
        if let Happening::Says { node, says } = &moment.what {
            let kind = without_numbers(says);
            *counts.entry(kind.clone()).or_insert(0_u64) += 1;
            let remark = NodeRemark {
                time: moment.time.0,
                node: node.clone(),
                text: says.clone(),
            };
            last.insert((kind, node), remark);
        }
    }

    // Counts are compared by their magnitude, so among about equally rare kinds the latest wins.
    let mut ranked: Vec<_> = last.into_iter().collect();
    ranked.sort_by_cached_key(|((kind, node), remark)| {
        let is_other = !named.is_empty() && !named.contains(node.as_str());
        let is_about_members = kind.contains(MEMBER);
        let age = end - remark.time;
        (is_other, !is_about_members, counts[kind].ilog2(), age)
    });
    ranked
        .into_iter()
        .take(REMARKS_MAX)
        .map(|(_, remark)| remark)
        .collect()
}

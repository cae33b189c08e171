//! Where a story leads: the moments of its violation, and the remarks of nodes that may explain it.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::finding::without_numbers;
use testimony_engine::{Happening, Moment};

use super::{SelectedOperations, late_messages};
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
    violation_times: Vec<u64>,
    /// The remarks that may explain the violation.
    remarks: BTreeSet<NodeRemark>,
    /// The operations of the counterexample.
    counterexample: SelectedOperations,
    /// The late messages that may explain the violation.
    late_messages: Vec<Moment>,
}

impl Focus {
    /// Finds what the account of a run should centre on: the times at which the violation showed,
    /// and the nodes' remarks (such as log lines) and late messages that may explain it. A
    /// violation shows as a finding about nodes, such as a crash, as a wrong answer, or as both.
    pub(crate) fn find(
        report: &Report<'_>,
        story: &[Moment],
        selected: &SelectedOperations,
    ) -> Self {
        let wrong_answer_at = if report.counterexample().is_some() {
            selected.window().map(|(_, last_answer)| last_answer)
        } else {
            None
        };

        let mut violation_times = Vec::new();
        let mut involved_nodes = BTreeSet::new();
        if let Some(finding) = report.finding() {
            // A finding about the whole run has the time 0, and one after the wrong answer did not
            // lead to it.
            let found_at = finding.time.0;
            let is_after_wrong_answer = wrong_answer_at.is_some_and(|time| found_at > time);
            if found_at > 0 && !is_after_wrong_answer {
                violation_times.push(found_at);
            }
            involved_nodes.extend(finding.nodes.iter().map(|node| node.as_str()));
        }
        if let Some(time) = wrong_answer_at {
            violation_times.push(time);
            involved_nodes.extend(selected.nodes(story));
        }

        let end = violation_times.last().copied().unwrap_or(u64::MAX);
        let has_violation = report.signature().is_some();
        let remarks = if has_violation {
            relevant_remarks(story, &involved_nodes, end)
        } else {
            BTreeSet::new()
        };
        let counterexample = SelectedOperations::of_counterexample(report, story);
        Focus {
            late_messages: late_messages::relevant(story, end),
            violation_times,
            remarks,
            counterexample,
        }
    }

    /// Whether an operation of the counterexample is called or ends at this moment.
    pub(super) fn is_in_counterexample(&self, moment: &Moment) -> bool {
        match &moment.what {
            Happening::Called { process, .. } => {
                self.counterexample.has_call(process, moment.time.0)
            }
            Happening::Ended { process, .. } => self.counterexample.has_end(process, moment.time.0),
            _ => false,
        }
    }

    /// The time of the violation, at which the story ends; `None` if it goes on to the end of the
    /// run.
    pub(crate) fn end(&self) -> Option<u64> {
        self.violation_times.last().copied()
    }

    /// The nanoseconds from `time` to the next moment of the violation. In a story without such
    /// moments, later times count as nearer.
    pub(super) fn distance(&self, time: u64) -> u64 {
        let next = self.violation_times.iter().find(|next| **next >= time);
        next.or(self.violation_times.last())
            .unwrap_or(&u64::MAX)
            .saturating_sub(time)
    }

    pub(super) fn is_relevant_late_message(&self, moment: &Moment) -> bool {
        self.late_messages.contains(moment)
    }

    pub(crate) fn is_relevant_remark(&self, time: u64, node: &str, says: &str) -> bool {
        self.remarks.contains(&NodeRemark {
            time,
            node: node.to_owned(),
            text: says.to_owned(),
        })
    }
}

/// Picks the nodes' remarks (such as log lines) up to the time `end` that most likely explain a
/// violation. Only a node's last remark of each kind is a candidate.
fn relevant_remarks(
    story: &[Moment],
    involved_nodes: &BTreeSet<&str>,
    end: u64,
) -> BTreeSet<NodeRemark> {
    // Remarks that differ only in their numbers are of one kind.
    let mut count_by_kind = BTreeMap::new();
    let mut last_by_kind_and_node = BTreeMap::new();
    for moment in story.iter().filter(|moment| moment.time.0 <= end) {
        if let Happening::Says { node, says } = &moment.what {
            let kind = without_numbers(says);
            *count_by_kind.entry(kind.clone()).or_insert(0_u64) += 1;
            let remark = NodeRemark {
                time: moment.time.0,
                node: node.clone(),
                text: says.clone(),
            };
            last_by_kind_and_node.insert((kind, node), remark);
        }
    }

    // Prefer the involved nodes, then remarks on membership, which decides what a majority is, then
    // rare kinds, and among about equally rare kinds the latest.
    let mut ranked: Vec<_> = last_by_kind_and_node.into_iter().collect();
    ranked.sort_by_cached_key(|((kind, node), remark)| {
        let is_bystander = !involved_nodes.is_empty() && !involved_nodes.contains(node.as_str());
        let is_about_members = kind.contains(MEMBER);
        let age = end - remark.time;
        let rough_count = count_by_kind[kind].ilog2();
        (is_bystander, !is_about_members, rough_count, age)
    });
    ranked
        .into_iter()
        .take(REMARKS_MAX)
        .map(|(_, remark)| remark)
        .collect()
}

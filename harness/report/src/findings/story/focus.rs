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
    /// and the nodes' remarks (such as log lines) and late messages that may explain it.
    pub(crate) fn find(
        report: &Report<'_>,
        story: &[Moment],
        selected: &SelectedOperations,
    ) -> Self {
        let violation_times = find_violation_times(report, selected);

        // Later events cannot explain the violation, so search only up to it.
        let end = violation_times.last().copied().unwrap_or(u64::MAX);
        let has_violation = report.signature().is_some();
        let remarks = if has_violation {
            relevant_remarks(story, &find_involved_nodes(report, story, selected), end)
        } else {
            BTreeSet::new()
        };

        Focus {
            violation_times,
            remarks,
            counterexample: SelectedOperations::of_counterexample(report, story),
            late_messages: late_messages::relevant(story, end),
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

/// Returns when a client got a wrong answer, if one did.
fn wrong_answer_time(report: &Report<'_>, selected: &SelectedOperations) -> Option<u64> {
    report.counterexample()?;
    selected.window().map(|(_, last_answer)| last_answer)
}

/// Returns the times at which the violation showed, in order. It shows as a finding about nodes,
/// such as a crash, as a wrong answer, or as both.
fn find_violation_times(report: &Report<'_>, selected: &SelectedOperations) -> Vec<u64> {
    let wrong_answer_at = wrong_answer_time(report, selected);

    let mut times = Vec::new();
    if let Some(finding) = report.finding() {
        // A finding about the whole run has the time 0, and one after the wrong answer did not lead
        // to it.
        let found_at = finding.time.0;
        if found_at > 0 && wrong_answer_at.is_none_or(|time| found_at <= time) {
            times.push(found_at);
        }
    }
    times.extend(wrong_answer_at);
    times
}

/// Returns the nodes that the finding names, and those involved in a wrong answer.
fn find_involved_nodes<'a>(
    report: &'a Report<'_>,
    story: &'a [Moment],
    selected: &'a SelectedOperations,
) -> BTreeSet<&'a str> {
    let mut nodes = BTreeSet::new();
    if let Some(finding) = report.finding() {
        nodes.extend(finding.nodes.iter().map(|node| node.as_str()));
    }
    if wrong_answer_time(report, selected).is_some() {
        nodes.extend(selected.nodes(story));
    }
    nodes
}

/// Picks the nodes' remarks (such as log lines) up to the time `end` that most likely explain a
/// violation. Only a node's last remark of each kind is a candidate.
fn relevant_remarks(
    story: &[Moment],
    involved_nodes: &BTreeSet<&str>,
    end: u64,
) -> BTreeSet<NodeRemark> {
    let mut candidates = Vec::new();
    for (kind, group) in group_remarks_by_kind(story, end) {
        for (node, remark) in group.last_by_node {
            let rank = RemarkRank {
                is_from_bystander: !involved_nodes.is_empty() && !involved_nodes.contains(node),
                is_unrelated_to_members: !kind.contains(MEMBER),
                rough_frequency: group.count.ilog2(),
                age: end - remark.time,
            };
            candidates.push((rank, remark));
        }
    }

    candidates.sort_by_key(|(rank, _)| *rank);
    candidates.truncate(REMARKS_MAX);
    candidates.into_iter().map(|(_, remark)| remark).collect()
}

/// Sorts the remarks of involved nodes first, then those on membership, which decides what a
/// majority is, then rare kinds, and among about equally rare kinds the latest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RemarkRank {
    is_from_bystander: bool,
    is_unrelated_to_members: bool,
    rough_frequency: u32,
    age: u64,
}

/// The remarks of one kind, which differ only in their numbers.
#[derive(Default)]
struct RemarkGroup<'a> {
    count: u64,
    last_by_node: BTreeMap<&'a str, NodeRemark>,
}

/// Groups the remarks up to the time `end` by their text without its numbers.
fn group_remarks_by_kind(story: &[Moment], end: u64) -> BTreeMap<String, RemarkGroup<'_>> {
    let mut groups: BTreeMap<String, RemarkGroup<'_>> = BTreeMap::new();
    for moment in story.iter().filter(|moment| moment.time.0 <= end) {
        if let Happening::Says { node, says } = &moment.what {
            let remark = NodeRemark {
                time: moment.time.0,
                node: node.clone(),
                text: says.clone(),
            };
            let group = groups.entry(without_numbers(says)).or_default();
            group.count += 1;
            group.last_by_node.insert(node, remark);
        }
    }
    groups
}

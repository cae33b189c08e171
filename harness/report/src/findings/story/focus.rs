//! Where a story leads: the moments of its violation, and the remarks of nodes that may explain it.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::finding::without_numbers;
use testimony_engine::{Happening, Moment};

use super::{Cast, late_messages};
use crate::findings::report::Report;

/// Remarks that are told at most.
const REMARKS_MAX: usize = 12;
/// A remark is the tested system's own text, such as a line of etcd's log. Nothing but this word
/// shows that it is about the members.
const MEMBER: &str = "member";

/// The moments and remarks that a story centres on.
#[derive(Default)]
pub(crate) struct Focus {
    /// When the first finding was seen, and when the last of the operations ended, in order.
    times: Vec<u64>,
    /// The times, nodes and words of the telling remarks.
    remarks: BTreeSet<(u64, String, String)>,
    /// The operations of the counterexample.
    proof: Cast,
    /// The late messages that may explain the violation.
    late_messages: Vec<Moment>,
}

impl Focus {
    pub(crate) fn of(report: &Report<'_>, story: &[Moment], cast: &Cast) -> Self {
        let answer = cast.window().filter(|_| report.counterexample().is_some());
        let found = report.finding().map(|it| it.time.0).filter(|it| *it > 0);
        let mut times = Vec::from_iter(found.into_iter().chain(answer.map(|it| it.1)));
        // A finding after the wrong answer did not lead to it.
        times.retain(|time| answer.is_none_or(|(_, end)| *time <= end));
        let mut named = answer.map(|_| cast.nodes(story)).unwrap_or_default();
        named.extend(
            report
                .finding()
                .iter()
                .flat_map(|it| &it.nodes)
                .map(|it| it.as_str()),
        );
        let end = times.last().copied().unwrap_or(u64::MAX);
        let remarks = report.signature().map(|_| telling(story, &named, end));
        let remarks = remarks.unwrap_or_default();
        let proof = Cast::of_counterexample(report, story);
        Focus {
            late_messages: late_messages::telling(story, end),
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

    /// When the story ends, if before its run does.
    pub(crate) fn end(&self) -> Option<u64> {
        self.times.last().copied()
    }

    /// How long before the next moment of the violation, or else before the end, this time is.
    pub(super) fn distance(&self, time: u64) -> u64 {
        let next = self.times.iter().find(|it| **it >= time);
        next.or(self.times.last())
            .unwrap_or(&u64::MAX)
            .saturating_sub(time)
    }

    pub(super) fn tells_late_message(&self, moment: &Moment) -> bool {
        self.late_messages.contains(moment)
    }

    pub(crate) fn is_telling(&self, time: u64, node: &str, says: &str) -> bool {
        self.remarks
            .contains(&(time, node.to_owned(), says.to_owned()))
    }
}

/// The last remark of each kind that a node made before the `end`, for the rarest kinds. The
/// `named` nodes come first, and of their remarks those about members, which decide what a majority
/// is.
fn telling(story: &[Moment], named: &BTreeSet<&str>, end: u64) -> BTreeSet<(u64, String, String)> {
    let (mut counts, mut last) = (BTreeMap::new(), BTreeMap::new());
    for moment in story.iter().filter(|it| it.time.0 <= end) {
        if let Happening::Says { node, says } = &moment.what {
            let kind = without_numbers(says);
            *counts.entry(kind.clone()).or_insert(0_u64) += 1;
            last.insert((kind, node), (moment.time.0, node.clone(), says.clone()));
        }
    }
    let mut last = Vec::from_iter(last);
    last.sort_by_cached_key(|((kind, node), (time, ..))| {
        let is_other = !named.is_empty() && !named.contains(node.as_str());
        (
            is_other,
            !kind.contains(MEMBER),
            counts[kind].ilog2(),
            end - time,
        )
    });
    last.into_iter().take(REMARKS_MAX).map(|it| it.1).collect()
}

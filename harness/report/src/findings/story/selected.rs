//! The operations of a story: those of the counterexample, or all if they are few.

use std::collections::BTreeSet;

use testimony_engine::{Happening, Moment};

use crate::findings::report::Report;

/// A story tells all operations of a run that has at most this many.
const FEW: usize = 24;
/// A history spreads simultaneous events a nanosecond apart, so its times may be up to this many
/// nanoseconds later than those of the story.
const NUDGE: u64 = 2_000;

/// The operations that a story tells, and their processes.
#[derive(Default)]
pub(crate) struct SelectedOperations {
    /// The process and the time of each call.
    called: BTreeSet<(String, u64)>,
    /// The process and the time of each operation's end.
    ended: BTreeSet<(String, u64)>,
}

impl SelectedOperations {
    /// All operations of a run if they are few, and otherwise those of its counterexample.
    pub(crate) fn choose(report: &Report<'_>, story: &[Moment]) -> Self {
        let all = SelectedOperations::of_all(story);
        if all.called.len() <= FEW {
            return all;
        }
        SelectedOperations::of_counterexample(report, story)
    }

    /// The operations of the counterexample, if the run has one.
    pub(super) fn of_counterexample(report: &Report<'_>, story: &[Moment]) -> Self {
        let scene = report.scene().unwrap_or_default();
        let shown = scene.operations.iter();
        let shown: BTreeSet<(String, u64)> = shown
            .filter_map(|shown| Some((format!("p{}", shown.process), shown.from?)))
            .collect();
        SelectedOperations::among(story, |process, time| {
            let [from, to] = [time, time + NUDGE].map(|bound| (process.to_owned(), bound));
            shown.range(from..=to).next().is_some()
        })
    }

    /// All operations.
    pub(crate) fn of_all(story: &[Moment]) -> Self {
        SelectedOperations::among(story, |_, _| true)
    }

    /// The operations whose calls `is_chosen` accepts. Each ends at its process's next `Ended`.
    fn among(story: &[Moment], is_chosen: impl Fn(&str, u64) -> bool) -> Self {
        let mut selected = SelectedOperations::default();
        let mut open: BTreeSet<&str> = BTreeSet::new();
        for moment in story {
            let time = moment.time.0;
            match &moment.what {
                Happening::Called { process, .. } if is_chosen(process, time) => {
                    selected.called.insert((process.clone(), time));
                    open.insert(process);
                }
                Happening::Ended { process, .. } if open.remove(process.as_str()) => {
                    selected.ended.insert((process.clone(), time));
                }
                _ => {}
            }
        }
        selected
    }

    /// Whether `process` calls, at `time`, an operation that the story tells.
    pub(crate) fn has_call(&self, process: &str, time: u64) -> bool {
        self.called.contains(&(process.to_owned(), time))
    }

    /// Whether an operation of `process` that the story tells ends at `time`.
    pub(crate) fn has_end(&self, process: &str, time: u64) -> bool {
        self.ended.contains(&(process.to_owned(), time))
    }

    /// Whether a node or a client process appears in the story. Every node does, and each process
    /// with an operation that the story tells.
    pub(crate) fn involves(&self, name: &str) -> bool {
        !name.starts_with('p') || self.called.iter().any(|(process, _)| process == name)
    }

    /// The processes, in ascending order.
    pub(crate) fn processes(&self) -> Vec<String> {
        let mut processes: Vec<String> = self
            .called
            .iter()
            .map(|(process, _)| process.clone())
            .collect();
        processes.dedup();
        processes.sort_by_key(|name| (name.len(), name.clone()));
        processes
    }

    /// The nodes that were asked.
    pub(crate) fn nodes<'a>(&self, story: &'a [Moment]) -> BTreeSet<&'a str> {
        let asked = story.iter().filter_map(|moment| match &moment.what {
            Happening::Called { process, node, .. } if self.has_call(process, moment.time.0) => {
                Some(node.as_str())
            }
            _ => None,
        });
        asked.collect()
    }

    /// The times of the first call and of the last answer.
    pub(crate) fn window(&self) -> Option<(u64, u64)> {
        let times = || self.called.iter().chain(&self.ended).map(|(_, time)| *time);
        Some((times().min()?, times().max()?))
    }
}

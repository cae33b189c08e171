//! Chooses the few events of a run that its decision and its report look at.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use testimony_checker::Counterexample;
use testimony_core::{Event, Kind, Process, Recording, Value};

use crate::findings::report::Report;

/// Takes the events of a run in order, and keeps
///
/// - the first one, and those of the nemesis;
/// - the last one of each kind at each node, which tell when the run and its service ended;
/// - the operations that the report shows, and all others on their keys, among which it looks for
///   their neighbours and for the reads that still had a lost update.
///
/// With the kept events and the [`Figures`](crate::Figures), a report is the same as with all
/// events.
#[derive(Debug, Default)]
pub struct Abridger {
    nodes: Vec<Arc<str>>,
    shown_indices: HashSet<u64>,
    shown_keys: HashSet<Option<Value>>,
    /// The processes whose open call was kept. An answer need not repeat the key.
    callers: HashSet<Process>,
    kept: Recording,
    /// The latest event that was not kept, by its kind and the place of the node in `nodes`.
    last: HashMap<(Kind, Option<usize>), LastEvent>,
}

#[derive(Debug)]
struct LastEvent {
    event: Event,
    line: u32,
    /// How many events were kept before this event, which is where it is inserted at the end.
    place: usize,
}

impl Abridger {
    /// An abridger that keeps the events which this report's judgement and details show.
    pub fn new(report: &Report<'_>) -> Self {
        let mut abridger = Abridger {
            nodes: report.recording.header.nodes.clone(),
            ..Abridger::default()
        };
        if let Some(levels) = &report.detail.levels {
            for contradiction in &levels.contradictions {
                abridger.show(&contradiction.evidence);
            }
        }
        let Some(found) = report.counterexample() else {
            return abridger;
        };
        abridger.show(found);
        // Transactions are shown without others around them.
        if report.detail.levels.is_none() {
            abridger.shown_keys.insert(found.key.clone());
            for operation in found.operations.operations() {
                abridger.shown_keys.insert(operation.input.key.clone());
            }
        }
        abridger
    }

    fn show(&mut self, found: &Counterexample) {
        self.shown_indices.extend(&found.explanation.marked);
        for operation in found.operations.operations() {
            self.shown_indices.insert(operation.call.index);
            self.shown_indices
                .extend(operation.end.map(|end| end.index));
        }
    }

    /// Takes the next event, which stands on this line.
    pub fn add(&mut self, event: Event, line: u32) {
        let ends_a_kept_call = self.callers.remove(&event.process) && event.kind != Kind::Invoke;
        if ends_a_kept_call || self.is_needed(&event) {
            if event.kind == Kind::Invoke {
                self.callers.insert(event.process.clone());
            }
            self.kept.events.push(event);
            self.kept.lines.push(line);
            return;
        }
        let is_its_node = |node: &Arc<str>| Some(node) == event.node.as_ref();
        let node = self.nodes.iter().position(is_its_node);
        let place = self.kept.events.len();
        self.last
            .insert((event.kind, node), LastEvent { event, line, place });
    }

    fn is_needed(&self, event: &Event) -> bool {
        self.kept.events.is_empty()
            || matches!(event.process, Process::Named(_))
            || self.shown_indices.contains(&event.index)
            || self.shown_keys.contains(&event.key)
    }

    /// Replaces the events of a recording, and their lines, by those that were kept.
    pub fn finish(mut self, recording: &mut Recording) {
        let mut last = Vec::from_iter(self.last.into_values());
        last.sort_by_key(|last| (last.place, last.line, last.event.index));
        for LastEvent { event, line, place } in last.into_iter().rev() {
            self.kept.events.insert(place, event);
            self.kept.lines.insert(place, line);
        }
        recording.events = self.kept.events;
        recording.lines = self.kept.lines;
    }
}

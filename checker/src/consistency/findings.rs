//! Collects the findings of an examination, key by key.

use testimony_core::{Outcome, RecordedHistory, Value};

use super::delta::LeastDelta;
use super::examination::{
    Answers, Counted, Examination, Guarantees, Missing, StaleRead, Staleness, Unit,
};
use super::growing::Growing;
use super::staleness::{Stale, histogram};
use super::time::{Moment, Span};
use crate::sorting::Sorting;
use crate::spec::decode::{Decode, Decoded, decode};
use crate::spec::operations::Recorded;

/// Examines every key of a history whose objects start as the given value.
pub(crate) type Examiner = fn(Option<&Value>, &mut Findings<'_>) -> Result<Counted, String>;

/// The findings on the keys examined so far.
pub(crate) struct Findings<'a> {
    pub(crate) history: &'a RecordedHistory,
    /// When each operation was called and when it ended.
    pub(crate) spans: &'a [Span],
    /// Whether the spans were lengthened, so that the calls of one client overlap.
    pub(crate) has_clock_error: bool,
    answers: Answers,
    stale: Vec<StaleRead>,
    /// The stale answer with the greatest lag, and among those with the most newer versions.
    worst: Option<Stale>,
    missing: Missing,
    pub(crate) delta: LeastDelta,
}

impl<'a> Findings<'a> {
    pub(crate) fn new(history: &'a RecordedHistory, spans: &'a [Span]) -> Self {
        Findings {
            history,
            has_clock_error: false,
            answers: Answers::default(),
            stale: Vec::new(),
            worst: None,
            missing: Missing::default(),
            delta: LeastDelta::default(),
            spans,
        }
    }

    /// Adds the missing elements and the stale answers of one log or set.
    pub(crate) fn add_growing(&mut self, key: &Option<Value>, grown: &Growing) {
        let missing = grown.missing();
        self.missing.elements += missing.elements;
        self.missing.of += missing.of;
        self.add_answers(key, &grown.answers(), grown.stale());
    }

    /// Counts the answers of a key whose Δ is only known to be at least its greatest lag.
    pub(crate) fn add_answers(&mut self, key: &Option<Value>, here: &Answers, stale: Vec<Stale>) {
        self.count(here);
        let mut lag = 0;
        for stale in stale {
            lag = lag.max(stale.lag);
            self.add_stale(key, stale);
        }
        self.delta.at_least(
            Moment::try_from(lag).unwrap_or(Moment::MAX),
            here.unexplained > 0,
        );
    }

    /// Calls `look` with each key, the decoded history, and the numbers of the key's operations.
    pub(crate) fn each_key<B: Decode>(
        &mut self,
        look: impl Fn(&mut Self, &Option<Value>, &Decoded<B>, &[u32]),
    ) -> Result<(), String> {
        let decoded = decode::<B>(self.history)?;
        for (key, numbers) in by_key::<B>(&decoded) {
            look(self, key, &decoded, &numbers);
        }
        Ok(())
    }

    pub(crate) fn count(&mut self, here: &Answers) {
        self.answers.all += here.all;
        self.answers.asked += here.asked;
        self.answers.ambiguous += here.ambiguous;
        self.answers.partial += here.partial;
        self.answers.unexplained += here.unexplained;
    }

    pub(crate) fn add_stale(&mut self, key: &Option<Value>, stale: Stale) {
        let operations = self.history.operations();
        let [replacer, reader] = [stale.by, stale.read].map(|op| &operations[op as usize]);
        let badness = (stale.lag, stale.versions);
        if self
            .worst
            .is_none_or(|worst| (worst.lag, worst.versions) < badness)
        {
            self.worst = Some(stale);
        }
        self.stale.push(StaleRead {
            operation: reader.call.index,
            key: key.clone(),
            process: self.history.client(reader.process),
            lag: stale.lag,
            versions: stale.versions,
            replaced_by: replacer.call.index,
        });
    }

    /// Builds the final report on how stale the reads of a history were, over all keys.
    pub(crate) fn conclude(
        mut self,
        unit: Unit,
        counted: Counted,
        judge_guarantees: &dyn Fn(&[Recorded]) -> Guarantees,
    ) -> Examination {
        // Unless versions were counted, the bound Δ on staleness is reported only as a lower bound.
        if counted != Counted::Versions {
            self.delta.inexact = true;
        }

        self.sort_stale_reads_worst_first();
        let staleness = Staleness {
            histogram: histogram(&self.stale),
            worst: self.evidence_of_worst_stale_read(),
            reads: self.stale,
        };
        Examination {
            unit,
            counted,
            answers: self.answers,
            guarantees: judge_guarantees(&staleness.worst),
            staleness,
            missing: self.missing,
            delta: self.delta.conclude(),
        }
    }

    /// Sorts the stale reads by their lag, and then by how many versions they missed.
    fn sort_stale_reads_worst_first(&mut self) {
        self.stale.order_by_key(|read| {
            let worst_first = std::cmp::Reverse((read.lag, read.versions));
            (worst_first, read.operation)
        });
    }

    /// The operation that made the worst read stale, and then that read. Empty if none is stale.
    fn evidence_of_worst_stale_read(&self) -> Vec<Recorded> {
        let mut evidence = Vec::new();
        if let Some(stale) = self.worst {
            for op in [stale.by, stale.read] {
                let mut operation = self.history.operations()[op as usize].clone();
                operation.process = self.history.client(operation.process);
                evidence.push(operation);
            }
        }
        evidence
    }
}

/// The operations that may have happened, by key, in the order of their calls.
fn by_key<B: Decode>(history: &Decoded<B>) -> Vec<(&Option<Value>, Vec<u32>)> {
    let mut numbers: rustc_hash::FxHashMap<&Option<Value>, usize> = Default::default();
    let mut lists: Vec<(&Option<Value>, Vec<u32>)> = Vec::new();
    for (number, operation) in (0..).zip(history.operations()) {
        if operation.outcome == Outcome::Failed {
            continue;
        }
        let key = &operation.input.key;
        let list = *numbers.entry(key).or_insert_with(|| {
            lists.push((key, Vec::new()));
            lists.len() - 1
        });
        let (_, of_key) = &mut lists[list];
        of_key.push(number);
    }
    lists.order_by_key(|(key, _)| *key);
    lists
}

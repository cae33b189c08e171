//! Chooses the held thread that a violation most likely comes from, and says what overtook it.
//!
//! A thread does not say which operation it works on. So a hold counts as part of an operation if
//! the operation's call is open on that node for the whole hold.

use std::collections::BTreeMap;

use testimony_engine::{Happening, Moment, ThreadHold};

use crate::findings::report::Report;
use crate::findings::run::logs::Step;
use crate::words::phrase;

/// The most overtaking operations that a sentence names.
const NAMED_MAX: usize = 2;

/// An operation of the run's story.
struct Operation<'a> {
    process: &'a str,
    node: &'a str,
    call: &'a str,
    called: u64,
    ended: u64,
    is_in_counterexample: bool,
}

/// A hold, with the operations around it.
struct Overtaking<'a> {
    /// The hold's index among all holds of the run.
    index: usize,
    hold: &'a ThreadHold,
    during: Option<&'a Operation<'a>>,
    /// The operations that the node answered meanwhile, those of the counterexample first.
    others: Vec<&'a Operation<'a>>,
}

impl Report<'_> {
    /// The index of the hold that the report names, among [`holds`](super::RunFacts::holds).
    pub fn named_hold(&self) -> Option<usize> {
        let operations = self.operations_of_story();
        Some(self.likeliest_hold(&operations)?.index)
    }

    /// The step that tells of the [named hold](Self::named_hold).
    pub(crate) fn held_thread_step(&self) -> Option<Step> {
        let operations = self.operations_of_story();
        let overtaking = self.likeliest_hold(&operations)?;
        let hold = overtaking.hold;
        let node = Some(hold.node.as_str());
        let mut text = overtaking.in_words();
        let holds = self.holds_before_finding().len();
        if holds > 1 {
            // Unless one wrong answer has overtaken another, any hold is as likely as this one.
            if overtaking.evidence() < 2 {
                return None;
            }
            // Shrinking has singled out no hold, so it may have been cut short.
            text += &format!(" (the likeliest of {holds} holds, but the finding may need none)");
        }
        Some(Step::new(hold.from.0, node, &text))
    }

    /// The holds that began before the finding had shown.
    pub fn holds_before_finding(&self) -> &[ThreadHold] {
        let holds = self.run.as_ref().map_or(&[][..], |run| run.holds);
        let returns = self.numbered_operations().into_iter();
        let last_return = returns.filter_map(|operation| operation.returned).max();
        match last_return.or(self.finding().map(|finding| finding.time.0)) {
            Some(end) => &holds[..holds.partition_point(|hold| hold.from.0 <= end)],
            None => holds,
        }
    }

    /// The hold in which most likely one operation of the counterexample overtook another. Only a
    /// shrunk plan has one, because in any other nearly all holds are harmless.
    fn likeliest_hold<'a>(&'a self, operations: &'a [Operation<'a>]) -> Option<Overtaking<'a>> {
        if !self.run.as_ref()?.plan.keys.shrunk || self.signature().is_none() {
            return None;
        }
        let holds = self.holds_before_finding().iter().enumerate();
        holds
            .map(|(index, hold)| Overtaking::new(index, hold, operations))
            .max_by_key(|overtaking| (overtaking.evidence(), !overtaking.others.is_empty()))
    }

    /// Lists the run's operations, to find those during which the lab suspended (*held*) a thread.
    /// Returns nothing if no thread was held.
    fn operations_of_story(&self) -> Vec<Operation<'_>> {
        let Some(run) = self.run.as_ref().filter(|run| !run.holds.is_empty()) else {
            return Vec::new();
        };
        let counterexample = self.numbered_operations();
        let call_times: Vec<u64> = counterexample.iter().map(|shown| shown.called).collect();
        pair_calls_with_ends(run.story, &call_times)
    }
}

/// Reconstructs client operations from an event log, by pairing each call with the next end event
/// of the same process. Those called at one of `counterexample_times` are marked as part of the
/// counterexample.
fn pair_calls_with_ends<'a>(
    events: &'a [Moment],
    counterexample_times: &[u64],
) -> Vec<Operation<'a>> {
    const NEVER: u64 = u64::MAX;

    let mut operations = Vec::new();
    let mut pending_index_by_process = BTreeMap::new();
    for event in events {
        let time = event.time.0;
        match &event.what {
            Happening::Called {
                process,
                node,
                call,
            } => {
                // Remember where the operation is, so that its end time can be filled in later.
                pending_index_by_process.insert(process, operations.len());
                operations.push(Operation {
                    process,
                    node,
                    call,
                    called: time,
                    ended: NEVER,
                    is_in_counterexample: counterexample_times.contains(&time),
                });
            }
            Happening::Ended { process, .. } => {
                if let Some(index) = pending_index_by_process.remove(process) {
                    operations[index].ended = time;
                }
            }
            _ => {}
        }
    }
    operations
}

impl<'a> Overtaking<'a> {
    fn new(index: usize, hold: &'a ThreadHold, operations: &'a [Operation<'a>]) -> Self {
        let begun = operations.partition_point(|operation| operation.called <= hold.until.0);
        let mut during: Option<&Operation<'_>> = None;
        let mut others = Vec::new();
        for operation in &operations[..begun] {
            // A node may pass a call on to another, so an operation of the counterexample counts
            // wherever it was sent.
            let is_here = operation.node == hold.node.as_str() || operation.is_in_counterexample;
            if !is_here || operation.ended < hold.from.0 {
                continue;
            }
            if operation.ended <= hold.until.0 {
                others.push(operation);
            } else if operation.called <= hold.from.0
                && during
                    .is_none_or(|best| best.is_in_counterexample <= operation.is_in_counterexample)
            {
                during = Some(operation);
            }
        }
        others.sort_by_key(|operation| !operation.is_in_counterexample);
        Overtaking {
            index,
            hold,
            during,
            others,
        }
    }

    /// Counts the sides that belong to the counterexample: the held operation, and an overtaking
    /// one.
    fn evidence(&self) -> usize {
        let sides = self.during.iter().chain(self.others.first());
        sides.filter(|side| side.is_in_counterexample).count()
    }

    fn in_words(&self) -> String {
        let hold = self.hold;
        let duration = phrase::duration(hold.until.0.saturating_sub(hold.from.0));
        let mut text = format!("a thread of {} was held for {duration}", hold.node);
        if let Some(operation) = self.during {
            text += &format!(" during {}", operation.in_words());
        }
        text += &match &hold.frames[..] {
            [] => format!(", at {}", hold.at),
            [frame] => format!(", in {frame}"),
            [frame, caller, ..] => format!(", in {frame}, called from {caller}"),
        };
        let named = self.others.iter().take(NAMED_MAX);
        let mut named = Vec::from_iter(named.map(|operation| operation.in_words()));
        if self.others.len() > NAMED_MAX {
            let more = (self.others.len() - NAMED_MAX) as u64;
            named = vec![named.join(", "), phrase::counted(more, "other operation")];
        }
        if !named.is_empty() {
            text += &format!("; {} overtook it", named.join(" and "));
        }
        text
    }
}

impl Operation<'_> {
    fn in_words(&self) -> String {
        format!("{}'s {}", self.process, self.call)
    }
}

//! The presentation of a counterexample: its operations in order, numbered, and the faults around
//! them. Text, Markdown and HTML all show the same scene.

pub(crate) mod fault_span;
mod meanwhile;
pub(crate) mod nemesis;
mod original_operations;
pub(crate) mod surroundings;
mod transactions;

use std::collections::HashSet;

use testimony_checker::{ConfirmedBy, Counterexample, CycleEdge, Why};
use testimony_core::{
    Answer, Call, Function, Model, Naming, Origin, Outcome, Position, Recording, Value,
};

use crate::scene::fault_span::FaultSpan;
use crate::words::phrase::{self, Instants, Recorded};
use original_operations::OriginalOperations;
pub(crate) use original_operations::Route;

/// Operations whose effect was never seen are shown if there are no more of them than this.
const UNSEEN_MAX: usize = 3;
/// The most operations that are shown; the file of the counterexample has them all.
const OPERATIONS_MAX: usize = 60;
/// For a violated promise, the operations that the explanation does not name are shown only if
/// there are at most this many.
const SOURCES_MAX: usize = 12;
/// The most faults that are shown.
const FAULTS_MAX: usize = 8;
/// A fault that ended this long before the contradiction still counts as around it, in nanoseconds.
const AFTERMATH: u64 = 1_000_000_000;

/// One operation as it is shown.
#[derive(Clone, Debug)]
pub(crate) struct Shown {
    /// The operation's number in the drawing and the table, from 1.
    pub(crate) number: usize,
    /// The calling process.
    pub(crate) process: u64,
    pub(crate) call: Call,
    pub(crate) outcome: Outcome<Answer>,
    /// How many elements of the operation's answer are left out.
    pub(crate) left_out: usize,
    /// The position of the operation's call in the order of events.
    pub(crate) called: Position,
    /// The position of the operation's return in the order of events, if it returned.
    pub(crate) returned: Option<Position>,
    /// When the operation was called, in nanoseconds.
    pub(crate) from: Option<u64>,
    /// When the operation returned, or its client gave up, in nanoseconds.
    pub(crate) to: Option<u64>,
    /// The node that was asked, and the one that answered if it was another, as far as is known.
    pub(crate) route: Route,
    /// Whether the operation is one of those that contradict each other.
    pub(crate) marked: bool,
    /// A note on the operation's error, and on the omitted operations that it stands for.
    pub(crate) note: Option<String>,
    /// Where the operation's invocation stands in the recording.
    pub(crate) invocation: Origin,
    /// Where the operation's completion stands in the recording, if it has one.
    pub(crate) end: Option<Origin>,
}

/// Why one operation comes before another.
#[derive(Clone, Debug)]
pub(crate) struct Because {
    /// The number of the earlier operation.
    pub(crate) from: usize,
    /// The number of the later operation.
    pub(crate) to: usize,
    /// Why the earlier operation must precede the later one, in words.
    pub(crate) why: String,
}

/// A counterexample as it is shown.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scene {
    /// The contradiction in one line.
    pub(crate) headline: String,
    /// The contradiction in sentences.
    pub(crate) sentences: Vec<String>,
    /// The prefix of an operation's number: `T` for transactions, and otherwise empty.
    pub(crate) letter: &'static str,
    /// The operations in the order of their calls.
    pub(crate) operations: Vec<Shown>,
    /// How many operations are not shown since their outcome is open and no answer shows their
    /// value.
    pub(crate) omitted_as_unobserved: usize,
    /// How many operations are not shown because there are too many.
    pub(crate) omitted_for_space: usize,
    /// The cycle of "must come before" edges, if the contradiction is one.
    pub(crate) cycle: Vec<Because>,
    /// Whether the cycle is only drawn, and not told in words as well.
    pub(crate) repeats_headline: bool,
    /// Faults that were active around the operations that contradict each other.
    pub(crate) faults: Vec<FaultSpan>,
    /// Sentences on what else happened to the key, which follow the operations.
    pub(crate) meanwhile: Vec<String>,
}

impl Shown {
    /// A recorded operation without a number, a mark or a note.
    pub(crate) fn of(operation: &Recorded) -> Self {
        Shown {
            number: 0,
            process: operation.process,
            call: operation.input.clone(),
            outcome: operation.outcome.clone(),
            left_out: 0,
            called: operation.called,
            returned: operation.returned,
            from: operation.call.time,
            to: operation.end.and_then(|end| end.time),
            route: Route::default(),
            marked: false,
            note: None,
            invocation: operation.call,
            end: operation.end,
        }
    }

    /// The call and its answer, as a label.
    pub(crate) fn label(&self, value_max: usize) -> String {
        let label = phrase::operation(&self.call, &self.outcome, value_max);
        if self.left_out == 0 {
            return label;
        }
        let others = phrase::counted(self.left_out as u64, "other");
        match &self.outcome {
            Outcome::Completed(answer) if answer.value == Some(Value::list([])) => {
                format!("{} → {others}", phrase::call(&self.call, value_max))
            }
            _ => format!("{label} and {others}"),
        }
    }

    /// The class in the style sheet.
    pub(crate) fn class(&self) -> &'static str {
        match self.outcome {
            Outcome::Completed(_) => "completed",
            Outcome::Failed => "failed",
            Outcome::Unknown => "unknown",
        }
    }

    /// Whether the operation never returned.
    pub(crate) fn is_open(&self) -> bool {
        self.returned.is_none()
    }

    /// Whether the operation has a row in the counterexample's table, and is not only its context.
    pub(crate) fn is_numbered(&self) -> bool {
        self.number != 0
    }
}

impl Scene {
    /// Builds the view model of a counterexample: an explanation, a table of operations, and the
    /// faults that were active around them.
    pub(crate) fn new(
        counterexample: &Counterexample,
        model: Option<Model>,
        recording: &Recording,
        faults: &[FaultSpan],
    ) -> Self {
        if model == Some(Model::Txn) {
            return Scene::from_transactions(counterexample, recording, faults);
        }

        // Shrinking has simplified the operations, so fill the table from the originals.
        let candidates = &operations_for_rows(counterexample);
        let originals = OriginalOperations::look_up(counterexample, candidates, model, recording);
        // Keep the table short by omitting operations whose effect no client observed.
        let (selected, omitted_as_unobserved) =
            select_operations(counterexample, candidates, &originals);
        let rows = build_rows(counterexample, &selected, &originals);
        let shrunk_history = &counterexample.operations;
        let operation_count = shrunk_history.operations().len();

        let explanation = &counterexample.explanation;
        let ordering_cycle = explanation.cycle.as_deref().unwrap_or_default();
        let mut sentences = explanation.sentences.clone();
        // A client may have several process ids in the file but one in the report, so say which.
        sentences.extend(originals.explain_renamed_processes(&selected));

        let mut scene = Scene {
            headline: phrase::sentence(&explanation.headline),
            sentences,
            cycle: describe_cycle(ordering_cycle, &rows).unwrap_or_default(),
            repeats_headline: cycle_repeats_headline(ordering_cycle),
            // Only transactions have a letter before their row number, as in "T1".
            letter: "",
            omitted_as_unobserved,
            omitted_for_space: operation_count - omitted_as_unobserved - selected.len(),
            faults: faults_around(&rows, faults),
            operations: rows,
            meanwhile: Vec::new(),
        };
        if let Some(model) = model {
            scene.meanwhile = scene.meanwhile(model, recording);
        }
        scene
    }

    /// The marked operations, or all if none is marked.
    pub(crate) fn contradicting(&self) -> impl Iterator<Item = &Shown> {
        let any_marked = self.operations.iter().any(|shown| shown.marked);
        let operations = self.operations.iter();
        operations.filter(move |shown| shown.marked == any_marked)
    }

    /// Whether all events have times, and no operation precedes another against them. The checker's
    /// sentences give times by the same rule.
    pub(crate) fn is_timed(&self) -> bool {
        let mut events = Vec::new();
        for shown in &self.operations {
            if shown.from.is_none() || (!shown.is_open() && shown.to < shown.from) {
                return false;
            }
            events.push((shown.called, false, shown.from));
            events.extend(shown.returned.map(|returned| (returned, true, shown.to)));
        }
        events.sort_unstable();
        let mut last_return = None;
        for (_, is_return, time) in events {
            if is_return {
                last_return = last_return.max(time);
            } else if time < last_return {
                return false;
            }
        }
        true
    }

    /// A format for times with enough digits to tell this scene's times apart.
    pub(crate) fn instants(&self) -> Instants {
        let times = self
            .operations
            .iter()
            .flat_map(|shown| [shown.from, shown.to]);
        Instants::telling_apart(times.flatten())
    }

    /// Formats the "called" and "returned" cells of a table row: as times if those are usable, and
    /// otherwise as places in the history file.
    pub(crate) fn span(&self, row: &Shown) -> (String, String) {
        match row.from {
            Some(call_time) if self.is_timed() => self.span_as_times(row, call_time),
            _ => self.span_as_file_locations(row),
        }
    }

    /// Formats the times of a call and its return, which is "open" if it never came.
    fn span_as_times(&self, row: &Shown, call_time: u64) -> (String, String) {
        let time_format = self.instants();
        let returned = match row.to {
            Some(return_time) if !row.is_open() => time_format.say(return_time),
            _ => "open".to_owned(),
        };
        (time_format.say(call_time), returned)
    }

    /// Says where the history file has a call and its return, which is "open" if it never came.
    fn span_as_file_locations(&self, row: &Shown) -> (String, String) {
        // Formats without times list whole transactions, and have no events to name.
        if row.call.f == Function::Txn && self.is_alone_on_one_line(row) {
            return (format!("line {}", row.invocation.line), String::new());
        }

        // All rows name their events in the same way, so the naming is chosen from all of them.
        let locations = self
            .operations
            .iter()
            .flat_map(|other| other.end.into_iter().chain([other.invocation]));
        let naming = Naming::of(locations);
        let returned = match row.end {
            Some(end) if !row.is_open() => naming.name(&end),
            _ => "open".to_owned(),
        };
        (naming.name(&row.invocation), returned)
    }

    /// Whether the operation ends on the line of the file on which it begins, and no other does.
    fn is_alone_on_one_line(&self, shown: &Shown) -> bool {
        let line = shown.invocation.line;
        let ending_on_line = self
            .operations
            .iter()
            .filter(|other| other.end.is_some_and(|end| end.line == line))
            .map(|other| other.number);
        ending_on_line.eq([shown.number])
    }

    /// Sentences on the operations that are not shown.
    pub(crate) fn omitted(&self) -> Vec<String> {
        let operations = |number: usize| phrase::counted(number as u64, "operation");
        let unobserved = (self.omitted_as_unobserved > 0).then(|| {
            let what = "whose outcome is unknown and whose effect no answer shows";
            format!(
                "Not shown: {} {what}.",
                operations(self.omitted_as_unobserved)
            )
        });
        let for_space = (self.omitted_for_space > 0).then(|| {
            format!(
                "Not shown, to save space: {}.",
                operations(self.omitted_for_space)
            )
        });
        let is_erased = self
            .operations
            .iter()
            .any(|shown| shown.call.f == Function::Txn);
        let erased = is_erased
            .then(|| "Not shown: the steps and list elements that play no part.".to_owned());
        unobserved
            .into_iter()
            .chain(for_space)
            .chain(erased)
            .collect()
    }

    /// The processes, in ascending order.
    pub(crate) fn processes(&self) -> Vec<u64> {
        let mut processes: Vec<u64> = self.operations.iter().map(|shown| shown.process).collect();
        processes.sort_unstable();
        processes.dedup();
        processes
    }
}

/// Describes each edge of a cycle. Returns `None` unless all its operations have a row.
fn describe_cycle(cycle: &[CycleEdge], rows: &[Shown]) -> Option<Vec<Because>> {
    cycle.iter().map(|edge| describe_edge(edge, rows)).collect()
}

/// Whether this is the cycle of a stale answer, which adds nothing to the headline and the table.
fn cycle_repeats_headline(cycle: &[CycleEdge]) -> bool {
    let reasons = cycle.iter().map(|edge| edge.why);
    reasons.eq([Why::RealTime, Why::WriteOrder])
}

/// An edge of the cycle between numbered rows; `None` if one of its operations is not shown.
fn describe_edge(edge: &CycleEdge, operations: &[Shown]) -> Option<Because> {
    let from = operations
        .iter()
        .find(|shown| shown.invocation.index == edge.from)?;
    let to = operations
        .iter()
        .find(|shown| shown.invocation.index == edge.to)?;
    Some(Because {
        from: from.number,
        to: to.number,
        why: why(edge.why, from, to),
    })
}

/// Chooses the operations of a counterexample to show, in the order of their calls. Also returns
/// how many were left out because no client observed their effect.
fn select_operations<'a>(
    counterexample: &Counterexample,
    all: &'a [Recorded],
    originals: &OriginalOperations<'_>,
) -> (Vec<&'a Recorded>, usize) {
    let named = named_by_explanation(counterexample);
    let mut selected = omit_unobserved_if_many(all, &named, originals);
    let unobserved_count = all.len() - selected.len();

    // Put the operations that the explanation names first, so that truncation spares them.
    selected.sort_by_key(|operation| (!named.contains(&operation.call.index), operation.called));
    selected.truncate(OPERATIONS_MAX);

    selected.sort_by_key(|operation| operation.called);
    (selected, unobserved_count)
}

/// Leaves out the operations that have an unknown outcome and no observed effect, unless they are
/// few. The `required_calls` always stay.
fn omit_unobserved_if_many<'a>(
    operations: &'a [Recorded],
    required_calls: &HashSet<u64>,
    originals: &OriginalOperations<'_>,
) -> Vec<&'a Recorded> {
    let seen_values: HashSet<&Value> = operations.iter().flat_map(seen).collect();
    let is_informative = |operation: &&Recorded| {
        required_calls.contains(&operation.call.index)
            || !is_unseen(originals.recorded(operation), &seen_values)
    };
    let informative: Vec<&Recorded> = operations.iter().filter(is_informative).collect();
    if operations.len() - informative.len() > UNSEEN_MAX {
        informative
    } else {
        operations.iter().collect()
    }
}

/// The operations that may get a row. A counter's counterexample includes every add. If such
/// sources are many, only the operations that the explanation names are shown.
fn operations_for_rows(counterexample: &Counterexample) -> Vec<Recorded> {
    let all = counterexample.operations.operations();
    let named = named_by_explanation(counterexample);
    let has_many_sources = counterexample.confirmed_by == ConfirmedBy::SecondCheck
        && !named.is_empty()
        && all.len() > named.len() + SOURCES_MAX;
    let is_shown = |op: &&Recorded| !has_many_sources || named.contains(&op.call.index);
    all.iter().filter(is_shown).cloned().collect()
}

/// The operations that the explanation is about, by the index of the invocation.
fn named_by_explanation(found: &Counterexample) -> HashSet<u64> {
    let cycle = found.explanation.cycle.iter().flatten();
    let ends = cycle.flat_map(|edge| [edge.from, edge.to]);
    found
        .explanation
        .marked
        .iter()
        .copied()
        .chain(ends)
        .collect()
}

/// The values that an answer shows.
fn seen(operation: &Recorded) -> impl Iterator<Item = &Value> {
    let values = match &operation.outcome {
        Outcome::Completed(answer) => [answer.value.as_ref(), answer.actual.as_ref()],
        Outcome::Failed | Outcome::Unknown => [None, None],
    };
    values.into_iter().flatten()
}

/// Whether the operation may never have happened and, if it did, left no trace: an open read, or an
/// open write of a whole value that no answer shows.
fn is_unseen(operation: &Recorded, seen: &HashSet<&Value>) -> bool {
    if operation.outcome != Outcome::Unknown {
        return false;
    }
    let value = operation.input.value.as_ref();
    match (&operation.input.f, value) {
        (Function::Read | Function::Contains, _) => true,
        (Function::Write, Some(value)) => !seen.contains(value),
        (Function::Cas, Some(Value::List(pair))) => {
            pair.get(1).is_some_and(|new| !seen.contains(new))
        }
        _ => false,
    }
}

/// Builds the table of a counterexample, numbered in the order of calls: a row for each `selected`
/// operation, and for each that the explanation names outside the counterexample.
fn build_rows(
    found: &Counterexample,
    selected: &[&Recorded],
    records: &OriginalOperations<'_>,
) -> Vec<Shown> {
    let contradicting_calls: HashSet<u64> = found.explanation.marked.iter().copied().collect();

    let mut rows = Vec::new();
    for operation in selected.iter().copied().chain(&records.outside) {
        let mut row = build_row(found, operation, records);
        row.marked = contradicting_calls.contains(&operation.call.index);
        rows.push(row);
    }

    // A drain, which empties a queue, was checked as many dequeues. Keep one row for it, and prefer
    // a marked one.
    rows.sort_by_key(|row| (row.called, !row.marked));
    rows.dedup_by(|next, first| first.call.f.is_drain() && first.invocation == next.invocation);

    for (number, row) in (1..).zip(&mut rows) {
        row.number = number;
    }
    rows
}

/// Builds the table row for one operation of a counterexample, still without a number.
fn build_row(found: &Counterexample, shrunk: &Recorded, records: &OriginalOperations<'_>) -> Shown {
    // Shrinking drops answers that the proof does not need, so show the original operation.
    let original = records.recorded(shrunk);
    let (outcome, left_out) = original_operations::without_irrelevant_elements(original, shrunk);
    let (called, returned) = records.call_and_return_positions(original);
    let key = original.input.key.clone().or_else(|| found.key.clone());
    Shown {
        process: shrunk.process,
        call: Call {
            key,
            ..original.input.clone()
        },
        outcome,
        left_out,
        called,
        returned,
        route: records.route(original),
        note: records.note(found, shrunk),
        ..Shown::of(original)
    }
}

/// The faults that were active while the marked operations ran, or had just ended.
fn faults_around(operations: &[Shown], faults: &[FaultSpan]) -> Vec<FaultSpan> {
    let any_marked = operations.iter().any(|shown| shown.marked);
    let times = || {
        let counts = operations
            .iter()
            .filter(|shown| shown.marked || !any_marked);
        counts
            .flat_map(|shown| [shown.from, shown.returned.and(shown.to)])
            .flatten()
    };
    let (Some(first), Some(last)) = (times().min(), times().max()) else {
        return Vec::new();
    };
    let active =
        |band: &&FaultSpan| band.from <= last && band.to.saturating_add(AFTERMATH) >= first;
    let mut around: Vec<FaultSpan> = faults.iter().filter(active).cloned().collect();
    // An update may be lost soon after it was made, and missed only much later. So of many faults,
    // keep those that are nearest to either end.
    around.sort_by_key(|band| {
        let after_first = band.from.saturating_sub(first);
        (last.saturating_sub(band.to).min(after_first), band.from)
    });
    around.truncate(FAULTS_MAX);
    around.sort_by_key(|band| band.from);
    around
}

/// How many elements an operation found in a log, if it tells.
fn length(shown: &Shown) -> Option<usize> {
    let Outcome::Completed(answer) = &shown.outcome else {
        return None;
    };
    match (&answer.value, &answer.result) {
        (Some(Value::List(elements)), _) => Some(elements.len()),
        (_, Some(Value::Int(offset))) => usize::try_from(*offset).ok(),
        _ => None,
    }
}

/// Why one operation comes before another, in words.
fn why(why: Why, from: &Shown, to: &Shown) -> String {
    let said = |shown: &Shown| format!("p{}'s {}", shown.process, shown.call.f);
    let earlier = said(from);
    let later = said(to);
    match why {
        Why::Missed => format!("{earlier} did not see {later}"),
        Why::RealTime | Why::Session => format!("{earlier} returned before {later} was called"),
        Why::ReadsFrom => format!("{later} saw the value of {earlier}"),
        Why::WriteOrder if from.call.f == Function::Dequeue || from.call.f.is_drain() => {
            format!("{earlier} took an older element than {later}")
        }
        Why::WriteOrder if length(from) < length(to) => {
            format!("{earlier} found fewer elements than {later}")
        }
        Why::WriteOrder => "the first has an older value than the second".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use testimony_checker::{Budget, Verdict, check_recorded};
    use testimony_core::Model;
    use testimony_history::{ReadOptions, read};

    use super::*;

    #[test]
    fn what_stands_for_all_before_it_is_shown_as_it_was_recorded() {
        let events = [
            r#""process":1,"type":"invoke","f":"add","value":1"#,
            r#""process":1,"type":"ok","f":"add","value":1"#,
            r#""process":1,"type":"invoke","f":"remove","value":1"#,
            r#""process":2,"type":"invoke","f":"add","value":2"#,
            r#""process":2,"type":"ok","f":"add","value":2"#,
            r#""process":1,"type":"ok","f":"remove","value":1"#,
            r#""process":2,"type":"invoke","f":"read""#,
            r#""process":2,"type":"ok","f":"read","value":[2]"#,
            r#""process":1,"type":"invoke","f":"contains","value":1"#,
            r#""process":1,"type":"ok","f":"contains","value":1,"result":true"#,
        ];
        let lines = events.map(|event| format!("{{{event}}}\n")).concat();
        let file = format!("{{\"testimony\":1}}\n{lines}");
        let recording = read(file.as_bytes(), &ReadOptions::default()).expect("well-formed");
        let (history, _) = recording.history(Model::Set).expect("a set's words");
        let judgement = check_recorded(Model::Set, None, &history, &Budget::for_tests());
        let Verdict::Illegal(found) = judgement.verdict else {
            panic!("it is illegal");
        };
        let scene = Scene::new(&found, Some(Model::Set), &recording, &[]);
        let labels: Vec<String> = scene
            .operations
            .iter()
            .map(|shown| shown.label(80))
            .collect();
        assert_eq!(labels, ["read → [2]", "contains 1 → true"]);
    }

    fn open(f: Function, value: Option<Value>) -> Recorded {
        Recorded {
            process: 0,
            input: Call {
                f,
                key: None,
                value,
            },
            outcome: Outcome::Unknown,
            called: 0,
            returned: None,
            after: None,
            call: testimony_core::Origin::default(),
            end: None,
        }
    }

    #[test]
    fn only_what_cannot_matter_to_a_reader_is_left_out() {
        let one = Value::Int(1);
        let two = Value::Int(2);
        let seen = HashSet::from([&one]);
        let swap = |new: &Value| Some(Value::list([Value::Null, new.clone()]));
        assert!(is_unseen(&open(Function::Read, None), &seen));
        assert!(is_unseen(&open(Function::Write, Some(two.clone())), &seen));
        assert!(!is_unseen(&open(Function::Write, Some(one.clone())), &seen));
        assert!(is_unseen(&open(Function::Cas, swap(&two)), &seen));
        assert!(!is_unseen(&open(Function::Cas, swap(&one)), &seen));
        assert!(
            !is_unseen(&open(Function::Add, Some(two)), &seen),
            "a counter shows sums"
        );
        assert!(!is_unseen(&open(Function::Remove, None), &seen));
        let failed = Recorded {
            outcome: Outcome::Failed,
            ..open(Function::Read, None)
        };
        assert!(!is_unseen(&failed, &seen));
    }
}

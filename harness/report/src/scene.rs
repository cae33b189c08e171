//! The presentation of a counterexample: its operations in order, numbered, and the faults around
//! them. Text, Markdown and HTML all show the same scene.

pub(crate) mod band;
pub(crate) mod nemesis;
mod records;
pub(crate) mod surroundings;
mod transactions;

use std::collections::HashSet;

use testimony_checker::{ConfirmedBy, Counterexample, CycleEdge, Why};
use testimony_core::{
    Answer, Call, Function, Model, Naming, Origin, Outcome, Position, Recording, Value,
};

use crate::scene::band::Band;
use crate::words::phrase::{self, Instants, Recorded};
use records::Records;
pub(crate) use records::Route;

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
    pub(crate) faults: Vec<Band>,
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
    /// Prepares a counterexample for display: its explanation, a numbered row for each operation
    /// worth showing, and the `faults` that were active around them. The rows show the operations
    /// as `recording` has them, before shrinking.
    pub(crate) fn new(
        found: &Counterexample,
        model: Option<Model>,
        recording: &Recording,
        faults: &[Band],
    ) -> Self {
        if model == Some(Model::Txn) {
            return Scene::from_transactions(found, recording, faults);
        }

        let records = Records::look_up(found, model, recording);
        let (selected, omitted_as_unobserved) = select_operations(found, &records);
        let omitted_for_space =
            found.operations.operations().len() - omitted_as_unobserved - selected.len();
        let operations = build_rows(found, &selected, &records);

        let cycle = found.explanation.cycle.as_deref().unwrap_or_default();
        // The cycle is described only if all its operations are shown.
        let edges: Option<Vec<Because>> = cycle
            .iter()
            .map(|edge| describe_edge(edge, &operations))
            .collect();
        // The cycle of a stale answer only says again what the headline and the table show.
        let repeats_headline = cycle
            .iter()
            .map(|edge| edge.why)
            .eq([Why::RealTime, Why::WriteOrder]);

        let mut sentences = found.explanation.sentences.clone();
        sentences.extend(records.explain_renamed_processes(&selected));

        Scene {
            repeats_headline,
            headline: phrase::sentence(&found.explanation.headline),
            sentences,
            cycle: edges.unwrap_or_default(),
            letter: "",
            omitted_as_unobserved,
            omitted_for_space,
            faults: faults_around(&operations, faults),
            operations,
        }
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

    /// Formats the cells "called" and "returned" of an operation's row. They hold times if the
    /// scene has usable ones, and otherwise places in the file. An operation that never returned is
    /// "open".
    pub(crate) fn span(&self, shown: &Shown) -> (String, String) {
        if let Some(from) = shown.from
            && self.is_timed()
        {
            let instants = self.instants();
            let to = match shown.to {
                Some(to) if !shown.is_open() => instants.say(to),
                _ => "open".to_owned(),
            };
            return (instants.say(from), to);
        }

        // Formats without times list whole transactions, and have no events to name.
        if shown.call.f == Function::Txn && self.is_alone_on_one_line(shown) {
            let line = shown.invocation.line;
            return (format!("line {line}"), String::new());
        }

        // All rows name their events in the same way, so the naming is chosen from all of them.
        let origins = self
            .operations
            .iter()
            .flat_map(|other| other.end.into_iter().chain([other.invocation]));
        let naming = Naming::of(origins);
        let end = match shown.end {
            Some(end) if !shown.is_open() => naming.name(&end),
            _ => "open".to_owned(),
        };
        (naming.name(&shown.invocation), end)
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

/// Chooses the operations to show, preferring those that the explanation names. Also returns how
/// many were left out because their outcome is unknown and no answer shows their effect.
fn select_operations<'a>(
    found: &'a Counterexample,
    records: &Records<'_>,
) -> (Vec<&'a Recorded>, usize) {
    let named = named_by_explanation(found);
    let all = found.operations.operations();
    let seen: HashSet<&Value> = all.iter().flat_map(seen).collect();
    let says_little = |operation: &&Recorded| {
        let recorded = records.recorded(operation);
        !named.contains(&operation.call.index) && is_unseen(recorded, &seen)
    };
    let unobserved = all.iter().filter(says_little).count();
    let unobserved = if unobserved > UNSEEN_MAX {
        unobserved
    } else {
        0
    };
    let mut chosen: Vec<&Recorded> = all
        .iter()
        .filter(|operation| unobserved == 0 || !says_little(operation))
        .collect();
    chosen.sort_by_key(|operation| (!named.contains(&operation.call.index), operation.called));
    // A counter's counterexample includes every add. If they are many, show only the operations
    // that the explanation names.
    let is_buried = chosen.len() > named.len() + SOURCES_MAX;
    if found.confirmed_by == ConfirmedBy::SecondCheck && !named.is_empty() && is_buried {
        chosen.truncate(named.len());
    }
    chosen.truncate(OPERATIONS_MAX);
    chosen.sort_by_key(|operation| operation.called);
    (chosen, unobserved)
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

/// Builds the table of a counterexample, numbered in the order of calls: a row for each `chosen`
/// operation, and for each failed update that would explain the violation. A row is *marked* if it
/// is part of the contradiction.
fn build_rows(found: &Counterexample, chosen: &[&Recorded], records: &Records<'_>) -> Vec<Shown> {
    let marked: HashSet<u64> = found.explanation.marked.iter().copied().collect();

    let mut rows = Vec::new();
    for operation in chosen.iter().copied().chain(&records.failed_updates) {
        // Shrinking drops answers that the proof does not need, so a row shows what was recorded.
        let recorded = records.recorded(operation);
        let (outcome, left_out) = records::without_irrelevant_elements(recorded, operation);
        let (called, returned) = records.call_and_return_positions(recorded);
        let key = recorded.input.key.clone().or_else(|| found.key.clone());
        rows.push(Shown {
            process: operation.process,
            call: Call {
                key,
                ..recorded.input.clone()
            },
            outcome,
            left_out,
            called,
            returned,
            route: records.route(recorded),
            marked: marked.contains(&operation.call.index),
            note: records.note(found, operation),
            ..Shown::of(recorded)
        });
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

/// The faults that were active while the marked operations ran, or had just ended.
fn faults_around(operations: &[Shown], faults: &[Band]) -> Vec<Band> {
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
    let active = |band: &&Band| band.from <= last && band.to.saturating_add(AFTERMATH) >= first;
    let mut around: Vec<Band> = faults.iter().filter(active).cloned().collect();
    around.sort_by_key(|band| (last.saturating_sub(band.to), band.from));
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

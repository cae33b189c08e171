//! A register ends at one value everywhere, and that value was written.

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{CompactHistory, Value};

use super::KeyHistory;
use crate::explain::words::values::short;
use crate::promises::one_pass::census::{DIVERGED, EXCUSED, LOST, NEVER_SENT};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, answer, key, row};
use crate::spec::values::canonical;
use crate::spec::verdict::Counterexample;

/// The updates that may have written one value.
#[derive(Default)]
struct ValueWriters {
    first: u32,
    last: u32,
    all: u32,
    unknown: u32,
    /// A read that showed the value before the quiet time.
    sighting: Option<u32>,
}

impl ValueWriters {
    /// Whether an update may have written it only while the final reads were under way.
    fn may_be_late(&self) -> bool {
        self.unknown > 0 && (self.all > 1 || self.sighting.is_none())
    }
}

fn written(history: &CompactHistory, op: u32) -> ValueId {
    match row(history, op) {
        swap if swap.action == Action::Cas => swap.replacement,
        write => write.argument,
    }
}

/// The value that an operation's answer says the register had.
fn found(history: &CompactHistory, op: u32) -> Option<ValueId> {
    let it = row(history, op);
    let found = match it.fate {
        Fate::Swapped => it.argument,
        _ if it.action == Action::Write => ValueId::ABSENT,
        _ => it.answer,
    };
    (found != ValueId::ABSENT).then_some(found)
}

pub(super) fn inspect(it: &KeyHistory<'_>, inspection: &mut Inspection<'_>) {
    let history = it.history;
    let initial = inspection.circumstances.initial.map(canonical);
    let initial = history.values().find(&initial.unwrap_or_default());
    let mut writers: FxHashMap<ValueId, ValueWriters> = FxHashMap::default();
    for op in it.unknown().chain(it.acknowledged()) {
        let of_value = writers.entry(written(history, op)).or_default();
        if of_value.all == 0 || op < of_value.first {
            of_value.first = op;
        }
        (of_value.last, of_value.all) = (op, of_value.all + 1);
        of_value.unknown += u32::from(row(history, op).fate == Fate::Unknown);
    }
    let seen = |read: u32| row(history, read).answer;
    for &read in &it.reads {
        let is_early = row(history, read).returned < it.stretch.calm && Some(seen(read)) != initial;
        if let Some(of_value) = writers.get_mut(&seen(read)).filter(|_| is_early) {
            of_value.sighting = Some(read);
        }
    }
    let is_unwritten = |read: &&u32| !writers.contains_key(&seen(**read));
    let is_invented = |&(op, value): &(u32, ValueId)| {
        let writes_it = |other: u32| other != op && written(history, other) == value;
        let has_cause = |of: &ValueWriters| it.has_cause(op, of.first, &writes_it);
        Some(value) != initial && !writers.get(&value).is_some_and(has_cause)
    };
    let answers = it.reads.iter().chain(&it.probes).chain(&it.updates);
    let mut answers = answers.filter_map(|&op| Some((op, found(history, op)?)));
    let (finals, name) = (&it.finals, |read: u32| key(history, read));
    let is_settled = |read: &u32| writers.get(&seen(*read)).is_none_or(|it| !it.may_be_late());
    let mut settled = finals.iter().copied().filter(is_settled);
    let first = settled.next();
    let other = settled.find(|&read| Some(seen(read)) != first.map(seen));
    if let Some((read, value)) = answers.find(is_invented) {
        inspection.census.count(NEVER_SENT, &|| name(read));
        let write = writers.get(&value).map(|it| it.first);
        if inspection.accuse(0, &|| invented(history, (read, value), write)) {
            let is_first = it.reads.first().is_none_or(|first| read <= *first);
            inspection.census.may_have_started_filled = is_first;
        }
    } else if let Some((&read, write)) = finals
        .iter()
        .find(is_unwritten)
        .zip(it.acknowledged().last())
    {
        inspection.census.count(LOST, &|| name(read));
        inspection.accuse(1, &|| forgotten(history, write, read));
    } else if let Some((one, other)) = first.zip(other) {
        inspection.census.count(DIVERGED, &|| name(one));
        let sources = [one, other]
            .into_iter()
            .filter_map(|it| writers.get(&seen(it)));
        let is_unknown = |it: &ValueWriters| it.unknown > 0;
        let sources =
            sources.flat_map(|it| [Some(it.last), it.sighting.filter(|_| is_unknown(it))]);
        let shown: Vec<u32> = sources.flatten().chain([one, other]).collect();
        inspection.accuse(2, &|| diverged(history, &shown, one, other));
    } else if finals.iter().any(|&read| seen(read) != seen(finals[0])) {
        inspection.census.count(EXCUSED, &|| name(finals[0]));
    }
}

fn said(history: &CompactHistory, read: u32) -> String {
    short(&answer(history, read))
}

/// `write` is the first one of that value, which came too late.
fn invented(
    history: &CompactHistory,
    (op, value): (u32, ValueId),
    write: Option<u32>,
) -> Counterexample {
    let it = Excerpt::of(history, "register", &[op, write.unwrap_or(op)]);
    let (process, register, when) = (it.process(op), it.it(op), it.began(op));
    let value = short(&history.values().get(value));
    let why = match write.filter(|write| *write != op) {
        Some(write) => format!("the first write of it was invoked at {}", it.began(write)),
        None => "no write that may have taken effect has that value".to_owned(),
    };
    it.told(format!(
        "{process} read {value} from {register} at {when}, but {why}"
    ))
}

fn forgotten(history: &CompactHistory, write: u32, read: u32) -> Counterexample {
    let it = Excerpt::of(history, "register", &[write, read]);
    let value: Value = history.values().get(written(history, write));
    let headline = format!(
        "{}'s final read of {} returned the initial value {} at {}, but {} had written {} {}",
        it.process(read),
        it.it(read),
        said(history, read),
        it.began(read),
        it.process(write),
        short(&value),
        it.returned(write)
    );
    it.told(headline)
}

fn diverged(history: &CompactHistory, shown: &[u32], one: u32, other: u32) -> Counterexample {
    let it = Excerpt::of(history, "register", shown);
    let read = |op| {
        format!(
            "{} read {} at {}",
            it.process(op),
            said(history, op),
            it.began(op)
        )
    };
    let (register, one, other) = (it.it(one), read(one), read(other));
    it.told(format!(
        "the final reads of {register} disagree: {one}, and {other}"
    ))
}

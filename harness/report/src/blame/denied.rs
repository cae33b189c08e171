//! Updates that were recorded as failed, and whose values were seen all the same.
//!
//! A failed update counts as not having happened, so the checker does not look there for a value
//! that was never written. Yet it is the likeliest source. A time-out is mostly recorded as a
//! failure by mistake, and the user would then search a correct system for a bug. An update is
//! blamed where nothing else that can have happened explains what was seen. Where values repeat it
//! is only said that it would explain the rest.

mod makers;
mod retrial;
mod texts;

use std::collections::{BTreeSet, HashMap, HashSet};

use testimony_checker::Counterexample;
use testimony_history::{
    Answer, Call, CompactHistory, Contents, Event, Function, Kind, Model, Naming, Operation,
    Process, Recording, Value,
};

use crate::words::phrase::{self, Instants};
use makers::{Sight, Updates};

/// Updates named at most; the others are counted.
const NAMED_MAX: usize = 3;
/// Answers looked at; of a thousand elements that were read one is as good as another.
const SIGHTS_MAX: usize = 100;
/// Updates with which a contradiction is judged again.
const RETRIALS_MAX: usize = 16;
/// Characters of a value or of an error in a sentence.
const TEXT_MAX: usize = 48;

/// Updates that were recorded as failed, one of which must have happened for a contradiction to be
/// none.
#[derive(Clone, Debug)]
pub struct Denied {
    /// The latest of them, in the order of their calls.
    pub updates: Vec<Operation<Call, Answer>>,
    /// How many there are.
    count: usize,
    /// How the value came to light; `None` if it may be of another update.
    seen: Option<&'static str>,
}

impl Denied {
    /// Those that a counterexample from `history` rests on, where each object starts as `initial`.
    /// O(n) for n operations.
    pub fn of(
        found: &Counterexample,
        history: &CompactHistory,
        initial: Option<&Value>,
    ) -> Option<Self> {
        let updates = Updates::of(found.key.as_ref(), history, initial)?;
        let sights = sights(found, history);
        let certain = sights.iter().find_map(|(seer, sight)| {
            let denied = updates.denied(sight, *seer);
            (!denied.is_empty()).then_some((denied, *seer))
        });
        if let Some((mut denied, seer)) = certain {
            let count = denied.len();
            let latest = denied.split_off(count.saturating_sub(NAMED_MAX));
            return Some(Denied {
                updates: latest.into_iter().map(|it| history.operation(it)).collect(),
                count,
                seen: Some(seen(history.model(), &history.call(seer).f)),
            });
        }
        let alike = sights
            .iter()
            .map(|(seer, sight)| updates.alike(sight, *seer));
        let alike: BTreeSet<usize> = alike.flatten().collect();
        let mut latest = alike.into_iter().rev().take(RETRIALS_MAX);
        let update = latest.find(|&it| retrial::is_cleared(found, history, it, initial))?;
        Some(Denied {
            updates: vec![history.operation(update)],
            count: 1,
            seen: None,
        })
    }

    /// Lets an explanation blame them. `events` are at least those of the updates.
    pub fn blame(&self, found: &mut Counterexample, events: &[Event]) {
        let Some(last) = self.updates.last() else {
            return;
        };
        let end = last.end.map(|end| end.index);
        let end = events.iter().find(|event| Some(event.index) == end);
        let error = end.and_then(|event| event.error.as_ref());
        let error = error.map(|error| phrase::shorten(&phrase::plainly(error), TEXT_MAX));
        let update = format!("p{}'s {}", process(last, events), noun(&last.input));
        let circumstances = circumstances(last, error.as_deref());
        let explanation = &mut found.explanation;
        if let Some(seen) = self.seen {
            let headline = self.headline(&update, &circumstances, seen, error.is_some());
            let known = std::mem::replace(&mut explanation.headline, headline);
            if explanation.sentences.len() < 2 {
                explanation.sentences.clear();
            }
            let known = format!("{}.", phrase::sentence(&known));
            explanation.sentences.insert(0, known);
        } else {
            explanation.sentences.push(format!(
                "All of this would fit if {update} had been done, which was recorded as failed \
                 ({circumstances})."
            ));
        }
        explanation.sentences.push(advice(error.as_deref()));
        let updates = self.updates.iter();
        explanation.marked.extend(updates.map(|it| it.call.index));
        explanation.marked.sort_unstable();
    }

    fn headline(&self, update: &str, circumstances: &str, seen: &str, is_told_why: bool) -> String {
        let failed = match self.count {
            1 => format!("{update} was recorded as failed ({circumstances}), and {seen}"),
            many => format!(
                "{many} updates were recorded as failed, the last of them {update} \
                 ({circumstances}), and one of them {seen}"
            ),
        };
        let doubt = if is_told_why {
            "this error does not mean \"certainly not done\""
        } else {
            "the update had not certainly failed"
        };
        format!("{failed}: either {doubt}, or the system applied an update that it refused")
    }
}

/// The observations of an explanation's marked operations, each with its number in the history.
fn sights(found: &Counterexample, history: &CompactHistory) -> Vec<(usize, Sight)> {
    let marked = &found.explanation.marked;
    let operations = found.operations.operations().iter();
    let seers: HashMap<u64, &Operation<Call, Answer>> = operations
        .filter(|operation| marked.contains(&operation.call.index))
        .map(|operation| (operation.call.index, operation))
        .collect();
    let numbers = history.called_at(marked).into_iter();
    let seers = numbers.filter_map(|it| Some((it, *seers.get(&history.index(it))?)));
    let sights = seers.flat_map(|(number, seer)| {
        let sights = Sight::all(history.model(), seer).into_iter();
        sights.map(move |sight| (number, sight))
    });
    sights.take(SIGHTS_MAX).collect()
}

/// Why an update is said to have failed, and when.
fn circumstances(update: &Operation<Call, Answer>, error: Option<&str>) -> String {
    let when = update.end.map(|end| match end.time {
        Some(time) => format!("{} s", Instants::telling_apart([]).say(time)),
        None => Naming::of([update.call, end]).name(&end),
    });
    let circumstances: Vec<&str> = error.into_iter().chain(when.as_deref()).collect();
    circumstances.join(", ")
}

/// The operations that an explanation blames outside the counterexample, by the index of the call.
pub(crate) fn blamed(found: &Counterexample) -> HashSet<u64> {
    let operations = found.operations.operations().iter();
    let shown: HashSet<u64> = operations.map(|operation| operation.call.index).collect();
    let marked = found.explanation.marked.iter().copied();
    marked.filter(|it| !shown.contains(it)).collect()
}

/// The call and the end of each update that an explanation blames and that was recorded as failed.
pub(crate) fn events<'a>(
    found: &Counterexample,
    recording: &'a Recording,
) -> Vec<(&'a Event, &'a Event)> {
    let mut blamed = blamed(found);
    let mut events = recording.events.iter();
    let mut pairs = Vec::new();
    while !blamed.is_empty()
        && let Some(call) = events.next()
    {
        if blamed.remove(&call.index) {
            let mut rest = events.clone();
            let end = rest.find(|event| event.process == call.process);
            pairs.extend(
                end.filter(|end| end.kind == Kind::Fail)
                    .map(|end| (call, end)),
            );
        }
    }
    pairs
}

/// The calling process, as the recording names it.
pub(super) fn process(operation: &Operation<Call, Answer>, events: &[Event]) -> u64 {
    let call = events
        .iter()
        .find(|event| event.index == operation.call.index);
    match call.map(|event| &event.process) {
        Some(Process::Client(process)) => *process,
        _ => operation.process,
    }
}

/// An update as a noun: `write of x=5`.
fn noun(call: &Call) -> String {
    let value = call.value.as_ref().map(|it| phrase::value(it, TEXT_MAX));
    let value = value.unwrap_or_else(|| "nothing".to_owned());
    let key = call.key.as_ref().map(phrase::key_name);
    match (&call.f, &call.value, key) {
        (Function::Write, _, Some(key)) => format!("write of {key}={value}"),
        (Function::Cas, Some(Value::List(pair)), key) if pair.len() == 2 => {
            let [old, new] = [&pair[0], &pair[1]].map(|it| phrase::value(it, TEXT_MAX));
            let of = key.map(|key| format!(" of {key}")).unwrap_or_default();
            format!("swap{of} from {old} to {new}")
        }
        (Function::Remove, None, Some(key)) => format!("removal of {key}"),
        (f, _, key) => {
            let to = key.map(|key| format!(" to {key}")).unwrap_or_default();
            format!("{f} of {value}{to}")
        }
    }
}

/// How people say that an answer showed a value.
fn seen(model: Model, by: &Function) -> &'static str {
    match (model.contents(), by) {
        (Contents::Number, _) => "was counted",
        (_, Function::Read) => "was read",
        (_, Function::Dequeue) => "was dequeued",
        _ => "was found",
    }
}

/// The advice for a violation that the recording is to blame for.
fn advice(error: Option<&str>) -> String {
    let doubt = match error {
        Some(error) => format!("\"{error}\" can also mean that it was done, or will be"),
        None => "it can have been done all the same, or be done later".to_owned(),
    };
    format!(
        "If {doubt}, record it as `info` and not as `fail`; in a scenario, take it out of `failed`."
    )
}

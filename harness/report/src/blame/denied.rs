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
use testimony_core::{
    Answer, Call, CompactHistory, Contents, Event, Function, Kind, Model, Naming, Operation,
    Process, Recording, Value,
};

use crate::words::phrase::{self, Instants};
use makers::{Observation, Updates};

/// The most updates that a report names. It only counts the others.
const NAMED_MAX: usize = 3;
/// The most observations that are examined. A read of a large set has one for each element.
const OBSERVATIONS_MAX: usize = 100;
/// The most failed updates for which a counterexample is judged again.
const RETRIALS_MAX: usize = 16;
/// The most characters of a value or of an error in a sentence.
const TEXT_MAX: usize = 48;

/// Updates that were recorded as failed, one of which would explain a counterexample if it had
/// taken effect.
#[derive(Clone, Debug)]
pub struct Denied {
    /// The latest few failed updates that would explain the counterexample, in the order of their
    /// calls.
    pub updates: Vec<Operation<Call, Answer>>,
    /// How many failed updates would explain the counterexample.
    count: usize,
    /// How the value was observed, such as "was read". `None` if another update may be its source.
    how_observed: Option<&'static str>,
}

impl Denied {
    /// Finds updates that were recorded as failed, but would explain the counterexample if they had
    /// taken effect, as when a client reports a time-out as a failure. Returns `None` if there are
    /// none. Each object of `history` starts as `initial`. O(n) for n operations.
    pub fn of(
        found: &Counterexample,
        history: &CompactHistory,
        initial: Option<&Value>,
    ) -> Option<Self> {
        let updates = Updates::find(found.key.as_ref(), history, initial)?;
        let observations = observations(found, history);

        // Failed updates are certainly to blame if nothing else explains what an operation saw.
        for (observer, observation) in &observations {
            let culprits = updates.failed_sole_sources(observation, *observer);
            if !culprits.is_empty() {
                return Some(Denied::certain(&culprits, *observer, history));
            }
        }

        // Otherwise another update may have written the same value, so name a failed one only if
        // applying it makes the violation disappear.
        let suspect = latest_suspects(&updates, &observations)
            .find(|&update| retrial::passes_with_update(found, history, update, initial))?;
        Some(Denied {
            updates: vec![history.operation(suspect)],
            count: 1,
            how_observed: None,
        })
    }

    /// Blames `culprits`, the only updates that explain what the operation `observer` saw.
    fn certain(culprits: &[usize], observer: usize, history: &CompactHistory) -> Self {
        let count = culprits.len();
        let latest = &culprits[count.saturating_sub(NAMED_MAX)..];
        Denied {
            updates: latest
                .iter()
                .map(|&number| history.operation(number))
                .collect(),
            count,
            how_observed: Some(describe_observation(
                history.model(),
                &history.call(observer).f,
            )),
        }
    }

    /// Adds to the explanation of `found` that an update recorded as failed would explain it.
    /// `events` must include the events of those updates.
    pub fn blame(&self, found: &mut Counterexample, events: &[Event]) {
        let Some(last_update) = self.updates.last() else {
            return;
        };
        let error = short_error_message(last_update, events);
        let update = describe_with_process(last_update, events);
        let circumstances = describe_failure(last_update, error.as_deref());

        if let Some(how_observed) = self.how_observed {
            // Nothing else explains what was seen, so the failed update becomes the headline.
            let headline = self.headline(&update, &circumstances, how_observed, error.is_some());
            replace_headline(found, headline);
        } else {
            found.explanation.sentences.push(format!(
                "All of this would fit if {update} had been done, which was recorded as failed \
                 ({circumstances})."
            ));
        }
        found.explanation.sentences.push(advice(error.as_deref()));

        // Highlight the failed updates in the table of operations.
        let highlighted = &mut found.explanation.marked;
        highlighted.extend(self.updates.iter().map(|failed| failed.call.index));
        highlighted.sort_unstable();
    }

    fn headline(
        &self,
        update: &str,
        circumstances: &str,
        how_observed: &str,
        has_error: bool,
    ) -> String {
        let failed = match self.count {
            1 => format!("{update} was recorded as failed ({circumstances}), and {how_observed}"),
            many => format!(
                "{many} updates were recorded as failed, the last of them {update} \
                 ({circumstances}), and one of them {how_observed}"
            ),
        };
        let doubt = if has_error {
            "this error does not mean \"certainly not done\""
        } else {
            "the update had not certainly failed"
        };
        format!("{failed}: either {doubt}, or the system applied an update that it refused")
    }
}

/// The error with which an update failed, shortened to fit into a sentence.
fn short_error_message(update: &Operation<Call, Answer>, events: &[Event]) -> Option<String> {
    let end_index = update.end?.index;
    let end = events.iter().find(|event| event.index == end_index)?;
    let error = end.error.as_ref()?;
    Some(phrase::shorten(&phrase::plainly(error), TEXT_MAX))
}

/// Names an update together with the process that called it.
fn describe_with_process(update: &Operation<Call, Answer>, events: &[Event]) -> String {
    let caller = process(update, events);
    format!("p{caller}'s {}", describe_update(&update.input))
}

/// Gives the explanation a new headline. The old one becomes its first sentence, and takes the
/// place of a lone sentence.
fn replace_headline(found: &mut Counterexample, headline: String) {
    let explanation = &mut found.explanation;
    let old_headline = std::mem::replace(&mut explanation.headline, headline);
    if explanation.sentences.len() == 1 {
        explanation.sentences.clear();
    }
    let opening = format!("{}.", phrase::sentence(&old_headline));
    explanation.sentences.insert(0, opening);
}

/// The last few failed updates that may explain one of the observations, the latest first.
fn latest_suspects(
    updates: &Updates<'_>,
    observations: &[(usize, Observation)],
) -> impl Iterator<Item = usize> + use<> {
    let mut suspects: BTreeSet<usize> = BTreeSet::new();
    for (observer, observation) in observations {
        suspects.extend(updates.failed_possible_sources(observation, *observer));
    }
    suspects.into_iter().rev().take(RETRIALS_MAX)
}

/// The observations of an explanation's marked operations, each with its number in the history.
fn observations(found: &Counterexample, history: &CompactHistory) -> Vec<(usize, Observation)> {
    let marked = &found.explanation.marked;
    let operations = found.operations.operations().iter();
    let observers: HashMap<u64, &Operation<Call, Answer>> = operations
        .filter(|operation| marked.contains(&operation.call.index))
        .map(|operation| (operation.call.index, operation))
        .collect();
    let numbers = history.called_at(marked).into_iter();
    let observers =
        numbers.filter_map(|number| Some((number, *observers.get(&history.index(number))?)));
    let observations = observers.flat_map(|(number, observer)| {
        let observations = Observation::all(history.model(), observer).into_iter();
        observations.map(move |observation| (number, observation))
    });
    observations.take(OBSERVATIONS_MAX).collect()
}

/// Why an update is said to have failed, and when.
fn describe_failure(update: &Operation<Call, Answer>, error: Option<&str>) -> String {
    let when = update.end.map(|end| match end.time {
        Some(time) => format!("{} s", Instants::telling_apart([]).say(time)),
        None => Naming::of([update.call, end]).name(&end),
    });
    let circumstances: Vec<&str> = error.into_iter().chain(when.as_deref()).collect();
    circumstances.join(", ")
}

/// The operations that an explanation blames outside the counterexample, by the index of the call.
pub(crate) fn blamed_call_indices(found: &Counterexample) -> HashSet<u64> {
    let operations = found.operations.operations().iter();
    let shown: HashSet<u64> = operations.map(|operation| operation.call.index).collect();
    let marked = found.explanation.marked.iter().copied();
    marked.filter(|index| !shown.contains(index)).collect()
}

/// The call and the end of each update that an explanation blames and that was recorded as failed.
pub(crate) fn events<'a>(
    found: &Counterexample,
    recording: &'a Recording,
) -> Vec<(&'a Event, &'a Event)> {
    let mut blamed = blamed_call_indices(found);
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
fn describe_update(call: &Call) -> String {
    let value = call
        .value
        .as_ref()
        .map(|value| phrase::value(value, TEXT_MAX));
    let value = value.unwrap_or_else(|| "nothing".to_owned());
    let key = call.key.as_ref().map(phrase::key_name);
    match (&call.f, &call.value, key) {
        (Function::Write, _, Some(key)) => format!("write of {key}={value}"),
        (Function::Cas, Some(Value::List(pair)), key) if pair.len() == 2 => {
            let [old, new] = [&pair[0], &pair[1]].map(|value| phrase::value(value, TEXT_MAX));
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

/// The phrase for how the function `by` observed a value, such as "was read".
fn describe_observation(model: Model, by: &Function) -> &'static str {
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

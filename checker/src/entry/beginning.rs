//! Judges histories that do not say what their objects started as.
//!
//! A recording of a store that was not empty has reads of what no recorded call wrote. If any first
//! value explains them, the history is no violation; if none does, it is illegal whatever was
//! there.

mod plausible;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{CompactHistory, Model, RecordedHistory, Value};

use super::decide_recorded;
use crate::objects::for_object;
use crate::objects::guesses::Guesses;
use crate::objects::object::Object;
use crate::objects::starts::Starts;
use crate::sorting::sorted_once;
use crate::spec::budget::Budget;
use crate::spec::operations::Recorded;
use crate::spec::verdict::{Counterexample, Exhausted, Judgement, Reason, Verdict, Witness};

/// The result for a history whose initial values are unknown.
#[derive(Clone, Debug)]
pub struct AnyBeginning {
    /// Linearizable if each key has a first value that explains it; illegal if a key has none.
    pub judgement: Judgement,
    /// The keys that need an initial value other than the default, with that value. For an illegal
    /// key it is the value that the counterexample assumes.
    pub beginnings: Vec<(Option<Value>, Value)>,
}

impl AnyBeginning {
    /// The one value that every key which needs one started as.
    pub fn common(&self) -> Option<&Value> {
        let mut values = self.beginnings.iter().map(|(_, value)| value);
        let first = values.next()?;
        values.all(|value| value == first).then_some(first)
    }
}

/// Judges each key of a history from whatever value explains it. Takes as long as
/// [`check_recorded`](crate::check_recorded) for each value that may have been there at first:
/// those that were seen before anything was surely changed. A key is undecided if it has too many
/// of them, or needs an element that was seen only after the history had added it too.
///
/// ```
/// use testimony_checker::{Budget, Verdict, beginning::check_from_any};
/// use testimony_history::{Model, ReadOptions, Value, read};
///
/// let read_zero = br#"{"testimony":1,"model":"register"}
/// {"process":0,"type":"invoke","f":"read"}
/// {"process":0,"type":"ok","f":"read","value":0}
/// "#;
/// let recording = read(read_zero, &ReadOptions::default())?;
/// let (history, _) = recording.history(Model::Register)?;
/// let found = check_from_any(Model::Register, &history, &Budget::for_tests());
/// assert!(matches!(found.judgement.verdict, Verdict::Linearizable(_)));
/// assert_eq!(found.common(), Some(&Value::Int(0)));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn check_from_any(model: Model, history: &RecordedHistory, budget: &Budget) -> AnyBeginning {
    check_from(model, history, budget, None)
}

/// Like [`check_from_any`], but only a plausible initial value explains a key. A counter that only
/// grows did not start below zero. A key did not start as a value that the history had begun to
/// write to it before any answer showed that value, unless another key needs the same initial
/// value.
pub fn check_from_plausible(
    model: Model,
    history: &RecordedHistory,
    budget: &Budget,
) -> AnyBeginning {
    let mut shared = FxHashSet::default();
    let alone = check_from(model, history, budget, Some(&plausible::is_plausible));
    if !matches!(alone.judgement.verdict, Verdict::Illegal(_)) {
        return alone;
    }
    for (_, part) in by_key(model, history) {
        let (judgement, beginning) =
            judge_key(model, &part, budget, Some(&plausible::is_plausible));
        if matches!(judgement.verdict, Verdict::Linearizable(_)) {
            shared.extend(beginning);
        }
    }
    if shared.is_empty() {
        return alone;
    }
    check_from(
        model,
        history,
        budget,
        Some(&|value, operations| {
            shared.contains(value) || plausible::is_plausible(value, operations)
        }),
    )
}

/// Whether a key with these operations is tried with a first value; `None` admits all.
type Admits<'a> = Option<&'a dyn Fn(&Value, &[Recorded]) -> bool>;

/// Checks whether a history is linearizable when the initial values of its keys are unknown.
/// `value_filter` limits which initial values are tried.
fn check_from(
    model: Model,
    history: &RecordedHistory,
    budget: &Budget,
    value_filter: Admits<'_>,
) -> AnyBeginning {
    let mut overall = empty_judgement();
    let mut initial_values = Vec::new();

    // Keys are independent, so check each on its own.
    for (key, key_history) in by_key(model, history) {
        let (judgement, initial_value) = judge_key(model, &key_history, budget, value_filter);
        if let Some(value) = initial_value {
            initial_values.push((key.clone(), value));
        }

        let key_verdict = add_statistics(&mut overall, judgement);
        merge_verdict(&mut overall.verdict, key, key_verdict);
        if matches!(overall.verdict, Verdict::Illegal(_)) {
            break;
        }
    }

    AnyBeginning {
        judgement: overall,
        beginnings: initial_values,
    }
}

/// Merges the verdict on `key` into that on the earlier keys, of which none is illegal. The worse
/// verdict wins.
fn merge_verdict(overall: &mut Verdict, key: Option<Value>, key_verdict: Verdict) {
    match key_verdict {
        Verdict::Linearizable(key_witness) => {
            if let Verdict::Linearizable(witness) = overall {
                witness.partitions.extend(key_witness.partitions);
            }
        }
        Verdict::Undecided(why) => {
            // The first undecided key gives the reason, and the others are only counted.
            if let Verdict::Undecided(first) = overall {
                first.partitions += 1;
            } else {
                *overall = Verdict::Undecided(Exhausted {
                    key,
                    partitions: 1,
                    ..why
                });
            }
        }
        illegal @ Verdict::Illegal(_) => *overall = illegal,
    }
}

fn empty_judgement() -> Judgement {
    Judgement {
        verdict: Verdict::Linearizable(Witness::default()),
        operations: 0,
        partitions: 0,
        steps: 0,
        stored: 0,
        algorithms: Vec::new(),
    }
}

/// Adds what a key cost to the whole, and gives its verdict.
fn add_statistics(whole: &mut Judgement, part: Judgement) -> Verdict {
    whole.operations += part.operations;
    whole.partitions += part.partitions;
    whole.steps += part.steps;
    whole.stored += part.stored;
    whole.algorithms = sorted_once(whole.algorithms.iter().copied().chain(part.algorithms));
    part.verdict
}

/// The operations on each key, with what the whole history says about their order.
fn by_key(
    model: Model,
    history: &RecordedHistory,
) -> impl Iterator<Item = (Option<Value>, RecordedHistory)> {
    let mut numbers: FxHashMap<Option<Value>, Vec<u32>> = FxHashMap::default();
    for (number, operation) in (0..).zip(history.operations()) {
        let key = operation.input.key.clone();
        numbers.entry(key).or_default().push(number);
    }
    let history = CompactHistory::of(model, history);
    let parts = sorted_once(numbers).into_iter();
    parts.map(move |(key, numbers)| (key, history.select(&numbers)))
}

/// Checks whether some initial value makes the history of one key linearizable. Also returns the
/// initial value that the judgement assumes, unless that is the default.
fn judge_key(
    model: Model,
    key_history: &RecordedHistory,
    budget: &Budget,
    value_filter: Admits<'_>,
) -> (Judgement, Option<Value>) {
    // There is no need to guess unless the default value leads to a violation.
    let from_default = decide_recorded(model, None, key_history, budget);
    if !from_default.is_illegal() {
        return (from_default.conclude(), None);
    }

    let (guesses, other_candidates) = candidate_initial_values(model, key_history, value_filter);
    let likely_values = guesses.values.iter().chain(&other_candidates.likely);
    if let Some(result) = try_initial_values(model, key_history, likely_values, budget) {
        return result;
    }

    // All likely values fail. To avoid a false alarm, rule out the unlikely ones too.
    let all_fail = all_unlikely_values_fail(model, key_history, &other_candidates, budget);
    let violation = from_default.conclude();
    if all_fail {
        illegal_from_any(model, key_history, violation, &guesses, budget)
    } else {
        (ask_for_initial_value(violation), None)
    }
}

/// Judges a key from each initial value until one explains it, and returns that value with its
/// judgement. Failing that, returns the first undecided judgement, or `None` if all are illegal.
fn try_initial_values<'a>(
    model: Model,
    key_history: &RecordedHistory,
    values: impl Iterator<Item = &'a Value>,
    budget: &Budget,
) -> Option<(Judgement, Option<Value>)> {
    // One value that explains the key is enough. A value that is undecided might be one.
    let mut first_undecided = None;
    for value in values {
        let decision = decide_recorded(model, Some(value), key_history, budget);
        if decision.is_undecided() {
            first_undecided.get_or_insert(decision);
            if budget.stopped() {
                break;
            }
        } else if !decision.is_illegal() {
            return Some((decision.conclude(), Some(value.clone())));
        }
    }
    first_undecided.map(|decision| (decision.conclude(), None))
}

/// Whether the candidates cover every initial value, and the key is illegal from each unlikely one.
fn all_unlikely_values_fail(
    model: Model,
    key_history: &RecordedHistory,
    candidates: &Starts,
    budget: &Budget,
) -> bool {
    let fails =
        |value: &Value| decide_recorded(model, Some(value), key_history, budget).is_illegal();
    candidates.is_exhaustive && candidates.unlikely.iter().all(fails)
}

/// Makes a judgement undecided, with a message that asks the user for the initial value.
fn ask_for_initial_value(mut judgement: Judgement) -> Judgement {
    judgement.verdict = Verdict::Undecided(Exhausted::because(Reason::Reading(
        "an initial value may explain the history: give it with `--initial JSON` \
         (`[]` for an empty queue, set or log, `null` for a free lock)"
            .to_owned(),
    )));
    judgement
}

/// Lists the initial values to try: the guesses, and the further candidates that aim to cover every
/// value. With `admits`, only the guesses that it accepts are listed.
fn candidate_initial_values(
    model: Model,
    key_history: &RecordedHistory,
    admits: Admits<'_>,
) -> (Guesses, Starts) {
    let mut guesses = Guesses::from_history(key_history, for_object!(model, B => B::first_values));
    let mut other_candidates = Starts::default();
    if let Some(admits) = admits {
        guesses
            .values
            .retain(|value| admits(value, key_history.operations()));
        other_candidates.is_exhaustive = guesses.is_exhaustive;
    } else {
        other_candidates = Starts::from_history(key_history, for_object!(model, B => B::starts));
        other_candidates
            .likely
            .retain(|value| !guesses.values.contains(value));
    }
    (guesses, other_candidates)
}

/// Chooses the counterexample for a key that no initial value explains. It keeps `plain`, from the
/// default value, if that is illegal from every guess too. Otherwise it starts from the likeliest
/// guess, so that the explanation does not blame what may have been there at first.
fn illegal_from_any(
    model: Model,
    part: &RecordedHistory,
    plain: Judgement,
    guesses: &Guesses,
    budget: &Budget,
) -> (Judgement, Option<Value>) {
    let holds = |found: &Counterexample, value: &Value| {
        decide_recorded(model, Some(value), &found.operations, budget).is_illegal()
    };
    match (&plain.verdict, guesses.values.first()) {
        (Verdict::Illegal(found), Some(likeliest))
            if !guesses.was_empty && !guesses.values.iter().all(|value| holds(found, value)) =>
        {
            let judgement = decide_recorded(model, Some(likeliest), part, budget).conclude();
            (judgement, Some(likeliest.clone()))
        }
        _ => (plain, None),
    }
}

#[cfg(test)]
mod tests;

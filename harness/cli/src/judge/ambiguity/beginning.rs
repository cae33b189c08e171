//! Objects whose initial values the file does not state.

pub(super) mod reported;

use testimony_checker::beginning::{AnyBeginning, check_from_any, check_from_plausible};
use testimony_checker::{Budget, Counterexample, Standing, Verdict, decide_compact};
use testimony_history::account::Concern;
use testimony_history::{Answer, Outcome, Promise, Property, Value};

use super::alternative::{Advice, Alternative, BaselineVerdict, Change};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::shell::limits::Limits;

/// Searches for initial values from which the history is linearizable, if they are unknown.
pub(super) fn search_initial_values(file: &HistoryFile, limits: &Limits) -> Option<AnyBeginning> {
    let check = match (file.property(), file.beginning) {
        (Property::Linearizable, Beginning::Any) => check_from_any,
        (Property::Linearizable, Beginning::Unstated) => check_from_plausible,
        _ => return None,
    };
    let (budget, _deadline) = limits.start();
    Some(check(file.model(), &file.history.expand(), &budget))
}

/// Lists the ways in which a violation could be a false alarm because the database did not start
/// empty. For example, reading a 5 that no client wrote is correct if the key started as 5.
pub(super) fn with_initial_values(baseline: &BaselineVerdict<'_>) -> Vec<Alternative> {
    // Reuse the result if the whole history has already been searched for initial values.
    if let Some(search) = baseline.initial_search {
        return alternatives_from_search(baseline, search);
    }

    // Guess only if the file does not state its initial values, and they could matter.
    if baseline.file.beginning != Beginning::Unstated {
        return Vec::new();
    }
    let Some(counterexample) = baseline.found else {
        return Vec::new();
    };
    let (budget, _deadline) = baseline.limits.start();
    if !may_initial_values_explain(baseline, counterexample, &budget) {
        return Vec::new();
    }

    // Try the likeliest value first, and fall back on general advice.
    let mut alternatives = Vec::new();
    if let Some(value) = likely_initial_value(baseline.file, counterexample, &budget) {
        alternatives.push(starting_from(value));
    }
    alternatives.push(starting_from_unknown_values());
    alternatives
}

/// The interpretation in which the objects started as `value`. It is tried before it is suggested,
/// since a wrong `--initial` could lead to a false violation.
fn starting_from(value: Value) -> Alternative {
    let advice = Advice::PassesIf(suggest_initial(&value));
    let change = Change::to(move |file| {
        let mut other = file.with_history(&file.history.expand());
        other.initial = Some(value.clone());
        other.beginning = Beginning::Known;
        Ok(other)
    });
    Alternative::new(Concern::Violation, change, advice)
}

/// The interpretation in which the objects started with values that only the user can supply.
fn starting_from_unknown_values() -> Alternative {
    let how = "the objects did not start empty: give their initial value with --initial, or record \
               a first update of each";
    Alternative::untestable(Advice::PassesIf(how.to_owned()))
}

/// Turns the result of a search for initial values into the advice that the user gets.
fn alternatives_from_search(
    baseline: &BaselineVerdict<'_>,
    search: &AnyBeginning,
) -> Vec<Alternative> {
    match &search.judgement.verdict {
        Verdict::Linearizable(_) => {
            // Suggest a value only if it suits all keys, since `--initial` also applies to the
            // keys that started empty.
            let common = search.common().filter(|value| {
                search.beginnings.len() == search.judgement.partitions
                    || linearizability(baseline.file, Some(value), baseline.limits)
                        == Standing::Holds
            });
            let how = match common {
                Some(value) => suggest_initial(value),
                None => "each key started as another value: `--initial unknown`".to_owned(),
            };
            vec![Alternative::untestable(Advice::PassesIf(how))]
        }
        Verdict::Undecided(why) => {
            vec![Alternative::untestable(Advice::Undecided(why.clone()))]
        }
        Verdict::Illegal(_) => Vec::new(),
    }
}

/// Whether the counterexample may be legal if its objects did not start empty.
fn may_initial_values_explain(
    baseline: &BaselineVerdict<'_>,
    counterexample: &Counterexample,
    budget: &Budget,
) -> bool {
    if let Some(census) = baseline.census() {
        return census.may_have_started_filled;
    }

    let search = check_from_plausible(baseline.file.model(), &counterexample.operations, budget);
    match search.judgement.verdict {
        // If no key needs an initial value, the keys contradict each other from any start.
        Verdict::Linearizable(_) => !search.beginnings.is_empty(),
        Verdict::Undecided(_) => true,
        Verdict::Illegal(_) => false,
    }
}

/// Doubts a violation across keys if the initial values are unknown, since that order is searched
/// only from an empty start. The violation stands if all of its answers are empty, because no other
/// start would explain them.
pub(super) fn across_keys(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    if baseline.file.beginning != Beginning::Any || !baseline.detailed?.keys.is_across_keys {
        return None;
    }
    let shows_something = |answer: &Answer| {
        let is_something = |value: &Value| *value != Value::Null && *value != Value::list([]);
        answer.swapped.is_some() || answer.value.iter().chain(&answer.result).any(is_something)
    };
    let mut operations = baseline.found?.operations.operations().iter();
    operations
        .find(|op| matches!(&op.outcome, Outcome::Completed(answer) if shows_something(answer)))?;
    let advice = Advice::undecided(
        "from an empty start the clients' orders across keys contradict each other, and another \
         start may explain them: give it with `--initial JSON`"
            .to_owned(),
    );
    Some(Alternative::new(
        Concern::Violation,
        Change::Unknown,
        advice,
    ))
}

/// The initial value that explains a counterexample.
fn likely_initial_value(
    file: &HistoryFile,
    found: &Counterexample,
    budget: &Budget,
) -> Option<Value> {
    if Promise::only_for(file.model()).is_some() {
        return None;
    }
    check_from_any(file.model(), &found.operations, budget)
        .common()
        .cloned()
}

fn suggest_initial(value: &Value) -> String {
    let typed = testimony_engine::quoted(&value.to_string());
    format!("it started as {value}: `--initial {typed}`")
}

/// Decides whether the history is linearizable from `initial`, without producing evidence.
pub(super) fn linearizability(
    file: &HistoryFile,
    initial: Option<&Value>,
    limits: &Limits,
) -> Standing {
    let (budget, _deadline) = limits.start();
    let decision = decide_compact(initial, &file.history, &budget);
    if decision.is_illegal() {
        Standing::Violated
    } else if decision.is_undecided() {
        Standing::Undecided
    } else {
        Standing::Holds
    }
}

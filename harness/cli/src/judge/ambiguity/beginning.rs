//! Objects whose initial values the file does not state.

use testimony_checker::beginning::{AnyBeginning, check_from_any, check_from_plausible};
use testimony_checker::{Budget, Counterexample, Standing, Verdict, decide_compact};
use testimony_history::account::Concern;
use testimony_history::{Answer, Outcome, Promise, Property, Value};

use super::alternative::{Advice, Alternative, Change, Doubted};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::shell::limits::Limits;

/// Searches for initial values from which the history is linearizable, if they are unknown.
pub(super) fn search(file: &HistoryFile, limits: &Limits) -> Option<AnyBeginning> {
    let check = match (file.property(), file.beginning) {
        (Property::Linearizable, Beginning::Any) => check_from_any,
        (Property::Linearizable, Beginning::Unstated) => check_from_plausible,
        _ => return None,
    };
    let (budget, _deadline) = limits.start();
    Some(check(file.model(), &file.history.expand(), &budget))
}

/// Other interpretations of a violation, in which the objects had initial values instead of
/// starting empty.
pub(super) fn filled(subject: &Doubted<'_>) -> Vec<Alternative> {
    // For linearizability, the whole history has already been searched for initial values.
    if let Some(from_any_start) = subject.from_any {
        return match &from_any_start.judgement.verdict {
            Verdict::Linearizable(_) => {
                // Suggest a value only if it suits all keys, since `--initial` also applies to the
                // keys that started empty.
                let common = from_any_start.common().filter(|value| {
                    from_any_start.beginnings.len() == from_any_start.judgement.partitions
                        || linearizability(subject.file, Some(value), subject.limits)
                            == Standing::Holds
                });
                let how = match common {
                    Some(value) => started_as(value),
                    None => "each key started as another value: `--initial unknown`".to_owned(),
                };
                vec![Alternative::untestable(Advice::PassesIf(how))]
            }
            Verdict::Undecided(why) => {
                vec![Alternative::untestable(Advice::Undecided(why.clone()))]
            }
            Verdict::Illegal(_) => Vec::new(),
        };
    }

    // Without that search, ask whether initial values could explain the counterexample.
    let file = subject.file;
    let (Beginning::Unstated, Some(found)) = (file.beginning, subject.found) else {
        return Vec::new();
    };

    let (budget, _deadline) = subject.limits.start();
    let may_be_filled = if let Some(census) = subject.census() {
        census.may_have_started_filled
    } else {
        let from_any_start = check_from_plausible(file.model(), &found.operations, &budget);
        match from_any_start.judgement.verdict {
            // If no key needs an initial value, the keys contradict each other from any start.
            Verdict::Linearizable(_) => !from_any_start.beginnings.is_empty(),
            Verdict::Undecided(_) => true,
            Verdict::Illegal(_) => false,
        }
    };
    if !may_be_filled {
        return Vec::new();
    }

    // Suggest a value only if the promise is kept from it. Otherwise the suggested `--initial`
    // would lead to a violation that may be false.
    let mut alternatives = Vec::new();
    if let Some(value) = likely_value(file, found, &budget) {
        let advice = Advice::PassesIf(started_as(&value));
        let change = Change::to(move |file| {
            let mut other = file.with_history(&file.history.expand());
            other.initial = Some(value.clone());
            other.beginning = Beginning::Known;
            Ok(other)
        });
        alternatives.push(Alternative::new(Concern::Violation, change, advice));
    }

    let how = "the objects did not start empty: give their initial value with --initial, or record \
               a first update of each";
    alternatives.push(Alternative::untestable(Advice::PassesIf(how.to_owned())));
    alternatives
}

/// Doubts a violation across keys if the initial values are unknown, since that order is searched
/// only from an empty start. The violation stands if all of its answers are empty, because no other
/// start would explain them.
pub(super) fn across_keys(subject: &Doubted<'_>) -> Option<Alternative> {
    if subject.file.beginning != Beginning::Any || !subject.detailed?.keys.is_across_keys {
        return None;
    }
    let shows_something = |answer: &Answer| {
        let is_something = |value: &Value| *value != Value::Null && *value != Value::list([]);
        answer.swapped.is_some() || answer.value.iter().chain(&answer.result).any(is_something)
    };
    let mut operations = subject.found?.operations.operations().iter();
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
fn likely_value(file: &HistoryFile, found: &Counterexample, budget: &Budget) -> Option<Value> {
    if Promise::only_for(file.model()).is_some() {
        return None;
    }
    check_from_any(file.model(), &found.operations, budget)
        .common()
        .cloned()
}

fn started_as(value: &Value) -> String {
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
        Standing::Broken
    } else if decision.is_undecided() {
        Standing::Undecided
    } else {
        Standing::Holds
    }
}

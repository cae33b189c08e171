//! The alternatives in which operations have other values than they were read with.

use std::collections::BTreeSet;
use std::rc::Rc;

use testimony_checker::{Exhausted, Reason};
use testimony_history::account::Concern;
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{
    Answer, Call, Contents, Function, Model, Operation, Outcome, Promise, RecordedHistory, Value,
    Warning, spelled_alike,
};

use super::alternative::{Advice, Alternative, BaselineVerdict, Change, NoRewrite};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;

/// The most values that are tried in place of an argument that was never recorded.
const ARGUMENTS_MAX: usize = 64;

/// Whether misread values may explain the violation. False if a single-pass check counted no value
/// that was never sent, which saves expanding the history.
fn may_be_misread(baseline: &BaselineVerdict<'_>) -> bool {
    baseline
        .census()
        .is_none_or(|census| census.number("never sent") > 0)
}

/// The alternatives in which a number and its text, such as 523 and `"523"`, are the same value.
pub(super) fn as_text(baseline: &BaselineVerdict<'_>) -> Vec<Alternative> {
    let file = baseline.file;
    if file.compares_text || !may_be_misread(baseline) || !file.history.values().spells_alike() {
        return Vec::new();
    }
    // Jepsen's checkers for these promises tell numbers from strings, and EDN keeps the types.
    if baseline.census().is_some() && file.is_edn() {
        return Vec::new();
    }

    let advice = |how| Advice::PassesIf(format!("523 and \"523\" are the same: {how}"));
    let change = Change::to(|file| {
        let alike = spelled_alike(&file.history.expand()).ok_or(NoRewrite::Irrelevant)?;
        let mut other = file.with_history(&alike);
        other.compares_text = true;
        Ok(other)
    });
    let mut all = vec![Alternative {
        name_in_report: (file.account.records > 0).then(|| "`--as-text`".to_owned()),
        ..Alternative::new(Concern::Violation, change, advice("`--as-text`"))
    }];

    // `--as-text` does not apply to the messages of a poll or the events of a watch.
    if baseline.census().is_some() {
        all.push(Alternative::untestable(advice("record both alike")));
    }
    all
}

/// The interpretation in which a counter's additions return the value before them, as `fetch_add`
/// does.
pub(super) fn earlier_balances(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    let file = baseline.file;
    // Another tool's key-value history may also have counters among its keys.
    let is_foreign_map = file.account.records > 0 && file.model() == Model::Kv;
    if file.model().contents() != Contents::Number && !is_foreign_map {
        return None;
    }
    let rows = file.history.rows().iter();
    let additions = rows.filter(|row| row.action == Action::Add && row.fate == Fate::Completed);
    let mut answers = Vec::from_iter(additions.map(|row| row.answer));
    let are_all_answered = !answers.contains(&ValueId::ABSENT);
    answers.retain(|answer| *answer != ValueId::ABSENT);
    let initial = file.initial.as_ref().unwrap_or(&Value::Int(0));
    let initial = file.history.values().find(initial);
    let shows_initial = initial.is_some_and(|initial| answers.contains(&initial));
    // A lost addition also makes later answers too low, so more evidence is needed that the answers
    // are earlier balances.
    if answers.len() < 2 || !(shows_initial || (are_all_answered && baseline.census().is_none())) {
        return None;
    }
    let why = "its additions were answered with the balance before each of them; record the new \
               one (the answer plus the amount)";
    let name = "each addition's answer as the balance before it";
    let change = Change::to(with_new_balances);
    Some(Alternative {
        name_in_report: (shows_initial && file.promise().is_none()).then(|| name.to_owned()),
        ..Alternative::new(Concern::Violation, change, Advice::Refusal(why.to_owned()))
    })
}

/// A copy of the file in which each addition's answer is raised by its amount, from the balance
/// before it to the balance after it.
fn with_new_balances(file: &HistoryFile) -> Result<HistoryFile, NoRewrite> {
    let mut operations = file.history.expand().into_operations();
    for Operation { input, outcome, .. } in &mut operations {
        if let (Function::Add, Some(Value::Int(added))) = (&input.f, &input.value)
            && let Outcome::Completed(answer) = outcome
            && let Some(Value::Int(balance)) = &mut answer.result
        {
            *balance = balance.checked_add(*added).ok_or(NoRewrite::Failed)?;
        }
    }
    let mut other = file.with_history(&RecordedHistory::from_operations(operations));
    // Fix the initial value and require linearizability, or the shifted answers could fit by
    // chance.
    other.beginning = Beginning::Known;
    if other.promise().is_some() {
        other.recording.header.set_promise(Promise::Linearizable);
    }
    Ok(other)
}

/// Lists the ways in which a violation could be a false alarm because the log lacks the value of a
/// write. The importer made up a unique value for it, but it may have written any other.
pub(super) fn unrecorded_arguments(baseline: &BaselineVerdict<'_>) -> Vec<Alternative> {
    let Some(incomplete_calls) = calls_without_argument(baseline) else {
        return Vec::new();
    };
    let Some(counterexample) = baseline.found else {
        return Vec::new();
    };

    // Values are tried on one key alone, which is enough only for linearizability.
    if baseline.file.promise().is_some() {
        let how = "the calls without a recorded argument had other values";
        return vec![Alternative::untestable(Advice::PassesIf(how.to_owned()))];
    }

    let history = &baseline.file.history;
    let key_history = history.select(&history.on_key(counterexample.key.as_ref()));
    guess_missing_argument(key_history.into_operations(), incomplete_calls)
}

/// Lists one interpretation for each value in `operations`, in which the call without an argument
/// wrote that value. `incomplete_calls` holds the event indices of such calls.
fn guess_missing_argument(
    operations: Vec<Operation<Call, Answer>>,
    incomplete_calls: &[u64],
) -> Vec<Alternative> {
    let mut incomplete = (0..operations.len())
        .filter(|&index| incomplete_calls.contains(&operations[index].call.index));
    let Some(update_index) = incomplete.next() else {
        return Vec::new();
    };
    let advice = advise_recording_argument(&operations[update_index]);

    // Each value costs a check, so they are tried only for a single call, and only if they are few.
    let values = values_of(&operations);
    let has_several_calls = incomplete.next().is_some();
    if has_several_calls || values.len() > ARGUMENTS_MAX {
        return vec![Alternative::untestable(advice)];
    }

    let shared: Rc<[_]> = operations.into();
    let mut alternatives = Vec::new();
    for value in values {
        let change = replace_argument(Rc::clone(&shared), update_index, value);
        alternatives.push(Alternative::new(Concern::Violation, change, advice.clone()));
    }
    alternatives
}

/// Tells the user that there is no verdict because `update` lacks its argument.
fn advise_recording_argument(update: &Operation<Call, Answer>) -> Advice {
    Advice::Undecided(Exhausted::because(Reason::Reading(format!(
        "the {} at event {} has no recorded value and may have taken effect with any; record the \
         argument in the invocation",
        update.input.f, update.call.index
    ))))
}

/// Replaces a file's history by `operations`, with `value` as the argument of the one at `index`.
fn replace_argument(
    operations: Rc<[Operation<Call, Answer>]>,
    index: usize,
    value: Value,
) -> Change {
    Change::to(move |file| {
        let mut changed = operations.to_vec();
        changed[index].input.value = Some(value.clone());
        Ok(file.with_history(&RecordedHistory::from_operations(changed)))
    })
}

/// Returns the event indices of the calls whose arguments were not recorded, if those may explain
/// the violation.
fn calls_without_argument<'a>(baseline: &BaselineVerdict<'a>) -> Option<&'a [u64]> {
    for warning in &baseline.file.recording.warnings {
        if let Warning::UnlearntArguments { calls, .. } = warning
            && may_be_misread(baseline)
        {
            return Some(calls);
        }
    }
    None
}

/// The arguments and answers of some operations, with each list taken apart.
pub(super) fn values_of(operations: &[Operation<Call, Answer>]) -> BTreeSet<Value> {
    let mut values = Vec::new();
    for operation in operations {
        values.push(&operation.input.value);
        if let Outcome::Completed(answer) = &operation.outcome {
            values.extend([&answer.value, &answer.actual, &answer.result]);
        }
    }
    values
        .into_iter()
        .flatten()
        .flat_map(parts)
        .cloned()
        .collect()
}

/// The items of a list, or else the value itself.
pub(super) fn parts(value: &Value) -> &[Value] {
    match value {
        Value::List(parts) => parts,
        other => std::slice::from_ref(other),
    }
}

//! From a broken level to a few transactions that brute force refutes, and their words.

mod cases;
mod circle;
mod facts;
mod flaws;
pub(super) mod shrink;
mod words;

use testimony_core::{FirstValues, History, Level, RecordedHistory, Transaction, Transactions};

use super::assessment::{Contradiction, Dependency};
use super::decide::LevelDecider;
use super::oracle;
use crate::spec::budget::Budget;
use crate::spec::explanation::{CycleEdge, Explanation};
use crate::spec::verdict::{ConfirmedBy, Counterexample};
use words::ViolationText;

/// The most reads and writes in a counterexample for which the explanation looks for a dependency
/// cycle.
const STEPS_MAX: usize = 200;

const SQL_DELETES_WARNING: &str = "This takes each delete for a write that conflicts with all \
                                   other writes of its key. In SQL that need not be so.";

/// Builds the failure report for a violated isolation `level`. Returns it together with the few
/// transactions that show the violation. The search for those starts from `suspect_groups`, each
/// of which lists the ids of transactions that probably violate the level together.
///
/// # Errors
/// Fails if those transactions turn out to show no violation, which is a bug in the checker.
pub(super) fn contradiction(
    decider: &LevelDecider<'_>,
    level: Level,
    suspect_groups: &[Vec<u32>],
    budget: &Budget,
) -> Result<(Contradiction, Vec<Transaction>), String> {
    let original_transaction_count = decider.history.spans().len();

    // Shrink the history, so that it is small enough for a person to read. That needs to know
    // which transaction wrote each version of a key.
    let key_versions = decider.versions(level.rule());
    let (transactions, initial_values) =
        shrink::shrink(key_versions, level, suspect_groups, budget);

    // Check the result independently, so that a bug of ours is not blamed on the database.
    let confirmed_by = confirm_by_brute_force(&initial_values, &transactions, level)?;

    // Write the text for the user.
    let small_history = Transactions::starting_as(&initial_values, &transactions)
        .map_err(|error| error.to_string())?;
    let mut text = describe_violation(&small_history, level);
    text.sentences
        .extend(words::describe_assumptions(&small_history));

    // We treat each delete as a write, but in SQL it may write nothing. Warn if that matters here.
    let rests_on_deletes = is_legal_with_sql_deletes(&initial_values, &transactions, level);
    if rests_on_deletes {
        text.sentences.push(SQL_DELETES_WARNING.to_owned());
    }

    let evidence = Counterexample {
        key: None,
        operations: as_recorded(&transactions),
        notes: Vec::new(),
        confirmed_by,
        explanation: build_explanation(&text, &transactions, &small_history),
        original_operations: original_transaction_count,
    };
    let report = Contradiction {
        levels: vec![level],
        name: text.name,
        anomalies: text.anomalies,
        dependencies: text.dependencies,
        evidence,
        first_values: initial_values,
        rests_on_deletes,
    };
    Ok((report, transactions))
}

/// Checks that `transactions` violate `level` by brute force, which shares no code with the
/// algorithms. If it gives up, their result stands.
fn confirm_by_brute_force(
    initial_values: &FirstValues,
    transactions: &[Transaction],
    level: Level,
) -> Result<ConfirmedBy, String> {
    match oracle::holds(initial_values, transactions, level) {
        Some(true) => Err(format!("brute force finds that {level} holds")),
        Some(false) => Ok(ConfirmedBy::Oracle),
        None => Ok(ConfirmedBy::Finder),
    }
}

/// Whether `level` would hold if deletes worked as in SQL, where one that finds no row writes
/// nothing.
fn is_legal_with_sql_deletes(
    initial_values: &FirstValues,
    transactions: &[Transaction],
    level: Level,
) -> bool {
    oracle::minds_deletes(level) && oracle::holds_as_in_sql(initial_values, transactions, level)
}

/// Gives `text` a headline, and marks the `transactions`, of which `history` consists.
fn build_explanation(
    text: &ViolationText,
    transactions: &[Transaction],
    history: &Transactions,
) -> Explanation {
    let known_as = other_names_in_brackets(text.name, &text.anomalies);
    Explanation {
        headline: format!("{}{known_as}: {}.", text.name, text.summary),
        sentences: text.sentences.clone(),
        marked: transactions
            .iter()
            .map(|transaction| transaction.call.index)
            .collect(),
        cycle: as_cycle(&text.dependencies, history),
        accusations: Vec::new(),
    }
}

/// Formats Elle's names for an anomaly, as in " (G2-item)", without those that only repeat `name`.
fn other_names_in_brackets(name: &str, anomalies: &[String]) -> String {
    let mut other_names = anomalies.to_vec();
    other_names.retain(|other| {
        other.replace('-', " ").trim_end_matches('s') != name.trim_end_matches('s')
    });
    if other_names.is_empty() {
        return String::new();
    }
    format!(" ({})", other_names.join(", "))
}

/// Returns the dependencies as a cycle if each leads to the next, and the last to the first.
fn as_cycle(dependencies: &[Dependency], history: &Transactions) -> Option<Vec<CycleEdge>> {
    let is_closed = dependencies.last()?.to == dependencies.first()?.from;
    let is_path = dependencies
        .windows(2)
        .all(|pair| pair[0].to == pair[1].from);
    if !is_closed || !is_path {
        return None;
    }
    let edges = dependencies.iter().map(|dependency| CycleEdge {
        from: history.index(dependency.from),
        to: history.index(dependency.to),
        why: dependency.why,
    });
    Some(edges.collect())
}

fn describe_violation(history: &Transactions, level: Level) -> ViolationText {
    let by_cases =
        || cases::describe_violation(history, level, &|case| describe_without_cases(case, level));
    let told = describe_without_cases(history, level).or_else(by_cases);
    told.unwrap_or_else(|| ViolationText {
        name: "no order of writes",
        anomalies: Vec::new(),
        summary: format!("every order of these writes closes a cycle that {level} forbids"),
        sentences: Vec::new(),
        dependencies: Vec::new(),
    })
}

/// Explains a violation by a single-key anomaly or a dependency cycle, using only reads whose
/// version is known.
fn describe_without_cases(history: &Transactions, level: Level) -> Option<ViolationText> {
    let decider = LevelDecider::new(history);
    let versions = decider.versions(level.rule());
    let flaw = versions.flaws.against(level.rule()).next();
    let is_cycle = flaw.is_none_or(|flaw| flaw.kind.is_cycle());
    let is_short = history.all_steps().len() <= STEPS_MAX;
    if is_cycle
        && is_short
        && let Some(cycle) = circle::describe_violation(versions, level)
    {
        return Some(cycle);
    }
    flaw.map(|flaw| flaws::describe_violation(history, flaw))
}

fn as_recorded(part: &[Transaction]) -> RecordedHistory {
    let mut last = rustc_hash::FxHashMap::default();
    let operations = (0..)
        .zip(part)
        .map(|(number, transaction): (u32, &Transaction)| {
            let mut operation = transaction.as_recorded();
            let before = match transaction.returned {
                Some(_) => last.insert(transaction.process, number),
                None => last.get(&transaction.process).copied(),
            };
            operation.after =
                before.filter(|&before| part[before as usize].returned > Some(transaction.called));
            operation
        });
    History::from_operations(operations.collect())
}

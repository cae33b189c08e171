//! From a broken level to a few transactions that brute force refutes, and their words.

mod cases;
mod circle;
mod facts;
mod flaws;
mod shrink;
mod words;

use testimony_core::{History, Level, RecordedHistory, Transaction, Transactions};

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

const AS_IN_SQL: &str = "This takes each delete for a write that conflicts with all other writes of \
                         its key. In SQL that need not be so.";

/// Shrinks, confirms and explains a violation of `level`. Returns it with the transactions that
/// remain.
///
/// # Errors
/// Says that the evidence did not hold.
pub(super) fn contradiction(
    decider: &LevelDecider<'_>,
    level: Level,
    suspects: &[Vec<u32>],
    budget: &Budget,
) -> Result<(Contradiction, Vec<Transaction>), String> {
    let (part, first_values) =
        shrink::shrink(decider.versions(level.rule()), level, suspects, budget);

    // Brute force shares no code with the algorithms. If it gives up, their result stands.
    let confirmed_by = match oracle::holds_from(&first_values, &part, level) {
        Some(true) => return Err(format!("brute force finds that {level} holds")),
        Some(false) => ConfirmedBy::Oracle,
        None => ConfirmedBy::Finder,
    };

    let columns =
        Transactions::starting_as(&first_values, &part).map_err(|error| error.to_string())?;
    let ViolationText {
        name,
        anomalies,
        summary,
        mut sentences,
        dependencies,
    } = describe_violation(&columns, level);
    sentences.extend(words::circumstances(&columns));
    // In SQL a delete that finds no row writes nothing. Say so if the level would then hold.
    let rests_on_deletes =
        oracle::minds_deletes(level) && oracle::holds_as_in_sql(&first_values, &part, level);
    if rests_on_deletes {
        sentences.push(AS_IN_SQL.to_owned());
    }

    let known_as = other_names_in_brackets(name, &anomalies);

    let cycle = as_cycle(&dependencies, &columns);

    let evidence = Counterexample {
        key: None,
        operations: as_recorded(&part),
        notes: Vec::new(),
        confirmed_by,
        explanation: Explanation {
            headline: format!("{name}{known_as}: {summary}."),
            sentences,
            marked: part
                .iter()
                .map(|transaction| transaction.call.index)
                .collect(),
            cycle,
            accusations: Vec::new(),
        },
        original_operations: decider.history.spans().len(),
    };
    let contradiction = Contradiction {
        levels: vec![level],
        name,
        anomalies,
        dependencies,
        evidence,
        first_values,
        rests_on_deletes,
    };
    Ok((contradiction, part))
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

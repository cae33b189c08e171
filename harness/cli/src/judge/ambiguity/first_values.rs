//! Transactions on keys whose first values the file does not state.

use std::collections::{HashMap, HashSet};

use testimony_history::account::Concern;
use testimony_history::compact::NEVER;
use testimony_history::{Answer, Call, Micro, Operation, Outcome, Transactions, Value};

use super::alternative::{Advice, Alternative, BaselineVerdict, Change};
use super::values::parts;
use crate::files::history_file::{Database, HistoryFile};
use crate::files::reading::Beginning;
use crate::judge::detailed_judgement::DetailedJudgement;

/// A history of transactions in which values that were read but never written count as initial
/// values. `key` and `value` are one example, for the message.
pub(super) struct SeededDatabase {
    pub(super) database: Database,
    key: Value,
    value: Value,
}

impl SeededDatabase {
    /// Assumes initial values for a violation that they may explain. `None` if a list would need
    /// one, since tests rarely start with filled lists.
    pub(super) fn assume_initial_values(
        file: &HistoryFile,
        detailed: &DetailedJudgement,
    ) -> Option<Self> {
        let original = file.database.as_ref()?;
        detailed.judgement.verdict.counterexample()?;
        let levels = detailed.detail.levels.as_ref();
        let may_have_seeds =
            levels.is_none_or(|levels| levels.anomalies.iter().any(|name| name == "garbage-read"));
        if file.beginning != Beginning::Unstated || !may_have_seeds {
            return None;
        }
        let mut database = original.clone();
        let seeded = &mut database.transactions;
        let first_values = seeded.assume_first_values();
        let lists = (0..seeded.keys().len()).filter(|&key| seeded.keys()[key].is_list);
        let lists: HashSet<_> = lists.map(|key| seeded.name(key)).collect();
        if first_values.iter().any(|(key, _)| lists.contains(key)) {
            return None;
        }
        let (key, value) = read_before_written(&original.transactions, &first_values)?.clone();
        Some(SeededDatabase {
            database,
            key,
            value,
        })
    }
}

/// The interpretation in which values that were read but never written are the keys' initial
/// values.
pub(super) fn unwritten(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    let SeededDatabase {
        database,
        key,
        value,
    } = SeededDatabase::assume_initial_values(baseline.file, baseline.detailed?)?;
    let change = Change::to(move |file| {
        let mut other = file.with_history(&file.history.expand());
        other.database = Some(database.clone());
        other.beginning = Beginning::Known;
        Ok(other)
    });
    let advice = Advice::undecided(format!(
        "no violation was found if each key started with a value of its own, as key {key} with \
         {value}: `--initial unknown` (if they started empty: `--initial null`)"
    ));
    Some(Alternative::new(Concern::Violation, change, advice))
}

/// Makes a violation undecided if a value is read before it is written, since the key may have
/// started with that value. No isolation level can be checked then, because each read must identify
/// its writer.
pub(super) fn written_again(baseline: &BaselineVerdict<'_>) -> Option<Alternative> {
    if baseline.file.database.is_none() || baseline.file.beginning != Beginning::Any {
        return None;
    }

    let transactions = baseline.found?.operations.operations();
    let Micro { key, value, .. } = find_write_of_value_read_earlier(transactions)?;
    Some(Alternative::untestable(Advice::undecided(format!(
        "key {key} may have started with {value}, which is read before it is written. Write only \
         values that the keys never had (if they started empty: `--initial null`)"
    ))))
}

/// Finds the first write of a value that had already been read from the same key.
fn find_write_of_value_read_earlier(transactions: &[Operation<Call, Answer>]) -> Option<Micro> {
    // For each key and value, the first transaction that read it.
    let mut first_readers = HashMap::new();
    for transaction in transactions {
        for step in steps_of(transaction) {
            if step.verb.reads() {
                for element in non_null_elements(&step.value) {
                    let read = (step.key.clone(), element.clone());
                    first_readers.entry(read).or_insert(transaction);
                }
            } else if let Some(reader) = first_readers.get(&(step.key.clone(), step.value.clone()))
                && is_same_or_earlier(reader, transaction)
            {
                return Some(step);
            }
        }
    }
    None
}

/// The reads and writes of a transaction. Its answer is preferred to its request, because only the
/// answer has the values that were read.
fn steps_of(transaction: &Operation<Call, Answer>) -> impl Iterator<Item = Micro> {
    let encoded = match &transaction.outcome {
        Outcome::Completed(answer) if answer.value.is_some() => &answer.value,
        _ => &transaction.input.value,
    };
    encoded.iter().filter_map(Micro::decode).flatten()
}

fn non_null_elements(value: &Value) -> impl Iterator<Item = &Value> {
    parts(value)
        .iter()
        .filter(|element| **element != Value::Null)
}

/// Whether `reader` is `writer` itself, or returned before `writer` was called.
fn is_same_or_earlier(reader: &Operation<Call, Answer>, writer: &Operation<Call, Answer>) -> bool {
    reader.call == writer.call || reader.returned.is_some_and(|end| end < writer.called)
}

/// Finds one of `first_values` that is read before any write of its key has returned. A value that
/// appears only after its key was overwritten is not a plausible initial value.
fn read_before_written<'a>(
    history: &Transactions,
    first_values: &'a [(Value, Value)],
) -> Option<&'a (Value, Value)> {
    let seeds: HashSet<&(Value, Value)> = first_values.iter().collect();
    let mut written = vec![NEVER; history.keys().len()];
    for number in history
        .numbers()
        .filter(|&number| history.fate(number).happened())
    {
        let span = &history.spans()[number as usize];
        for &step in history.steps(number) {
            if !step.reads() {
                written[step.key()] = written[step.key()].min(span.returned);
            } else if span.called < written[step.key()] {
                let read = history.micro(step);
                if let Some(seed) = seeds.get(&(read.key, read.value)) {
                    return Some(seed);
                }
            }
        }
    }
    None
}

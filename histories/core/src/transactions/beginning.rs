//! The state before the first transaction: first values, or the writers that an excerpt lacks.

use rustc_hash::{FxHashMap, FxHashSet};

use super::builder::Mistake;
use super::operations::in_columns;
use super::rows::{micros, overwrites};
use crate::compact::ValueId;
use crate::compact::transactions::{NONE, Transaction, Transactions};
use crate::events::recording::Header;
use crate::models::micro::{FirstValues, Micro, Verb};
use crate::operations::history::{Origin, Outcome};
use crate::value::Value;

impl Transactions {
    /// Gives each key a first value of its own, and returns the keys that got one, with that value.
    ///
    /// A register starts as the first value read that no transaction wrote, and a list as the
    /// unwritten elements at its head. A key gets none if it has one, or if a read found it without
    /// them and no delete explains that. O(n).
    pub fn assume_first_values(&mut self) -> Vec<(Value, Value)> {
        let suggested = self.suggested_first_values();
        let mut written = self
            .versions
            .iter()
            .filter(|version| version.writer != NONE);
        let has_deletes = written.any(|version| version.value == ValueId::NULL);
        let is_plain = !has_deletes && !self.has_predicates() && self.first_values.is_empty();
        if is_plain || suggested.is_empty() {
            self.start_as_suggested();
            return suggested;
        }
        // With deletes, predicates or stated initial values, an initial value differs from an
        // absent key. So rebuild the columns, to explain the reads that found nothing anew.
        let mut first_values = self.first_values.clone();
        first_values.extend(suggested.iter().cloned());
        let all: Vec<Transaction> = self
            .numbers()
            .map(|number| self.transaction(number))
            .collect();
        match in_columns(&all, &first_values, None) {
            Ok(seeded) => *self = seeded,
            Err(_) => return Vec::new(),
        }
        suggested
    }
}

/// The keys that a micro-operation names, each with the value that it writes or reads.
fn rows(micro: &Micro) -> Vec<(Value, Value)> {
    match micro.verb {
        Verb::Select => micro.rows().unwrap_or_default(),
        _ => vec![(micro.key.clone(), micro.value.clone())],
    }
}

/// The first values that a header states.
pub(super) fn first_values(
    header: &Header,
    transactions: &mut [Transaction],
) -> Result<FirstValues, Mistake> {
    let on_top = Origin {
        line: 1,
        ..Origin::default()
    };
    let stated = header
        .first_values()
        .map_err(|text| Mistake::at(on_top, text))?;
    let mut first_values = respell(stated, transactions);
    if let Some(initial) = header
        .initial
        .as_ref()
        .filter(|initial| **initial != Value::Null)
    {
        start_all_as(&initial.canonical(), transactions, &mut first_values);
    }
    first_values.retain(|_, value| *value != Value::Null);
    Ok(first_values)
}

/// Respells the keys of initial values and of predicate reads as the other micro-operations spell
/// them. As keys of a map, they have lost their type.
fn respell(stated: FirstValues, transactions: &mut [Transaction]) -> FirstValues {
    if stated.is_empty() && micros(transactions).all(|micro| micro.verb != Verb::Select) {
        return stated;
    }
    let named = micros(transactions).filter(|micro| micro.verb != Verb::Select);
    let mut names = KeySpellings::default();
    named.for_each(|micro| names.add(&micro.key));
    let stated: FirstValues = stated
        .into_iter()
        .map(|(key, value)| (names.of(key), value))
        .collect();
    stated.keys().for_each(|key| names.add(key));
    for micro in transactions
        .iter_mut()
        .flat_map(|transaction| &mut transaction.input)
    {
        if micro.verb == Verb::Select
            && let Some(rows) = micro.rows().filter(|rows| !rows.is_empty())
        {
            *micro = micro.with_rows(rows.into_iter().map(|(key, value)| (names.of(key), value)));
        }
    }
    stated
}

/// The keys of a history, under each way in which a map may spell them.
#[derive(Default)]
pub(super) struct KeySpellings(FxHashMap<Value, Value>);

impl KeySpellings {
    pub(super) fn add(&mut self, key: &Value) {
        if self.0.get(key) != Some(key) {
            for text in texts(key) {
                self.0.entry(text).or_insert_with(|| key.clone());
            }
            self.0.insert(key.clone(), key.clone());
        }
    }

    pub(super) fn of(&self, key: Value) -> Value {
        let other = || texts(&key).find_map(|text| self.0.get(&text));
        self.0.get(&key).or_else(other).cloned().unwrap_or(key)
    }
}

/// A key as a text without the colon of a keyword, and `[database, key]` with such a text.
pub(super) fn texts(key: &Value) -> impl Iterator<Item = Value> + use<> {
    let text = |key: &Value| match key {
        Value::Str(text) => Value::str(text.trim_start_matches(':')),
        other => Value::str(&other.to_string()),
    };
    let placed = match key {
        Value::List(pair) if pair.len() == 2 => {
            Some(Value::list([pair[0].clone(), text(&pair[1])]))
        }
        _ => None,
    };
    [text(key)].into_iter().chain(placed)
}

/// Makes `initial` the value that the keys start with, unless `first_values` already has one for
/// them.
///
/// If no operation can tell `initial` from an absent key, the keys stay empty instead, and each
/// read of `initial` becomes a read of null.
fn start_all_as(initial: &Value, transactions: &mut [Transaction], first_values: &mut FirstValues) {
    let can_be_null = first_values.is_empty()
        && !micros(transactions).any(|micro| differs_from_absence(initial, micro));
    if can_be_null {
        replace_reads_by_null(initial, transactions);
        return;
    }

    let exempt: FxHashSet<&Value> = micros(transactions)
        .filter(|micro| rules_out_initial(micro, initial))
        .map(|micro| &micro.key)
        .collect();
    for (key, _) in micros(transactions).flat_map(rows) {
        if !exempt.contains(&key) {
            first_values.entry(key).or_insert_with(|| initial.clone());
        }
    }
}

/// Turns each read of `value` into a read of null.
fn replace_reads_by_null(value: &Value, transactions: &mut [Transaction]) {
    for read in transactions
        .iter_mut()
        .flat_map(|transaction| &mut transaction.input)
    {
        if read.verb == Verb::Read && read.value == *value {
            read.value = Value::Null;
        }
    }
}

/// Whether a micro-operation shows that its key cannot start as `initial`. An inserted row starts
/// absent, and a list cannot start as a single value.
fn rules_out_initial(micro: &Micro, initial: &Value) -> bool {
    match (micro.verb, &micro.value) {
        (Verb::Insert, _) => true,
        (Verb::Append, _) | (Verb::Read, Value::List(_)) => !matches!(initial, Value::List(_)),
        _ => false,
    }
}

/// Whether it matters to a micro-operation that its key starts as `initial`, rather than absent.
fn differs_from_absence(initial: &Value, micro: &Micro) -> bool {
    let is_list = matches!(initial, Value::List(_));
    let is_empty = matches!(initial, Value::List(elements) if elements.is_empty());
    match micro.verb {
        Verb::Write if micro.value == *initial => true,
        Verb::Append => is_list && !is_empty,
        verb => !is_empty && (verb == Verb::Select || micro.deletes()),
    }
}

/// Completes an excerpt. Each value that is read and never written gets a transaction of its own,
/// which was called before all others and has an unknown outcome. Its line is 0.
///
/// The real writer may have written several of these values. Splitting it only removes
/// dependencies, so it cannot break an isolation level that held.
pub(super) fn add_earlier_writers(transactions: &mut Vec<Transaction>, first_values: &FirstValues) {
    let writes = earlier_writes(transactions, first_values);
    forget_absences(transactions, &writes, first_values);
    let Some(first) = transactions.first() else {
        return;
    };
    let mut recorded = transactions.iter().map(|transaction| RecordedAt {
        process: transaction.process,
        call: transaction.call,
        end: transaction.end,
    });
    let names = unused_names(&mut recorded);
    let writer = |(write, (process, index))| Transaction {
        process,
        input: vec![write],
        outcome: Outcome::Unknown,
        called: first.called,
        returned: None,
        after: None,
        call: Origin {
            index,
            time: first.call.time,
            line: 0,
        },
        end: None,
    };
    let writers: Vec<Transaction> = writes.into_iter().zip(names).map(writer).collect();
    transactions.splice(0..0, writers);
}

/// The process of a recorded transaction, and the origins of its two events.
pub(super) struct RecordedAt {
    pub(super) process: u64,
    pub(super) call: Origin,
    pub(super) end: Option<Origin>,
}

/// Pairs of a process and an event's index that none of these transactions has.
pub(super) fn unused_names(
    transactions: &mut dyn Iterator<Item = RecordedAt>,
) -> impl Iterator<Item = (u64, u64)> + use<> {
    let mut taken = FxHashSet::default();
    let mut used = FxHashSet::default();
    for RecordedAt { process, call, end } in transactions {
        taken.insert(process);
        used.extend(
            [Some(call), end]
                .into_iter()
                .flatten()
                .map(|origin| origin.index),
        );
    }
    let processes = (0..).filter(move |process| !taken.contains(process));
    processes.zip((0..).filter(move |index| !used.contains(index)))
}

/// Infers the writes that happened before a history which starts in the middle of a run (an
/// excerpt). There is one for each value that a completed transaction read, but that is neither
/// written in the history nor an initial value.
fn earlier_writes(transactions: &[Transaction], first_values: &FirstValues) -> Vec<Micro> {
    let registers: FxHashSet<&Value> = micros(transactions)
        .filter(|micro| overwrites(micro))
        .map(|micro| &micro.key)
        .collect();
    let mut known_writes = initial_and_recorded_writes(transactions, first_values, &registers);

    let mut writes = Vec::new();
    for read in completed_micros(transactions) {
        let write_verb = match read.verb {
            Verb::Read => Verb::Write,
            Verb::Select => Verb::Insert,
            _ => continue,
        };
        for (key, value) in rows(read) {
            for write in writes_that_produce(write_verb, key, value, &registers) {
                let is_new = known_writes.insert((write.key.clone(), write.value.clone()));
                if is_new {
                    writes.push(write);
                }
            }
        }
    }
    writes
}

/// The reads and writes of the transactions that completed.
fn completed_micros(transactions: &[Transaction]) -> impl Iterator<Item = &Micro> {
    transactions
        .iter()
        .filter(|transaction| transaction.outcome == Outcome::Completed(()))
        .flat_map(|transaction| &transaction.input)
}

/// Collects the pairs of key and value that exist from the start, or that a transaction writes.
fn initial_and_recorded_writes(
    transactions: &[Transaction],
    first_values: &FirstValues,
    registers: &FxHashSet<&Value>,
) -> FxHashSet<(Value, Value)> {
    let mut writes = FxHashSet::default();
    for (key, value) in first_values.clone() {
        for write in writes_that_produce(Verb::Write, key, value, registers) {
            writes.insert((write.key, write.value));
        }
    }
    for write in micros(transactions).filter(|micro| !micro.verb.reads()) {
        writes.insert((write.key.clone(), write.value.clone()));
    }
    writes
}

/// The writes that give a key this value. A list takes one append for each element.
fn writes_that_produce(
    verb: Verb,
    key: Value,
    value: Value,
    registers: &FxHashSet<&Value>,
) -> Vec<Micro> {
    match value {
        Value::Null => Vec::new(),
        Value::List(list) if verb == Verb::Write && !registers.contains(&key) => list
            .iter()
            .map(|element| Micro::new(Verb::Append, key.clone(), element.clone()))
            .collect(),
        value => vec![Micro::new(verb, key, value)],
    }
}

/// Drops the absences that a transaction before the excerpt could explain: reads of null if the
/// workload deletes, and the rows that a query left out if rows can change.
fn forget_absences(transactions: &mut [Transaction], earlier: &[Micro], first: &FirstValues) {
    let has_deletes = micros(transactions).any(Micro::deletes);
    let possible = transactions
        .iter()
        .filter(|transaction| transaction.outcome != Outcome::Failed);
    let mut writes = possible
        .flat_map(|transaction| &transaction.input)
        .chain(earlier);
    let mut keys: FxHashSet<&Value> = first.keys().collect();
    let rows_change = has_deletes
        || micros(transactions).any(|micro| micro.verb == Verb::Write)
        || writes.any(|micro| overwrites(micro) && !keys.insert(&micro.key));
    for micros in transactions
        .iter_mut()
        .map(|transaction| &mut transaction.input)
    {
        micros.retain(|micro| {
            !(has_deletes && micro.verb == Verb::Read && micro.value == Value::Null)
        });
        for select in micros.iter_mut() {
            if rows_change && select.query().is_some() {
                select.key = Value::Null;
            }
        }
    }
}

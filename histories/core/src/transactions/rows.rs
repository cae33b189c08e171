//! Turns micro-operations into steps where first values, deletes or predicates have a say.
//!
//! A predicate read becomes a read of each row that it found, and of each row that it left out
//! although some version of that row matches. Any other row tells nothing.

use rustc_hash::{FxHashMap, FxHashSet};

use super::builder::{ColumnBuilder, shown};
use crate::compact::transactions::{NONE, Transaction};
use crate::models::micro::{FirstValues, Micro, Predicate, Verb, database_of};
use crate::operations::history::Outcome;
use crate::value::Value;

/// Left-out rows are deferred if there may be more than this base, plus [`LEFT_OUT_PER_MICRO`] for
/// each micro-operation.
const LEFT_OUT_BASE: usize = 10_000;
const LEFT_OUT_PER_MICRO: usize = 4;

type KeyAndValue<'a> = (&'a Value, &'a Value);

/// The writes and deletes of a history's registers.
pub(super) struct RowVersions<'a> {
    first_values: &'a FirstValues,
    /// The keys that are written or deleted, each with whether it is deleted.
    registers: FxHashMap<&'a Value, bool>,
    /// By predicate as it is spelt: the keys that have a version which matches.
    matching: FxHashMap<&'a Value, Vec<&'a Value>>,
    /// Whether the rows that predicate reads left out get no steps, to keep the history short.
    defers: bool,
}

/// Whether a micro-operation replaces the value of its key.
pub(super) fn overwrites(micro: &Micro) -> bool {
    matches!(micro.verb, Verb::Write | Verb::Insert | Verb::Delete)
}

/// Maps the predicate of each query to the keys that it could return: those that match it in at
/// least one of their `versions`. A query's field `key` holds its predicate.
fn keys_by_predicate<'a>(
    versions: &[KeyAndValue<'a>],
    selects: &mut dyn Iterator<Item = &'a Micro>,
) -> FxHashMap<&'a Value, Vec<&'a Value>> {
    let index = RowIndex::new(versions);
    let mut matching = FxHashMap::default();
    for select in selects {
        if let Some((predicate, database)) = select.query() {
            matching
                .entry(&select.key)
                .or_insert_with(|| index.matching_keys(&predicate, database));
        }
    }
    matching
}

/// An index of row versions, so that a query for one value or one database need not try them all.
struct RowIndex<'rows, 'a> {
    all: &'rows [KeyAndValue<'a>],
    by_value: FxHashMap<&'a Value, Vec<KeyAndValue<'a>>>,
    by_database: FxHashMap<&'a Value, Vec<KeyAndValue<'a>>>,
}

impl<'rows, 'a> RowIndex<'rows, 'a> {
    fn new(all: &'rows [KeyAndValue<'a>]) -> Self {
        let mut by_value: FxHashMap<_, Vec<_>> = FxHashMap::default();
        let mut by_database: FxHashMap<_, Vec<_>> = FxHashMap::default();
        for &(key, value) in all {
            by_value.entry(value).or_default().push((key, value));
            if let Some(database) = database_of(key) {
                by_database.entry(database).or_default().push((key, value));
            }
        }
        RowIndex {
            all,
            by_value,
            by_database,
        }
    }

    /// Lists the keys with a version that matches `predicate`, within `database` if one is given.
    fn matching_keys(&self, predicate: &Predicate, database: Option<&Value>) -> Vec<&'a Value> {
        let candidates = if matches!(predicate, Predicate::Unstated) {
            None
        } else if let Some(database) = database {
            self.by_database.get(database).map(Vec::as_slice)
        } else if let Predicate::Equals(value) = predicate {
            self.by_value.get(value).map(Vec::as_slice)
        } else {
            Some(self.all)
        };
        distinct_matching_keys(candidates.unwrap_or_default(), predicate)
    }
}

/// Lists the keys with a version that matches, each once.
fn distinct_matching_keys<'a>(
    versions: &[KeyAndValue<'a>],
    predicate: &Predicate,
) -> Vec<&'a Value> {
    let mut seen = FxHashSet::default();
    let mut keys = Vec::new();
    for &(key, value) in versions {
        if predicate.admits(value) && seen.insert(key) {
            keys.push(key);
        }
    }
    keys
}

/// The micro-operations of all transactions.
pub(super) fn micros(transactions: &[Transaction]) -> impl Iterator<Item = &Micro> + Clone {
    transactions
        .iter()
        .flat_map(|transaction| &transaction.input)
}

impl<'a> RowVersions<'a> {
    /// Finds out which registers are deleted, and which rows each query could have returned.
    ///
    /// A row that a query left out becomes a read, unless such rows are deferred to keep the
    /// history short. `defers` says whether they are; with `None` they are deferred if they may be
    /// many.
    pub(super) fn new(
        transactions: &'a [Transaction],
        first_values: &'a FirstValues,
        defers: Option<bool>,
    ) -> Self {
        let mut rows = RowVersions {
            first_values,
            registers: FxHashMap::default(),
            matching: FxHashMap::default(),
            defers: false,
        };

        // Only queries, first values and deletes need the table of registers.
        let has_queries = queries(transactions).next().is_some();
        if has_queries || !first_values.is_empty() || micros(transactions).any(Micro::deletes) {
            rows.record_registers(transactions);
        }

        if has_queries {
            let versions = rows.visible_versions(transactions);
            rows.matching = keys_by_predicate(&versions, &mut queries(transactions));
            rows.defers = defers.unwrap_or_else(|| rows.may_leave_out_many_rows(transactions));
        }
        rows
    }

    /// Records each key that is overwritten, and whether it is ever deleted.
    fn record_registers(&mut self, transactions: &'a [Transaction]) {
        for micro in micros(transactions).filter(|micro| overwrites(micro)) {
            let is_deleted = self.registers.entry(&micro.key).or_default();
            *is_deleted |= micro.deletes();
        }
    }

    /// Whether the queries may leave out too many rows to record a read for each.
    fn may_leave_out_many_rows(&self, transactions: &[Transaction]) -> bool {
        // At worst, each query leaves out every row that could match it.
        let most_left_out: usize = queries(transactions)
            .filter_map(|query| self.matching.get(&query.key))
            .map(Vec::len)
            .sum();
        most_left_out > LEFT_OUT_BASE + LEFT_OUT_PER_MICRO * micros(transactions).count()
    }

    /// Lists what a query may see: the first value of each register, and each write that did not
    /// fail.
    fn visible_versions(&self, transactions: &'a [Transaction]) -> Vec<KeyAndValue<'a>> {
        let writes = transactions
            .iter()
            .filter(|transaction| transaction.outcome != Outcome::Failed)
            .flat_map(|transaction| &transaction.input)
            .filter(|micro| overwrites(micro));
        self.first_values
            .iter()
            .filter(|(key, _)| self.first_elements(key).is_none())
            .chain(writes.map(|write| (&write.key, &write.value)))
            .collect()
    }

    /// The initial elements of a list, if it has a first value.
    fn first_elements(&self, key: &Value) -> Option<&'a [Value]> {
        match self.first_values.get(key)? {
            Value::List(elements) if !self.registers.contains_key(key) => Some(elements),
            _ => None,
        }
    }

    /// Whether a write has no value, or one that its key has from the start.
    pub(super) fn is_nothing_new(&self, write: &Micro) -> bool {
        write.value == Value::Null || self.first_values.get(&write.key) == Some(&write.value)
    }

    /// Adds a read or a write to `builder`, with the special cases of a key that has a first value
    /// or is ever deleted. Fails if the workload uses the key both as a list and as a register, or
    /// writes its first value again.
    pub(super) fn add(&self, micro: &Micro, builder: &mut ColumnBuilder) -> Result<(), String> {
        let key = &micro.key;
        if let Some(first_elements) = self.first_elements(key) {
            return add_to_prefilled_list(micro, first_elements, builder);
        }

        let first_value = self.first_values.get(key);
        let is_ever_deleted = self.registers.get(key) == Some(&true);
        if first_value.is_some() || is_ever_deleted {
            add_to_register(micro, first_value, builder)
        } else {
            builder.micro(micro)
        }
    }

    /// Adds a predicate read as reads of single rows: first those that it left out, and then those
    /// that it found. Fails if the predicate or the answer is malformed.
    pub(super) fn select(&self, select: &Micro, builder: &mut ColumnBuilder) -> Result<(), String> {
        let predicate = parse_predicate(select)?;
        let found_rows = parse_found_rows(select)?;
        let found_keys = check_found_rows(&found_rows, &predicate)?;

        // A row that could match and was left out counts as a read that found nothing. If such rows
        // are many, their reads are deferred to keep the history short.
        let first_step = builder.history.steps.len();
        let predicate_number = builder.begin_query(&select.key, &predicate);
        let matching = &self.matching[&select.key];
        if self.defers {
            builder.defer(predicate_number, matching, &found_keys);
        } else {
            for key in matching.iter().filter(|key| !found_keys.contains(**key)) {
                builder.read_of_absent_key(Verb::Select, key, predicate_number)?;
            }
        }

        let first_found_step = builder.history.steps.len();
        for (key, value) in &found_rows {
            let read = Micro::new(Verb::Select, key.clone(), value.clone());
            self.add(&read, builder)?;
        }
        builder.end_query(first_step, first_found_step);
        Ok(())
    }
}

/// Parses the condition by which a query selects rows.
fn parse_predicate(select: &Micro) -> Result<Predicate, String> {
    let (predicate, _database) = select.query().ok_or_else(|| {
        let found = shown(&select.key);
        format!("a predicate is true, [\"=\", value], [\"mod\", m, r] or null, found {found}")
    })?;
    Ok(predicate)
}

/// Parses the keys and values that a query returned.
fn parse_found_rows(select: &Micro) -> Result<Vec<(Value, Value)>, String> {
    select.rows().ok_or_else(|| {
        let found = shown(&select.value);
        format!("a predicate read answers with a map or with pairs [key, value], found {found}")
    })
}

/// Adds a read or a write on a key that must be a register, because it starts with a single value
/// or is deleted.
fn add_to_register(
    micro: &Micro,
    first_value: Option<&Value>,
    builder: &mut ColumnBuilder,
) -> Result<(), String> {
    let Micro { verb, key, value } = micro;
    if *verb == Verb::Append {
        Err(appended_to_register(key, first_value))
    } else if micro.deletes() {
        builder.delete(key, *verb)
    } else if *verb == Verb::Read && *value == Value::Null {
        let no_predicate = NONE;
        builder.read_of_absent_key(Verb::Read, key, no_predicate)
    } else if first_value != Some(value) {
        builder.single(*verb, key, value)
    } else if matches!(verb, Verb::Read | Verb::Select) {
        // The builder takes a read of null for one of the initial version.
        builder.single(*verb, key, &Value::Null)
    } else {
        Err(first_value_repeated(key, value))
    }
}

/// The message for an append to a key that starts with a single value, or else is deleted.
fn appended_to_register(key: &Value, first_value: Option<&Value>) -> String {
    let key = shown(key);
    if first_value.is_some() {
        format!("key {key} is a list here, but does not start as one")
    } else {
        format!("key {key} is a list and is deleted; only registers and rows can be deleted")
    }
}

/// The predicate reads of all transactions.
fn queries(transactions: &[Transaction]) -> impl Iterator<Item = &Micro> {
    micros(transactions).filter(|micro| micro.verb == Verb::Select)
}

/// Checks that the rows which a query found match its predicate and are distinct. Returns their
/// keys.
fn check_found_rows<'a>(
    found: &'a [(Value, Value)],
    predicate: &Predicate,
) -> Result<FxHashSet<&'a Value>, String> {
    let mismatch = found.iter().find(|(_, value)| match predicate {
        Predicate::Unstated => *value == Value::Null,
        _ => !predicate.admits(value),
    });
    if let Some((key, _)) = mismatch {
        return Err(format!(
            "row {} does not match the predicate of its read",
            shown(key)
        ));
    }
    let found_keys: FxHashSet<&Value> = found.iter().map(|(key, _)| key).collect();
    if found_keys.len() < found.len() {
        return Err("a predicate read lists a row twice".to_owned());
    }
    Ok(found_keys)
}

/// Adds a read or an append on a list that starts with the elements `first`. Those have no writer,
/// so a read keeps only the elements after them.
fn add_to_prefilled_list(
    micro: &Micro,
    first: &[Value],
    builder: &mut ColumnBuilder,
) -> Result<(), String> {
    let Micro { verb, key, value } = micro;
    match (verb, value) {
        (Verb::Append, _) if first.contains(value) => Err(first_value_repeated(key, value)),
        (Verb::Read, Value::List(all)) if all.starts_with(first) => {
            builder.list(key, &all[first.len()..])
        }
        (Verb::Read, Value::Null) if first.is_empty() => builder.list(key, &[]),
        (Verb::Read, Value::Null | Value::List(_)) => builder.unexplained_list(key, value),
        (Verb::Append, _) => builder.micro(micro),
        _ => Err(format!(
            "key {} starts as a list, but is none here",
            shown(key)
        )),
    }
}

/// The message for a write of a value that its key starts with.
fn first_value_repeated(key: &Value, value: &Value) -> String {
    let key = shown(key);
    let value = shown(value);
    format!(
        "key {key} has {value} from the start, and is given it again here; the workload \
         must use each value once for a key, or a read cannot tell which it saw"
    )
}

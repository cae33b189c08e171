//! From the paired operations of the model `txn` to transactions in columns.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::beginning;
use super::builder::{ColumnBuilder, Mistake, shown};
use super::rows::RowVersions;
use crate::compact::origins::Origins;
use crate::compact::transactions::{Transaction, Transactions};
use crate::compact::{Fate, NEVER};
use crate::events::event::{Answer, Call};
use crate::events::place::{Place, index32};
use crate::events::recording::{Header, Recording};
use crate::models::function::Function;
use crate::models::micro::{FirstValues, Micro, Verb};
use crate::models::table::Model;
use crate::operations::history::{Operation, Origin, Outcome, RecordedHistory};
use crate::pairing::errors::{HistoryError, HistoryProblem};
use crate::value::Value;

impl Transactions {
    /// The transactions of a recording.
    ///
    /// # Errors
    /// Names the first event that makes no history of transactions.
    pub fn of_recording(recording: &Recording) -> Result<Self, HistoryError> {
        let (history, _) = recording.history(Model::Txn)?;
        decode_history(&history, &recording.header).map_err(|mistake| {
            let event = recording
                .events
                .iter()
                .position(|event| event.index == mistake.origin.index);
            let place = event.map(|event| recording.place(event, |columns| columns.value));
            HistoryError {
                place: place.unwrap_or_default(),
                ..on_its_line(mistake)
            }
        })
    }

    /// The transactions of a history of the model `txn`, with the initial values of its header.
    ///
    /// # Errors
    /// Names the line of the first event that makes no history of transactions.
    pub fn of_history(header: &Header, history: &RecordedHistory) -> Result<Self, HistoryError> {
        decode_history(history, header).map_err(on_its_line)
    }

    /// Transactions in the order of their calls, in columns, for keys that start with these values.
    /// All values must be canonical.
    ///
    /// # Errors
    /// Names the line of the first mistake of the workload, such as an element appended twice.
    pub fn starting_as(
        first_values: &FirstValues,
        transactions: &[Transaction],
    ) -> Result<Self, HistoryError> {
        in_columns(transactions, first_values, Some(false)).map_err(on_its_line)
    }

    /// The same history without [deferred rows](Transactions::deferred_rows).
    pub fn with_deferred_rows(&self) -> &Self {
        match self.deferred_rows() {
            0 => self,
            _ => (self.absences.queries.whole).get_or_init(|| Box::new(self.deferring_rows(false))),
        }
    }

    /// The same history, in which the rows that predicate reads left out are deferred or not. A
    /// history that is read from a file defers them if they are many.
    #[must_use]
    pub fn deferring_rows(&self, defers: bool) -> Self {
        if !self.has_predicates {
            return self.clone();
        }
        let all: Vec<Transaction> = self
            .numbers()
            .map(|number| self.transaction(number))
            .collect();
        let again = in_columns(&all, &self.first_values, Some(defers));
        Transactions {
            stand_ins: self.stand_ins,
            ..again.expect("these transactions were put into columns before")
        }
    }
}

fn on_its_line(mistake: Mistake) -> HistoryError {
    HistoryError {
        place: Place {
            line: mistake.origin.line,
            column: 1,
        },
        problem: HistoryProblem::Transaction(mistake.text.into()),
    }
}

/// Decodes each operation into its reads and writes, and builds the compact form that the checker
/// reads. Fails at the first operation that is no valid transaction.
fn decode_history(history: &RecordedHistory, header: &Header) -> Result<Transactions, Mistake> {
    let operations = history.operations();
    let is_bank = is_bank_workload(operations);

    let mut transactions = Vec::with_capacity(operations.len());
    let mut balance_reads = Vec::new();
    for operation in operations {
        if is_bank {
            // The operations of a bank have no steps, so keep its reads of all balances apart.
            balance_reads.extend(decode_balance_read(operation)?);
            transactions.push(to_transaction(operation, Vec::new()));
        } else {
            transactions.push(decode_transaction(operation)?);
        }
    }

    let first_values = beginning::first_values(header, &mut transactions)?;
    // An excerpt starts in the middle of a run, so stand-ins write the values from before it.
    if header.is_excerpt() {
        beginning::add_earlier_writers(&mut transactions, &first_values);
    }

    let mut columns = in_columns(&transactions, &first_values, None)?;
    columns.stand_ins = transactions.len() - operations.len();
    columns.audits = is_bank.then_some(balance_reads);
    Ok(columns)
}

/// Decodes the reads and writes of an operation, with their answers if it completed.
fn decode_transaction(operation: &Operation<Call, Answer>) -> Result<Transaction, Mistake> {
    let call = &operation.input;
    let end = operation.end.unwrap_or(operation.call);
    let invoked = decode_call(call).map_err(|text| Mistake::at(operation.call, text))?;
    let answered =
        apply_answer(invoked, call, answer_of(operation)).map_err(|text| Mistake::at(end, text))?;
    Ok(to_transaction(operation, answered))
}

/// Returns a copy of a bank's operation if it returned balances. Fails if they are malformed.
fn decode_balance_read(
    operation: &Operation<Call, Answer>,
) -> Result<Option<Operation<Call, Answer>>, Mistake> {
    let Some(balances) = answer_of(operation).and_then(|answer| answer.value.as_ref()) else {
        return Ok(None);
    };
    let end = operation.end.unwrap_or(operation.call);
    expect_balances(balances).map_err(|text| Mistake::at(end, text))?;
    Ok(Some(Operation {
        after: None,
        ..operation.clone()
    }))
}

/// The operation's answer, if it completed.
fn answer_of(operation: &Operation<Call, Answer>) -> Option<&Answer> {
    match &operation.outcome {
        Outcome::Completed(answer) => Some(answer),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

/// Builds a transaction of `micros`, with the process, times and outcome of `operation`.
fn to_transaction(operation: &Operation<Call, Answer>, micros: Vec<Micro>) -> Transaction {
    let outcome = match operation.outcome {
        Outcome::Completed(_) => Outcome::Completed(()),
        Outcome::Failed => Outcome::Failed,
        Outcome::Unknown => Outcome::Unknown,
    };
    operation.with(micros, outcome)
}

/// Whether the operations are those of a bank: only transfers, and reads of all balances.
fn is_bank_workload(operations: &[Operation<Call, Answer>]) -> bool {
    !operations.is_empty()
        && operations.iter().all(|operation| {
            operation.input.f == Function::Transfer
                || (operation.input.f == Function::Read && operation.input.key.is_none())
        })
}

fn expect_balances(value: &Value) -> Result<(), String> {
    let is_balance = |value: &Value| matches!(value, Value::Int(_) | Value::Null);
    match value {
        Value::Map(accounts) if accounts.iter().all(|(_, balance)| is_balance(balance)) => Ok(()),
        Value::List(balances) if balances.iter().all(is_balance) => Ok(()),
        _ => Err(format!(
            "a bank's read answers with whole balances, such as {{\"0\":60,\"1\":40}}, found {}",
            shown(value)
        )),
    }
}

/// The micro-operations of a call of the model `txn`, with their answers if it completed. A plain
/// operation with a key is a transaction of one.
///
/// # Errors
/// Says why it is no transaction, or why the answer is not its own.
pub fn micros_of(call: &Call, answer: Option<&Answer>) -> Result<Vec<Micro>, String> {
    apply_answer(decode_call(call)?, call, answer)
}

fn decode_call(call: &Call) -> Result<Vec<Micro>, String> {
    let value = call.value.clone().unwrap_or_default();
    match (&call.f, Verb::from_name(call.f.name()), &call.key) {
        (Function::Txn, ..) => decode_micros(&value, call),
        (_, Some(verb), Some(key)) => Ok(vec![Micro::new(verb, key.clone(), value)]),
        (f, Some(_), None) => Err(format!("{f} among transactions needs a \"key\"")),
        (f, None, _) => Err(format!("{f} cannot be mixed with reads and writes of keys")),
    }
}

/// Parses a transaction's micro-operations. A call with a key runs in a database of its own, as in
/// Jepsen's independent tests, so each key becomes `[database, key]`.
fn decode_micros(value: &Value, call: &Call) -> Result<Vec<Micro>, String> {
    let parts = match value {
        Value::List(parts) => parts,
        other => std::slice::from_ref(other),
    };
    let micro = |part: &Value| {
        let mut micro = Micro::of(part).ok_or_else(|| {
            let found = shown(part);
            format!(
                "a micro-operation is [f, key, value], where f is r, append, w, delete, insert or \
                 rp; found {found}"
            )
        })?;
        let placed = |key: Value| match &call.key {
            Some(database) => Value::list([database.clone(), key]),
            None => key,
        };
        let is_spelt_out = call.key.is_none() && !matches!(micro.value, Value::Map(_));
        if micro.verb == Verb::Select
            && !is_spelt_out
            && let Some(rows) = micro.rows()
        {
            micro = micro.with_rows(rows.into_iter().map(|(key, value)| (placed(key), value)));
        }
        micro.key = placed(micro.key);
        Ok(micro)
    };
    parts.iter().map(micro).collect()
}

/// Returns the micro-operations of a transaction with their answers. Fails unless the completion
/// repeats those of the call. It may omit an insert, fill in a value or add further steps, since an
/// interactive client does not know those before its reads return.
fn apply_answer(
    mut invoked: Vec<Micro>,
    call: &Call,
    answer: Option<&Answer>,
) -> Result<Vec<Micro>, String> {
    let Some(value) = answer.and_then(|answer| answer.value.as_ref()) else {
        return Ok(invoked);
    };

    // A plain operation is a transaction of one micro-operation.
    if call.f != Function::Txn {
        invoked[0].value = value.clone();
        return Ok(invoked);
    }

    let completed = decode_micros(value, call)?;
    if first_not_repeated(&invoked, &completed).is_some() {
        check_order_by_key(&invoked, &completed)?;
    }
    Ok(completed)
}

/// The micro-operations on one key, as the call lists them and as the completion does.
#[derive(Default)]
struct KeyMicros {
    invoked: Vec<Micro>,
    completed: Vec<Micro>,
}

/// Checks that a completion repeats the micro-operations of its call in order for each key, if not
/// across keys.
fn check_order_by_key(invoked: &[Micro], completed: &[Micro]) -> Result<(), String> {
    let mut by_key: BTreeMap<&Value, KeyMicros> = BTreeMap::new();
    for micro in invoked {
        let of_key = by_key.entry(&micro.key).or_default();
        of_key.invoked.push(micro.clone());
    }
    for micro in completed {
        let of_key = by_key.entry(&micro.key).or_default();
        of_key.completed.push(micro.clone());
    }

    for KeyMicros { invoked, completed } in by_key.values_mut() {
        // Some clients report their reads before their writes. That order counts if the answers fit
        // it, and then the writes and the reads only have to match among themselves.
        if first_not_repeated(invoked, completed).is_some() && fits_own_writes(completed) {
            move_writes_first(invoked);
            move_writes_first(completed);
        }
        if let Some(micro) = first_not_repeated(invoked, completed) {
            return Err(format!(
                "a completion repeats the micro-operations of its call in the order in which they \
                 ran, but lacks {} in its place",
                shown(&Micro::encode(std::slice::from_ref(micro)))
            ));
        }
    }

    Ok(())
}

/// Moves the writes in front of the reads, and keeps the order within each.
fn move_writes_first(micros: &mut [Micro]) {
    micros.sort_by_key(|micro| micro.verb.reads());
}

/// The first micro-operation of a call that its completion does not repeat in order.
fn first_not_repeated<'a>(asked: &'a [Micro], told: &[Micro]) -> Option<&'a Micro> {
    let mut rest = told.iter().peekable();
    asked.iter().find(|micro| {
        let is_open = micro.verb.reads() || micro.value == Value::Null;
        let repeats = |next: &&Micro| {
            next.verb == micro.verb
                && next.key == micro.key
                && (is_open || next.value == micro.value)
        };
        rest.next_if(repeats).is_none() && micro.verb != Verb::Insert
    })
}

/// Whether each read of one key shows the write before it, and no later one. If not, a reordered
/// completion is only how the client reports, and its order would accuse the database.
fn fits_own_writes(micros: &[Micro]) -> bool {
    let writes = micros.iter().filter(|micro| !micro.verb.reads());
    let written: FxHashSet<&Value> = writes.map(|write| &write.value).collect();
    let mut latest = None;
    micros.iter().all(|micro| {
        if !micro.verb.reads() {
            latest = Some(&micro.value);
            return true;
        }
        let seen = match &micro.value {
            Value::List(elements) if !written.contains(&micro.value) => elements.last(),
            value => Some(value),
        };
        seen.filter(|value| written.contains(value)) == latest
    })
}

/// Converts transactions to the compact form that the checker reads: first their sessions and
/// times, and then their reads and writes.
///
/// Each row that a query left out becomes a read, unless such rows are deferred to keep the history
/// short. `defers` says whether they are; with `None` they are deferred if they are many.
pub(super) fn in_columns(
    transactions: &[Transaction],
    first_values: &FirstValues,
    defers: Option<bool>,
) -> Result<Transactions, Mistake> {
    let mut builder = ColumnBuilder::default();
    let mut session_by_process = FxHashMap::default();
    for (number, transaction) in (0..).zip(transactions) {
        let session = assign_session(&mut builder, &mut session_by_process, transaction);
        add_call(&mut builder, number, transaction, session);
        declare_list_valued_registers(&mut builder, number, transaction);
    }

    let rows = RowVersions::new(transactions, first_values, defers);
    for (number, transaction) in (0..).zip(transactions) {
        add_steps(&mut builder, number, transaction, &rows)?;
    }
    builder.finish(first_values)
}

/// Returns the transaction's session. A process starts a new one after each unknown outcome.
fn assign_session(
    builder: &mut ColumnBuilder,
    session_by_process: &mut FxHashMap<u64, u32>,
    transaction: &Transaction,
) -> u32 {
    let process = transaction.process;
    let session = *session_by_process.entry(process).or_insert_with(|| {
        builder.history.processes.push(process);
        index32(builder.history.processes.len() - 1)
    });
    if transaction.outcome == Outcome::Unknown {
        session_by_process.remove(&process);
    }
    session
}

/// Records when a transaction began and ended, and where the file says so.
fn add_call(builder: &mut ColumnBuilder, number: u32, transaction: &Transaction, session: u32) {
    let span = builder.call(session);
    span.called = transaction.called;
    span.returned = transaction.returned.unwrap_or(NEVER);

    let origins = &mut builder.history.origins;
    note_origins(origins, number, transaction.call, transaction.end);
}

/// Declares the keys to which a transaction writes a whole list as registers, before a read takes
/// that list for appended elements.
fn declare_list_valued_registers(
    builder: &mut ColumnBuilder,
    number: u32,
    transaction: &Transaction,
) {
    for micro in &transaction.input {
        if let (Verb::Write | Verb::Insert, Value::List(_)) = (micro.verb, &micro.value) {
            builder.declare_register(&micro.key, number);
        }
    }
}

/// Notes where the next transaction was called and where it ended.
pub(super) fn note_origins(origins: &mut Origins, number: u32, call: Origin, end: Option<Origin>) {
    origins.event(2 * number, call);
    origins.call(2 * number, call.time);
    if let Some(end) = end {
        origins.event(2 * number + 1, end);
        origins.end(number as usize, 2 * number + 1, end.time);
    }
}

/// Adds the reads and writes of a transaction to `builder`. Fails at the first invalid one.
fn add_steps(
    builder: &mut ColumnBuilder,
    number: u32,
    transaction: &Transaction,
    rows: &RowVersions<'_>,
) -> Result<(), Mistake> {
    let fate = match transaction.outcome {
        Outcome::Completed(()) => Fate::Completed,
        Outcome::Failed => Fate::Failed,
        Outcome::Unknown => Fate::Unknown,
    };
    builder.begin(number, fate);

    for micro in &transaction.input {
        if carries_no_information(micro, fate, rows) {
            continue;
        }
        let added = if micro.verb == Verb::Select {
            // A query is split into reads of single rows, so keep its original form too.
            let original = builder.history.selecting.entry(number);
            original.or_insert_with(|| transaction.input.clone());
            rows.select(micro, builder)
        } else {
            rows.add(micro, builder)
        };
        added.map_err(|text| Mistake::at(error_location(transaction, micro), text))?;
    }
    Ok(())
}

/// Whether `micro` is a read that got no answer, or a failed write that adds no version because
/// its value is null or the key's first value.
fn carries_no_information(micro: &Micro, fate: Fate, rows: &RowVersions<'_>) -> bool {
    match micro.verb {
        Verb::Read | Verb::Select => fate != Fate::Completed,
        Verb::Delete => false,
        _ => fate == Fate::Failed && rows.is_nothing_new(micro),
    }
}

/// Where to report a mistake in `micro`. For a read that is the completion, which has its answer.
fn error_location(transaction: &Transaction, micro: &Micro) -> Origin {
    match transaction.end {
        Some(end) if micro.verb.reads() => end,
        _ => transaction.call,
    }
}

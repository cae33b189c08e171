//! The transactions of a history file, and what is asked of them.

use anyhow::anyhow;
use testimony_checker::transactions::Question;
use testimony_history::{
    Answer, Call, CompactHistory, Function, Header, Level, Micro, Model, RecordedHistory,
    Transactions, Value, Verb, Warning,
};

use super::HistoryFile;
use crate::files::reading::Beginning;
use crate::files::reading::options::Reading;
use crate::shell::console;
use crate::shell::failure::Failure;

/// A history of the model `txn`.
#[derive(Clone)]
pub(crate) struct Database {
    pub(crate) transactions: Transactions,
    pub(crate) question: Question,
}

impl HistoryFile {
    /// For a history of transactions, fills `database` with them and with the isolation levels to
    /// check. It uses `scanned` if the reader has built them already, and otherwise converts the
    /// operations.
    pub(super) fn load_transactions(
        &mut self,
        scanned: Option<Transactions>,
        reading: &Reading,
    ) -> Result<(), Failure> {
        let name = self.name.clone();
        let usage_error = |problem: String| Failure::usage(anyhow!("{name}: {problem}"));
        let model = self.model();
        if model != Model::Txn {
            return reading
                .refuse_level(&self.recording.header, model)
                .map_err(usage_error);
        }

        self.database = Some(self.build_database(scanned, reading).map_err(usage_error)?);

        // From here on only the database holds the operations.
        let no_operations = self.history.select(&[]);
        self.history = CompactHistory::of(Model::Txn, &no_operations);
        Ok(())
    }

    /// Collects the transactions, and the isolation levels to check them against.
    fn build_database(
        &mut self,
        scanned: Option<Transactions>,
        reading: &Reading,
    ) -> Result<Database, String> {
        let mut levels = self.complete_transaction_header(reading)?;
        let transactions = match scanned {
            Some(transactions) => transactions,
            None => self.convert_to_transactions()?,
        };
        let header = &self.recording.header;
        if header.is_excerpt() {
            let earlier = transactions.stand_ins() as u64;
            self.recording.warnings.push(Warning::Excerpt { earlier });
        }

        // Choose a default level, except for a bank, which is judged by its reads of all balances.
        let wants_default = reading.defaults_to_strict && header.get("level").is_none();
        if wants_default && transactions.audits().is_none() {
            levels.push(strictest_checkable_level(header));
        }
        let question = Question::new(header, &levels)?;
        Ok(Database {
            transactions,
            question,
        })
    }

    /// Writes the model, the initial value and the user's options into the header. Returns the
    /// requested isolation levels.
    fn complete_transaction_header(&mut self, reading: &Reading) -> Result<Vec<Level>, String> {
        let header = &mut self.recording.header;
        header.model = Some(Model::Txn);
        header.initial = self.initial.clone();
        let levels = reading.promise(header)?;
        if reading.as_text && header.first_values().is_ok_and(|values| !values.is_empty()) {
            let why = "--as-text does not apply to first values; spell them as the reads do";
            return Err(why.to_owned());
        }
        Ok(levels)
    }

    fn convert_to_transactions(&self) -> Result<Transactions, String> {
        let mut history = self.history.expand();
        if self.beginning == Beginning::Any {
            history = with_deletes(history);
        }
        Transactions::of_history(&self.recording.header, &history).map_err(|error| {
            // Read the file again as events, which know the column at which the error is.
            let recording = self
                .source
                .bytes()
                .ok()
                .and_then(|bytes| testimony_history::read(&bytes, &self.read_options).ok());
            let placed =
                recording.and_then(|recording| Transactions::of_recording(&recording).err());
            placed
                .filter(|placed| placed.problem == error.problem)
                .unwrap_or(error)
                .to_string()
        })
    }
}

/// The strictest isolation level that can be checked, given whether the real-time order is known.
fn strictest_checkable_level(header: &Header) -> Level {
    if header.has_real_time() {
        Level::StrictSerializable
    } else {
        Level::StrongSessionSerializable
    }
}

/// Rewrites each write of null as a delete. Otherwise a read of a value that nothing wrote would
/// make it count as a write whose value was not recorded, although that value may be the unknown
/// initial one.
fn with_deletes(history: RecordedHistory) -> RecordedHistory {
    let steps = |value: Value| {
        let Some(mut micros) = Micro::decode(&value) else {
            return value;
        };
        for micro in micros.iter_mut().filter(|micro| micro.deletes()) {
            micro.verb = Verb::Delete;
        }
        Micro::encode(&micros)
    };
    let has_steps = |call: &Call| call.f == Function::Txn;
    if !history
        .operations()
        .iter()
        .all(|operation| has_steps(&operation.input))
    {
        return history;
    }
    history.map(
        |call| Call {
            value: call.value.map(steps),
            ..call
        },
        |answer| Answer {
            value: answer.value.map(steps),
            ..answer
        },
    )
}

impl Reading {
    /// Writes the user's options for transactions into the header, and returns the isolation levels
    /// that were asked for.
    pub(crate) fn promise(&self, header: &mut Header) -> Result<Vec<Level>, String> {
        let levels = self.parse_levels(header)?;
        if let Some(&level) = levels.first() {
            header.set_level(level);
        }

        // The typed values are parsed by way of the header, and then added to those that it had.
        if let Some(json) = &self.initial_by_key {
            let typed = Value::parse(json)
                .map_err(|error| format!("--initial-by-key is not a JSON value: {error}"))?;
            let mut first_values = header.first_values()?;
            header.set("initial-by-key", typed);
            first_values.extend(header.first_values()?);
            header.set_first_values(first_values);
        }

        if let Some(total) = self.total_amount {
            header.set("total", total.into());
        }
        if self.allow_negative_balances {
            header.set("negative-balances", true.into());
        }
        Ok(levels)
    }

    /// Parses the isolation levels of `--level`, or returns the one that `--model` implies.
    fn parse_levels(&self, header: &Header) -> Result<Vec<Level>, String> {
        let is_awdit = header.get("source") == Some(&Value::str("awdit"));
        let mut levels = Vec::new();
        for word in &self.level {
            if is_awdit && word == "read-committed" {
                console::tell(
                    "note: in AWDIT's format read-committed is AWDIT's level, which is called \
                     monotonic-read-committed here; Adya's is --level pl-2",
                );
                levels.push(Level::MonotonicReadCommitted);
            } else {
                levels.push(word.parse()?);
            }
        }
        if levels.is_empty() && self.model.as_deref() == Some("long-fork") {
            levels.push(header.level()?.unwrap_or(Level::SnapshotIsolation));
        }
        Ok(levels)
    }

    /// Refuses options for transactions on a history of another model, where they would have no
    /// effect.
    pub(crate) fn refuse_level(&self, header: &Header, model: Model) -> Result<(), String> {
        if header.starts_by_key() || self.given.is_excerpt || self.initial_by_key.is_some() {
            return Err(format!(
                "an excerpt and initial-by-key are for transactions, and this is a history of the \
                 model {model}; give --initial unknown, or --model txn to make each operation on a \
                 key a transaction"
            ));
        }
        if self.is_elle_cli {
            return Ok(());
        }
        if self.total_amount.is_some() || self.allow_negative_balances {
            return Err(format!(
                "--total-amount and --allow-negative-balances are for a bank, and this is a \
                 history of the model {model}"
            ));
        }
        if self.level.is_empty() {
            return Ok(());
        }
        Err(format!(
            "--level is for transactions, and this is a history of the model {model}; with --model \
             txn each operation on a key is a transaction"
        ))
    }
}

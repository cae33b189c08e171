//! Collects the transactions of sessions, and makes events of them.

use rustc_hash::FxHashSet;
use testimony_core::{
    Columns, Event, Function, Kind, Micro, Model, Order, Place, Process, ReadError, ReadProblem,
    Recording, Value, Verb, excerpt, ordinal,
};

use crate::reading::options::Format;

/// A transaction of a session.
pub(super) struct SessionTransaction {
    session: u64,
    /// The line on which the transaction begins; in a file without lines, its number.
    line: u32,
    pub(super) is_committed: bool,
    /// Whether the file ends before the transaction commits or aborts.
    pub(super) is_cut_off: bool,
    pub(super) micros: Vec<Micro>,
}

/// Transactions in the order of their sessions.
#[derive(Default)]
pub(super) struct SessionCollector {
    pub(super) transactions: Vec<SessionTransaction>,
}

impl SessionCollector {
    pub(super) fn begin(&mut self, session: u64, line: Option<u32>) -> &mut SessionTransaction {
        let line = line.unwrap_or(ordinal(self.transactions.len()));
        self.transactions.push_mut(SessionTransaction {
            session,
            line,
            is_committed: true,
            is_cut_off: false,
            micros: Vec::new(),
        })
    }

    /// Treats 0 as the initial value: drops a first transaction that writes only zeros, and turns
    /// reads of 0 into null. For a key to which a later committed transaction writes 0, it stays an
    /// ordinary value.
    pub(super) fn starting_at_zero(mut self) -> Self {
        if let Some(first) = self.transactions.first()
            && first.micros.iter().all(writes_zero)
        {
            self.transactions.remove(0);
        }

        self.drop_uncommitted_writes_of_zero();
        let keys_set_to_zero = self.keys_set_to_zero();
        for transaction in &mut self.transactions {
            for step in &mut transaction.micros {
                if step.value == Value::Int(0) && !keys_set_to_zero.contains(&step.key) {
                    step.value = Value::Null;
                }
            }
        }
        self
    }

    /// Removes the writes of 0 from transactions that did not commit.
    fn drop_uncommitted_writes_of_zero(&mut self) {
        for transaction in &mut self.transactions {
            if !transaction.is_committed {
                transaction.micros.retain(|step| !writes_zero(step));
            }
        }
    }

    /// The keys to which any transaction writes 0.
    fn keys_set_to_zero(&self) -> FxHashSet<Value> {
        self.transactions
            .iter()
            .flat_map(|transaction| &transaction.micros)
            .filter(|step| writes_zero(step))
            .map(|step| step.key.clone())
            .collect()
    }

    /// Makes a call and a completion of each transaction. Their order is not that of real time.
    pub(super) fn into_recording(self, format: Format) -> Recording {
        let mut recording = Recording {
            order: Order::Lines,
            ..Recording::default()
        };
        recording.header.model = Some(Model::Txn);
        recording.header.deny_real_time();
        recording.header.set("source", Value::str(format.name()));

        // Put aborted attempts first, so that each precedes the retry that writes its values again.
        let (aborted, others): (Vec<_>, Vec<_>) = self
            .transactions
            .into_iter()
            .partition(|transaction| transaction.outcome() == Kind::Fail);
        for transaction in aborted.into_iter().chain(others) {
            let request = Micro::encode_call(&transaction.micros);
            let response = Micro::encode(&transaction.micros);
            transaction.append_event(&mut recording, Kind::Invoke, request);
            transaction.append_event(&mut recording, transaction.outcome(), response);
        }
        recording
    }
}

impl SessionTransaction {
    /// The kind of the event that completes the transaction.
    fn outcome(&self) -> Kind {
        if self.is_cut_off {
            Kind::Info
        } else if self.is_committed {
            Kind::Ok
        } else {
            Kind::Fail
        }
    }

    /// Appends an event of this transaction, placed at the start of its line.
    fn append_event(&self, recording: &mut Recording, kind: Kind, value: Value) {
        recording.events.push(Event {
            index: recording.lines.len() as u64,
            value: Some(value),
            ..Event::new(Process::Client(self.session), kind, Function::Txn)
        });
        recording.lines.push(self.line);
        recording.columns.push(Columns {
            event: 1,
            ..Columns::default()
        });
    }
}

fn writes_zero(micro: &Micro) -> bool {
    micro.verb == Verb::Write && micro.value == Value::Int(0)
}

/// The lines that are neither blank nor comments, trimmed and numbered from 1.
pub(super) fn lines(text: &str) -> impl Iterator<Item = (u32, &str)> {
    let lines = text.lines().map(str::trim);
    (1..)
        .zip(lines)
        .filter(|(_, line)| !(line.is_empty() || line.starts_with('#') || line.starts_with("//")))
}

/// A number of 64 bits, signed or not, or a name.
pub(super) fn token(text: &str) -> Option<Value> {
    let text = text.trim();
    let number = text
        .parse()
        .map(Value::Int)
        .or_else(|_| text.parse::<u64>().map(Value::from));
    let is_name = !text.is_empty()
        && text
            .chars()
            .all(|letter| letter.is_alphanumeric() || letter == '_');
    number.ok().or_else(|| is_name.then(|| Value::str(text)))
}

pub(super) fn expected(expected: &'static str, line: u32, found: &str) -> ReadError {
    ReadError {
        place: Place { line, column: 1 },
        problem: ReadProblem::Expected {
            expected,
            found: excerpt(found),
        },
    }
}

/// A binary file, and how much of it has been read.
pub(super) struct Binary<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) at: usize,
}

impl Binary<'_> {
    pub(super) fn take<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        let taken = self.bytes.get(self.at..).and_then(<[u8]>::first_chunk);
        let taken = *taken.ok_or_else(|| self.error(ReadProblem::Unfinished("the file")))?;
        self.at += N;
        Ok(taken)
    }

    /// An error at the current byte, whose offset is reported as the column of line 1.
    pub(super) fn error(&self, problem: ReadProblem) -> ReadError {
        let place = Place {
            line: 1,
            column: ordinal(self.at),
        };
        ReadError { place, problem }
    }
}

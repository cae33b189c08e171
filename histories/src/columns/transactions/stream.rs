//! Reads a long history of transactions in blocks and on several threads, straight into columns.

use std::io::{self, Read};

use testimony_core::compact::Fate;
use testimony_core::json::strings::Strings;
use testimony_core::operations::processes::Processes;
use testimony_core::pairing::ranks::{RankStep, Ranks};
use testimony_core::transactions::builder::ColumnBuilder;
use testimony_core::transactions::retrofit;
use testimony_core::{
    CompactHistory, Event, Header, Kind, Micro, Model, Order, Origin, Transactions, Value, Verb,
    Warning,
};

use super::lines::{ClientLine, Line, Scanned};
use crate::account::Account;
use crate::account::order::{Called, Disagreements, Restarts};
use crate::columns::blocks::Blocks;
use crate::columns::{CompactOptions, CompactRecording, Intake, ModelFrom, explicit_model};
use crate::decode::relay;
use crate::decode::window::PART;
use crate::interpret::Interpreted;
use crate::parse::{edn, jsonl};
use crate::reading::options::Format;

/// Reads JSON lines or EDN with one event of a transaction on each line, many times faster than
/// [`Transactions::of_recording`] and with the same result. The recording has no operations.
///
/// Returns `None` for any other file, and for one with an error, which the general readers then
/// report.
pub fn scan_transactions(
    source: &mut (dyn Read + Send),
    options: &CompactOptions,
) -> Option<(Transactions, CompactRecording)> {
    let intake = scan(source, options)?;
    Some((intake.transactions?, intake.recording))
}

/// A longer first line is left to the general readers.
const HEADER_MAX: usize = 1 << 28;

/// Reads a file of transactions in JSON lines or EDN on the fast path: parses its header, scans
/// blocks of lines in parallel, and pairs them in order. Returns `None` for any other file, and for
/// one with an error, which the general readers then report.
pub(crate) fn scan(source: &mut (dyn Read + Send), options: &CompactOptions) -> Option<Intake> {
    let (start, format) = read_start(source, options)?;

    let (native_header, events_start) = match format {
        Format::Edn => (
            edn::native_header(&String::from_utf8_lossy(&start)).ok()?,
            0,
        ),
        Format::JsonLines => {
            let line = memchr::memchr(b'\n', &start)?;
            let header = jsonl::header(&start[..line], &mut Strings::default()).ok()?;
            (Some((header, Order::Time)), line + 1)
        }
        _ => return None,
    };

    let is_native_format = native_header.is_some();
    let (header, order) = native_header.unwrap_or((Header::default(), Order::Lines));
    let (model, model_from) =
        explicit_model(&header, options).unwrap_or((Model::Txn, ModelFrom::Functions));
    if model != Model::Txn || options.read.sort_by_time {
        return None;
    }

    let is_edn = format == Format::Edn;
    let mut pairing = TransactionPairing::new(&header, order)?;
    pairing.is_edn = is_edn;
    // The header of JSON lines is not scanned, but it counts as a line.
    if format == Format::JsonLines {
        pairing.line = 1;
    }

    let blocks = Blocks::new(start[events_start..].chain(source), options.block.min(PART));
    relay::run(
        &mut relay::scanners(options.threads, Scanned::default),
        blocks.all(),
        |scanned, block: io::Result<Vec<u8>>| {
            let block = block.ok()?;
            scanned.scan(&block, is_edn)?;
            Some(block.ends_with(b"\n"))
        },
        |scanned, scan_result| match scan_result {
            Some(ends_with_newline) => pairing.take(scanned, ends_with_newline).ok_or(()),
            None => Err(()),
        },
    )
    .ok()?;

    // Our own files state their order and their start, so only foreign ones need a report.
    let account = if is_native_format {
        None
    } else {
        Some(pairing.account())
    };
    let (transactions, recording) = pairing.finish(header, model_from)?;
    Some(Intake {
        tells_initial: is_native_format,
        account,
        transactions: Some(transactions),
        is_by_lines: true,
        ..Intake::stated(recording)
    })
}

/// Reads the first bytes of a file and detects its format. Returns `None` if reading fails, or JSON
/// lines end within their header.
fn read_start(
    source: &mut (dyn Read + Send),
    options: &CompactOptions,
) -> Option<(Vec<u8>, Format)> {
    let mut start = Vec::new();
    source.take(1 << 12).read_to_end(&mut start).ok()?;
    let format = options
        .read
        .format
        .unwrap_or_else(|| Format::detect(&start));

    // Read on to the end of the header line, which the initial values of many keys can make long.
    while format == Format::JsonLines && !start.contains(&b'\n') && start.len() < HEADER_MAX {
        let more = source
            .take(start.len() as u64)
            .read_to_end(&mut start)
            .ok()?;
        if more == 0 {
            return None;
        }
    }
    Some((start, format))
}

/// The transactions of a foreign file whose events are packed; `None` as for [`scan_transactions`].
pub(crate) fn scan_events(
    interpreted: &Interpreted,
    model_from: ModelFrom,
    threads: usize,
) -> Option<(Transactions, CompactRecording)> {
    let events = &interpreted.events;
    let recording = &interpreted.recording;
    let mut pairing = TransactionPairing::new(&recording.header, recording.order)?;
    pairing.warnings.clone_from(&recording.warnings);
    let threads = threads.min(events.len() / EVENTS);
    relay::run(
        &mut relay::scanners(threads, || (Scanned::default(), events.unpacker())),
        events.ranges(EVENTS),
        |(scanned, unpacker), positions| scanned.unpack(unpacker, positions),
        |(scanned, _), is_usual| {
            is_usual
                .and_then(|()| pairing.take(scanned, true))
                .ok_or(())
        },
    )
    .ok()?;
    pairing.finish(recording.header.clone(), model_from)
}

/// How many packed events are unpacked at a time.
const EVENTS: usize = 1024;

/// The latest call of a session.
#[derive(Default)]
struct SessionCall {
    /// The transaction's number, until it ends.
    open: Option<u32>,
    invoked_operations: Vec<Micro>,
}

/// Pairs scanned lines into transactions. Its methods return `None` to leave the file to the
/// general readers.
#[derive(Default)]
struct TransactionPairing {
    is_edn: bool,
    /// Whether times order the events, and not lines alone.
    is_timed: bool,
    builder: ColumnBuilder,
    processes: Processes,
    open: Vec<SessionCall>,
    /// By session: its open call, if that has a time.
    call_times: Vec<Option<Called>>,
    order_conflicts: Disagreements,
    restarts: Restarts,
    ranks: Ranks,
    warnings: Vec<Warning>,
    nemesis: Vec<(u32, Event)>,
    line: u32,
    events: u32,
    index: Option<u64>,
    time: u64,
}

impl TransactionPairing {
    /// Starts pairing. Returns `None` if the header gives all keys one initial value, which an
    /// option may still overrule.
    fn new(header: &Header, order: Order) -> Option<Self> {
        matches!(header.initial, None | Some(Value::Null)).then(|| TransactionPairing {
            is_timed: order == Order::Time,
            processes: Processes::of(Model::Txn),
            ranks: Ranks::with_clock_error(header.clock_error()),
            ..TransactionPairing::default()
        })
    }

    /// Pairs the lines of the next block. `has_newline` says whether the block ends with one.
    /// `None` leaves the file to the general readers.
    fn take(&mut self, scanned: &Scanned, has_newline: bool) -> Option<()> {
        for (at, line) in scanned.lines.iter().enumerate() {
            // Events that were unpacked from memory know their line. Lines of text are counted.
            self.line = match scanned.line_numbers.get(at) {
                Some(number) => {
                    // The indices of unpacked events are known to differ, and need not rise.
                    self.index = None;
                    *number
                }
                None => self.line.checked_add(1)?,
            };

            match line {
                Line::Blank => continue,
                Line::Named(event, index) => {
                    let index = self.record_position(*index, event.time)?;
                    let event = Event {
                        index,
                        ..(**event).clone()
                    };
                    self.nemesis.push((self.line, event));
                }
                Line::Client(line) => {
                    self.record_position(line.index, line.time)?;
                    match line.kind {
                        Kind::Invoke => self.begin_transaction(line, scanned)?,
                        _ => self.end_transaction(line, scanned)?,
                    }
                }
            }
            self.events += 1;
        }

        if !has_newline && !self.is_edn && !matches!(scanned.lines.last(), Some(Line::Blank)) {
            self.warnings
                .push(Warning::NoFinalNewline { line: self.line });
        }
        Some(())
    }

    /// Builds the report on how a foreign file was read.
    fn account(&self) -> Account {
        Account {
            records: self.events.into(),
            doubts: self.order_conflicts.doubts().collect(),
            restarts: self.restarts.lines.clone(),
            lacks_initial: true,
            ..Account::default()
        }
    }

    /// Notes where the next event stands, and returns its index.
    fn record_position(&mut self, index: Option<u64>, time: Option<u64>) -> Option<u64> {
        let index = index.unwrap_or(self.events.into());
        let line = self.line;
        let history = &mut self.builder.history;
        if self.is_timed
            && let Some(time) = time
        {
            if time < self.time {
                return None;
            }
            self.time = time;
            self.ranks.time(time, &mut history.spans);
        }
        history
            .origins
            .event(self.events, Origin { index, time, line });
        (self.index.replace(index) < Some(index)).then_some(index)
    }

    fn add_to_time_order(&mut self, step: RankStep, line: &ClientLine) {
        let is_timed = line.time.is_some() && self.is_timed;
        self.ranks
            .take(step, is_timed, &mut self.builder.history.spans);
    }

    /// Opens the transaction that a line invokes. `None`, which leaves the file to the general
    /// readers, if it is empty or its process has one open already.
    fn begin_transaction(&mut self, line: &ClientLine, scanned: &Scanned) -> Option<()> {
        let operation = self.builder.history.numbers().end;
        let caller = self.processes.call(line.process, operation);
        let session = caller.code as usize;
        if self.open.len() == session {
            self.open.push(SessionCall::default());
            self.call_times.push(None);
        }

        // The times may contradict the order of the lines, or show that another run begins.
        self.call_times[session] = line
            .time
            .map(|time| self.order_conflicts.call(time, self.line));
        if let Some(time) = line.time {
            self.restarts
                .observe(time, caller.code, line.kind, self.line);
        }

        // The steps depend on the outcome, so the micro-operations wait for the completion.
        let SessionCall {
            open,
            invoked_operations,
        } = &mut self.open[session];
        let earlier_open_call = open.replace(operation);
        if earlier_open_call.is_some() || line.micro_operations.is_empty() {
            return None;
        }
        invoked_operations.clear();
        for part in &scanned.micro_operations[line.micro_operations.clone()] {
            let (key, values) = scanned.values[part.values.clone()].split_first()?;
            let value = values.first().cloned().unwrap_or_default();
            invoked_operations.push(Micro::new(part.verb, key.clone(), value));
        }

        self.builder.call(caller.code);
        self.builder.history.origins.call(self.events, line.time);
        let step = RankStep::Call {
            operation,
            completed: None,
        };
        self.add_to_time_order(step, line);
        Some(())
    }

    /// Ends the open transaction of a line's process, and adds its micro-operations to the history.
    /// `None` leaves the file to the general readers.
    fn end_transaction(&mut self, line: &ClientLine, scanned: &Scanned) -> Option<()> {
        let state = self.processes.state(line.process);
        let operation = state.open?;
        let session = state.code as usize;
        if let Some(time) = line.time {
            self.restarts
                .observe(time, state.code, line.kind, self.line);
        }
        self.builder
            .history
            .origins
            .end(operation as usize, self.events, line.time);

        // A transaction of unknown outcome never returns, so only its call is ranked.
        if line.kind == Kind::Info {
            self.processes.end_unknown(line.process);
            return self.store_uncommitted(session, Fate::Unknown);
        }

        self.processes.end(line.process, line.kind == Kind::Ok);
        self.add_to_time_order(RankStep::Return { operation }, line);
        if line.kind == Kind::Fail {
            return self.store_uncommitted(session, Fate::Failed);
        }
        if let (Some(call), Some(time)) = (self.call_times[session], line.time) {
            self.order_conflicts.complete(call, time);
        }

        self.store_committed(session, line, scanned)
    }

    /// Adds the micro-operations of a session's committed transaction to the history. Returns
    /// `None` unless the completion repeats its call step by step.
    #[inline]
    fn store_committed(
        &mut self,
        session: usize,
        line: &ClientLine,
        scanned: &Scanned,
    ) -> Option<()> {
        let SessionCall {
            open,
            invoked_operations,
        } = &mut self.open[session];
        self.builder.begin(open.take()?, Fate::Completed);
        for (part, invoked) in scanned.micro_operations[line.micro_operations.clone()]
            .iter()
            .zip(&*invoked_operations)
        {
            let (key, values) = scanned.values[part.values.clone()].split_first()?;
            let is_same = part.verb == invoked.verb && *key == invoked.key;
            if !is_same || !(part.verb.reads() || values[0] == invoked.value) {
                return None;
            }

            if part.is_list {
                self.builder.list(key, values).ok()?;
            } else if invoked.deletes() {
                self.builder.delete(key, part.verb).ok()?;
            } else {
                self.builder.single(part.verb, key, &values[0]).ok()?;
            }
        }

        if line.micro_operations.len() != invoked_operations.len() {
            return None;
        }
        Some(())
    }

    fn store_uncommitted(&mut self, session: usize, fate: Fate) -> Option<()> {
        let SessionCall {
            open,
            invoked_operations,
        } = &mut self.open[session];
        let Some(transaction) = open.take() else {
            return Some(());
        };
        self.builder.begin(transaction, fate);
        let mut writes = invoked_operations
            .iter()
            .filter(|micro| !micro.verb.reads());
        writes.try_for_each(|micro| match micro.verb {
            // A failed write of null may be no delete, but one whose value was not chosen yet.
            Verb::Write if fate == Fate::Failed && micro.deletes() => None,
            verb if micro.deletes() => self.builder.delete(&micro.key, verb).ok(),
            _ => self.builder.micro(micro).ok(),
        })
    }

    fn finish(
        mut self,
        header: Header,
        model_from: ModelFrom,
    ) -> Option<(Transactions, CompactRecording)> {
        // Without a call, nothing says that this is a history of transactions.
        if self.open.is_empty() {
            return None;
        }
        for session in 0..self.open.len() {
            self.store_uncommitted(session, Fate::Unknown)?;
        }
        self.ranks.finish(&mut self.builder.history.spans);
        self.builder.history.processes = self.processes.numbers();
        let transactions = retrofit::finish(self.builder, &header)?;
        let recording = CompactRecording {
            header,
            history: CompactHistory::new(Model::Txn),
            model_from,
            nemesis: self.nemesis,
            events: self.events.into(),
            completed: transactions.count(Fate::Completed),
            warnings: self.warnings,
        };
        Some((transactions, recording))
    }
}

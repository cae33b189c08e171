//! Reads a long history of transactions in blocks and on several threads, straight into columns.

use std::io::{self, Read};

use testimony_core::compact::Fate;
use testimony_core::json::strings::Strings;
use testimony_core::{
    ColumnBuilder, CompactHistory, Event, Header, Kind, Micro, Model, Order, Origin, Processes,
    RankStep, Ranks, Value, Verb, Warning, retrofit,
};

use super::lines::{ClientLine, Line, MicroOperation, Scanned};
use crate::account::Account;
use crate::account::order::{Called, Disagreements, Restarts};
use crate::columns::blocks::Blocks;
use crate::columns::{CompactRecording, ModelFrom, explicit_model};
use crate::decode::relay;
use crate::decode::window::PART;
use crate::interpret::Interpreted;
use crate::parse::{decoded, detection, edn, jsonl};
use crate::reading::options::{Format, ReadOptions};

/// A longer first line is left to the general readers.
const HEADER_MAX: usize = 1 << 28;

/// Reads JSON lines or EDN with one event of a transaction on each line, many times faster than
/// [`Transactions::of_recording`](crate::Transactions::of_recording) and with the same result. The
/// recording has the `transactions`, and no operations.
///
/// Returns `None` for any other file, and for one with an error, which the general readers then
/// report.
pub fn scan_transactions(
    source: &mut (dyn Read + Send),
    options: &ReadOptions,
) -> Option<CompactRecording> {
    let mut source = decoded(source, options).ok()?;
    let (start, format) = read_start(&mut source, options)?;
    let parsed = match format {
        Format::Edn => ParsedStart::of_edn(&start)?,
        Format::JsonLines => ParsedStart::of_json_lines(&start)?,
        _ => return None,
    };
    let (model, model_from) =
        explicit_model(&parsed.header, options).unwrap_or((Model::Txn, ModelFrom::Functions));
    if model != Model::Txn || options.sort_by_time {
        return None;
    }

    let mut pairing = TransactionPairing::new(&parsed.header, parsed.order)?;
    pairing.is_edn = format == Format::Edn;
    pairing.line = parsed.lines_consumed;
    pairing.take_text(parsed.rest.chain(source), options)?;
    pairing.into_recording(parsed, model_from)
}

/// The first bytes of a file, with the header parsed.
struct ParsedStart<'a> {
    header: Header,
    order: Order,
    /// Whether the file has a header of ours. Otherwise `header` and `order` are defaults.
    is_native_format: bool,
    /// How many lines precede `rest`.
    lines_consumed: u32,
    /// The bytes that are left for the scanner.
    rest: &'a [u8],
}

impl<'a> ParsedStart<'a> {
    /// Parses the optional header of EDN. It is a comment, which the scanner skips by itself.
    fn of_edn(start: &'a [u8]) -> Option<Self> {
        let native_header = edn::native_header(&String::from_utf8_lossy(start)).ok()?;
        let is_native_format = native_header.is_some();
        let (header, order) = native_header.unwrap_or((Header::default(), Order::Lines));
        Some(ParsedStart {
            header,
            order,
            is_native_format,
            lines_consumed: 0,
            rest: start,
        })
    }

    /// Parses the first line of JSON lines as the header.
    fn of_json_lines(start: &'a [u8]) -> Option<Self> {
        let newline = memchr::memchr(b'\n', start)?;
        Some(ParsedStart {
            header: jsonl::header(&start[..newline], &mut Strings::default()).ok()?,
            order: Order::Time,
            is_native_format: true,
            lines_consumed: 1,
            rest: &start[newline + 1..],
        })
    }
}

/// Reads the first bytes of a file and detects its format. Returns `None` if reading fails, or JSON
/// lines end within their header.
fn read_start(source: &mut (dyn Read + Send), options: &ReadOptions) -> Option<(Vec<u8>, Format)> {
    let mut start = Vec::new();
    source.take(1 << 12).read_to_end(&mut start).ok()?;
    let format = detection::format_of(&start, options)?;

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
) -> Option<CompactRecording> {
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

impl SessionCall {
    /// Opens a transaction, and keeps its micro-operations until it ends, because their steps
    /// depend on the outcome. `None` if it is empty, or another one is still open.
    #[inline]
    fn begin(&mut self, transaction: u32, line: &ClientLine, scanned: &Scanned) -> Option<()> {
        if self.open.is_some() || line.micro_operations.is_empty() {
            return None;
        }
        self.open = Some(transaction);
        self.invoked_operations.clear();
        for invoked in &scanned.micro_operations[line.micro_operations.clone()] {
            let (key, values) = scanned.values[invoked.values.clone()].split_first()?;
            let value = values.first().cloned().unwrap_or_default();
            let micro = Micro::new(invoked.verb, key.clone(), value);
            self.invoked_operations.push(micro);
        }
        Some(())
    }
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

    /// Scans `text` in parallel blocks, and pairs its lines in order.
    fn take_text(&mut self, text: impl Read + Send, options: &ReadOptions) -> Option<()> {
        let is_edn = self.is_edn;
        relay::run(
            &mut relay::scanners(options.threads, Scanned::default),
            Blocks::new(text, options.block.min(PART)).all(),
            |scanned, block: io::Result<Vec<u8>>| {
                let block = block.ok()?;
                scanned.scan(&block, is_edn)?;
                Some(block.ends_with(b"\n"))
            },
            |scanned, scan_result| match scan_result {
                Some(ends_with_newline) => self.take(scanned, ends_with_newline).ok_or(()),
                None => Err(()),
            },
        )
        .ok()
    }

    /// Pairs the lines of the next block. `has_newline` says whether the block ends with one.
    /// `None` leaves the file to the general readers.
    fn take(&mut self, scanned: &Scanned, has_newline: bool) -> Option<()> {
        for (at, line) in scanned.lines.iter().enumerate() {
            // Events that were unpacked from memory know their line. Lines of text are counted.
            if let Some(&line_number) = scanned.line_numbers.get(at) {
                self.line = line_number;
                // The indices of unpacked events are known to differ, and need not rise.
                self.index = None;
            } else {
                self.line = self.line.checked_add(1)?;
            }
            self.take_line(line, scanned)?;
        }

        let may_lack_newline = self.is_edn || matches!(scanned.lines.last(), Some(Line::Blank));
        if !has_newline && !may_lack_newline {
            self.warnings
                .push(Warning::NoFinalNewline { line: self.line });
        }
        Some(())
    }

    /// Pairs the event of a client, or keeps that of a named process such as the nemesis.
    #[inline]
    fn take_line(&mut self, line: &Line, scanned: &Scanned) -> Option<()> {
        match line {
            Line::Blank => return Some(()),
            Line::Named(event, stated_index) => {
                let mut event = Event::clone(event);
                event.index = self.record_position(*stated_index, event.time)?;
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
        Some(())
    }

    /// Finishes the history of a scanned file, and adds the facts about how it was read.
    fn into_recording(
        self,
        start: ParsedStart<'_>,
        model_from: ModelFrom,
    ) -> Option<CompactRecording> {
        // Our own files state their order and their start, so only foreign ones need a report.
        let account = if start.is_native_format {
            None
        } else {
            Some(self.account())
        };
        Some(CompactRecording {
            tells_initial: start.is_native_format,
            account,
            is_by_lines: true,
            ..self.finish(start.header, model_from)?
        })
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
        let is_new_session = session == self.open.len();
        if is_new_session {
            self.open.push(SessionCall::default());
            self.call_times.push(None);
        }

        // The times may contradict the order of the lines, or show that another run begins.
        self.call_times[session] = line
            .time
            .map(|time| self.order_conflicts.call(time, self.line));
        self.watch_for_restart(line, caller.code);

        self.open[session].begin(operation, line, scanned)?;
        self.builder.call(caller.code);
        self.builder.history.origins.call(self.events, line.time);
        let step = RankStep::Call {
            operation,
            completed: None,
        };
        self.add_to_time_order(step, line);
        Some(())
    }

    /// Notes whether the time of a line suggests that another test run begins.
    #[inline]
    fn watch_for_restart(&mut self, line: &ClientLine, process_code: u32) {
        if let Some(time) = line.time {
            self.restarts
                .observe(time, process_code, line.kind, self.line);
        }
    }

    /// Ends the open transaction of a line's process, and adds its micro-operations to the history.
    /// `None` leaves the file to the general readers.
    fn end_transaction(&mut self, line: &ClientLine, scanned: &Scanned) -> Option<()> {
        let state = self.processes.state(line.process);
        let operation = state.open?;
        let session = state.code as usize;
        self.watch_for_restart(line, state.code);
        let origins = &mut self.builder.history.origins;
        origins.end(operation as usize, self.events, line.time);

        // A transaction of unknown outcome never returns, so its end stays out of the time order.
        if line.kind == Kind::Info {
            self.processes.end_unknown(line.process);
            return self.store_uncommitted(session, Fate::Unknown);
        }

        let has_committed = line.kind == Kind::Ok;
        self.processes.end(line.process, has_committed);
        self.add_to_time_order(RankStep::Return { operation }, line);
        if has_committed {
            self.watch_for_order_conflict(session, line);
            self.store_committed(session, line, scanned)
        } else {
            self.store_uncommitted(session, Fate::Failed)
        }
    }

    /// Notes whether the times of a committed transaction contradict the order of the lines.
    #[inline]
    fn watch_for_order_conflict(&mut self, session: usize, completion: &ClientLine) {
        if let Some(call) = self.call_times[session]
            && let Some(time) = completion.time
        {
            self.order_conflicts.complete(call, time);
        }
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
        let call = &mut self.open[session];
        let answered_operations = &scanned.micro_operations[line.micro_operations.clone()];
        if answered_operations.len() != call.invoked_operations.len() {
            return None;
        }

        self.builder.begin(call.open.take()?, Fate::Completed);
        for (answered, invoked) in answered_operations.iter().zip(&call.invoked_operations) {
            store_micro_operation(&mut self.builder, answered, invoked, scanned)?;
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

    fn finish(mut self, header: Header, model_from: ModelFrom) -> Option<CompactRecording> {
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
        Some(CompactRecording {
            nemesis: self.nemesis,
            events: self.events.into(),
            completed: transactions.count(Fate::Completed),
            warnings: self.warnings,
            transactions: Some(transactions),
            ..CompactRecording::stated(header, CompactHistory::new(Model::Txn), model_from)
        })
    }
}

/// Adds one micro-operation of a completion to the history. `None` if it differs from the one that
/// was `invoked`, or the builder refuses it.
#[inline]
fn store_micro_operation(
    builder: &mut ColumnBuilder,
    answered: &MicroOperation,
    invoked: &Micro,
    scanned: &Scanned,
) -> Option<()> {
    let verb = answered.verb;
    let (key, values) = scanned.values[answered.values.clone()].split_first()?;
    let repeats_call =
        verb == invoked.verb && *key == invoked.key && (verb.reads() || values[0] == invoked.value);
    if !repeats_call {
        return None;
    }

    if answered.is_list {
        builder.list(key, values).ok()?;
    } else if invoked.deletes() {
        builder.delete(key, verb).ok()?;
    } else {
        builder.single(verb, key, &values[0]).ok()?;
    }
    Some(())
}

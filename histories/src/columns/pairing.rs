//! Pairs scanned rows into operations. This is the part of reading that must follow file order.
//!
//! The rules are those of `vocabulary.rs` and `pairing.rs`, cached once for the model. A row that
//! certainly fits them is taken at once. Any other is parsed again as a whole event and checked by
//! the rules themselves, so that errors have the same text and place.

mod certain;

use compact::ValueId;
use rustc_hash::FxHashMap;
use testimony_core::compact::{self, Fate, Placement};
use testimony_core::json::strings::Strings;
use testimony_core::vocabulary::{self, Complaint, Invocation};
use testimony_core::{
    Answer, CompactHistory, Drains, Event, Function, HistoryError, Kind, Model, Oddities, Order,
    Origin, Place, Process, Processes, RankStep, Ranks, ReadError, Value, Warning, Word, Words,
    index32, return_without_call, same_call, two_open_calls,
};

use super::batch::{NumberedBatch, Recall};
use super::rules::ModelRules;
use crate::columns::row::{Batch, BatchEnd, EventRow, RowProcess};
use crate::parse::jsonl::{error_on_line, event};
use crate::reading::recording_builder::Latest;

/// Builds a compact history from batches of scanned rows.
pub(crate) struct ColumnPairing {
    model: Model,
    rules: ModelRules,
    order: Order,
    history: CompactHistory,
    processes: Processes,
    /// The function that each process called last, indexed by the process's code.
    last_function_by_process: Vec<Word>,
    /// The value of each open call whose function takes no argument, by process code.
    ignored_call_values: FxHashMap<u32, Value>,
    drains: Drains,
    /// The initial value of every object.
    initial: Option<Value>,
    ranks: Ranks,
    oddities: Oddities,
    /// How many lines precede the current batch.
    lines: u32,
    /// How many events have been taken.
    events: u32,
    latest: Latest,
    latest_index: Option<u64>,
    /// Whether each event's index was above that of the event before it.
    indices_rise: bool,
    /// The first pairing error. Pairing stops there, but the file is read to its end, because a
    /// syntax error takes precedence.
    first_error: Option<HistoryError>,
    called_functions: Words,
    nemesis: Vec<NemesisEvent>,
    completed: u64,
    warnings: Vec<Warning>,
}

/// An event of a named process, with its number among all events and its line.
struct NemesisEvent {
    number: u32,
    line: u32,
    event: Event,
}

/// The open call that a completion ends.
#[derive(Clone, Copy)]
struct EndingCall {
    operation: u32,
    process_code: u32,
    /// The line of the completion.
    end_line: u32,
}

/// The result of a finished pairing.
pub(crate) struct Closed {
    pub(crate) history: Result<CompactHistory, HistoryError>,
    /// The functions that clients called.
    pub(crate) called_functions: Words,
    /// The events of processes with names, and their lines.
    pub(crate) nemesis: Vec<(u32, Event)>,
    /// How many events there are.
    pub(crate) events: u32,
    /// How many operations completed.
    pub(crate) completed: u64,
    pub(crate) warnings: Vec<Warning>,
}

impl ColumnPairing {
    /// A pairing of a model's history whose objects begin as `initial`, behind the header on line
    /// `lines`.
    pub(crate) fn new(model: Model, initial: Option<Value>, lines: u32) -> Self {
        ColumnPairing {
            model,
            rules: ModelRules::new(model),
            order: Order::Time,
            history: CompactHistory::new(model),
            processes: Processes::of(model),
            last_function_by_process: Vec::new(),
            ignored_call_values: FxHashMap::default(),
            drains: Drains::default(),
            initial,
            ranks: Ranks::default(),
            oddities: Oddities::default(),
            lines,
            events: 0,
            latest: Latest::default(),
            latest_index: None,
            indices_rise: true,
            first_error: None,
            called_functions: Words::default(),
            nemesis: Vec::new(),
            completed: 0,
            warnings: Vec::new(),
        }
    }

    /// Says what orders the events. By default their times do.
    pub(crate) fn with_order(self, order: Order) -> Self {
        ColumnPairing { order, ..self }
    }

    /// Says by how many nanoseconds each time may be wrong: the header's `clock_error`.
    pub(crate) fn with_clock_error(self, error: u64) -> Self {
        let ranks = Ranks::with_clock_error(error);
        ColumnPairing { ranks, ..self }
    }

    /// The time of a row, if times order the events.
    fn ordering_time(&self, row: &EventRow) -> Option<u64> {
        match self.order {
            Order::Time => row.time,
            Order::Lines => None,
        }
    }

    /// Takes the next batch of JSON lines.
    pub(super) fn take_lines(&mut self, batch: Batch) -> Result<(), ReadError> {
        self.take(batch, &|batch, row| {
            let known = event(batch.line(row), &mut Strings::default());
            known.expect("a line that made a row is an event")
        })
    }

    /// Takes the next batch of the file. O(n) in the number of its events.
    pub(super) fn take(&mut self, mut batch: Batch, recall: Recall<'_>) -> Result<(), ReadError> {
        let mut named = std::mem::take(&mut batch.named).into_iter();
        let mut numbered = NumberedBatch {
            scanned: &batch,
            ids: vec![ValueId::ABSENT; batch.held.len()],
            recall,
        };
        for row in &batch.rows {
            self.take_row(row, &mut numbered, &mut named)?;
        }
        let line = |line: u32| self.lines.saturating_add(line).saturating_add(1);
        match batch.end {
            BatchEnd::Whole => {}
            BatchEnd::NoNewline { line: at } => {
                let line = line(at);
                self.warnings.push(Warning::NoFinalNewline { line });
            }
            BatchEnd::Torn { line: at } => {
                let line = line(at);
                self.warnings.push(Warning::TornLastLine { line });
            }
            BatchEnd::Bad { line: at, error } => return Err(error_on_line(line(at), error)),
        }
        self.lines = self.lines.saturating_add(batch.lines);
        Ok(())
    }

    /// Finishes the history after the last batch.
    pub(crate) fn close(mut self) -> Closed {
        self.ranks.finish(&mut self.history);
        if !self.indices_rise {
            self.renumber_repeated();
        }
        self.move_processes_into_history();

        let history = match self.first_error.take() {
            Some(error) => Err(error),
            None => {
                self.split_drains_into_dequeues();
                self.warnings.extend(self.oddities.warnings());
                Ok(self.history)
            }
        };

        let nemesis = self.nemesis.into_iter();
        Closed {
            history,
            called_functions: self.called_functions,
            nemesis: nemesis.map(|named| (named.line, named.event)).collect(),
            events: self.events,
            completed: self.completed,
            warnings: self.warnings,
        }
    }

    /// Gives the history the numbers of its processes, and the clients that they belong to.
    fn move_processes_into_history(&mut self) {
        let (numbers, clients) = std::mem::take(&mut self.processes).numbers_and_clients();
        self.history.processes = numbers;
        self.history.clients = clients;
    }

    /// Replaces each drain of a queue by several dequeues, and recounts the completed operations.
    fn split_drains_into_dequeues(&mut self) {
        if self.drains.is_empty() {
            return;
        }
        let initial = self.initial.as_ref();
        let undrained = self
            .drains
            .undrained(self.history.expand().operations(), initial);
        self.warnings.extend(undrained);
        self.history = self
            .drains
            .unfold_columns(&self.history, initial, self.events);
        let rows = self.history.rows().iter();
        self.completed = rows.filter(|row| row.fate.happened()).count() as u64;
    }

    /// Takes the next event: checks its time, records where it stands in the file, and pairs it if
    /// it is a client's. `named_events` yields the batch's other events, such as those of the
    /// nemesis, in order.
    fn take_row(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
        named_events: &mut impl Iterator<Item = Event>,
    ) -> Result<(), ReadError> {
        let line = self.lines.saturating_add(row.line).saturating_add(1);
        let event_number = self.events;
        self.advance_time(row, batch, line)?;
        let origin = self.count_event(row, line);

        match row.process {
            RowProcess::Client(process) => {
                self.called_functions.insert(row.word);
                // Reading goes on after a pairing error, because a syntax error takes precedence.
                if self.first_error.is_none() {
                    self.first_error = self.pair(row, batch, process, event_number, origin).err();
                }
            }
            RowProcess::Named => {
                if let Some(event) = named_events.next() {
                    self.keep_named_event(event, event_number, origin);
                }
            }
        }
        Ok(())
    }

    /// Moves on to the time of `row`, if times order the events. Fails if time goes backwards.
    #[inline]
    fn advance_time(
        &mut self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        line: u32,
    ) -> Result<(), ReadError> {
        let Some(time) = self.ordering_time(row) else {
            return Ok(());
        };
        if let Err(backwards) = self.latest.watch(time, line) {
            let column = batch.event(row).time;
            return Err(backwards.at(Place { line, column }));
        }
        self.ranks.time(time, &mut self.history);
        Ok(())
    }

    /// Counts an event, and records and returns where it stands in the file.
    #[inline]
    fn count_event(&mut self, row: &EventRow, line: u32) -> Origin {
        let event_number = self.events;
        self.events = event_number
            .checked_add(1)
            .expect("a history holds at most 2^32 events");

        let index = row.index.unwrap_or(u64::from(event_number));
        if self.latest_index.is_some_and(|latest| index <= latest) {
            self.indices_rise = false;
        }
        self.latest_index = Some(index);

        let origin = Origin {
            index,
            time: row.time,
            line,
        };
        self.history.origins.event(event_number, origin);
        origin
    }

    /// Keeps an event of a process that is no client, such as the nemesis.
    fn keep_named_event(&mut self, mut event: Event, number: u32, origin: Origin) {
        if let Process::Named(name) = &event.process {
            self.oddities.named(name, event.kind, origin.line);
        }
        event.index = origin.index;
        self.nemesis.push(NemesisEvent {
            number,
            line: origin.line,
            event,
        });
    }

    fn pair(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
        process: u64,
        number: u32,
        origin: Origin,
    ) -> Result<(), HistoryError> {
        let step = match row.kind {
            Kind::Invoke => {
                let step = self.begin_operation(row, batch, process, origin.line)?;
                self.history.origins.call(number, origin.time);
                Some(step)
            }
            Kind::Ok | Kind::Fail | Kind::Info => {
                self.end_operation(row, batch, process, number, origin)?
            }
        };
        if let Some(step) = step {
            let timed = self.ordering_time(row).is_some();
            self.ranks.take(step, timed, &mut self.history);
        }
        Ok(())
    }

    /// Adds the operation that a process invokes to the history. Returns the call as a step for the
    /// real-time order. Fails if the process already has an open call, or the call does not fit the
    /// model.
    fn begin_operation(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
        process: u64,
        line: u32,
    ) -> Result<RankStep, HistoryError> {
        let state = self.processes.state(process);
        if let Some(open) = state.open {
            let open_line = self.history.origins.line(open as usize);
            return Err(batch.error_at(row, line, two_open_calls(process, open_line)));
        }

        let operation = index32(self.history.len());
        let call = match self.decode_call_fast(row, batch) {
            Some(call) => call,
            None => self.reparse_call(row, batch, operation, line)?,
        };

        let process_code = self.register_caller(process, operation, line);
        self.remember_call(row, batch, process_code, call.argument);
        let begun = compact::Row::begun(call, process_code);
        self.history.rows.push(begun);
        Ok(RankStep::Call {
            operation,
            completed: state.completed,
        })
    }

    /// Decodes a call that is not certainly valid: parses it again, and applies the general rules.
    fn reparse_call(
        &mut self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        operation: u32,
        line: u32,
    ) -> Result<Placement, HistoryError> {
        let event = batch.event(row).event;
        let mut call = vocabulary::call(self.model, &event)
            .map_err(|complaint| batch.error_at(row, line, complaint))?;
        if row.word == Word::Drain {
            self.drains.note(operation);
            call.f = Function::Dequeue;
        }
        Ok(self.history.place(&call))
    }

    /// Records `operation` as the open call of a process, and returns the process's code.
    #[inline]
    fn register_caller(&mut self, process: u64, operation: u32, line: u32) -> u32 {
        let caller = self.processes.call(process, operation);
        // A process that calls again after an unknown outcome counts as a new one.
        if caller.later {
            self.oddities.fresh_process(process, line);
        }
        caller.code
    }

    /// Keeps what the checks of the completion need from a call: its function, and any value that
    /// did not become its argument.
    #[inline]
    fn remember_call(
        &mut self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        process_code: u32,
        argument: ValueId,
    ) {
        match self.last_function_by_process.get_mut(process_code as usize) {
            Some(word) => *word = row.word,
            None => self.last_function_by_process.push(row.word),
        }
        if let Some(value) = row.value.non_null()
            && argument == ValueId::ABSENT
        {
            self.ignored_call_values
                .insert(process_code, batch.scanned.value(value));
        } else if !self.ignored_call_values.is_empty() {
            self.ignored_call_values.remove(&process_code);
        }
    }

    /// Records the outcome of a process's open operation. Returns the completion as a step for the
    /// real-time order, or `None` for an unknown outcome, since such an operation never returns.
    fn end_operation(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
        process: u64,
        event_number: u32,
        origin: Origin,
    ) -> Result<Option<RankStep>, HistoryError> {
        let ending = self.find_matching_call(row, batch, process, origin.line)?;
        let operation = ending.operation;
        let index = operation as usize;
        self.history.origins.end(index, event_number, origin.time);

        let (fate, answer) = match row.kind {
            Kind::Ok => self.decode_answer(row, batch, ending)?,
            Kind::Fail => (Fate::Failed, ValueId::ABSENT),
            Kind::Invoke | Kind::Info => {
                self.processes.end_unknown(process);
                return Ok(None);
            }
        };
        self.history.rows[index].fate = fate;
        self.history.rows[index].answer = answer;

        let has_succeeded = row.kind == Kind::Ok;
        self.processes.end(process, has_succeeded);
        self.completed += u64::from(has_succeeded);
        Ok(Some(RankStep::Return { operation }))
    }

    /// Finds the call that the completion `row` ends. Fails if its process has no open call, or a
    /// different one.
    #[inline]
    fn find_matching_call(
        &self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        process: u64,
        line: u32,
    ) -> Result<EndingCall, HistoryError> {
        let state = self.processes.state(process);
        let Some(operation) = state.open else {
            return Err(batch.error_at(row, line, return_without_call(process)));
        };
        let ending = EndingCall {
            operation,
            process_code: state.code,
            end_line: line,
        };

        // Only a row that may differ from its invocation is parsed again for the general rule.
        let invoked_function = self.last_function_by_process[state.code as usize];
        if !self.certainly_matches_call(row, batch, operation as usize, invoked_function) {
            self.reparse_and_check(row, batch, ending, |event, call| {
                same_call(self.model, event, process, call)
            })?;
        }
        Ok(ending)
    }

    /// Parses a completion's row again as a whole event, and applies `rule` to it and its call.
    fn reparse_and_check<T>(
        &self,
        row: &EventRow,
        batch: &NumberedBatch<'_>,
        ending: EndingCall,
        rule: impl FnOnce(&Event, &Invocation<'_>) -> Result<T, Complaint>,
    ) -> Result<T, HistoryError> {
        let f = self.last_function_by_process[ending.process_code as usize].function();
        let mut call = self.history.call(ending.operation as usize);
        if f.is_drain() {
            call.f.clone_from(&f);
        }
        let invocation = Invocation {
            f: &f,
            call: &call,
            unused: self.ignored_call_values.get(&ending.process_code),
            line: self.history.origins.line(ending.operation as usize),
        };
        rule(&batch.event(row).event, &invocation)
            .map_err(|complaint| batch.error_at(row, ending.end_line, complaint))
    }

    /// Decodes an `ok` completion into the operation's outcome and its interned answer. Notes a
    /// warning if the completion contradicts its call's argument, or has an answer that the model
    /// ignores.
    fn decode_answer(
        &mut self,
        row: &EventRow,
        batch: &mut NumberedBatch<'_>,
        ending: EndingCall,
    ) -> Result<(Fate, ValueId), HistoryError> {
        let operation_index = ending.operation as usize;
        if !self.repeats_argument(row, batch, operation_index) {
            self.oddities.value_differs(ending.end_line);
        }
        if self.is_unjudged(row, batch, operation_index) {
            self.oddities.answer_is_unjudged(ending.end_line);
        }

        // Most answers can be taken from the row, without parsing the event again.
        if row.word != Word::Drain
            && let Some(decoded) = self.decode_answer_fast(row, batch, operation_index)
        {
            return Ok(decoded);
        }

        let answer = self.reparse_and_check(row, batch, ending, |event, invocation| {
            self.answer_by_general_rules(event, invocation, ending.end_line)
        })?;
        let (fate, answer_value) = compact::completed(&answer);
        Ok((fate, self.history.values.intern_some(answer_value)))
    }

    /// Takes the answer from the completion `event` on `line`. An answer in the wrong field is an
    /// error only in our own format.
    fn answer_by_general_rules(
        &self,
        event: &Event,
        invocation: &Invocation<'_>,
        line: u32,
    ) -> Result<Answer, Complaint> {
        // Our format is recognised by its order of times, and by a separate line for each event.
        let is_own_format = self.order == Order::Time && line != invocation.line;
        if is_own_format
            && let Some(complaint) = vocabulary::misplaced(self.model, invocation, event)
        {
            return Err(complaint);
        }
        vocabulary::answer(self.model, invocation.call, event)
    }

    /// Renumbers all events if two share an index, because evidence names events by their index.
    fn renumber_repeated(&mut self) {
        let runs = self.history.origins.index_runs(self.events);
        let Some(repeated) = super::repeats::first_repeated(runs) else {
            return;
        };
        let line = self.history.origins.line_of(repeated);
        self.warnings.push(Warning::IndicesRepeat { line });
        self.history.origins.renumber();
        for NemesisEvent { number, event, .. } in &mut self.nemesis {
            event.index = u64::from(*number);
        }
    }
}

//! Finishes reading a foreign file: orders its events, infers how to convert them, and sums up how
//! it was read.

mod examples;
mod nameless;

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::{
    Contents, Function, Header, Kind, Model, Occurrences, Order, Place, Process, ReadError,
    ReadProblem, Recording, Value, Warning, Words,
};

use super::interpreter::{Interpreter, RecordShape};
use super::rules::Rules;
use super::rules::clients::{ClientNumbers, is_known};
use super::transactions::{self, rows, start};
use super::unpacking::Events;
use crate::account::Account;
use crate::account::order::Disagreements;
use crate::interpret::packed::{LocatedEvent, Packed, TimedEvent};
use crate::reading::definition::Entry;
use crate::reading::fields::Part;
use crate::reading::options::{FailedCas, Format, Keyed};
use crate::reading::outcomes::familiar_mark;

/// The memory for one transaction's events, and later for its operation.
const TRANSACTION_BYTES: u64 = 1_500;

const LACKS_TIMES: &str = "--clock-error and the order of times need a time on every event, and no \
                           process that goes back in time";

/// A foreign file, ready to give its events as our format has them.
pub(crate) struct Interpreted {
    /// The file's header, order and warnings, and those events that have been unpacked.
    pub(crate) recording: Recording,
    pub(crate) account: Account,
    /// The model that the file's functions suggest.
    pub(crate) suggested: Option<Model>,
    /// The first function that no model knows, and where it is called.
    pub(crate) unknown_function: Option<(Function, Place)>,
    /// Whether the initial value is stated by the file, or defined by its format.
    pub(crate) tells_initial: bool,
    /// Whether the file's events are ordered by their timestamps.
    pub(crate) is_by_clocks: bool,
    pub(crate) events: Events,
    /// Whether unpacking all events at once would exceed the memory limit.
    is_too_large: bool,
}

impl Interpreted {
    /// Whether the file's events are in [`Interpreted::recording`] already.
    pub(crate) fn is_unpacked(&self) -> bool {
        self.events.packed.len() == 0
    }

    /// Puts all events into [`Interpreted::recording`], if they fit the memory limit.
    pub(crate) fn unpack_all(&mut self) -> Result<(), ReadError> {
        if self.is_too_large {
            Err(ReadError::of_file(ReadProblem::OutOfMemory))
        } else {
            self.unpack(&|_| true)
        }
    }

    /// Puts those events into [`Interpreted::recording`] that `keeps` asks for.
    pub(crate) fn unpack(
        &mut self,
        keeps: &dyn Fn(&LocatedEvent) -> bool,
    ) -> Result<(), ReadError> {
        std::mem::take(&mut self.events).unpack(&mut self.recording, keeps)
    }
}

pub(super) fn cannot_obey(why: &str) -> ReadError {
    ReadError::of_file(ReadProblem::CannotObey(why.into()))
}

impl Interpreter<'_> {
    /// Completes the import of a log after its last record: orders its events, works out how to
    /// convert them to our format, and reports what had to be guessed. O(n log n).
    pub(crate) fn finish(mut self) -> Result<Interpreted, ReadError> {
        self.flush()?;
        self.order_events()?;
        self.complete_header();

        let transaction_id_field = self.transaction_field();
        let mut interpreted = if self.holds_transactions(transaction_id_field.as_deref()) {
            self.finish_transactions(transaction_id_field.as_ref())?
        } else {
            self.finish_single_operations()?
        };

        interpreted.account.lacks_initial = !interpreted.tells_initial;
        Ok(interpreted)
    }

    /// Whether the file records transactions, going by its model or else by its contents.
    fn holds_transactions(&self, id_field: Option<&str>) -> bool {
        match self.model() {
            Some(model) => model == Model::Txn,
            None => {
                self.statistics.first_transaction.is_some()
                    || self.statistics.audits.is_bank()
                    || id_field.is_some()
            }
        }
    }

    /// Completes the import of a file without transactions.
    fn finish_single_operations(mut self) -> Result<Interpreted, ReadError> {
        let is_too_large =
            self.model() == Some(Model::Own) && self.check_memory_limit(TRANSACTION_BYTES).is_err();
        let mut events = self.take_events();
        let is_keyed = self.infer_rules(&mut events)?;
        let is_txn = false;
        self.report_guesses(&mut events, is_keyed, is_txn)?;
        Ok(self.into_interpreted(events, is_too_large))
    }

    /// Completes the import of a file of transactions. If each step has a record of its own,
    /// `id_field` names its transaction.
    fn finish_transactions(
        mut self,
        id_field: Option<&Arc<str>>,
    ) -> Result<Interpreted, ReadError> {
        let is_too_large = self.check_memory_limit(TRANSACTION_BYTES).is_err();
        let mut events = self.take_events();

        // Transactions that already have our format need only numbers for their clients.
        let needs_rewriting = id_field.is_some() || self.has_irregular_transactions();
        if self.shape == RecordShape::Unambiguous {
            self.number_clients(&mut events);
        } else if !needs_rewriting {
            self.header.model = Some(Model::Txn);
            self.number_clients(&mut events);
        }

        let is_keyed = false;
        let is_txn = true;
        self.report_guesses(&mut events, is_keyed, is_txn)?;

        if needs_rewriting {
            self.rewrite_transactions(events, id_field, is_too_large)
        } else {
            Ok(self.into_interpreted(events, is_too_large))
        }
    }

    /// Whether transactions differ from our format in shape or keys, or may lack their calls.
    fn has_irregular_transactions(&self) -> bool {
        self.statistics.has_unusual_transactions
            || !self.extras.key.is_empty()
            || self.options.is_excerpt
    }

    /// Converts transactions to our format. That spans operations, so it unpacks all events.
    fn rewrite_transactions(
        mut self,
        mut events: Events,
        id_field: Option<&Arc<str>>,
        is_too_large: bool,
    ) -> Result<Interpreted, ReadError> {
        let is_foreign = self.shape != RecordShape::Unambiguous;
        let options = self.options;
        let has_clients = self.has_clients;
        events.rules.key = std::mem::take(&mut self.extras.key);
        let mut interpreted = self.into_interpreted(events, is_too_large);
        interpreted.unpack_all()?;

        let recording = &mut interpreted.recording;
        if let Some(field) = id_field {
            rows::join(recording, field, has_clients)?;
        }
        if is_foreign {
            transactions::normalize(recording, &options.not_clients);
        }
        if options.is_excerpt {
            start::restore_calls(recording);
        }
        interpreted.tells_initial |= recording.header.starts_by_key();
        Ok(interpreted)
    }

    /// Moves the events out, and makes their indices unique.
    fn take_events(&mut self) -> Events {
        let mut events = Events {
            packed: std::mem::take(&mut self.packed),
            ..Events::default()
        };
        self.renumber_repeated(&mut events);
        events
    }

    /// Raises the doubts that only the whole file can show, and reports how it was read.
    fn report_guesses(
        &mut self,
        events: &mut Events,
        is_keyed: bool,
        is_txn: bool,
    ) -> Result<(), ReadError> {
        self.actuals.doubt(&mut self.ledger);
        self.doubt_fields(is_keyed, is_txn)?;
        self.doubt_clients(&events.packed);
        events.rules.inference_only_fields = self.inference_only_fields();
        self.describe_reading(events);
        Ok(())
    }

    /// Adds the file's functions to the report, with an example of each, and the user's
    /// instructions that had no effect.
    fn describe_reading(&mut self, events: &Events) {
        self.infer_functions();
        if self.shape != RecordShape::Unambiguous {
            self.ledger.account.examples = examples::describe(&self.statistics, events);
        }
        self.list_unused_instructions();
    }

    /// Closes the report, and bundles it with the events and the facts that pairing them needs.
    fn into_interpreted(self, events: Events, is_too_large: bool) -> Interpreted {
        let is_foreign = self.shape != RecordShape::Unambiguous;
        let functions = &self.statistics.functions;
        let unknown_function = functions
            .iter()
            .filter(|(f, _)| !is_known(None, f))
            .map(|(f, calls)| (f.clone(), calls.place))
            .min_by_key(|(_, place)| *place);

        Interpreted {
            suggested: Words::of_functions(functions.keys()).suggested_model(),
            unknown_function,
            tells_initial: !is_foreign || self.header.initial.is_some(),
            is_by_clocks: matches!(self.shape, RecordShape::Events | RecordShape::Operations),
            recording: Recording {
                header: self.header,
                order: self.order,
                warnings: self.warnings,
                ..Recording::default()
            },
            account: self.ledger.close(),
            events,
            is_too_large,
        }
    }

    /// Puts the events in the order in which they happened, going by timestamps or by lines. Fails
    /// if the file cannot have the order that the user asked for.
    fn order_events(&mut self) -> Result<(), ReadError> {
        let client_count = self.packed.processes.len();
        let has_whole_operations = self.shape == RecordShape::Operations;
        let user_wants_line_order = self.ledger.user_reading.order() == Some(Order::Lines);
        if user_wants_line_order && (has_whole_operations || self.requires_timestamps()) {
            return Err(cannot_obey(
                "times order these records, so their lines cannot",
            ));
        }
        self.find_restarts();

        if has_whole_operations {
            self.order_by_start_and_end_times()?;
        } else if self.has_ids {
            self.order_events_with_ids()?;
        } else {
            self.order_events_without_ids()?;
        }

        if self.order == Order::Time && !has_whole_operations && !self.options.sort_by_time {
            self.packed.refuse_backwards()?;
        }
        self.warn_of_weak_evidence(client_count);
        Ok(())
    }

    /// Whether the user's options make sense only if timestamps order the events.
    fn requires_timestamps(&self) -> bool {
        self.options.clock_error_nanos() > 0
            || self.ledger.user_reading.order() == Some(Order::Time)
    }

    /// Whether any operation acquires or releases a lock.
    fn has_lock_operations(&self) -> bool {
        let functions = &self.statistics.functions;
        functions.contains_key(&Function::Acquire) || functions.contains_key(&Function::Release)
    }

    /// Orders the events of a file in which each record holds a whole operation.
    fn order_by_start_and_end_times(&mut self) -> Result<(), ReadError> {
        let has_locks = self.has_lock_operations();
        let not_clients = &self.options.not_clients;
        let warnings = self.packed.order_operations(not_clients, has_locks)?;
        self.warnings.extend(warnings);
        Ok(())
    }

    /// Orders events that were paired by request ids, so that the calls of one client may overlap.
    fn order_events_with_ids(&mut self) -> Result<(), ReadError> {
        self.order = self.ledger.user_reading.order().unwrap_or(Order::Time);
        let uses_timestamps = self.order == Order::Time && self.packed.is_timed();
        if self.requires_timestamps() && !uses_timestamps {
            return Err(cannot_obey(LACKS_TIMES));
        }

        let has_locks = self.has_lock_operations();
        let not_clients = &self.options.not_clients;
        let warnings = self
            .packed
            .order_linked_events(uses_timestamps, not_clients, has_locks)?;
        self.warnings.extend(warnings);
        Ok(())
    }

    /// Orders events that were paired by their client, as the user asks or the format suggests.
    fn order_events_without_ids(&mut self) -> Result<(), ReadError> {
        let user_order = self.ledger.user_reading.order();
        let prefers_timestamps = self.shape == RecordShape::Events && user_order.is_none();
        if self.requires_timestamps() || prefers_timestamps {
            // Lines may be out of order, since a client reads the clock before it gets to write.
            if self.packed.can_be_sorted() {
                self.packed.sort_by_time();
            } else if self.requires_timestamps() {
                return Err(cannot_obey(LACKS_TIMES));
            }
            self.order = Order::Time;
        } else if let Some(order) = user_order {
            self.order = order;
        } else if self.shape == RecordShape::Jepsen {
            self.doubt_line_order();
        }
        Ok(())
    }

    /// Warns of operations without an explicit success, and of a clock too coarse to order the
    /// calls.
    fn warn_of_weak_evidence(&mut self, client_count: usize) {
        let Occurrences { line, times } = self.outcomes.without_success;
        if times > 0 && self.shape != RecordShape::Jepsen {
            self.warnings.push(Warning::NoSuccess { line, times });
        }
        if matches!(self.shape, RecordShape::Events | RecordShape::Operations) {
            self.warnings
                .extend(self.packed.coarse_clock_warning(client_count));
        }
    }

    /// Notes where further runs may begin. A stated order says that the file is one history.
    fn find_restarts(&mut self) {
        let restarts = &mut self.ledger.account.restarts;
        if self.ledger.user_reading.order().is_some() {
            restarts.clear();
        } else if self.shape == RecordShape::Operations || self.has_ids {
            *restarts = self.packed.restarts();
        } else if self.restarts_of_indices.lines.is_empty() {
            restarts.append(&mut self.restarts_of_times.lines);
        } else {
            restarts.append(&mut self.restarts_of_indices.lines);
        }
    }

    /// Raises a doubt if the timestamps order the operations differently from the lines.
    fn doubt_line_order(&mut self) {
        let mut orders = Disagreements::default();
        let mut open = vec![None; self.packed.processes.len()];
        for TimedEvent {
            process,
            kind,
            time,
            call_line,
        } in self.packed.timed()
        {
            match (kind, open[process as usize].take()) {
                (Kind::Invoke, _) => open[process as usize] = Some(orders.call(time, call_line)),
                (Kind::Ok, Some(call)) => orders.complete(call, time),
                _ => {}
            }
        }
        for doubt in orders.doubts() {
            if self.packed.can_be_sorted() {
                self.ledger.doubt(doubt);
            }
        }
    }

    /// Fills in the header with what the user's options and the file's format imply.
    fn complete_header(&mut self) {
        let header: &mut Header = &mut self.header;
        if self.options.clock_error_nanos() > 0 {
            header.set_clock_error(self.options.clock_error_nanos());
        }
        if self.options.is_excerpt {
            header.set("excerpt", Value::Bool(true));
        }
        if self.format == Format::PorcupineKv || self.starts_as_empty_text {
            header.model.get_or_insert(Model::Kv);
            if header.initial.is_none() {
                self.infer_initial_value_of_string_map();
            }
        }
    }

    /// Decides whether the keys of a map of strings start as null or as "".
    fn infer_initial_value_of_string_map(&mut self) {
        // Porcupine's map returns only strings, so any other answer means that keys need not start
        // as "".
        if self.statistics.gets_no_text && !self.starts_as_empty_text {
            return;
        }

        let values = &self.statistics.shapes[0];
        if values.reads_null() {
            self.header.initial = Some(Value::Null);
        } else if self.statistics.has_removals() && !values.writes_empty_text() {
            // A key that was removed reads as one that was never written.
            self.header.initial = Some(Value::Null);
            self.ledger.infer(Entry::Absent(Value::str("")));
        } else {
            self.header.initial = Some(Value::str(""));
            self.warnings.push(Warning::StartsAsEmptyString);
        }
    }

    /// The field that joins several records into one transaction, if any does.
    fn transaction_field(&mut self) -> Option<Arc<str>> {
        let field = self.extras.transaction.clone()?;
        let is_named_by_user = self.ledger.user_reading.fields(Part::Transaction).is_some();
        let mut seen = FxHashSet::default();
        let calls = (0..self.packed.len()).filter_map(|number| self.packed.pair(number).call);
        let mut names = calls.filter_map(|call| rows::name(&call.event, &field, self.has_clients));
        let may_join = self.statistics.first_transaction.is_none()
            && self.shape != RecordShape::Unambiguous
            && self.options.model.is_none_or(|model| model == Model::Txn);
        if !may_join || !(is_named_by_user || names.any(|name| !seen.insert(name))) {
            self.ledger.account.unread.push(field);
            return None;
        }
        let names = vec![Arc::clone(&field)];
        self.ledger
            .infer(Entry::Fields(Part::Transaction, names, None));
        Some(field)
    }

    /// Adds the operations that the models know to the reading, each under the name that it has.
    fn infer_functions(&mut self) {
        let mut functions: Vec<_> = self.statistics.functions.iter().collect();
        functions.sort_by_key(|(_, calls)| calls.place);
        for (f, _) in functions.into_iter().filter(|(f, _)| is_known(None, f)) {
            self.ledger
                .infer(Entry::Operation(f.name().into(), Some(f.clone())));
        }
    }

    /// Finds the entries of the user's reading that cannot be applied to this file.
    fn list_unused_instructions(&mut self) {
        for entry in self.ledger.user_reading.entries() {
            if !self.can_apply(entry) {
                self.ledger.account.idle.push(entry.clone());
            }
        }
    }

    /// Whether the file has the fields that an entry names. A word may go unused, since one reading
    /// serves the histories of many runs, and some runs meet no error.
    fn can_apply(&self, entry: &Entry) -> bool {
        match entry {
            Entry::Outcome(word, _) => {
                let Some((field, _)) = word.split_once('=') else {
                    return true;
                };
                // The text of an error may have that sign too, as `rpc error: code = Aborted` does.
                let is_text = field.contains(char::is_whitespace) || self.ledger.has_met(word);
                is_text || familiar_mark(field).is_some() || self.has_field(field)
            }
            Entry::Updates(_, names) => {
                let answers = self.extras.answer_field();
                let has_answers = self.has_field(&answers) || !self.updates.offsets.is_empty();
                names.is_empty()
                    || names.iter().any(|name| self.extras.has(name))
                    || names
                        .iter()
                        .any(|name| self.updates.has_answers_in_value(name))
                    || (names.contains(&answers) && has_answers)
            }
            Entry::Ignore(names) => {
                names.is_empty() || names.iter().any(|name| self.has_field(name))
            }
            _ => true,
        }
    }

    fn has_field(&self, name: &str) -> bool {
        self.extras.has(name) || self.ledger.fields.iter().any(|field| **field == *name)
    }

    /// Renumbers all events if two share an index, because evidence names events by their index.
    fn renumber_repeated(&mut self, events: &mut Events) {
        if self.indices_rise {
            return;
        }
        let mut seen = FxHashSet::default();
        let repeated = events.indices().find(|(index, _)| !seen.insert(*index));
        events.renumbers = repeated.is_some();
        let warning = repeated.map(|(_, line)| Warning::IndicesRepeat { line });
        self.warnings.extend(warning);
    }

    /// Infers the rules that convert a history without transactions to our format. Returns whether
    /// the file's values have the form `[key value]`.
    fn infer_rules(&mut self, events: &mut Events) -> Result<bool, ReadError> {
        self.number_clients(events);
        if self.may_guess() {
            self.guess_model_without_transactions()?;
        }

        // Find the keys first, since the shape of a value depends on whether it holds its key.
        let is_keyed = self.infer_key_rules(events)?;
        let model = self
            .model()
            .or_else(|| Words::of_functions(self.statistics.functions.keys()).suggested_model());
        self.infer_value_rules(events, model, is_keyed)?;
        let unrecorded_arguments = self.infer_operation_rules(events, model)?;
        self.infer_outcome_rules(events, is_keyed)?;
        self.warn_of_guessed_arguments(&unrecorded_arguments, events);

        // Infer the conditions and answers of updates last, since that needs all other rules.
        if self.may_guess() {
            self.infer_clauses(events, model)?;
        }
        Ok(is_keyed)
    }

    /// Whether meanings may be guessed from words: not in our own formats, nor for a user's model.
    fn may_guess(&self) -> bool {
        self.shape != RecordShape::Unambiguous && self.model() != Some(Model::Own)
    }

    /// Guesses the model if none is stated. Fails if the file has a transaction.
    fn guess_model_without_transactions(&mut self) -> Result<(), ReadError> {
        if let Some(place) = self.statistics.first_transaction {
            let problem = ReadProblem::Transactions;
            return Err(ReadError { place, problem });
        }
        if self.model().is_none() {
            // Only a map has removals, so a single object that has them needs a key too.
            let gets_keys = !self.extras.key.is_empty()
                || (self.has_one_key() && self.statistics.has_removals());
            self.header.model = self.statistics.guess_store_model(gets_keys);
        }
        Ok(())
    }

    /// Whether the user has said that no field holds a key.
    fn has_one_key(&self) -> bool {
        matches!(self.ledger.user_reading.fields(Part::Key), Some([]))
    }

    /// Infers where operations name their keys. Returns whether values have the form `[key value]`.
    fn infer_key_rules(&mut self, events: &mut Events) -> Result<bool, ReadError> {
        let Events { rules, packed, .. } = events;
        let keyed = match self.options.keyed {
            Keyed::Detect if !self.may_guess() && !self.has_keyed_reads => Keyed::No,
            keyed => keyed,
        };
        let is_keyed = rules.infer_keys(&self.statistics.keys, keyed, packed)?;
        if is_keyed {
            self.warnings.push(Warning::KeyedValues);
        }
        rules.key.clone_from(&self.extras.key);
        if self.has_one_key() && self.model() == Some(Model::Kv) {
            rules.only_key = Some(Value::str("key"));
        }
        Ok(is_keyed)
    }

    /// Infers how values are spelled and wrapped. Fails on reads that the model cannot judge.
    fn infer_value_rules(
        &mut self,
        events: &mut Events,
        model: Option<Model>,
        is_keyed: bool,
    ) -> Result<(), ReadError> {
        let Events { rules, packed, .. } = events;
        if self.may_guess() {
            rules.infer_values(&self.statistics.shapes, model, packed, &mut self.ledger)?;
        }
        let shapes = self.statistics.value_shapes(is_keyed);
        rules.adopt_answer_wrappers(shapes, packed, &mut self.ledger);
        if self.may_guess() && model.is_some_and(|model| model.contents() == Contents::Value) {
            self.reject_unsupported_reads(is_keyed)?;
        }
        Ok(())
    }

    /// Infers what calls leave unsaid. Returns the operations whose argument was never recorded.
    fn infer_operation_rules(
        &self,
        events: &mut Events,
        model: Option<Model>,
    ) -> Result<Vec<u32>, ReadError> {
        if !self.may_guess() {
            return Ok(Vec::new());
        }
        let Events { rules, packed, .. } = events;
        let functions: Vec<_> = self
            .statistics
            .functions
            .iter()
            .map(|(f, calls)| (f, calls.lacks_argument))
            .collect();
        rules.infer_operations(model, &functions, packed)
    }

    /// Raises doubts about unclear answers and errors, and sets how a failed `cas` is read.
    fn infer_outcome_rules(
        &mut self,
        events: &mut Events,
        is_keyed: bool,
    ) -> Result<(), ReadError> {
        let Events { rules, packed, .. } = events;
        if self.shape == RecordShape::Operations || self.updates_answer_with_numbers {
            rules.doubt_echoes(self.extras.answer_field(), &mut self.ledger);
        }
        rules.doubt_unclear_totals(&mut self.ledger);
        if self.shape != RecordShape::Unambiguous {
            self.doubt_missing_key_errors(rules, packed, is_keyed)?;
        }
        if self.may_guess() || self.options.failed_cas != FailedCas::Detect {
            rules.failed_cas = Some(self.options.failed_cas);
        }
        Ok(())
    }

    /// Raises doubts about the errors that may or may not mean "no such key".
    fn doubt_missing_key_errors(
        &mut self,
        rules: &Rules,
        packed: &Packed,
        is_keyed: bool,
    ) -> Result<(), ReadError> {
        let shapes = self.statistics.value_shapes(is_keyed);
        let unclear = self.outcomes.unclear_errors();
        let unwritten_key_lines = rules.find_unwritten_keys(&unclear, packed)?;
        self.outcomes
            .doubt_absence(&unwritten_key_lines, shapes, &mut self.ledger);
        Ok(())
    }

    /// Warns of the operations whose argument was never recorded. Their numbers must be sorted.
    fn warn_of_guessed_arguments(&mut self, unrecorded_arguments: &[u32], events: &Events) {
        let Some(first) = unrecorded_arguments.first() else {
            return;
        };
        let calls = events
            .packed
            .steps
            .iter()
            .zip(events.indices())
            .filter(|(step, _)| {
                !step.is_end()
                    && unrecorded_arguments
                        .binary_search(&step.operation_id())
                        .is_ok()
            });
        self.warnings.push(Warning::UnlearntArguments {
            line: events.packed.line(*first),
            calls: calls.map(|(_, (index, _))| index).collect(),
        });
    }

    /// Refuses reads of several values, and answers in Base64. Judged as the values of a register,
    /// they would cause false violations.
    fn reject_unsupported_reads(&self, is_keyed: bool) -> Result<(), ReadError> {
        if let Some(line) = self.statistics.shapes[usize::from(is_keyed)].encoded_answer() {
            let why = "this answer is a written value in Base64, and no reading decodes it; \
                       convert the file as `testimony manual recording` shows";
            return Err(ReadError {
                place: Place { line, column: 1 },
                ..cannot_obey(why)
            });
        }
        let may_be_values = is_keyed || self.statistics.shapes[0].writes_lists();
        let lists = if may_be_values {
            None
        } else {
            self.statistics.asks_for_lists
        };
        let lists = lists.or(self.statistics.reads_several_keys());
        self.statistics.asks_for_keys.or(lists).map_or(Ok(()), |place| {
        let why = "this read asks for several values at once, and no bundled model has such reads; \
                       judge them with a model of your own (--model-program)";
        Err(ReadError { place, problem: ReadProblem::CannotObey(why.into()) })
    })
    }

    fn number_clients(&mut self, Events { rules, packed, .. }: &mut Events) {
        let mut names: Vec<(&Arc<str>, &u32)> = self.statistics.named_clients.iter().collect();
        names.sort_by_key(|(_, first)| **first);
        let names = self.with_further_processes(names.into_iter().map(|(name, _)| name), packed);
        let (numbers, warning) = ClientNumbers::assign(names, packed.processes.iter());
        rules.numbers = numbers;
        rules.drops_names = self.options.drops_extras;
        self.warnings.extend(warning);
    }

    /// The names of all client processes. In a file of whole operations they include added
    /// processes, such as `a/2` where the operations of `a` overlap.
    fn with_further_processes<'n>(
        &self,
        names: impl Iterator<Item = &'n Arc<str>>,
        packed: &Packed,
    ) -> Vec<Arc<str>> {
        if self.shape != RecordShape::Operations && !self.has_ids {
            return names.cloned().collect();
        }
        let is_client = |name: &str| self.statistics.named_clients.contains_key(name);
        let processes = packed.processes.iter().filter_map(|process| match process {
            Process::Named(name) => Some(name),
            Process::Client(_) => None,
        });
        let of_client = |name: &&Arc<str>| {
            is_client(name)
                || name
                    .rsplit_once('/')
                    .is_some_and(|(client, _)| is_client(client))
        };
        processes.filter(of_client).cloned().collect()
    }
}

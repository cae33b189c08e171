//! Finishes reading a foreign file: orders its events, infers how to convert them, and sums up how
//! it was read.

mod examples;
mod nameless;

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::events::words::Words;
use testimony_core::place::Occurrences;
use testimony_core::{
    Contents, Function, Header, Kind, Model, Order, Place, Process, ReadError, ReadProblem,
    Recording, Value, Warning,
};

use super::raw::{Raw, RecordShape};
use super::rules::clients::{ClientNumbers, is_known};
use super::transactions::{self, rows, start};
use super::unpacking::Events;
use crate::account::Account;
use crate::account::order::Disagreements;
use crate::interpret::packed::{Packed, Placed, TimedEvent};
use crate::reading::definition::Entry;
use crate::reading::fields::Part;
use crate::reading::options::{FailedCas, Format, Keyed};
use crate::reading::outcomes::familiar_mark;

/// The memory for one transaction's events, and later for its operation.
const TRANSACTION_BYTES: u64 = 1_500;

const LACKS_TIMES: &str = "--clock-error and the order of times need a time on every event, and no \
                           process that goes back in time";

/// A foreign file, ready to give its events as our format has them.
pub(crate) struct Settled {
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

impl Settled {
    /// Whether the file's events are in [`Settled::recording`] already.
    pub(crate) fn is_unpacked(&self) -> bool {
        self.events.packed.len() == 0
    }

    /// Puts all events into [`Settled::recording`], if they fit the memory limit.
    pub(crate) fn unpack_all(&mut self) -> Result<(), ReadError> {
        if self.is_too_large {
            Err(ReadError::of_file(ReadProblem::OutOfMemory))
        } else {
            self.unpack(&|_| true)
        }
    }

    /// Puts those events into [`Settled::recording`] that `keeps` asks for.
    pub(crate) fn unpack(&mut self, keeps: &dyn Fn(&Placed) -> bool) -> Result<(), ReadError> {
        std::mem::take(&mut self.events).unpack(&mut self.recording, keeps)
    }
}

pub(super) fn cannot_obey(why: &str) -> ReadError {
    ReadError::of_file(ReadProblem::CannotObey(why.into()))
}

impl Raw<'_> {
    /// Finishes the file: orders its events, infers its rules and closes its account. O(n log n).
    pub(crate) fn settle(mut self) -> Result<Settled, ReadError> {
        self.flush()?;
        self.order_events()?;
        self.complete_header();

        let transaction = self.transaction_field();
        let has_transactions = self.glance.transaction.is_some()
            || self.glance.audits.is_bank()
            || transaction.is_some();
        let is_txn = self
            .model()
            .map_or(has_transactions, |model| model == Model::Txn);
        let is_too_large = (is_txn || self.model() == Some(Model::Own))
            && self.reserve(TRANSACTION_BYTES).is_err();

        let mut events = Events {
            packed: std::mem::take(&mut self.packed),
            ..Events::default()
        };
        self.renumber_repeated(&mut events);
        let is_foreign = self.shape != RecordShape::Settled;
        let is_keyed = if is_txn {
            false
        } else {
            self.infer(&mut events)?
        };

        // Transactions that already have our format need only numbers for their clients, so they
        // stay packed.
        let are_usual = !self.glance.has_unusual_transactions
            && self.extras.key.is_empty()
            && transaction.is_none()
            && !self.conventions.is_excerpt;
        if is_txn && is_foreign && are_usual {
            self.header.model = Some(Model::Txn);
        }
        if is_txn && (are_usual || !is_foreign) {
            self.number_clients(&mut events);
        }

        self.actuals.doubt(&mut self.ledger);
        self.doubt_fields(is_keyed, is_txn)?;
        self.doubt_clients(&events.packed);
        events.rules.carried = self.carried();
        self.infer_functions();
        if is_foreign {
            self.ledger.account.examples = examples::describe(&self.glance, &events);
        }
        self.find_idle_entries();

        let functions = &self.glance.functions;
        let unknown_function = functions
            .iter()
            .filter(|(f, _)| !is_known(None, f))
            .map(|(f, calls)| (f.clone(), calls.place))
            .min_by_key(|(_, place)| *place);
        let mut settled = Settled {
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
            account: self
                .ledger
                .close(|f| functions.get(f).is_some_and(|calls| calls.has_completed)),
            events,
            is_too_large,
        };

        // Any other transactions are rewritten across operations, which needs all their events.
        if is_txn && !are_usual {
            settled.events.rules.key = self.extras.key;
            settled.unpack_all()?;
            if let Some(field) = &transaction {
                rows::join(&mut settled.recording, field, self.has_clients)?;
            }
            if is_foreign {
                transactions::settle(&mut settled.recording, &self.conventions.not_clients);
            }
            if self.conventions.is_excerpt {
                start::restore_calls(&mut settled.recording);
            }
            settled.tells_initial |= settled.recording.header.starts_by_key();
        }

        settled.account.lacks_initial = !settled.tells_initial;
        Ok(settled)
    }

    /// Orders the events by time or by line, and raises a doubt if times contradict the lines.
    fn order_events(&mut self) -> Result<(), ReadError> {
        let told = self.ledger.told.order();
        let is_whole = self.shape == RecordShape::Operations;
        let needs_times = self.conventions.clock_error > 0 || told == Some(Order::Time);
        let clients = self.packed.processes.len();
        if told == Some(Order::Lines) && (is_whole || needs_times) {
            return Err(cannot_obey(
                "times order these records, so their lines cannot",
            ));
        }
        self.find_restarts();

        let not_clients = &self.conventions.not_clients;
        let locks = [Function::Acquire, Function::Release];
        let has_holders = locks.iter().any(|f| self.glance.functions.contains_key(f));
        if is_whole {
            self.warnings
                .extend(self.packed.sequence(not_clients, has_holders)?);
        } else if self.has_ids {
            self.order = told.unwrap_or(Order::Time);
            let is_by_times = self.order == Order::Time && self.packed.is_timed();
            if needs_times && !is_by_times {
                return Err(cannot_obey(LACKS_TIMES));
            }
            let overlap = self
                .packed
                .sequence_events(is_by_times, not_clients, has_holders)?;
            self.warnings.extend(overlap);
        } else if needs_times || (self.shape == RecordShape::Events && told.is_none()) {
            // Lines may be out of order, since a client reads the clock before it gets to write.
            if self.packed.can_be_sorted() {
                self.packed.sort_by_time();
            } else if needs_times {
                return Err(cannot_obey(LACKS_TIMES));
            }

            self.order = Order::Time;
        } else if let Some(order) = told {
            self.order = order;
        } else if self.shape == RecordShape::Jepsen {
            self.doubt_lines();
        }
        if self.order == Order::Time && !is_whole && !self.options.sort_by_time {
            self.packed.refuse_backwards()?;
        }
        let Occurrences { line, times } = self.outcomes.open;
        if times > 0 && self.shape != RecordShape::Jepsen {
            self.warnings.push(Warning::NoSuccess { line, times });
        }
        if matches!(self.shape, RecordShape::Events | RecordShape::Operations) {
            self.warnings.extend(self.packed.coarseness(clients));
        }
        Ok(())
    }

    /// Notes where further runs may begin. A stated order says that the file is one history.
    fn find_restarts(&mut self) {
        let restarts = &mut self.ledger.account.restarts;
        if self.ledger.told.order().is_some() {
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
    fn doubt_lines(&mut self) {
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

    fn complete_header(&mut self) {
        let header: &mut Header = &mut self.header;
        if self.conventions.clock_error > 0 {
            header.set_clock_error(self.conventions.clock_error);
        }
        if self.conventions.is_excerpt {
            header.set("excerpt", Value::Bool(true));
        }
        if self.format == Format::PorcupineKv || self.starts_as_empty_text {
            header.model.get_or_insert(Model::Kv);
            let shapes = &self.glance.shapes[0];
            // Porcupine's map returns only strings, so any other answer means that keys need not
            // start as "".
            if header.initial.is_some() || (self.glance.gets_no_text && !self.starts_as_empty_text)
            {
                return;
            }
            if shapes.reads_null() {
                header.initial = Some(Value::Null);
            } else if self.glance.has_removals() && !shapes.writes_empty_text() {
                // A key that was removed reads as one that was never written.
                header.initial = Some(Value::Null);
                self.ledger.infer(Entry::Absent(Value::str("")));
            } else {
                header.initial = Some(Value::str(""));
                self.warnings.push(Warning::StartsAsEmptyString);
            }
        }
    }

    /// The field that joins several records into one transaction, if any does.
    fn transaction_field(&mut self) -> Option<Arc<str>> {
        let field = self.extras.transaction.clone()?;
        let is_told = self.ledger.told.fields(Part::Transaction).is_some();
        let mut seen = FxHashSet::default();
        let calls = (0..self.packed.len()).filter_map(|number| self.packed.pair(number).call);
        let mut names = calls.filter_map(|call| rows::name(&call.event, &field, self.has_clients));
        let may_join = self.glance.transaction.is_none()
            && self.shape != RecordShape::Settled
            && self
                .conventions
                .model
                .is_none_or(|model| model == Model::Txn);
        if !may_join || !(is_told || names.any(|name| !seen.insert(name))) {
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
        let mut functions: Vec<_> = self.glance.functions.iter().collect();
        functions.sort_by_key(|(_, calls)| calls.place);
        for (f, _) in functions.into_iter().filter(|(f, _)| is_known(None, f)) {
            self.ledger
                .infer(Entry::Operation(f.name().into(), Some(f.clone())));
        }
    }

    /// Finds the entries of the user's reading that cannot be applied to this file.
    fn find_idle_entries(&mut self) {
        for entry in self.ledger.told.entries() {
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
                let answers = self.extras.answer();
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

    /// Infers the rules of a history of objects. Returns whether its values have keys.
    fn infer(&mut self, events: &mut Events) -> Result<bool, ReadError> {
        self.number_clients(events);
        let rules = &mut events.rules;
        let packed = &events.packed;

        // In our own formats, and for the user's model, nothing is guessed from the words.
        let guesses = self.shape != RecordShape::Settled && self.model() != Some(Model::Own);
        if guesses && let Some(place) = self.glance.transaction {
            let problem = ReadProblem::Transactions;
            return Err(ReadError { place, problem });
        }
        if guesses && self.model().is_none() {
            self.header.model = self.glance.store(!self.extras.key.is_empty());
        }

        // Keys come first, since the shape of a value depends on whether it holds its key.
        let keyed = match self.options.keyed {
            Keyed::Detect if !guesses && !self.has_keyed_reads => Keyed::No,
            keyed => keyed,
        };
        let is_keyed = rules.infer_keys(&self.glance.keys, keyed, packed)?;
        if is_keyed {
            self.warnings.push(Warning::KeyedValues);
        }
        rules.key.clone_from(&self.extras.key);

        let model = self
            .model()
            .or_else(|| Words::of_functions(self.glance.functions.keys()).suggested_model());
        if guesses {
            rules.infer_values(&self.glance.shapes, model, packed, &mut self.ledger)?;
        }
        let [whole, unkeyed] = &self.glance.shapes;
        let shapes = if is_keyed { unkeyed } else { whole };
        rules.open_answers(shapes, packed, &mut self.ledger);
        if guesses && model.is_some_and(|model| model.contents() == Contents::Value) {
            self.refuse_other_reads(is_keyed)?;
        }

        let functions: Vec<_> = self
            .glance
            .functions
            .iter()
            .map(|(f, calls)| (f, calls.lacks_argument))
            .collect();
        let unlearnt = if guesses {
            rules.infer_operations(model, &functions, packed)?
        } else {
            Vec::new()
        };
        if self.shape == RecordShape::Operations || self.answers_updates {
            rules.doubt_echoes(self.extras.answer(), &mut self.ledger);
        }

        if self.shape != RecordShape::Settled {
            // If reads return null for a missing key, their unclear errors do not mean "no such
            // key".
            let unclear = if shapes.reads_null() {
                Vec::new()
            } else {
                self.outcomes.unclear_errors()
            };
            let of_unwritten = rules.find_unwritten_keys(&unclear, packed)?;
            self.outcomes
                .doubt_absence(&of_unwritten, shapes, &mut self.ledger);
        }

        let failed_cas = self.options.failed_cas;
        rules.failed_cas = (guesses || failed_cas != FailedCas::Detect).then_some(failed_cas);

        if let Some(first) = unlearnt.first() {
            let calls = packed
                .steps
                .iter()
                .zip(events.indices())
                .filter(|(step, _)| !step.is_end() && unlearnt.binary_search(&step.pair()).is_ok());
            self.warnings.push(Warning::UnlearntArguments {
                line: events.packed.line(*first),
                calls: calls.map(|(_, (index, _))| index).collect(),
            });
        }

        // The conditions and answers of updates can be inferred only when all other rules are
        // known.
        if guesses {
            self.infer_clauses(events, model)?;
        }
        Ok(is_keyed)
    }

    /// Refuses reads of several values, and answers in Base64. Judged as the values of a register,
    /// they would cause false violations.
    fn refuse_other_reads(&self, is_keyed: bool) -> Result<(), ReadError> {
        if let Some(line) = self.glance.shapes[usize::from(is_keyed)].encoded_answer() {
            let why = "this answer is a written value in Base64, and no reading decodes it; \
                       convert the file as `testimony manual recording` shows";
            return Err(ReadError {
                place: Place { line, column: 1 },
                ..cannot_obey(why)
            });
        }
        let may_be_values = is_keyed || self.glance.shapes[0].writes_lists();
        let lists = if may_be_values {
            None
        } else {
            self.glance.asks_for_lists
        };
        let lists = lists.or(self.glance.reads_several_keys());
        self.glance.asks_for_keys.or(lists).map_or(Ok(()), |place| {
        let why = "this read asks for several values at once, and no bundled model has such reads; \
                       judge them with a model of your own (--model-program)";
        Err(ReadError { place, problem: ReadProblem::CannotObey(why.into()) })
    })
    }

    fn number_clients(&mut self, Events { rules, packed, .. }: &mut Events) {
        let mut names: Vec<(&Arc<str>, &u32)> = self.glance.named.iter().collect();
        names.sort_by_key(|(_, first)| **first);
        let names = self.with_further_processes(names.into_iter().map(|(name, _)| name), packed);
        let (numbers, warning) = ClientNumbers::assign(names, packed.processes.iter());
        rules.numbers = numbers;
        rules.drops_names = self.conventions.drops_extras;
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
        let is_client = |name: &str| self.glance.named.contains_key(name);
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

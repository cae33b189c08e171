//! A recording as it stands in a file, while it is read.

mod linked;

use std::collections::BTreeMap;
use std::sync::Arc;

use testimony_core::event::Extra;
use testimony_core::recording::Counted;
use testimony_core::{
    Event, Function, Header, Kind, Model, Order, Process, ReadError, ReadProblem, Recording, Value,
    Warning,
};

use super::Conventions;
use super::extras::Extras;
use super::glance::Glance;
use super::messages::Messages;
use super::outcomes::actual::NullActuals;
use super::outcomes::swaps::SwapAnswers;
use super::outcomes::{Outcomes, SuggestedOutcome, is_answered};
use super::rules::clients::is_client;
use super::rules::keys::Pairs;
use super::rules::synonyms::{is_read, known, of_store, removes, writes};
use super::transactions::{is_transaction_event, is_unnamed};
use super::updates::Updates;
use crate::account::ledger::{Ledger, Why};
use crate::account::order::Restarts;
use crate::account::unread::RecordClass;
use crate::decode::window::PART;
use crate::interpret::packed::{NAMELESS, Packed, Pair, PairEnd, Placed};
use crate::reading::fields::Part;
use crate::reading::options::{FailedCas, Format, ReadOptions};
use crate::reading::outcomes::Meaning;
use linked::LinkedCall;

/// The size of an operation in columns, in addition to its packed size.
const COLUMNS_BYTES: u64 = 80;

/// The kind of records in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordShape {
    /// Events in an unambiguous format. Nothing is inferred; only the user's reading applies.
    Settled,
    /// Events of Jepsen's.
    Jepsen,
    /// Calls and completions, with field names that their recorder chose.
    Events,
    /// One record for each operation, with field names that its recorder chose.
    Operations,
}

/// Takes what a reader finds, pairs calls with completions, and packs them.
pub(crate) struct Raw<'a> {
    pub(super) conventions: &'a Conventions,
    pub(crate) options: &'a ReadOptions,
    pub(super) format: Format,
    pub(crate) shape: RecordShape,
    pub(crate) header: Header,
    pub(crate) order: Order,
    pub(crate) warnings: Vec<Warning>,
    pub(crate) ledger: Ledger,
    pub(crate) packed: Packed,
    /// Whether the records say which client called.
    pub(super) has_clients: bool,
    /// Whether an event without a client has a field that is not read.
    pub(super) has_stray_fields: bool,
    /// Whether each operation gets a client of its own, as the user asked.
    pub(crate) separates_clients: bool,
    /// Whether ids pair the events.
    pub(super) has_ids: bool,
    /// Whether a client has called while its earlier call was open, which only ids can sort out.
    pub(crate) needs_ids: bool,
    /// The field that pairs events which name no client.
    pub(crate) pairing_field: Option<Arc<str>>,
    linked: BTreeMap<u64, LinkedCall>,
    /// Whether updates have numbers in a field for answers.
    pub(crate) answers_updates: bool,
    /// Whether reads have the form `[key nil]`, in an otherwise unambiguous format.
    pub(crate) has_keyed_reads: bool,
    /// The unread members of the JSON object that encloses the operations.
    pub(crate) members: Vec<Arc<str>>,
    pub(super) glance: Glance,
    pub(super) extras: Extras,
    pub(super) outcomes: Outcomes,
    pub(crate) swaps: SwapAnswers,
    pub(crate) actuals: NullActuals,
    pub(super) updates: Updates,
    /// Whether each key starts as the empty string, as in Porcupine's map.
    pub(crate) starts_as_empty_text: bool,
    messages: Messages,
    /// For each process code, the number and the pair of the call that awaits its completion.
    open: Vec<Option<(u32, Box<Pair>)>>,
    /// Empty pairs, kept for their memory.
    #[expect(
        clippy::vec_box,
        reason = "a pair is too large to be moved for each call"
    )]
    spare: Vec<Box<Pair>>,
    /// Events that wait to be sorted by time.
    unsorted: Vec<(Placed, SuggestedOutcome)>,
    latest_index: Option<u64>,
    /// Whether each event's index was above that of the event before it.
    pub(super) indices_rise: bool,
    pub(super) restarts_of_times: Restarts,
    pub(super) restarts_of_indices: Restarts,
    skips: bool,
}

impl<'a> Raw<'a> {
    pub(crate) fn new(
        format: Format,
        options: &'a ReadOptions,
        conventions: &'a Conventions,
    ) -> Result<Self, ReadError> {
        let told = conventions.told()?;

        // The user may have named the fields that form the key or name a transaction.
        let mut extras = Extras::default();
        extras.key = told.fields(Part::Key).unwrap_or_default().to_vec();
        extras.transaction = told
            .fields(Part::Transaction)
            .and_then(|fields| fields.first().cloned());

        Ok(Raw {
            skips: conventions.rereads(),
            conventions,
            options,
            format,
            shape: RecordShape::Jepsen,
            header: Header::default(),
            order: Order::Lines,
            warnings: Vec::new(),
            updates: Updates::new(&told),
            ledger: Ledger::new(told),
            packed: Packed::default(),
            has_clients: false,
            has_stray_fields: false,
            separates_clients: false,
            has_ids: false,
            needs_ids: false,
            pairing_field: None,
            linked: BTreeMap::new(),
            answers_updates: false,
            has_keyed_reads: false,
            members: Vec::new(),
            glance: Glance::default(),
            extras,
            outcomes: Outcomes::default(),
            swaps: SwapAnswers::default(),
            actuals: NullActuals::default(),
            starts_as_empty_text: false,
            messages: Messages::default(),
            open: Vec::new(),
            spare: Vec::new(),
            unsorted: Vec::new(),
            latest_index: None,
            indices_rise: true,
            restarts_of_times: Restarts::default(),
            restarts_of_indices: Restarts::default(),
        })
    }

    /// Takes a whole recording in an unambiguous format, for which nothing has to be inferred.
    pub(crate) fn take_settled(&mut self, recording: Recording) -> Result<(), ReadError> {
        self.shape = RecordShape::Settled;
        self.order = recording.order;
        self.header = recording.header;
        self.warnings = recording.warnings;
        for (at, event) in recording.events.into_iter().enumerate() {
            let placed = Placed {
                event,
                line: recording.lines.get(at).copied().unwrap_or(0),
                columns: recording.columns.get(at).copied().unwrap_or_default(),
                is_indexed: true,
            };
            self.event(placed, None)?;
        }
        Ok(())
    }

    /// Notes that the reader has put the key into the events, so that no extra fields have to form
    /// it.
    pub(crate) fn has_read_the_key(&mut self) {
        self.extras.key.clear();
    }

    /// The reader has found the answers of updates in this field.
    pub(crate) fn name_answers(&mut self, field: Arc<str>) {
        self.extras.answer = Some(field);
    }

    pub(crate) fn clock_error(&self) -> u64 {
        self.conventions.clock_error
    }

    /// How many threads may read the text.
    pub(crate) fn threads(&self) -> usize {
        self.conventions.threads
    }

    /// How many bytes a thread reads at a time.
    pub(crate) fn block_bytes(&self) -> usize {
        self.conventions.block.unwrap_or(PART).clamp(1, PART)
    }

    /// Takes `zero` off every time so far.
    pub(crate) fn count_time_from(&mut self, zero: u64) {
        self.ledger.account.zero = zero;
        self.packed.count_time_from(zero);
        let open = self
            .open
            .iter_mut()
            .flatten()
            .flat_map(|(_, pair)| &mut pair.call)
            .chain(self.linked.values_mut().map(|call| &mut call.placed));
        for placed in open.chain(self.unsorted.iter_mut().map(|(placed, _)| placed)) {
            placed.event.time = placed.event.time.map(|time| time.wrapping_sub(zero));
        }
    }

    /// Notes syntactic evidence on whether the file's values are `[key value]` pairs.
    pub(crate) fn note_pairs(&mut self, pairs: Pairs) {
        self.glance.keys.pairs = self.glance.keys.pairs.max(pairs);
    }

    /// Takes the next event.
    pub(crate) fn event(
        &mut self,
        placed: Placed,
        said: SuggestedOutcome,
    ) -> Result<(), ReadError> {
        self.take_event(&mut Some(placed), said)
    }

    /// Takes the next event out of a slot, which saves moving it twice.
    pub(crate) fn take_event(
        &mut self,
        slot: &mut Option<Placed>,
        said: SuggestedOutcome,
    ) -> Result<(), ReadError> {
        let Some(placed) = slot else { return Ok(()) };
        if !self.admit(placed)? {
            return Ok(());
        }
        if !self.options.sort_by_time {
            return self.pair(slot, said);
        }
        if !placed.is_indexed {
            placed.event.index = self.unsorted.len() as u64;
            placed.is_indexed = true;
        }
        self.unsorted
            .extend(slot.take().map(|placed| (placed, said)));
        Ok(())
    }

    /// Counts an event, and gives it the function that the models know. Returns false if it is left
    /// out.
    #[inline]
    fn admit(&mut self, placed: &mut Placed) -> Result<bool, ReadError> {
        self.ledger.account.records += 1;
        if !self.rename_or_skip(&mut placed.event, placed.line) {
            return Ok(false);
        }
        if self.shape == RecordShape::Settled || self.model() == Some(Model::Own) {
            return Ok(true);
        }
        self.messages.unwrap(placed, &mut self.ledger)
    }

    /// The client of the next record, if that names none.
    pub(crate) fn nameless_client(&self) -> Process {
        if self.separates_clients {
            Process::Client(self.ledger.account.records)
        } else {
            Process::Client(NAMELESS)
        }
    }

    /// Takes the next whole operation. Its further fields stand on the completion.
    pub(crate) fn operation(
        &mut self,
        pair: &mut Pair,
        said: SuggestedOutcome,
    ) -> Result<(), ReadError> {
        self.ledger.account.records += 1;
        let Some(call) = &mut pair.call else {
            return Ok(());
        };
        if !self.rename_or_skip(&mut call.event, call.line) {
            return Ok(());
        }
        let code = self.packed.code(&call.event.process);
        let number = self.packed.reserve(code);
        self.store(number, pair, said)
    }

    /// Renames an event's function to the one that the models know. Returns false if the user's
    /// options skip the event.
    fn rename_or_skip(&mut self, event: &mut Event, line: u32) -> bool {
        if self.skips {
            let excluded = self
                .conventions
                .not_clients
                .iter()
                .find(|name| name.parse().map(Process::Client).as_ref() == Ok(&event.process));
            if let Some(name) = excluded {
                let why = Why::NoClient(Arc::clone(name));
                self.ledger.count(Counted::LeftOut, why, line);
                return false;
            }

            match self.ledger.told.function(event.f.name()) {
                Some(None) => {
                    let why = Why::Skipped(event.f.name().into());
                    self.ledger.count(Counted::LeftOut, why, line);
                    return false;
                }
                // Readers of records rename earlier, since the function selects the fields.
                Some(Some(f))
                    if matches!(self.shape, RecordShape::Settled | RecordShape::Jepsen) =>
                {
                    event.f = f.clone();
                }
                _ => {}
            }
        }

        // Synonyms are guessed only for the bundled models. A user's model keeps its own words.
        if let Function::Other(word) = &event.f
            && self.shape == RecordShape::Jepsen
            && self.model() != Some(Model::Own)
            && !is_read(&event.f)
            && !matches!(&**word, "put" | "set")
            && let Some(known) = known(word).or_else(|| of_store(word))
        {
            event.f = known;
        }
        true
    }

    pub(crate) fn model(&self) -> Option<Model> {
        self.conventions.model.or(self.header.model)
    }

    /// Pairs an event with the open call of its process and stores both, or keeps it as the new
    /// open call.
    fn pair(&mut self, slot: &mut Option<Placed>, said: SuggestedOutcome) -> Result<(), ReadError> {
        let Some(placed) = slot else { return Ok(()) };

        let index = if placed.is_indexed {
            placed.event.index
        } else {
            self.packed.steps.len() as u64
        };
        self.indices_rise &= self.latest_index.replace(index) < Some(index);

        // Indices or times that start again suggest that the file holds several runs.
        let code = self.packed.code(&placed.event.process);
        if self.shape == RecordShape::Jepsen {
            let Event { time, kind, .. } = placed.event;
            self.restarts_of_indices.see(index, code, kind, placed.line);
            if let Some(time) = time {
                self.restarts_of_times.see(time, code, kind, placed.line);
            }
        }

        if self.open.len() <= code as usize {
            self.open.resize_with(code as usize + 1, || None);
        }
        let open = self.open[code as usize].take();

        // A completion closes the open call. Without one, it is stored as a pair of its own.
        if placed.event.kind != Kind::Invoke {
            let (number, mut pair) =
                open.unwrap_or_else(|| (self.packed.reserve(code), self.blank()));
            pair.end = slot.take();
            self.packed.steps.push(PairEnd::new(number, true));
            let stored = self.store(number, &mut pair, said);
            // The emptied pair is kept for its memory.
            pair.call = None;
            pair.end = None;
            self.spare.push(pair);
            return stored;
        }

        // Store a call that is still open without a completion. Building the history reports the
        // error later.
        if let Some((number, mut pair)) = open {
            self.needs_ids |= !is_unnamed(&placed.event.process)
                && is_client(&placed.event, self.model(), &self.conventions.not_clients);
            self.store(number, &mut pair, None)?;
        }

        let number = self.packed.reserve(code);
        self.packed.steps.push(PairEnd::new(number, false));
        let mut pair = self.blank();
        pair.call = slot.take();
        self.open[code as usize] = Some((number, pair));
        Ok(())
    }

    fn blank(&mut self) -> Box<Pair> {
        self.spare.pop().unwrap_or_default()
    }

    /// At the end of the file, stores the events held for sorting and the calls that never ended.
    pub(super) fn flush(&mut self) -> Result<(), ReadError> {
        let mut latest = 0;
        let unsorted = std::mem::take(&mut self.unsorted).into_iter();
        // An event without a time stays behind the event before it.
        let timed = unsorted.map(|(placed, said)| {
            latest = placed.event.time.unwrap_or(latest);
            (latest, (placed, said))
        });
        let mut sorted: Vec<_> = timed.collect();
        sorted.sort_by_key(|(time, _)| time.cast_signed());
        for (_, (placed, said)) in sorted {
            self.pair(&mut Some(placed), said)?;
        }
        for (number, mut pair) in std::mem::take(&mut self.open).into_iter().flatten() {
            self.store(number, &mut pair, None)?;
        }
        self.end_linked_calls()
    }

    /// Decides an operation's outcome, adds it to the file's statistics, and packs it.
    fn store(
        &mut self,
        number: u32,
        pair: &mut Pair,
        said: SuggestedOutcome,
    ) -> Result<(), ReadError> {
        if self.shape != RecordShape::Settled && self.model() != Some(Model::Own) {
            self.updates.spell_out(pair);
        }
        let not_clients = &self.conventions.not_clients;
        let is_of_client = pair.events().next().is_some_and(|first| {
            let has_names =
                self.shape != RecordShape::Settled || self.conventions.has_named_clients;
            let may_call = has_names && first.event.kind == Kind::Invoke;
            let event = &first.event;
            event.is_of_client() || (may_call && is_client(event, self.model(), not_clients))
        });
        if !self.has_clients && !self.separates_clients {
            self.has_stray_fields |= pair.events().any(|placed| placed.event.extra.is_some());
            self.has_clients = pair
                .events()
                .any(|placed| names_client(&placed.event, is_of_client));
        }

        if is_of_client || said.is_some() {
            self.conclude(number, pair, said);
        }
        self.glance.see(number, pair, is_of_client);
        self.packed.store(number, pair);
        if number.is_multiple_of(1 << 12) {
            self.reserve(COLUMNS_BYTES)?;
        }
        Ok(())
    }

    /// Sets aside the answer of a write or a removal, and returns its condition if it has one.
    fn prepare_update(&mut self, pair: &mut Pair, said: &mut SuggestedOutcome) -> Option<Value> {
        let is_whole = self.shape == RecordShape::Operations;
        let model = self.model();
        if let (Some(Model::Watch), Some(end)) = (model, &mut pair.end)
            && is_whole
        {
            end.event.result = end
                .event
                .value
                .take_if(|value| matches!(value, Value::Int(_)));
        }
        // A user's own model and the watch model judge the answers of writes.
        if is_whole || !matches!(model, Some(Model::Own | Model::Watch)) {
            let is_judged =
                model == Some(Model::Own) && pair.events().any(|placed| removes(&placed.event.f));
            if !is_judged {
                self.updates
                    .set_answer_aside(pair, is_whole, said, || self.extras.answer());
            }
        }
        let expected = self.extras.condition(pair, &mut self.ledger)?;
        // Beside a condition, `applied=false` is its answer.
        if let Some((Meaning::Unknown, Why::Unfamiliar(word))) = said
            && word.ends_with("=false")
        {
            *said = Some((Meaning::Completed, Why::Stated));
        }
        Some(expected)
    }

    /// Decides whether an operation ended `ok`, `fail` or `info`, and adds its extra fields to
    /// their statistics.
    fn conclude(&mut self, number: u32, pair: &mut Pair, mut said: SuggestedOutcome) {
        let is_foreign = self.shape != RecordShape::Settled;
        if is_foreign {
            self.actuals
                .read(pair, &said, self.options.failed_cas, &self.ledger);
        }

        let f = if is_foreign {
            pair.events().next().map(|first| &first.event.f)
        } else {
            None
        };
        let replaces = f.is_some_and(|f| writes(f) || removes(f));
        let compares = f == Some(&Function::Cas);
        if f.is_some() && !replaces {
            let is_whole = self.shape == RecordShape::Operations;
            Updates::place_answer(pair, is_whole, self.model(), || self.extras.answer());
            if matches!(self.model(), None | Some(Model::Log)) {
                self.updates.see_offset(number, pair, &self.ledger.told);
            }
        }
        // A user's own model judges the answer of an event by itself.
        if compares && (said.is_some() || self.model() != Some(Model::Own)) {
            let field = self.extras.answer.as_deref().unwrap_or("result");
            said = self.swaps.read(pair, said, field, &mut self.ledger);
        }
        let expected = if replaces {
            self.prepare_update(pair, &mut said)
        } else {
            None
        };
        self.outcomes.is_conditional = expected.is_some();
        self.outcomes.is_set = self.model() == Some(Model::Set);
        self.outcomes.knows_failed_cas = self.options.failed_cas != FailedCas::Detect;
        self.outcomes.may_be_steps = self.extras.transaction.is_some()
            || matches!(self.model(), Some(Model::Txn | Model::Own));

        let ledger = &mut self.ledger;
        let is_whole = self.shape == RecordShape::Operations;
        self.outcomes.starts_filled = self.conventions.starts_filled
            || !matches!(self.header.initial, None | Some(Value::Null));
        self.outcomes.are_ours = self.shape == RecordShape::Settled;
        if let Some(end) = &mut pair.end {
            let mark = if is_foreign {
                self.extras.mark(&end.event, end.line, ledger)
            } else {
                None
            };
            let conclude = |call: &Event, end: &mut Placed| {
                self.outcomes
                    .conclude(call, &mut end.event, end.line, said, mark, ledger);
            };
            match &pair.call {
                Some(call) => conclude(&call.event, end),
                None => conclude(&end.event.clone(), end),
            }
        }
        if replaces || compares {
            let answers = self.extras.answer.as_deref().unwrap_or("result");
            self.updates.see(pair, expected.as_ref(), answers);
        }
        for placed in pair.events().filter(|placed| placed.event.extra.is_some()) {
            let event = &placed.event;
            let is_update = !is_read(&event.f);
            let class = match event.kind {
                Kind::Invoke => None,
                Kind::Ok if is_update => Some(RecordClass::Update),
                Kind::Ok if is_answered(event) => Some(RecordClass::Answered),
                _ if !is_update => Some(RecordClass::Unanswered),
                _ => Some(RecordClass::Incomplete),
            };
            let as_call = (is_whole || class.is_none()).then_some(is_update);
            self.extras
                .see(event, number, placed.line, as_call, class, ledger);
        }
        if is_whole && let (Some(call), Some(end)) = (&mut pair.call, &mut pair.end) {
            call.event.extra = end.event.extra.take();
        }
        if is_whole || self.conventions.drops_extras {
            pair.events_mut()
                .for_each(|event| self.extras.drop_unneeded(event));
        } else if self.shape == RecordShape::Events {
            pair.events_mut().for_each(drop_index);
        }
    }

    /// Fails unless the memory limit leaves room for `bytes` more for each operation.
    pub(super) fn reserve(&self, bytes: u64) -> Result<(), ReadError> {
        let more = bytes * u64::from(self.packed.len());
        let limit = self.conventions.memory_limit.unwrap_or(u64::MAX);
        // The limit is at least 4 MiB, so that a short file can always be read.
        match self.packed.bytes() {
            Some(taken) if taken + more <= limit.max(1 << 22) => Ok(()),
            _ => Err(ReadError::of_file(ReadProblem::OutOfMemory)),
        }
    }
}

/// Whether an event has a client that the file has named. A transaction may lack its call, by
/// which a named process is otherwise known as a client.
fn names_client(event: &Event, is_of_client: bool) -> bool {
    let is_named = event.process != Process::Client(NAMELESS) && !is_unnamed(&event.process);
    is_named && (is_of_client || is_transaction_event(event))
}

/// Drops an extra field called `index`, which would clash with our format's own `index`.
fn drop_index(event: &mut Event) {
    let extra = event.extra.take().into_iter().flatten();
    let kept: Extra = extra.filter(|(name, _)| &**name != "index").collect();
    event.extra = (!kept.is_empty()).then_some(kept);
}

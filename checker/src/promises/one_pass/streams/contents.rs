//! Which message stands at which offset, by the acknowledged sends and by all polls.

use std::cell::OnceCell;
use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::compact::{Action, Fate, ValueId};
use testimony_core::{CompactHistory, Function, Value};

use super::polls::{batches, message, name};
use super::{ABORTED, CONFLICTING, DUPLICATED, StreamRule};
use crate::explain::words::Words;
use crate::explain::words::values::short;
use crate::promises::one_pass::census::{ACKNOWLEDGED, NEVER_SENT};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, key, operations, row};
use crate::promises::one_pass::order::in_time_for;
use crate::sorting::Sorting;
use crate::spec::partition::narrow;
use crate::spec::values::items;
use crate::spec::verdict::{Counterexample, Reason};

/// The number of a stream, and an offset in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Address {
    pub(super) stream: u32,
    pub(super) offset: i64,
}

impl Address {
    pub(super) fn new(stream: u32, offset: i64) -> Self {
        Address { stream, offset }
    }
}

/// The message at one offset.
#[derive(Clone, Copy)]
pub(super) struct Stored {
    message: ValueId,
    /// The send or the poll that first showed the message at this offset.
    pub(super) shown_by: u32,
    /// The first poll to return the message.
    pub(super) polled_by: Option<u32>,
}

impl Stored {
    /// A message that `poll` is the first to show at its offset.
    fn from_poll(message: ValueId, poll: u32) -> Self {
        Stored {
            message,
            shown_by: poll,
            polled_by: Some(poll),
        }
    }
}

/// The sends of one message to one stream that reported no offset.
#[derive(Default)]
pub(super) struct OpenSends {
    sends: Vec<u32>,
    /// How many of the sends have an unknown outcome.
    pub(super) unknown: usize,
    /// The offsets at which polls returned the message, and which no send reported. They are sorted
    /// once all polls have been read.
    pub(super) copies: Vec<i64>,
}

/// An operation of a counterexample, and the offsets that its answer keeps if it is a poll.
pub(super) type Shown<'a> = (u32, &'a [i64]);

pub(super) struct StreamContents<'a> {
    pub(super) history: &'a CompactHistory,
    pub(super) names: Vec<Arc<str>>,
    numbers: FxHashMap<Arc<str>, u32>,
    stream_by_key: FxHashMap<ValueId, u32>,
    /// The sends that reported no offset, by stream and message. This and `stored` are trees, since
    /// messages and offsets come nearly in order, and every lookup in a hash table missed the
    /// cache.
    offsetless: BTreeMap<(u32, ValueId), OpenSends>,
    pub(super) stored: BTreeMap<Address, Stored>,
    /// For each message that was sent to a stream, whether all those sends failed. Only a violation
    /// needs it.
    failures: OnceCell<FxHashMap<(Arc<str>, ValueId), bool>>,
}

impl<'a> StreamContents<'a> {
    /// Reconstructs which message stands at each offset of each stream, from the sends and polls.
    /// Reports two messages at one offset, and each polled message that no send explains.
    pub(super) fn gather(inspection: &mut Inspection<'a>) -> Result<Self, Reason> {
        let mut streams = StreamContents {
            history: inspection.history,
            names: Vec::new(),
            numbers: FxHashMap::default(),
            stream_by_key: FxHashMap::default(),
            offsetless: BTreeMap::new(),
            stored: BTreeMap::new(),
            failures: OnceCell::new(),
        };

        // Record all sends first, because a poll may return the message of a send that began later.
        streams.record_streams_and_sends(inspection)?;
        streams.record_polls(inspection)?;
        streams.count_early_copies(inspection);
        Ok(streams)
    }

    /// Numbers the streams that the operations name, and records every send.
    fn record_streams_and_sends(&mut self, inspection: &mut Inspection<'_>) -> Result<(), Reason> {
        let history = self.history;
        for (op, operation) in operations(history) {
            inspection.check_stop()?;
            let names_stream = operation.action == Action::Send || operation.key != ValueId::ABSENT;
            if names_stream && !self.stream_by_key.contains_key(&operation.key) {
                let stream = self.intern(&name(&key(history, op).unwrap_or_default()));
                self.stream_by_key.insert(operation.key, stream);
            }
            if operation.action == Action::Send {
                self.record_send(op, inspection);
            }
        }
        Ok(())
    }

    /// Records every answered poll, and sorts the offsets that only polls have revealed.
    fn record_polls(&mut self, inspection: &mut Inspection<'_>) -> Result<(), Reason> {
        for (op, operation) in operations(self.history) {
            inspection.check_stop()?;
            if operation.action == Action::Poll && operation.fate.happened() {
                self.record_poll(op, inspection)?;
            }
        }
        for offsetless in self.offsetless.values_mut() {
            offsetless.copies.sort_unstable();
        }
        Ok(())
    }

    fn intern(&mut self, name: &Arc<str>) -> u32 {
        self.number(name).unwrap_or_else(|| {
            self.numbers
                .insert(Arc::clone(name), narrow(self.names.len()));
            self.names.push(Arc::clone(name));
            narrow(self.names.len() - 1)
        })
    }

    pub(super) fn number(&self, name: &str) -> Option<u32> {
        self.numbers.get(name).copied()
    }

    /// The stream that an operation's key names.
    pub(super) fn stream_of(&self, op: u32) -> Option<u32> {
        self.stream_by_key.get(&row(self.history, op).key).copied()
    }

    /// The stream that a poll names, or `None` if it has no key and so polls all streams.
    pub(super) fn stream_polled_by(&self, poll: u32) -> Option<u32> {
        if row(self.history, poll).key == ValueId::ABSENT {
            return None;
        }
        self.stream_of(poll)
    }

    /// The first offset from `address` on, and below `end`, at which a message is known to stand.
    pub(super) fn first_message_between(&self, address: Address, end: i64) -> Option<i64> {
        let (next, _) = self.stored.range(address..).next()?;
        (next.stream == address.stream && next.offset < end).then_some(next.offset)
    }

    /// The sends without an offset that this send is one of.
    pub(super) fn open_sends(&self, send: u32) -> Option<&OpenSends> {
        let operation = row(self.history, send);
        let has_offset = self.history.values().integer(operation.answer).is_some();
        if has_offset {
            return None;
        }
        let stream = self.stream_of(send)?;
        self.offsetless.get(&(stream, operation.argument))
    }

    /// The lowest and the highest offset at which a send can stand, if it is known to stand at one.
    /// Polls show that of a send that reported none, if they show every send of its message.
    pub(super) fn offset_bounds(&self, send: u32) -> Option<[i64; 2]> {
        let reported = self
            .history
            .values()
            .integer(row(self.history, send).answer);
        reported.map(|at| [at, at]).or_else(|| {
            let offsetless = self.open_sends(send)?;
            let copies =
                Some(&offsetless.copies).filter(|copies| copies.len() == offsetless.sends.len())?;
            Some([*copies.first()?, *copies.last()?])
        })
    }

    /// The lowest offset of a message that only this send and its client's retries can have stored.
    pub(super) fn lowest_of_retries(&self, send: u32) -> Option<i64> {
        let offsetless = self
            .open_sends(send)
            .filter(|offsetless| offsetless.sends[0] == send)?;
        let is_own = |&other: &u32| self.history.client(other) == self.history.client(send);
        let lowest = *offsetless.copies.first()?;
        offsetless.sends.iter().all(is_own).then_some(lowest)
    }

    /// The polls that show where a send without an offset stands.
    pub(super) fn sightings(&self, send: u32) -> Vec<Shown<'_>> {
        let copies = self
            .open_sends(send)
            .map_or(&[][..], |offsetless| &offsetless.copies);
        let stream = self.stream_of(send).expect("every send has a stream");
        let shown_by = |at: &[i64]| self.stored[&Address::new(stream, at[0])].shown_by;
        copies.chunks(1).map(|at| (shown_by(at), at)).collect()
    }

    /// The message at an address in words, such as "5 at offset 3".
    pub(super) fn message_at(&self, address: Address) -> String {
        let message = self.history.values().get(self.stored[&address].message);
        format!("{} at offset {}", short(&message), address.offset)
    }

    /// The name of a stream in a sentence, such as "the stream k1".
    pub(super) fn describe_stream(&self, stream: u32) -> String {
        match &*self.names[stream as usize] {
            "null" => "the stream".to_owned(),
            name => format!("the stream {name}"),
        }
    }

    fn record_poll(&mut self, op: u32, inspection: &mut Inspection<'_>) -> Result<(), Reason> {
        let batches = batches(self.history, op).ok_or_else(|| {
            Reason::NotUnderstood(format!(
                "line {}: the `result` of a poll is a list of pairs [offset, message] with \
                 offsets from 0 on, or a map from keys to such lists if the poll has no key",
                self.history
                    .operation(op as usize)
                    .end
                    .unwrap_or_default()
                    .line
            ))
        })?;
        for (name, pairs) in batches {
            let stream = self.intern(&name);
            for (offset, message) in items(&pairs).iter().filter_map(message) {
                self.check_polled_message(op, Address { stream, offset }, message, inspection);
            }
        }
        Ok(())
    }

    fn record_send(&mut self, op: u32, inspection: &mut Inspection<'_>) {
        let operation = row(self.history, op);
        let values = self.history.values();
        let stream = self.stream_by_key[&operation.key];
        let message = operation.argument;
        if operation.fate.happened() {
            inspection.census.count(ACKNOWLEDGED, &|| None);
        }
        let Some(offset) = values.integer(operation.answer) else {
            let offsetless = self.offsetless.entry((stream, message)).or_default();
            offsetless.unknown += usize::from(operation.fate == Fate::Unknown);
            return offsetless.sends.push(op);
        };
        match self.stored.entry(Address { stream, offset }) {
            Entry::Occupied(_) => {
                self.conflict(Address { stream, offset }, op, message, inspection);
            }
            Entry::Vacant(free) => drop(free.insert(Stored {
                message,
                shown_by: op,
                polled_by: None,
            })),
        }
    }

    /// Records that `poll` returned `value` at an address. Reports a violation if no send can have
    /// put the value there by then.
    fn check_polled_message(
        &mut self,
        poll: u32,
        at: Address,
        value: &Value,
        inspection: &mut Inspection<'_>,
    ) {
        let message = self.history.values().find(value).unwrap_or(ValueId::ABSENT);
        let Some(shown_by) = self.match_with_send(poll, at, message) else {
            self.accuse_unexplained_copy(poll, at, message, value, inspection);
            return;
        };

        if self.returned_before_send(poll, shown_by, at.stream, message) {
            inspection.census.count(NEVER_SENT, &|| Some(value.clone()));
            inspection.accuse(StreamRule::Sent as u8, &|| {
                self.polled_before_send(at.stream, &[(poll, [at.offset])])
            });
        }
    }

    /// Whether `poll` returned a message before its send began. `shown_by` is the send or the poll
    /// that revealed the message's offset.
    fn returned_before_send(
        &self,
        poll: u32,
        shown_by: u32,
        stream: u32,
        message: ValueId,
    ) -> bool {
        let history = self.history;
        if row(history, shown_by).action == Action::Send {
            return history.precedes(poll, shown_by);
        }
        let candidates = self.offsetless.get(&(stream, message));
        candidates.is_some_and(|open| in_time_for(history, poll, &open.sends).next().is_none())
    }

    /// Records a polled message if it is known to stand at this address, or if a send without an
    /// offset is left to have put it there. Returns the operation that first showed it there, or
    /// `None` if no send explains it.
    fn match_with_send(&mut self, poll: u32, at: Address, message: ValueId) -> Option<u32> {
        let history = self.history;
        let returned = |op: u32| row(history, op).returned;

        if let Some(stored) = self.stored.get_mut(&at) {
            if stored.message != message {
                return None;
            }
            let was_polled_earlier = stored
                .polled_by
                .is_some_and(|other| returned(other) < returned(poll));
            if !was_polled_earlier {
                stored.polled_by = Some(poll);
            }
            return Some(stored.shown_by);
        }

        let offsetless = self.offsetless.get_mut(&(at.stream, message))?;
        if offsetless.copies.len() >= offsetless.sends.len() {
            return None;
        }
        offsetless.copies.push(at.offset);
        self.stored.insert(at, Stored::from_poll(message, poll));
        Some(poll)
    }

    /// Reports that `poll` returned a message at an offset where no send can have put it.
    fn accuse_unexplained_copy(
        &mut self,
        poll: u32,
        at: Address,
        message: ValueId,
        value: &Value,
        inspection: &mut Inspection<'_>,
    ) {
        let example = || Some(value.clone());
        let all_sends_failed = self.have_all_sends_failed(at.stream, message);
        let was_never_sent = all_sends_failed.is_none();
        let has_failed = all_sends_failed == Some(true);

        if was_never_sent || has_failed {
            let category = if has_failed { ABORTED } else { NEVER_SENT };
            inspection.census.count(category, &example);
            let counterexample = || self.unsent(poll, at, value, has_failed);
            inspection.accuse(StreamRule::Sent as u8, &counterexample);
        } else if let Entry::Vacant(free_offset) = self.stored.entry(at) {
            // All sends of the message stand at other offsets, so this is one copy too many.
            free_offset.insert(Stored::from_poll(message, poll));
            inspection.census.count(DUPLICATED, &example);
            let counterexample = || self.duplicate(at.stream, message);
            inspection.accuse(StreamRule::Once as u8, &counterexample);
        } else {
            self.conflict(at, poll, message, inspection);
        }
    }

    /// Whether all sends of a message to a stream have failed; `None` if it has none.
    fn have_all_sends_failed(&self, stream: u32, message: ValueId) -> Option<bool> {
        let failures = self.failures.get_or_init(|| {
            let mut failures = FxHashMap::default();
            for (op, operation) in (0..)
                .zip(self.history.rows())
                .filter(|(_, row)| row.action == Action::Send)
            {
                let stream = name(&key(self.history, op).unwrap_or_default());
                *failures.entry((stream, operation.argument)).or_insert(true) &=
                    operation.fate == Fate::Failed;
            }
            failures
        });
        failures
            .get(&(Arc::clone(&self.names[stream as usize]), message))
            .copied()
    }

    fn conflict(&self, at: Address, op: u32, message: ValueId, inspection: &mut Inspection<'_>) {
        let example = || Some(self.history.values().get(message));
        inspection.census.count(CONFLICTING, &example);
        inspection.accuse(StreamRule::OneValue as u8, &|| self.clash(at, op, message));
    }

    /// Each copy of a message needs a send of its own that was invoked before a poll returned it.
    fn count_early_copies(&self, inspection: &mut Inspection<'_>) {
        let history = self.history;
        for (&(stream, message), offsetless) in self
            .offsetless
            .iter()
            .filter(|(_, offsetless)| offsetless.copies.len() > 1)
        {
            let polled =
                |&at: &i64| Some((self.stored[&Address::new(stream, at)].polled_by?, [at]));
            let mut polls = Vec::from_iter(offsetless.copies.iter().filter_map(polled));
            polls.order_by(|&(poll, _)| row(history, poll).returned);
            let is_early = |at: &usize| {
                let (poll, _) = polls[*at];
                row(history, poll).returned < row(history, offsetless.sends[*at]).called
            };
            if let Some(at) = (1..polls.len()).find(is_early) {
                let example = || Some(history.values().get(message));
                inspection.census.count(DUPLICATED, &example);
                inspection.accuse(StreamRule::Once as u8, &|| {
                    self.polled_before_send(stream, &polls[..=at])
                });
            }
        }
    }

    /// Cuts the history down to the `shown` operations on one stream, for a failure report. Each
    /// poll keeps only the offsets listed beside it, and only `poll_with_offset` its argument.
    pub(super) fn excerpt(
        &self,
        stream: u32,
        shown: &[Shown<'_>],
        poll_with_offset: Option<u32>,
    ) -> Excerpt {
        let shown_ops = shown.iter().map(|&(op, _)| op);
        let polls: Vec<TrimmedPoll> = shown_ops
            .clone()
            .filter(|&op| row(self.history, op).action == Action::Poll)
            .map(|poll| self.trim_poll(poll, stream, shown))
            .collect();

        // Include the sends too, or the polled messages would seem never to have been sent.
        let mut evidence = self.sends_of_polled_messages(stream, &polls);
        evidence.extend(shown_ops);
        let mut excerpt = Excerpt::of(self.history, "stream", &evidence);
        excerpt.wording.predicate = describe_assign;

        for TrimmedPoll { poll, pairs } in polls {
            excerpt.answer_with(poll, self.poll_answer(poll, stream, pairs));
            if poll_with_offset != Some(poll) {
                excerpt.kept(poll).input.value = None;
            }
        }
        excerpt
    }

    /// Cuts the answer of `poll` down to the offsets of `stream` that `shown` lists for it.
    fn trim_poll(&self, poll: u32, stream: u32, shown: &[Shown<'_>]) -> TrimmedPoll {
        let mut polled = batches(self.history, poll).unwrap_or_default();
        polled.retain(|(name, _)| *name == self.names[stream as usize]);

        let mut pairs = Vec::new();
        for pair in polled.iter().flat_map(|(_, batch)| items(batch)) {
            if let Some((offset, _)) = message(pair)
                && shown
                    .iter()
                    .any(|&(op, offsets)| op == poll && offsets.contains(&offset))
            {
                pairs.push(pair.clone());
            }
        }
        TrimmedPoll { poll, pairs }
    }

    /// Lists the sends to `stream` of the messages that the `polls` returned.
    fn sends_of_polled_messages(&self, stream: u32, polls: &[TrimmedPoll]) -> Vec<u32> {
        let messages: Vec<ValueId> = polls
            .iter()
            .flat_map(|poll| &poll.pairs)
            .filter_map(message)
            .filter_map(|(_, value)| self.history.values().find(value))
            .collect();
        operations(self.history)
            .filter(|(_, row)| row.action == Action::Send && messages.contains(&row.argument))
            .map(|(send, _)| send)
            .filter(|&send| self.stream_of(send) == Some(stream))
            .collect()
    }

    /// Builds the answer in which `poll` returns these `pairs` of offset and message.
    fn poll_answer(&self, poll: u32, stream: u32, pairs: Vec<Value>) -> Value {
        let name = &self.names[stream as usize];
        let list = Value::list(pairs);
        match key(self.history, poll) {
            // A poll without a key answers with a map from streams to messages.
            None if &**name != "null" => Value::Map(Arc::from([(Arc::clone(name), list)])),
            _ => list,
        }
    }

    /// The subject and verb for an operation: "p1 sent" or "p1 polled".
    pub(super) fn subject_and_verb(&self, excerpt: &Excerpt, op: u32) -> String {
        match row(self.history, op).action {
            Action::Send => format!("{} sent", excerpt.process(op)),
            _ => format!("{} polled", excerpt.process(op)),
        }
    }

    fn unsent(&self, poll: u32, at: Address, message: &Value, has_failed: bool) -> Counterexample {
        let excerpt = self.excerpt(at.stream, &[(poll, &[at.offset])], None);
        let why = if has_failed {
            "its send had failed"
        } else {
            "no process sent it"
        };
        let process = excerpt.process(poll);
        let stream = self.describe_stream(at.stream);
        let when = excerpt.call_time_text(poll);
        excerpt.into_counterexample(format!(
            "{process} polled {} at offset {} of {stream} at {when}, but {why}",
            short(message),
            at.offset
        ))
    }

    /// The counterexample in which the last of `polls` returned a copy of a message before a send
    /// for it was invoked.
    fn polled_before_send(&self, stream: u32, polls: &[(u32, [i64; 1])]) -> Counterexample {
        let shown = Vec::from_iter(polls.iter().map(|(poll, offsets)| (*poll, &offsets[..])));
        let excerpt = self.excerpt(stream, &shown, None);
        let (poll, [at]) = polls[polls.len() - 1];
        let why = match polls.len() {
            1 => "the send that stored it".to_owned(),
            copies => format!("the last of the sends that stored its {copies} copies"),
        };
        let headline = format!(
            "{} polled {} of {} {}, before {why} was invoked",
            excerpt.process(poll),
            self.message_at(Address::new(stream, at)),
            self.describe_stream(stream),
            excerpt.returned(poll)
        );
        excerpt.into_counterexample(headline)
    }

    fn clash(&self, at: Address, op: u32, message: ValueId) -> Counterexample {
        let first = self.stored[&at];
        let excerpt = self.excerpt(
            at.stream,
            &[(first.shown_by, &[at.offset]), (op, &[at.offset])],
            None,
        );
        let told = |op: u32, message: ValueId| {
            let message = short(&self.history.values().get(message));
            format!(
                "{} {message} {}",
                self.subject_and_verb(&excerpt, op),
                excerpt.returned(op)
            )
        };
        let one = told(first.shown_by, first.message);
        let other = told(op, message);
        excerpt.into_counterexample(format!(
            "offset {} of {} holds two messages: {one}, and {other}",
            at.offset,
            self.describe_stream(at.stream)
        ))
    }

    fn duplicate(&self, stream: u32, message: ValueId) -> Counterexample {
        let copies = self
            .stored
            .iter()
            .filter(|(at, stored)| at.stream == stream && stored.message == message);
        let copies: Vec<([i64; 1], u32)> = copies
            .map(|(at, stored)| ([at.offset], stored.shown_by))
            .collect();
        let shown: Vec<Shown<'_>> = copies
            .iter()
            .map(|(offsets, op)| (*op, &offsets[..]))
            .collect();
        let offsets: Vec<String> = copies
            .iter()
            .map(|(offsets, _)| offsets[0].to_string())
            .collect();
        self.excerpt(stream, &shown, None)
            .into_counterexample(format!(
                "{} stands at the offsets {} of {}, but was sent only {}",
                short(&self.history.values().get(message)),
                offsets.join(" and "),
                self.describe_stream(stream),
                crate::explain::scene::times(copies.len() - 1)
            ))
    }
}

/// A poll, and the pairs of offset and message that a counterexample keeps of its answer.
struct TrimmedPoll {
    poll: u32,
    pairs: Vec<Value>,
}

/// Says what an assign in a counterexample did. Returns `None` for other operations.
fn describe_assign(words: &Words<'_>, op: usize) -> Option<String> {
    let is_assign = words.recorded(op).input.f == Function::Assign;
    is_assign.then(|| "went back to the beginning of its streams".to_owned())
}

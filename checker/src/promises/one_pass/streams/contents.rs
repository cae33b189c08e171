//! Which message stands at which offset, by the acknowledged sends and by all polls.

use std::cell::OnceCell;
use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{CompactHistory, Function, Value};

use super::polls::{batches, message, name};
use super::{ABORTED, CONFLICTING, DUPLICATED, StreamRule};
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
pub(super) type Address = (u32, i64);

/// The message at one offset.
#[derive(Clone, Copy)]
pub(super) struct Stored {
    message: ValueId,
    /// The send or the poll that showed it there first.
    pub(super) shown_by: u32,
    /// The poll with it that returned first.
    pub(super) polled_by: Option<u32>,
}

/// The sends of one message to one stream that reported no offset.
#[derive(Default)]
pub(super) struct OpenSends {
    sends: Vec<u32>,
    /// How many of them have an unknown outcome.
    pub(super) unknown: usize,
    /// The offsets at which polls show the message, and which no send reported; rising in the end.
    pub(super) copies: Vec<i64>,
}

/// An operation of a counterexample, and the offsets that its answer keeps if it is a poll.
pub(super) type Shown<'a> = (u32, &'a [i64]);

pub(super) struct StreamContents<'a> {
    pub(super) history: &'a CompactHistory,
    pub(super) names: Vec<Arc<str>>,
    numbers: FxHashMap<Arc<str>, u32>,
    of_keys: FxHashMap<ValueId, u32>,
    /// Trees, since messages and offsets come nearly in order. In hash tables every look missed the
    /// cache.
    open: BTreeMap<(u32, ValueId), OpenSends>,
    pub(super) stored: BTreeMap<Address, Stored>,
    /// For each message that was sent to a stream, whether all those sends failed. Only a violation
    /// needs it.
    failures: OnceCell<FxHashMap<(Arc<str>, ValueId), bool>>,
}

impl<'a> StreamContents<'a> {
    /// Places every message, and accuses those that cannot stand where they were shown.
    pub(super) fn of(inspection: &mut Inspection<'a>) -> Result<Self, Reason> {
        let history = inspection.history;
        let mut streams = StreamContents {
            history,
            names: Vec::new(),
            numbers: FxHashMap::default(),
            of_keys: FxHashMap::default(),
            open: BTreeMap::new(),
            stored: BTreeMap::new(),
            failures: OnceCell::new(),
        };
        for (op, it) in operations(history) {
            inspection.go_on()?;
            let names_stream = it.action == Action::Send || it.key != ValueId::ABSENT;
            if names_stream && !streams.of_keys.contains_key(&it.key) {
                let stream = streams.intern(&name(&key(history, op).unwrap_or_default()));
                streams.of_keys.insert(it.key, stream);
            }
            if it.action == Action::Send {
                streams.take_send(op, inspection);
            }
        }
        for (op, it) in operations(history) {
            inspection.go_on()?;
            if it.action == Action::Poll && it.fate.happened() {
                streams.take_poll(op, inspection)?;
            }
        }
        for open in streams.open.values_mut() {
            open.copies.sort_unstable();
        }
        streams.count_early_copies(inspection);
        Ok(streams)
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
    pub(super) fn of_operation(&self, op: u32) -> Option<u32> {
        self.of_keys.get(&row(self.history, op).key).copied()
    }

    /// The first offset from `address` on, and below `end`, at which a message is known to stand.
    pub(super) fn first_between(&self, address: Address, end: i64) -> Option<i64> {
        let (next, _) = self.stored.range(address..).next()?;
        (next.0 == address.0 && next.1 < end).then_some(next.1)
    }

    /// The sends without an offset that this send is one of.
    pub(super) fn open_sends(&self, send: u32) -> Option<&OpenSends> {
        let it = row(self.history, send);
        let has_offset = self.history.values().integer(it.answer).is_some();
        let stream = self.of_operation(send).filter(|_| !has_offset)?;
        self.open.get(&(stream, it.argument))
    }

    /// The lowest and the highest offset at which a send can stand, if it is known to stand at one.
    /// Polls show that of a send that reported none, if they show every send of its message.
    pub(super) fn offsets(&self, send: u32) -> Option<[i64; 2]> {
        let reported = self
            .history
            .values()
            .integer(row(self.history, send).answer);
        reported.map(|at| [at, at]).or_else(|| {
            let open = self.open_sends(send)?;
            let copies = Some(&open.copies).filter(|it| it.len() == open.sends.len())?;
            Some([*copies.first()?, *copies.last()?])
        })
    }

    /// The lowest offset of a message that only this send and its client's retries can have stored.
    pub(super) fn lowest_of_retries(&self, send: u32) -> Option<i64> {
        let open = self.open_sends(send).filter(|it| it.sends[0] == send)?;
        let is_own = |&it: &u32| self.history.client(it) == self.history.client(send);
        open.copies
            .first()
            .copied()
            .filter(|_| open.sends.iter().all(is_own))
    }

    /// The polls that show where a send without an offset stands.
    pub(super) fn sightings(&self, send: u32) -> Vec<Shown<'_>> {
        let copies = self.open_sends(send).map_or(&[][..], |it| &it.copies);
        let stream = self.of_operation(send).expect("every send has a stream");
        let shown_by = |at: &[i64]| self.stored[&(stream, at[0])].shown_by;
        copies.chunks(1).map(|at| (shown_by(at), at)).collect()
    }

    /// "5 at offset 3".
    pub(super) fn message_at(&self, address: Address) -> String {
        let message = self.history.values().get(self.stored[&address].message);
        format!("{} at offset {}", short(&message), address.1)
    }

    /// "the stream k1".
    pub(super) fn called(&self, stream: u32) -> String {
        match &*self.names[stream as usize] {
            "null" => "the stream".to_owned(),
            name => format!("the stream {name}"),
        }
    }

    fn take_poll(&mut self, op: u32, inspection: &mut Inspection<'_>) -> Result<(), Reason> {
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
                self.take_message(op, (stream, offset), message, inspection);
            }
        }
        Ok(())
    }

    fn take_send(&mut self, op: u32, inspection: &mut Inspection<'_>) {
        let (it, values) = (row(self.history, op), self.history.values());
        let (stream, message) = (self.of_keys[&it.key], it.argument);
        if it.fate.happened() {
            inspection.census.count(ACKNOWLEDGED, &|| None);
        }
        let Some(offset) = values.integer(it.answer) else {
            let open = self.open.entry((stream, message)).or_default();
            open.unknown += usize::from(it.fate == Fate::Unknown);
            return open.sends.push(op);
        };
        match self.stored.entry((stream, offset)) {
            Entry::Occupied(_) => self.conflict((stream, offset), op, message, inspection),
            Entry::Vacant(free) => drop(free.insert(Stored {
                message,
                shown_by: op,
                polled_by: None,
            })),
        }
    }

    fn take_message(
        &mut self,
        op: u32,
        at: Address,
        value: &Value,
        inspection: &mut Inspection<'_>,
    ) {
        let history = self.history;
        let message = history.values().find(value).unwrap_or(ValueId::ABSENT);
        let returned = |op: u32| row(history, op).returned;
        let stored = Stored {
            message,
            shown_by: op,
            polled_by: Some(op),
        };
        let (shown_by, is_free) = match self.stored.get_mut(&at) {
            Some(there) if there.message == message => {
                let earlier = there.polled_by.filter(|it| returned(*it) < returned(op));
                there.polled_by = earlier.or(Some(op));
                (Some(there.shown_by), false)
            }
            None if let Some(open) = self.open.get_mut(&(at.0, message))
                && open.copies.len() < open.sends.len() =>
            {
                open.copies.push(at.1);
                self.stored.insert(at, stored);
                (Some(op), false)
            }
            there => (None, there.is_none()),
        };
        let example = || Some(value.clone());
        if let Some(shown_by) = shown_by {
            let is_early = match row(history, shown_by).action {
                Action::Send => history.precedes(op, shown_by),
                _ => self
                    .open
                    .get(&(at.0, message))
                    .is_some_and(|open| in_time_for(history, op, &open.sends).next().is_none()),
            };
            if is_early {
                inspection.census.count(NEVER_SENT, &example);
                inspection.accuse(StreamRule::Sent as u8, &|| {
                    self.early(at.0, &[(op, [at.1])])
                });
            }
            return;
        }
        match self.has_failed(at.0, message) {
            Some(false) if is_free => {
                self.stored.insert(at, stored);
                inspection.census.count(DUPLICATED, &example);
                inspection.accuse(StreamRule::Once as u8, &|| self.duplicate(at.0, message));
            }
            Some(false) => self.conflict(at, op, message, inspection),
            sent => {
                let name = sent.map_or(NEVER_SENT, |_| ABORTED);
                inspection.census.count(name, &example);
                inspection.accuse(StreamRule::Sent as u8, &|| {
                    self.unsent(op, at, value, sent.is_some())
                });
            }
        }
    }

    /// Whether all sends of a message to a stream have failed; `None` if it has none.
    fn has_failed(&self, stream: u32, message: ValueId) -> Option<bool> {
        let failures = self.failures.get_or_init(|| {
            let mut failures = FxHashMap::default();
            for (op, it) in (0..)
                .zip(self.history.rows())
                .filter(|it| it.1.action == Action::Send)
            {
                let stream = name(&key(self.history, op).unwrap_or_default());
                *failures.entry((stream, it.argument)).or_insert(true) &= it.fate == Fate::Failed;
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
        for (&(stream, message), open) in self.open.iter().filter(|it| it.1.copies.len() > 1) {
            let polled = |&at: &i64| Some((self.stored[&(stream, at)].polled_by?, [at]));
            let mut polls = Vec::from_iter(open.copies.iter().filter_map(polled));
            polls.order_by(|it| row(history, it.0).returned);
            let is_early = |at: &usize| {
                row(history, polls[*at].0).returned < row(history, open.sends[*at]).called
            };
            if let Some(at) = (1..polls.len()).find(is_early) {
                let example = || Some(history.values().get(message));
                inspection.census.count(DUPLICATED, &example);
                inspection.accuse(StreamRule::Once as u8, &|| {
                    self.early(stream, &polls[..=at])
                });
            }
        }
    }

    /// Some operations on one stream, with the sends of every message that their polls keep. Only
    /// the poll `positioned` keeps the offset that it asked for.
    pub(super) fn excerpt(
        &self,
        stream: u32,
        shown: &[Shown<'_>],
        positioned: Option<u32>,
    ) -> Excerpt {
        let (history, name) = (self.history, &self.names[stream as usize]);
        let (mut answers, mut messages) = (Vec::new(), Vec::new());
        for &(poll, _) in shown
            .iter()
            .filter(|it| row(history, it.0).action == Action::Poll)
        {
            let is_kept = |at: i64| shown.iter().any(|it| it.0 == poll && it.1.contains(&at));
            let all = batches(history, poll).unwrap_or_default();
            let pairs = all
                .iter()
                .filter(|it| it.0 == *name)
                .flat_map(|it| items(&it.1));
            let pairs = pairs.filter(|pair| message(pair).is_some_and(|it| is_kept(it.0)));
            let pairs = Value::list(pairs.cloned());
            let kept = items(&pairs).iter().filter_map(message);
            messages.extend(kept.filter_map(|it| history.values().find(it.1)));
            answers.push((poll, pairs));
        }
        let sends = operations(history).filter(|(op, it)| {
            it.action == Action::Send
                && messages.contains(&it.argument)
                && self.of_operation(*op) == Some(stream)
        });
        let operations = sends.map(|it| it.0).chain(shown.iter().map(|it| it.0));
        let mut excerpt = Excerpt::of(history, "stream", &operations.collect::<Vec<_>>());
        excerpt.wording.predicate = |words, op| {
            let is_assign = words.recorded(op).input.f == Function::Assign;
            is_assign.then(|| "went back to the beginning of its streams".to_owned())
        };
        for (poll, pairs) in answers {
            let told = match key(history, poll) {
                None if &**name != "null" => Value::Map(Arc::from([(Arc::clone(name), pairs)])),
                _ => pairs,
            };
            excerpt.answer_with(poll, told);
            if positioned != Some(poll) {
                excerpt.kept(poll).input.value = None;
            }
        }
        excerpt
    }

    /// "p1 sent" or "p1 polled".
    pub(super) fn deed(&self, excerpt: &Excerpt, op: u32) -> String {
        match row(self.history, op).action {
            Action::Send => format!("{} sent", excerpt.process(op)),
            _ => format!("{} polled", excerpt.process(op)),
        }
    }

    fn unsent(&self, poll: u32, at: Address, message: &Value, has_failed: bool) -> Counterexample {
        let it = self.excerpt(at.0, &[(poll, &[at.1])], None);
        let why = match has_failed {
            true => "its send had failed",
            false => "no process sent it",
        };
        let (process, stream, when) = (it.process(poll), self.called(at.0), it.began(poll));
        it.told(format!(
            "{process} polled {} at offset {} of {stream} at {when}, but {why}",
            short(message),
            at.1
        ))
    }

    /// The last of these polls returned a copy of a message for which no send had been invoked.
    fn early(&self, stream: u32, polls: &[(u32, [i64; 1])]) -> Counterexample {
        let shown = Vec::from_iter(polls.iter().map(|it| (it.0, &it.1[..])));
        let (it, (poll, [at])) = (self.excerpt(stream, &shown, None), polls[polls.len() - 1]);
        let why = match polls.len() {
            1 => "the send that stored it".to_owned(),
            copies => format!("the last of the sends that stored its {copies} copies"),
        };
        let headline = format!(
            "{} polled {} of {} {}, before {why} was invoked",
            it.process(poll),
            self.message_at((stream, at)),
            self.called(stream),
            it.returned(poll)
        );
        it.told(headline)
    }

    fn clash(&self, at: Address, op: u32, message: ValueId) -> Counterexample {
        let first = self.stored[&at];
        let it = self.excerpt(at.0, &[(first.shown_by, &[at.1]), (op, &[at.1])], None);
        let told = |op: u32, message: ValueId| {
            let message = short(&self.history.values().get(message));
            format!("{} {message} {}", self.deed(&it, op), it.returned(op))
        };
        let (one, other) = (told(first.shown_by, first.message), told(op, message));
        it.told(format!(
            "offset {} of {} holds two messages: {one}, and {other}",
            at.1,
            self.called(at.0)
        ))
    }

    fn duplicate(&self, stream: u32, message: ValueId) -> Counterexample {
        let copies = self
            .stored
            .iter()
            .filter(|it| it.0.0 == stream && it.1.message == message);
        let copies: Vec<([i64; 1], u32)> = copies.map(|it| ([it.0.1], it.1.shown_by)).collect();
        let shown: Vec<Shown<'_>> = copies.iter().map(|it| (it.1, &it.0[..])).collect();
        let offsets: Vec<String> = copies.iter().map(|it| it.0[0].to_string()).collect();
        self.excerpt(stream, &shown, None).told(format!(
            "{} stands at the offsets {} of {}, but was sent only {}",
            short(&self.history.values().get(message)),
            offsets.join(" and "),
            self.called(stream),
            crate::explain::scene::times(copies.len() - 1)
        ))
    }
}

//! Which message stands at which offset, by the acknowledged sends and by all polls.

use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{CompactHistory, Value};

use super::polls::{batches, message, name};
use super::{ABORTED, CONFLICTING, DUPLICATED, StreamRule};
use crate::explain::words::values::short;
use crate::promises::one_pass::census::{ACKNOWLEDGED, NEVER_SENT};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, key, row};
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
}

/// The sends of one message to one stream.
#[derive(Clone, Copy, Default)]
pub(super) struct Sent {
    /// How many did not fail.
    sends: u32,
    /// At how many offsets the message stands.
    copies: u32,
    pub(super) is_polled: bool,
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
    pub(super) sent: BTreeMap<(u32, ValueId), Sent>,
    pub(super) stored: BTreeMap<Address, Stored>,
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
            sent: BTreeMap::new(),
            stored: BTreeMap::new(),
        };
        let rows = || (0..).zip(history.rows());
        for (op, it) in rows().filter(|it| it.1.action == Action::Send) {
            if !streams.of_keys.contains_key(&it.key) {
                let stream = streams.intern(&name(&key(history, op).unwrap_or_default()));
                streams.of_keys.insert(it.key, stream);
            }
            let sent = streams.sent.entry((streams.of_keys[&it.key], it.argument));
            sent.or_default().sends += u32::from(it.fate != Fate::Failed);
        }
        for (op, it) in rows().filter(|it| it.1.action == Action::Send && it.1.fate.happened()) {
            inspection.census.count(ACKNOWLEDGED, &|| None);
            if let Some(offset) = history.values().integer(it.answer) {
                streams.place(
                    (streams.of_keys[&it.key], offset),
                    it.argument,
                    op,
                    inspection,
                );
            }
        }
        for (op, _) in rows().filter(|it| it.1.action == Action::Poll && it.1.fate.happened()) {
            streams.take_poll(op, inspection)?;
        }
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

    /// The stream that an operation's key names, if anything was sent to it.
    pub(super) fn of_operation(&self, op: u32) -> Option<u32> {
        self.of_keys.get(&row(self.history, op).key).copied()
    }

    /// The first offset from `address` on, and below `end`, at which a message is known to stand.
    pub(super) fn first_between(&self, address: Address, end: i64) -> Option<i64> {
        let (next, _) = self.stored.range(address..).next()?;
        (next.0 == address.0 && next.1 < end).then_some(next.1)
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
                "line {}: the `result` of a poll is a list of pairs [offset, message], or a map \
                 from keys to such lists if the poll has no key",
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
                let id = self
                    .history
                    .values()
                    .find(message)
                    .unwrap_or(ValueId::ABSENT);
                match self.sent.get_mut(&(stream, id)) {
                    Some(sent) if sent.sends > 0 => {
                        sent.is_polled = true;
                        self.place((stream, offset), id, op, inspection);
                    }
                    sent => {
                        let has_failed = sent.is_some();
                        let name = if has_failed { ABORTED } else { NEVER_SENT };
                        inspection.census.count(name, &|| Some(message.clone()));
                        inspection.accuse(StreamRule::Sent as u8, &|| {
                            self.unsent(op, (stream, offset), message, has_failed)
                        });
                    }
                }
            }
        }
        Ok(())
    }

    fn place(&mut self, at: Address, message: ValueId, op: u32, inspection: &mut Inspection<'_>) {
        let values = self.history.values();
        let example = || Some(values.get(message));
        match self.stored.entry(at) {
            Entry::Occupied(there) => {
                let there = *there.get();
                let is_second_send = row(self.history, op).action == Action::Send;
                if there.message != message || is_second_send {
                    inspection.census.count(CONFLICTING, &example);
                    inspection.accuse(StreamRule::OneValue as u8, &|| self.clash(at, op, message));
                }
            }
            Entry::Vacant(free) => {
                free.insert(Stored {
                    message,
                    shown_by: op,
                });
                let sent = self.sent.entry((at.0, message)).or_default();
                sent.copies += 1;
                if sent.copies > sent.sends {
                    inspection.census.count(DUPLICATED, &example);
                    inspection.accuse(StreamRule::Once as u8, &|| self.duplicate(at.0, message));
                }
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
        let sends = (0..).zip(history.rows()).filter(|(op, it)| {
            let may_have_happened = it.action == Action::Send && it.fate != Fate::Failed;
            may_have_happened
                && messages.contains(&it.argument)
                && self.of_operation(*op) == Some(stream)
        });
        let operations = sends.map(|it| it.0).chain(shown.iter().map(|it| it.0));
        let mut excerpt = Excerpt::of(history, "stream", &operations.collect::<Vec<_>>());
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

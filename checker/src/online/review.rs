//! Keys that are too hard to follow are judged from their beginning, again and again.
//!
//! To follow an object is to know at any time every state that it can be in. Those may be more than
//! can be kept, although a judge that sees all operations decides at once: of a log whose appends
//! are told no offset, each order of appends that overlap is a state until an operation reads them.
//! So a stream remembers what it was told as long as that is little. A key that had to be given up,
//! or that takes much to follow and little to judge, is judged whole ([`Rounds`]) whenever it has
//! grown by a part, and at the end; all judgements together cost some tens of times the last one.
//! Which event made it illegal is found by bisection.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Answer, Call, Origin, Outcome, Position, Value};

use super::follow::Fate;
use super::watch::WatchState;
use super::{EventId, Following, Lost, StreamLimits, StreamSize, Ticket, Violation, Watched};
use crate::decide::hints::Hints;
use crate::decide::rounds::{RoundFinding, Rounds};
use crate::sorting::Sorting;
use crate::spec::budget::Budget;
use crate::spec::decode::Decode;
use crate::spec::partition::{Op, Partition, narrow, retain};
use crate::spec::values::{canonical, owned_bytes};
use crate::spec::verdict::Reason;

/// A key is judged again when it has grown by `1 / PARTS` since the last time.
const PARTS: usize = 32;
/// The most steps that a judgement takes, and how many times more when the history is over.
const STEPS: u64 = 1 << 21;
const IN_THE_END: u64 = 32;
/// Following a key counts as costly once it has taken `1 / COSTLY_BASE` of the steps that one
/// return may take, plus `1 / COSTLY_EACH` of them for every `USUAL_BYTES` of its log. Large
/// operations raise the threshold, because their log is dropped sooner, and then only following can
/// go on.
const COSTLY_BASE: u64 = 8;
const COSTLY_EACH: u64 = 1 << 15;
const USUAL_BYTES: usize = 128;
/// Judging a key's whole history may take this many times the memory limit of the event-by-event
/// check.
const MORE_BYTES: u64 = 8;

/// Wraps an online checker, and judges a key's whole history when checking it event by event is too
/// hard.
pub(super) struct Reviewed<B: Decode> {
    followed: Box<dyn Following>,
    object: Reviewer<B>,
    limits: StreamLimits,
    /// The recorded operations of each key, by its number; `None` if they were too many to keep.
    logs: Vec<Option<KeyLog<B>>>,
    /// How many operations have ended.
    ended: EventId,
    bytes: usize,
    found: Option<(EventId, Violation)>,
}

/// Judges the whole history of a key.
struct Reviewer<B: Decode> {
    model: B,
    hints: &'static dyn Hints<B>,
}

/// The recorded operations of one key.
struct KeyLog<B: Decode> {
    key: Option<Value>,
    told: Vec<LoggedOperation<B::Input, B::Output>>,
    /// The index of each open operation, by the number in its ticket.
    open: FxHashMap<u64, u32>,
    bytes: usize,
    status: WatchState,
    /// The position up to which the key is known to be legal.
    legal: Position,
    /// How many events the key had when it was last judged.
    judged: usize,
    /// Multiplies the steps after which the event-by-event check of this key counts as too costly.
    /// It grows whenever judging the key's whole history fails too.
    patience: u64,
}

/// An operation in a key's log.
struct LoggedOperation<I, O> {
    input: I,
    fate: Fate<O>,
    called: Position,
    ended: Position,
    event: Origin,
    /// The operation that the same process completed at the very time of this call, and which must
    /// come first.
    after: Option<u32>,
}

impl<B: Decode> Reviewed<B> {
    pub(super) fn new(
        followed: Box<dyn Following>,
        model: B,
        hints: &'static dyn Hints<B>,
        limits: StreamLimits,
    ) -> Self {
        Reviewed {
            followed,
            object: Reviewer { model, hints },
            limits,
            logs: Vec::new(),
            ended: 0,
            bytes: 0,
            found: None,
        }
    }

    fn log(&mut self, ticket: Ticket) -> Option<&mut KeyLog<B>> {
        self.logs.get_mut(ticket.key as usize)?.as_mut()
    }

    /// Adds a call to its key's log, and starts that log if the key is new and there is room.
    fn remember(&mut self, ticket: Ticket, process: u64, call: &Call, after: &[Ticket]) {
        if ticket.key as usize == self.logs.len() {
            let is_room = self.bytes < self.limits.past;
            let log = is_room.then(|| KeyLog::of(call.key.as_ref().map(canonical)));
            self.logs.push(log);
        }
        let called = event_position(self.ended).map(|ended| ended + 1);
        let Some(log) = self.log(ticket) else {
            return;
        };
        let after = after.iter().rev().find(|after| after.key == ticket.key);
        let after = after.and_then(|after| log.open.get(&after.op).copied());
        match (B::decode_call(process, call), called) {
            (Ok(input), Some(called)) => {
                let bytes = log.call(ticket.op, input, after, called);
                self.count(ticket, bytes + call.value.as_ref().map_or(0, owned_bytes));
            }
            // A call that cannot be decoded or given a position makes the log useless.
            _ => self.forget(ticket.key),
        }
    }

    fn remember_end(
        &mut self,
        ticket: Ticket,
        call: &Call,
        outcome: &Outcome<Answer>,
        event: Origin,
    ) {
        let ended = event_position(self.ended);
        let Some(log) = self.log(ticket) else {
            return;
        };
        let (fate, bytes) = match outcome {
            Outcome::Completed(answer) => {
                let told = [&answer.value, &answer.result].into_iter().flatten();
                let bytes = told.map(owned_bytes).sum();
                (B::decode_answer(call, answer).map(Fate::Completed), bytes)
            }
            Outcome::Failed => (Ok(Fate::Failed), 0),
            Outcome::Unknown => (Ok(Fate::Unknown), 0),
        };
        match (fate, ended) {
            (Ok(fate), Some(ended)) => {
                log.end(ticket.op, fate, ended, event);
                self.count(ticket, bytes);
            }
            _ => self.forget(ticket.key),
        }
    }

    /// Adds to the size of a key's log. Above the limit, it drops the logs of the keys that are
    /// still followed, and if that is not enough, all logs.
    fn count(&mut self, ticket: Ticket, bytes: usize) {
        self.bytes += bytes;
        if let Some(log) = self.log(ticket) {
            log.bytes += bytes;
        }
        if self.bytes <= self.limits.past {
            return;
        }
        let lost: FxHashSet<u32> = self.followed.lost().iter().copied().collect();
        for key in (0..narrow(self.logs.len())).filter(|key| !lost.contains(key)) {
            self.forget(key);
        }
        // Free at least half, or the limit would soon be reached again.
        if self.bytes > self.limits.past / 2 {
            lost.into_iter().for_each(|key| self.forget(key));
        }
    }

    fn forget(&mut self, key: u32) {
        if let Some(log) = self.logs[key as usize].take() {
            self.bytes -= log.bytes;
        }
    }

    /// Judges the keys that cannot be followed and have grown, or all of them `in_the_end`.
    fn review(&mut self, in_the_end: bool) {
        let budget = self.budget(if in_the_end { IN_THE_END } else { 1 });
        for key in self.followed.lost() {
            if let Some(log) = &mut self.logs[*key as usize]
                && log.is_due(in_the_end)
            {
                log.judge(&self.object, &budget);
                note(&mut self.found, log);
            }
        }
    }

    /// Stops following a key if that has become costly, and judging it whole succeeds.
    fn stop_following_if_costly(&mut self, key: u32) {
        let Some(log) = &self.logs[key as usize] else {
            return;
        };
        let steps = self.limits.steps;
        let costly = steps / COSTLY_BASE + steps / COSTLY_EACH * (log.bytes / USUAL_BYTES) as u64;
        if self.followed.steps(key) < costly.saturating_mul(log.patience) {
            return;
        }
        let budget = self.budget(1);
        if let Some(log) = &mut self.logs[key as usize] {
            log.judge(&self.object, &budget);
            note(&mut self.found, log);
            if matches!(log.status, WatchState::GivenUp(_)) {
                log.patience *= 4;
            } else {
                log.patience = u64::MAX;
                self.followed.give_up(key);
            }
        }
    }

    fn budget(&self, times: u64) -> Budget {
        Budget {
            steps: STEPS * times,
            bytes: (self.limits.bytes as u64).saturating_mul(MORE_BYTES),
            stop: None,
            threads: 1,
        }
    }
}

/// Notes the violation of a key, if it has one and it is the earliest.
fn note<B: Decode>(found: &mut Option<(EventId, Violation)>, log: &KeyLog<B>) {
    if let WatchState::Illegal(at, event) = log.status
        && found.as_ref().is_none_or(|(first, _)| at < *first)
    {
        let key = log.key.clone();
        *found = Some((at, Violation { key, event }));
    }
}

/// The position of an event that ends an operation; the calls that follow it are at the next one.
fn event_position(ended: EventId) -> Option<Position> {
    Position::try_from(ended.checked_mul(2)?)
        .ok()
        .filter(|position| *position < Position::MAX)
}

impl<B: Decode> KeyLog<B> {
    fn of(key: Option<Value>) -> Self {
        KeyLog {
            key,
            told: Vec::new(),
            open: FxHashMap::default(),
            bytes: 0,
            status: WatchState::Fine,
            legal: 0,
            judged: 0,
            patience: 1,
        }
    }

    /// Logs a call, and returns the bytes that its entry takes.
    fn call(&mut self, op: u64, input: B::Input, after: Option<u32>, called: Position) -> usize {
        self.open.insert(op, narrow(self.told.len()));
        self.told.push(LoggedOperation {
            input,
            fate: Fate::Open,
            called,
            ended: Position::MAX,
            event: Origin::default(),
            after,
        });
        size_of::<LoggedOperation<B::Input, B::Output>>()
    }

    fn end(&mut self, op: u64, fate: Fate<B::Output>, ended: Position, event: Origin) {
        if let Some(number) = self.open.remove(&op) {
            let told = &mut self.told[number as usize];
            told.fate = fate;
            told.ended = ended;
            told.event = event;
        }
    }

    /// How many events were told.
    fn events(&self) -> usize {
        2 * self.told.len() - self.open.len()
    }

    fn is_due(&self, in_the_end: bool) -> bool {
        let grown = self.events() - self.judged;
        match self.status {
            WatchState::Illegal(..) => false,
            // The final judgement has a larger budget, so it may succeed.
            WatchState::GivenUp(_) if in_the_end => true,
            _ => grown > 0 && (in_the_end || grown >= self.judged / PARTS),
        }
    }

    /// Finds out whether all is legal, and if not, since when.
    fn judge(&mut self, object: &Reviewer<B>, budget: &Budget) {
        self.judged = self.events();
        self.status = match self.is_legal(object, Position::MAX, budget) {
            Ok(true) => {
                let ends = self.told.iter().map(|op| op.ended);
                let last = ends.filter(|ended| *ended < Position::MAX).max();
                self.legal = last.unwrap_or(self.legal);
                WatchState::Fine
            }
            Ok(false) => self.first_illegal(object, budget),
            Err(reason) => WatchState::GivenUp(reason),
        };
    }

    /// Finds by bisection the event that made the key illegal. If a prefix cannot be decided, it
    /// names a later event, at which the key is certainly illegal.
    fn first_illegal(&self, object: &Reviewer<B>, budget: &Budget) -> WatchState {
        let is_new =
            |op: &&LoggedOperation<_, _>| op.ended > self.legal && op.ended < Position::MAX;
        let mut ends: Vec<&LoggedOperation<_, _>> = self.told.iter().filter(is_new).collect();
        ends.order_by(|op| op.ended);
        let mut legal = 0;
        let mut illegal = ends.len().saturating_sub(1);
        while legal < illegal {
            let middle = legal + (illegal - legal) / 2;
            match self.is_legal(object, ends[middle].ended, budget) {
                Ok(false) => illegal = middle,
                Ok(true) | Err(_) => legal = middle + 1,
            }
        }
        match ends.get(illegal) {
            Some(op) => WatchState::Illegal(EventId::from(op.ended / 2), op.event),
            None => WatchState::GivenUp(Reason::EvidenceFailed(
                "what was legal became illegal without an event".to_owned(),
            )),
        }
    }

    /// Whether some order explains everything until then; or why that is unknown.
    fn is_legal(
        &self,
        object: &Reviewer<B>,
        until: Position,
        budget: &Budget,
    ) -> Result<bool, Reason> {
        let partition = Partition {
            stall: None,
            key: None,
            ops: self.prefix(until),
        };
        let rounds = Rounds {
            model: &object.model,
            hints: object.hints,
            partitions: &[partition],
            budget,
        };
        match rounds.run().finding {
            RoundFinding::Orders(_) => Ok(true),
            RoundFinding::Illegal(..) => Ok(false),
            RoundFinding::Undecided(why) => Err(why.reason),
        }
    }

    /// The operations called up to `until`. Those that ended later are open.
    fn prefix(&self, until: Position) -> Vec<Op<B::Input, B::Output>> {
        let told = self.told.iter().take_while(|op| op.called <= until);
        let ops: Vec<Op<_, _>> = (0..)
            .zip(told)
            .map(|(number, op)| Op {
                source: number,
                input: op.input.clone(),
                seen: op.seen(until).cloned(),
                called: op.called,
                returned: op.seen(until).map(|_| op.ended),
                after: op.after.filter(|&before| {
                    let before = &self.told[before as usize];
                    before.seen(until).is_some()
                }),
            })
            .collect();
        let failed =
            |op: &LoggedOperation<_, _>| matches!(op.fate, Fate::Failed) && op.ended <= until;
        let keep: Vec<bool> = self.told[..ops.len()]
            .iter()
            .map(|op| !failed(op))
            .collect();
        retain(ops, &keep)
    }
}

impl<I, O> LoggedOperation<I, O> {
    /// The output, if the operation had completed by `until`.
    fn seen(&self, until: Position) -> Option<&O> {
        match &self.fate {
            Fate::Completed(output) if self.ended <= until => Some(output),
            _ => None,
        }
    }
}

impl<B: Decode> Watched for Reviewed<B> {
    fn call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket {
        let ticket = self.followed.call(process, call, after);
        self.remember(ticket, process, call, after);
        ticket
    }

    fn end(&mut self, ticket: Ticket, call: &Call, outcome: &Outcome<Answer>, event: Origin) {
        self.ended += 1;
        self.followed.end(ticket, call, outcome, event);
        self.remember_end(ticket, call, outcome, event);
        self.stop_following_if_costly(ticket.key);
    }

    fn catch_up(&mut self) {
        self.followed.catch_up();
        self.review(false);
    }

    fn judge_whole(&mut self, key: u32) {
        if self.logs[key as usize].is_some() {
            self.followed.give_up(key);
        }
    }

    fn finish(&mut self) {
        self.followed.finish();
        self.review(self.found().is_none());
    }

    fn found(&self) -> Option<&(EventId, Violation)> {
        let both = [self.followed.found(), self.found.as_ref()];
        both.into_iter().flatten().min_by_key(|(at, _)| *at)
    }

    fn lost(&self) -> &[u32] {
        self.followed.lost()
    }

    fn why_lost(&self, key: u32) -> Option<Lost> {
        let lost = self.followed.why_lost(key)?;
        match &self.logs[key as usize] {
            None => Some(lost),
            Some(log) => match &log.status {
                WatchState::Fine | WatchState::Illegal(..) => None,
                WatchState::GivenUp(reason) => Some(Lost {
                    reason: reason.clone(),
                    ..lost
                }),
            },
        }
    }

    fn size(&self) -> StreamSize {
        let followed = self.followed.size();
        StreamSize {
            bytes: followed.bytes + self.bytes,
            ..followed
        }
    }
}

/// Wraps an online checker so that it judges the whole history of keys that it gives up, unless
/// `limits` allows no memory for past operations.
pub(crate) fn reviewed<B: Decode>(
    followed: Box<dyn Following>,
    object: B,
    hints: &'static dyn Hints<B>,
    limits: StreamLimits,
) -> Box<dyn Watched> {
    match limits.past {
        0 => followed,
        _ => Box::new(Reviewed::new(followed, object, hints, limits)),
    }
}

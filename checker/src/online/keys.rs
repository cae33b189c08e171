//! Follows every key of a stream on its own.

use testimony_core::{Answer, Call, Origin, Outcome, Value};

use super::follow::Follow;
use super::key::Key;
use super::machine::{Machine, Migration};
use super::watch::{EndEvent, WatchState};
use super::{EventId, Following, Lost, StreamLimits, StreamSize, Ticket, Violation, Watched};
use crate::search::table::Interner;
use crate::spec::values::canonical;
use crate::spec::verdict::Reason;

/// The objects of a stream.
pub(crate) struct WatchedKeys<B: Follow> {
    /// The model, if keys are to take its fast path.
    pub(crate) fast: Option<B>,
    machine: Machine<B>,
    limits: StreamLimits,
    names: Interner<Option<Value>>,
    pub(crate) objects: Vec<Key<B>>,
    notes: Vec<KeyNote>,
    /// The keys with events that have not been decided yet.
    lagging: Vec<u32>,
    /// Keys that were given up.
    lost: Vec<u32>,
    /// How many operations have ended.
    ended: EventId,
    found: Option<(EventId, Violation)>,
}

/// The bookkeeping for one object.
#[derive(Clone, Copy, Default)]
struct KeyNote {
    /// Whether the key is in the list `lagging`.
    lags: bool,
    /// Whether the key is in the list `lost`.
    is_lost: bool,
    /// The steps spent on the key.
    steps: u64,
}

impl<B: Follow> WatchedKeys<B> {
    pub(crate) fn new(model: B, limits: StreamLimits) -> Self {
        WatchedKeys {
            fast: Some(model.clone()),
            machine: Machine::new(model),
            limits,
            names: Interner::new(),
            objects: Vec::new(),
            notes: Vec::new(),
            lagging: Vec::new(),
            lost: Vec::new(),
            ended: 0,
            found: None,
        }
    }

    fn key(&mut self, call: &Call) -> u32 {
        let (key, new) = self.names.intern(call.key.as_ref().map(canonical));
        if new {
            self.objects
                .push(Key::new(self.fast.as_ref().and_then(B::fast_path)));
            self.notes.push(KeyNote::default());
        }
        key
    }

    /// Adds a key to the lists `lagging` and `lost`, where it now belongs.
    fn note(&mut self, key: u32) {
        let object = &self.objects[key as usize];
        let note = &mut self.notes[key as usize];
        if object.lags() && !std::mem::replace(&mut note.lags, true) {
            self.lagging.push(key);
        }
        if object.is_lost() && !std::mem::replace(&mut note.is_lost, true) {
            self.lost.push(key);
        }
    }

    /// Remembers the violation that was found of a key, if it is the earliest.
    fn note_violation(&mut self, key: u32) {
        let WatchState::Illegal(at, event) = *self.objects[key as usize].status() else {
            return;
        };
        if self.found.as_ref().is_none_or(|(earlier, _)| at < *earlier) {
            let key = self.names.get(key).clone();
            self.found = Some((at, Violation { key, event }));
        }
    }

    fn forget_unused(&mut self) {
        let mut to = Migration::from(&self.machine);
        for object in &mut self.objects {
            object.move_to(&mut to);
        }
        self.machine = to.done();
    }
}

fn too_late() -> Reason {
    Reason::NotCovered("an operation was open for longer than a stream remembers".to_owned())
}

impl<B: Follow> Watched for WatchedKeys<B> {
    fn call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket {
        let key = self.key(call);
        let after = after.iter().rev().find(|after| after.key == key);
        let object = &mut self.objects[key as usize];
        let op = match B::decode_call(process, call) {
            Ok(input) => object.call(input, after.map(|after| after.op), self.ended),
            Err(problem) => {
                object.give_up(Reason::NotCovered(problem), self.ended);
                0
            }
        };
        self.note(key);
        Ticket { key, op }
    }

    fn end(&mut self, ticket: Ticket, call: &Call, outcome: &Outcome<Answer>, event: Origin) {
        self.ended += 1;
        let before = self.machine.taken();
        let object = &mut self.objects[ticket.key as usize];
        let outcome = match outcome {
            Outcome::Completed(answer) => B::decode_answer(call, answer).map(Outcome::Completed),
            Outcome::Failed => Ok(Outcome::Failed),
            Outcome::Unknown => Ok(Outcome::Unknown),
        };
        match outcome {
            Ok(outcome) => {
                let at = EndEvent {
                    id: self.ended,
                    origin: event,
                };
                object.end(&mut self.machine, ticket.op, outcome, at, &self.limits);
            }
            Err(problem) => object.give_up(Reason::NotCovered(problem), self.ended),
        }
        self.notes[ticket.key as usize].steps += self.machine.taken() - before;
        if matches!(object.status(), WatchState::Illegal(..)) && self.found.is_none() {
            self.note_violation(ticket.key);
            self.catch_up();
        }
        self.note(ticket.key);
        if self.machine.is_full() {
            self.forget_unused();
        }
    }

    fn catch_up(&mut self) {
        for key in std::mem::take(&mut self.lagging) {
            let at = key as usize;
            let before = self.machine.taken();
            self.objects[at].catch_up(&mut self.machine, &self.limits);
            self.notes[at].lags = false;
            self.notes[at].steps += self.machine.taken() - before;
            self.note_violation(key);
            self.note(key);
        }
        if self.machine.is_full() {
            self.forget_unused();
        }
    }

    fn found(&self) -> Option<&(EventId, Violation)> {
        self.found.as_ref()
    }

    fn lost(&self) -> &[u32] {
        &self.lost
    }

    fn why_lost(&self, key: u32) -> Option<Lost> {
        let object = &self.objects[key as usize];
        let reason = match object.status() {
            WatchState::GivenUp(reason) => reason.clone(),
            _ if object.is_late() => too_late(),
            _ => return None,
        };
        let key = self.names.get(key).clone();
        Some(Lost { key, reason })
    }

    fn size(&self) -> StreamSize {
        let sum = |of: fn(&Key<B>) -> usize| self.objects.iter().map(of).sum::<usize>();
        StreamSize {
            keys: self.objects.len(),
            events: sum(Key::held),
            configurations: sum(Key::configurations),
            bytes: self.machine.bytes() + sum(Key::bytes),
        }
    }
}

impl<B: Follow> Following for WatchedKeys<B> {
    fn steps(&self, key: u32) -> u64 {
        self.notes[key as usize].steps
    }

    fn give_up(&mut self, key: u32) {
        self.objects[key as usize].give_up(Reason::Steps, self.ended);
        self.note(key);
    }
}

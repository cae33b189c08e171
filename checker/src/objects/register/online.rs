//! A register that is watched by the zones of its values, while its history is written.
//!
//! [`crate::objects::register::zones`] says what zones are and why they decide: a value's
//! operations stand together, from the first return among them, *f*, to the last call, *s*; two
//! values are in conflict exactly if each has an *s* after the other's *f*; and there is an order
//! exactly if no two are. An operation whose outcome is not known counts if its value was read.
//!
//! Event by event this is little work. At the end of an operation its value's *f* is fixed, if it
//! was not; that makes no conflict, since nothing has been called after now. If it was, *s* may
//! rise, and the value is compared with those that began in between ([`Line::extend`]). So the
//! verdict on each prefix is exact, and there at once. A value that is read before its write was
//! called, and a write that is read and then fails, are the other two contradictions.
//!
//! # What is forgotten, and why nothing is lost
//!
//! Let the *horizon* be the call of the oldest read that is open, or else the present: what an open
//! or later operation is still to say was called no earlier. (An open write says nothing new about
//! other values, so one that hangs holds nothing up.) A value *u* is *closed* if there is another
//! value *v* that began before the horizon (*f* of *v* < horizon) and was there after *u* had been
//! (*s* of *v* > *f* of *u*). Any operation that says later that it read *u* was called after *f*
//! of *v*, so *u* and *v* are in conflict. Closed values are forgotten: their operations are struck
//! out.
//!
//! Let *H* be a history without repeated values that is legal, *H'* the same with closed values
//! struck out, and *K* whatever is called and answered later, on any values, in any way. Then *HK*
//! is legal exactly if *H'K* is:
//!
//! - In an order of *HK* the operations of a closed value stand together, and none of *K*'s is
//!   among them, as was just said. Without them it is an order of *H'K*.
//! - Given an order of *H'K*, put the closed values in front of all else, in an order of their own:
//!   as part of *H* they have one. No rule of real time is broken: let *S* be the last call in a
//!   zone that began before the horizon, of the value *m*. Each closed *u* has *s* ≤ *S*: either it
//!   is one of these, or it began later, was closed by some *v*, and *s* of *u* ≤ *f* of *v* < *S*,
//!   since they are in no conflict. What is not closed, but for *m*, has *f* ≥ *S*, or *m* would
//!   close it. And should *m* itself not be closed, then each *u* began before *S* and is in no
//!   conflict with it, so *s* of *u* ≤ *f* of *m*. So nothing of *H'K* returned before the last
//!   call of a closed value. The initial value is no exception: it began before everything, and
//!   once anything is closed it is as well.
//!
//! So a value may be written again once no open or future read can legally see its old write (it is
//! closed). It then counts as a new value. A read of a closed value that was not written again
//! counts as a read of an unwritten value.
//!
//! Memory holds the open operations, the values that began since the horizon, a few that may still
//! be current, and the unread unknown writes, which may take effect at any later time.
//!
//! # What zones do not cover
//!
//! A value that is written while an equal one is not closed; compare-and-sets and whatever else is
//! neither read nor write; positions that do not tell which of two operations of a process was
//! first. Then the [search](crate::online::watch) takes over. By the above it needs no history: of
//! each value that is held a write and a read are made up with the same zone
//! ([`ZonedRegister::past`]).

mod line;

use std::collections::VecDeque;

use rustc_hash::FxHashMap;
use testimony_core::{Outcome, Value};

use super::model::{Cell, CellInput, CellOutput};
use crate::online::StreamSize;
use crate::online::follow::{Earlier, FastPath, Fate, Handover, Judged};
use crate::sorting::Sorting;
use crate::spec::verdict::Reason;
use line::{Line, RegisterMoment};

/// A register whose values are told apart by when they were written.
pub(crate) struct ZonedRegister {
    /// The logical time of the last event.
    now: RegisterMoment,
    /// The number of the next operation.
    next: u64,
    open: FxHashMap<u64, OpenAccess>,
    /// The reads that were called since the oldest open one, and when.
    reads: VecDeque<(u64, RegisterMoment)>,
    /// The values that may be there, now or later.
    values: FxHashMap<Value, Written>,
    line: Line,
    missed_late_answer: bool,
}

/// An operation that has not ended.
#[derive(Clone, Debug)]
enum OpenAccess {
    Read {
        called: RegisterMoment,
    },
    Write {
        value: Value,
        called: RegisterMoment,
        /// Whether the value was read, so that the write happened.
        seen: bool,
    },
}

/// Where a value comes from.
#[derive(Clone, Copy, Debug)]
struct Written {
    /// The write, if it is open.
    writer: Option<u64>,
    called: RegisterMoment,
    /// The first return of an operation that wrote or read the value, which begins its zone. `None`
    /// until the value is known to have been written.
    zone_start: Option<RegisterMoment>,
}

/// A synthetic operation that summarizes part of a register's past for the search that takes over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Past {
    access: PastAccess,
    /// The operation's number, if it is still open.
    op: Option<u64>,
    called: RegisterMoment,
    /// When the operation returned; `None` if it is still open or its outcome is unknown.
    returned: Option<RegisterMoment>,
}

/// A past write or read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PastAccess {
    Write(Value),
    /// A read, with its value if it has returned.
    Read(Option<Value>),
}

impl ZonedRegister {
    /// A register without any call yet.
    pub(super) fn new(initial: Value) -> Self {
        let start = Written {
            writer: None,
            called: 0,
            zone_start: Some(0),
        };
        ZonedRegister {
            now: 0,
            next: 0,
            open: FxHashMap::default(),
            reads: VecDeque::new(),
            values: FxHashMap::from_iter([(initial.clone(), start)]),
            line: Line::starting_with(initial),
            missed_late_answer: false,
        }
    }

    /// The number of zones and reads that are kept because of open reads.
    fn window(&self) -> usize {
        self.line.len() + self.reads.len()
    }

    /// The number of values and reads in memory.
    fn held(&self) -> usize {
        self.values.len() + self.reads.len()
    }

    /// Bytes in use, apart from what values own.
    fn bytes(&self) -> usize {
        self.line.bytes()
            + self.open.capacity() * size_of::<(u64, OpenAccess)>()
            + self.values.capacity() * size_of::<(Value, Written)>()
            + self.reads.capacity() * size_of::<(u64, RegisterMoment)>()
    }

    /// Judges a read that was called at `called` and has just returned `value`.
    fn read_returned(&mut self, value: &Value, called: RegisterMoment) -> Judged {
        let Some(written) = self.values.get_mut(value) else {
            return Judged::Illegal;
        };
        if let Some(began) = written.zone_start {
            return if self.line.extend(began, called) {
                Judged::Legal
            } else {
                Judged::Illegal
            };
        }
        let now = self.now + 1;
        written.zone_start = Some(now);
        self.line
            .begin(now, called.max(written.called), value.clone());
        if let Some(op) = written.writer
            && let Some(OpenAccess::Write { seen, .. }) = self.open.get_mut(&op)
        {
            *seen = true;
        }
        Judged::Legal
    }

    /// A write has returned. If its value was read, that says nothing new.
    fn write_returned(&mut self, op: u64, value: &Value, called: RegisterMoment) -> Judged {
        let now = self.now + 1;
        if let Some(written) = self.stop_awaiting_reply(op, value)
            && written.zone_start.is_none()
        {
            written.zone_start = Some(now);
            self.line.begin(now, called, value.clone());
        }
        Judged::Legal
    }

    /// Marks the write `op` as no longer open. Returns `None` if its value has been forgotten.
    fn stop_awaiting_reply(&mut self, op: u64, value: &Value) -> Option<&mut Written> {
        let written = self.values.get_mut(value)?;
        (written.writer == Some(op)).then(|| {
            written.writer = None;
            written
        })
    }

    /// Moves the horizon to the oldest open read, and forgets the values that no read may still
    /// see.
    fn move_horizon(&mut self) {
        let ZonedRegister {
            open,
            reads,
            values,
            line,
            ..
        } = self;
        while reads
            .pop_front_if(|(op, _)| !open.contains_key(op))
            .is_some()
        {}
        let horizon = reads.front().map_or(self.now, |(_, called)| *called);
        line.move_horizon(horizon, |zone| {
            values.remove(&zone.value);
        });
        if values.capacity() > 64 && values.capacity() / 8 > values.len() {
            values.shrink_to_fit();
        }
    }

    /// Takes the outcome of the oldest open read as unknown for good. Whether there was one.
    fn give_up_oldest_read(&mut self) -> bool {
        let Some((op, _)) = self.reads.front() else {
            return false;
        };
        self.open.remove(op);
        self.move_horizon();
        true
    }

    /// Summarizes the history so far as a few operations that allow the same continuations, so that
    /// the general search can take over. Also returns the open writes that the summary treats as
    /// completed because their values were read.
    fn past(&self) -> (Vec<Past>, Vec<u64>) {
        let mut summary = self.summarize_written_values();
        self.add_unconfirmed_writes(&mut summary);

        let mut seen_writes = Vec::new();
        for (&op, access) in &self.open {
            match access {
                OpenAccess::Read { called } => summary.push(Past {
                    access: PastAccess::Read(None),
                    op: Some(op),
                    called: *called,
                    returned: None,
                }),
                OpenAccess::Write { seen: true, .. } => seen_writes.push(op),
                OpenAccess::Write { seen: false, .. } => {}
            }
        }

        // All calls have distinct times, so sorting removes any trace of the hash maps' order.
        summary.order_by(|op| op.called);
        seen_writes.sort_unstable();
        (summary, seen_writes)
    }

    /// Makes up a write and a read for each value, with the same first return and last call as the
    /// real operations on it.
    fn summarize_written_values(&self) -> Vec<Past> {
        let mut summary = Vec::new();
        for zone in self.line.iter() {
            let is_initial_value = zone.first_return == 0;
            if !is_initial_value {
                let write = PastAccess::Write(zone.value.clone());
                let called = zone.first_return.min(zone.last_call);
                summary.push(Past::done(write, called, zone.first_return));
            }
            if zone.first_return < zone.last_call {
                let read = PastAccess::Read(Some(zone.value.clone()));
                summary.push(Past::done(read, zone.last_call, zone.last_call));
            }
        }
        summary
    }

    /// Adds the writes that were neither acknowledged nor read, since they may still take effect.
    fn add_unconfirmed_writes(&self, summary: &mut Vec<Past>) {
        for (value, written) in &self.values {
            if written.zone_start.is_none() {
                summary.push(Past {
                    access: PastAccess::Write(value.clone()),
                    op: written.writer,
                    called: written.called,
                    returned: None,
                });
            }
        }
    }

    /// Records that `op` has begun to write `value`.
    fn begin_write(&mut self, op: u64, value: &Value, called: RegisterMoment) -> OpenAccess {
        let written = Written {
            writer: Some(op),
            called,
            zone_start: None,
        };
        self.values.insert(value.clone(), written);
        OpenAccess::Write {
            value: value.clone(),
            called,
            seen: false,
        }
    }

    /// Records the outcome of a read or a write, and judges whether it fits the history so far.
    ///
    /// An answer of the wrong type gives `NotCovered`, which leaves it to the general checker.
    fn apply_outcome(
        &mut self,
        op: u64,
        access: &OpenAccess,
        outcome: &Outcome<CellOutput>,
    ) -> Judged {
        match access {
            OpenAccess::Read { called } => match outcome {
                Outcome::Completed(CellOutput::Value(value)) => self.read_returned(value, *called),
                Outcome::Completed(_) => Judged::NotCovered,
                Outcome::Failed | Outcome::Unknown => Judged::Legal,
            },
            OpenAccess::Write {
                value,
                called,
                seen: was_read,
            } => match outcome {
                Outcome::Completed(CellOutput::Done) => self.write_returned(op, value, *called),
                Outcome::Completed(_) => Judged::NotCovered,

                // A write whose value was read cannot have failed.
                Outcome::Failed if *was_read => Judged::Illegal,
                // The value never reached the register, so no later read may return it.
                Outcome::Failed => {
                    self.values.remove(value);
                    Judged::Legal
                }
                // No reply will come, but the write may still take effect, so keep its value.
                Outcome::Unknown => {
                    self.stop_awaiting_reply(op, value);
                    Judged::Legal
                }
            },
        }
    }
}

impl Past {
    fn done(access: PastAccess, called: RegisterMoment, returned: RegisterMoment) -> Self {
        Past {
            access,
            op: None,
            called,
            returned: Some(returned),
        }
    }
}

impl FastPath<Cell> for ZonedRegister {
    /// Records the start of a read or a write, and returns its number. Returns `None` if this fast
    /// path cannot handle the call, so that the general search must take over.
    fn call(&mut self, input: &CellInput, after: Option<u64>) -> Option<u64> {
        // Only times are tracked, and they cannot express that a call must follow an open one.
        if after.is_some_and(|predecessor| self.open.contains_key(&predecessor)) {
            return None;
        }

        let op = self.next;
        let called = self.now + 1;
        let access = match input {
            CellInput::Read => {
                self.reads.push_back((op, called));
                OpenAccess::Read { called }
            }
            // A read could not tell two writes of one value apart.
            CellInput::Write(value) if self.values.contains_key(value) => return None,
            CellInput::Write(value) => self.begin_write(op, value, called),
            _ => return None,
        };

        self.now = called;
        self.open.insert(op, access);
        self.next += 1;
        Some(op)
    }

    /// Ends an open operation, and judges whether its outcome fits the history so far.
    fn end(&mut self, op: u64, outcome: &Outcome<CellOutput>) -> Judged {
        let Some(access) = self.open.remove(&op) else {
            // This read was open for so long that it was dropped, so its answer goes unchecked.
            if !matches!(outcome, Outcome::Unknown) {
                self.missed_late_answer = true;
            }
            return Judged::Legal;
        };

        let verdict = self.apply_outcome(op, &access, outcome);
        if verdict == Judged::Legal {
            self.now += 1;
            self.move_horizon();
        } else {
            // The outcome was not accepted, so the operation stays open.
            self.open.insert(op, access);
        }
        verdict
    }

    fn is_late(&self) -> bool {
        self.missed_late_answer
    }

    /// Treats the oldest open reads as unknown, until what they hold fits half of the window.
    fn trim(&mut self, window: usize) -> Result<(), Reason> {
        while self.window() > window / 2 && self.give_up_oldest_read() {}
        if self.held() > window {
            let unknown = "more writes with unknown outcomes than a stream remembers";
            return Err(Reason::NotCovered(unknown.to_owned()));
        }
        Ok(())
    }

    fn size(&self) -> StreamSize {
        StreamSize {
            keys: 1,
            events: self.held(),
            configurations: self.line.len(),
            bytes: self.bytes(),
        }
    }

    fn hand_over(&self) -> Handover<Cell> {
        let (past, done) = self.past();
        Handover {
            earlier: past
                .into_iter()
                .map(|past| (past.op, earlier(past)))
                .collect(),
            done,
            next: self.next,
        }
    }
}

/// An operation of the past in the terms of the model.
fn earlier(past: Past) -> Earlier<Cell> {
    let (input, output) = match past.access {
        PastAccess::Write(value) => (CellInput::Write(value), CellOutput::Done),
        PastAccess::Read(value) => (
            CellInput::Read,
            CellOutput::Value(value.unwrap_or_default()),
        ),
    };
    let fate = match (past.returned, past.op) {
        (Some(_), _) => Fate::Completed(output),
        (None, Some(_)) => Fate::Open,
        (None, None) => Fate::Unknown,
    };
    Earlier {
        input,
        fate,
        called: past.called,
        returned: past.returned,
    }
}

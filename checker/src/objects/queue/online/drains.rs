//! Expands each `drain` in a stream into a chain of dequeues, all called when the drain was.
//!
//! A drain's elements are known only when it returns. Later events are held until then, so that its
//! dequeues can be passed on first. A drain that never returns took any number of elements: it
//! becomes one dequeue of unknown outcome for each element that may be present, and one more for
//! each later enqueue. Of several such drains, the first can take the elements of all.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;
use testimony_core::{Answer, Call, Function, Origin, Outcome, Value};

use crate::online::{EventId, Lost, StreamSize, Ticket, Violation, Watched};

/// Wraps a watcher of queues, and passes each drain on to it as a series of dequeues.
pub(crate) struct Drained {
    queues: Box<dyn Watched>,
    /// How many elements each queue begins with.
    initial: u64,
    /// The most events to buffer while waiting for a drain's outcome.
    window: usize,
    /// The events since the call of the oldest drain whose end is not known.
    held: VecDeque<HeldReport>,
    /// How many calls have been buffered so far, which is also the number of the next one.
    numbers: u64,
    /// The outcomes of the held drains, where known.
    drains: FxHashMap<u64, Option<Outcome<Answer>>>,
    /// The tickets under which `queues` knows the operations that have not ended.
    forwarded: FxHashMap<u64, Vec<Ticket>>,
    /// The possible contents of each queue, by the number of its key.
    contents: Vec<DrainContents>,
}

/// A call or a return that is held back until the outcome of an earlier drain is known.
enum HeldReport {
    Call {
        number: u64,
        process: u64,
        call: Call,
        after: Vec<Ticket>,
    },
    End {
        ticket: Ticket,
        call: Call,
        outcome: Outcome<Answer>,
        event: Origin,
    },
}

#[derive(Clone, Copy)]
struct DrainContents {
    /// An upper bound on the number of elements in the queue.
    most: u64,
    /// Whether a drain of the queue has an unknown outcome.
    has_unknown_drain: bool,
}

/// Marks the ticket of a buffered operation, in place of its key's number. No real key has so high
/// a number.
const HELD: u32 = u32::MAX;

impl Drained {
    pub(crate) fn new(queues: Box<dyn Watched>, initial: &[Value], window: usize) -> Self {
        Drained {
            queues,
            initial: initial.len() as u64,
            window,
            held: VecDeque::new(),
            numbers: 0,
            drains: FxHashMap::default(),
            forwarded: FxHashMap::default(),
            contents: Vec::new(),
        }
    }

    fn hold(&mut self, report: HeldReport) {
        self.held.push_back(report);
        while self.held.len() > self.window {
            self.give_up_oldest_drain();
        }
    }

    /// Takes the oldest drain as one whose outcome is unknown.
    fn give_up_oldest_drain(&mut self) {
        if let Some(HeldReport::Call { number, .. }) = self.held.front()
            && let Some(end @ None) = self.drains.get_mut(number)
        {
            *end = Some(Outcome::Unknown);
        }
        self.release();
    }

    /// Forwards the held events, up to the first drain whose outcome is still open.
    fn release(&mut self) {
        while let Some(next) = self.held.pop_front() {
            match next {
                HeldReport::Call { number, .. } if self.drains.get(&number) == Some(&None) => {
                    return self.held.push_front(next);
                }
                HeldReport::Call {
                    number,
                    process,
                    call,
                    after,
                } => {
                    let tickets = match self.drains.remove(&number).flatten() {
                        Some(outcome) => self.drain(number, process, &call, &after, &outcome),
                        None => vec![self.forward_call(process, &call, &after)],
                    };
                    self.forwarded.insert(number, tickets);
                }
                HeldReport::End {
                    ticket,
                    call,
                    outcome,
                    event,
                } => self.forward_end(ticket, &call, &outcome, event),
            }
        }
    }

    /// Forwards a drain, which takes all elements of a queue at once, as one dequeue per element.
    /// Returns the tickets of the dequeues that have yet to end.
    fn drain(
        &mut self,
        number: u64,
        process: u64,
        call: &Call,
        predecessors: &[Ticket],
        outcome: &Outcome<Answer>,
    ) -> Vec<Ticket> {
        let dequeue = dequeue(call);
        let answer = match outcome {
            Outcome::Completed(answer) => answer,
            Outcome::Failed => return Vec::new(),
            Outcome::Unknown => {
                self.forward_unknown_drain(process, &dequeue);
                return Vec::new();
            }
        };

        // If no other event came during the drain, each dequeue can end before the next begins.
        match self.next_event_if_end_of(number) {
            Some(end) => {
                self.forward_ended_dequeues(process, &dequeue, predecessors, answer, end);
                Vec::new()
            }
            None => self.forward_open_dequeues(process, &dequeue, predecessors, answer),
        }
    }

    /// The next held event, if it is the end of the held call `number`.
    fn next_event_if_end_of(&self, number: u64) -> Option<Origin> {
        match self.held.front() {
            Some(HeldReport::End { ticket, event, .. }) if ticket.is_held_as(number) => {
                Some(*event)
            }
            _ => None,
        }
    }

    /// Forwards the call and the end of a dequeue for each element in a drain's answer.
    fn forward_ended_dequeues(
        &mut self,
        process: u64,
        dequeue: &Call,
        mut predecessors: &[Ticket],
        answer: &Answer,
        end: Origin,
    ) {
        for element in elements(answer.value.as_ref()) {
            let ticket = self.forward_call(process, dequeue, predecessors);
            self.forward_end(ticket, dequeue, &dequeued_outcome(element), end);
            // The next dequeue begins after this one has ended, so it needs no link.
            predecessors = &[];
        }
    }

    /// Forwards the call of a dequeue for each element in a drain's answer, each linked to the one
    /// before, and returns their tickets.
    fn forward_open_dequeues(
        &mut self,
        process: u64,
        dequeue: &Call,
        predecessors: &[Ticket],
        answer: &Answer,
    ) -> Vec<Ticket> {
        let mut tickets: Vec<Ticket> = Vec::new();
        for _ in elements(answer.value.as_ref()) {
            let ticket = match tickets.last() {
                Some(&previous) => self.forward_call(process, dequeue, &[previous]),
                None => self.forward_call(process, dequeue, predecessors),
            };
            tickets.push(ticket);
        }

        // Following overlapping drains would take every interleaving, so judge the key as a whole.
        if tickets.len() > 1
            && let Some(last) = tickets.last()
        {
            self.queues.judge_whole(last.key);
        }
        tickets
    }

    /// Forwards a drain of unknown outcome as one unknown dequeue for each possible element.
    fn forward_unknown_drain(&mut self, process: u64, dequeue: &Call) {
        let first = self.forward_unknown(process, dequeue);
        let contents = self.contents(first);
        if !std::mem::replace(&mut contents.has_unknown_drain, true) {
            for _ in 1..contents.most {
                self.forward_unknown(process, dequeue);
            }
        }
    }

    /// Forwards a dequeue of unknown outcome, which may happen at any time from now on.
    fn forward_unknown(&mut self, process: u64, dequeue: &Call) -> Ticket {
        let ticket = self.queues.call(process, dequeue, &[]);
        let event = Origin::default();
        self.queues.end(ticket, dequeue, &Outcome::Unknown, event);
        ticket
    }

    fn forward_call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket {
        let known = |ticket: &Ticket| match ticket.key {
            HELD => self.forwarded.get(&ticket.op).cloned().unwrap_or_default(),
            _ => vec![*ticket],
        };
        let after: Vec<Ticket> = after.iter().flat_map(known).collect();
        let ticket = self.queues.call(process, call, &after);
        let contents = self.contents(ticket);
        if call.f == Function::Enqueue {
            contents.most += 1;
            if contents.has_unknown_drain {
                self.forward_unknown(process, &dequeue(call));
            }
        }
        ticket
    }

    /// Forwards the end of an operation to the wrapped checker.
    fn forward_end(
        &mut self,
        ticket: Ticket,
        call: &Call,
        outcome: &Outcome<Answer>,
        event: Origin,
    ) {
        if ticket.key != HELD {
            return self.forward_known_end(ticket, call, outcome, event);
        }

        // The ticket of a held call is a placeholder, so look up those that it got when forwarded.
        let real_tickets = self.forwarded.remove(&ticket.op).unwrap_or_default();
        if let Outcome::Completed(answer) = outcome
            && call.f.is_drain()
        {
            self.end_dequeues_of_drain(real_tickets, call, answer, event);
        } else {
            for real_ticket in real_tickets {
                self.forward_known_end(real_ticket, call, outcome, event);
            }
        }
    }

    /// Ends the dequeues that stand for a drain, each with one element of the drain's answer.
    fn end_dequeues_of_drain(
        &mut self,
        tickets: Vec<Ticket>,
        drain: &Call,
        answer: &Answer,
        event: Origin,
    ) {
        let dequeue = dequeue(drain);
        let drained_elements = elements(answer.value.as_ref());
        let dequeues: Vec<_> = tickets.into_iter().zip(drained_elements).collect();
        // End the last dequeue first, so that no check sees an open one linked to an ended one.
        for (ticket, element) in dequeues.into_iter().rev() {
            self.forward_known_end(ticket, &dequeue, &dequeued_outcome(element), event);
        }
    }

    fn forward_known_end(
        &mut self,
        ticket: Ticket,
        call: &Call,
        outcome: &Outcome<Answer>,
        event: Origin,
    ) {
        let is_gone = match outcome {
            Outcome::Completed(answer) => {
                call.f == Function::Dequeue && answer.value != Some(Value::Null)
            }
            Outcome::Failed => call.f == Function::Enqueue,
            Outcome::Unknown => false,
        };
        let contents = self.contents(ticket);
        contents.most = contents.most.saturating_sub(u64::from(is_gone));
        self.queues.end(ticket, call, outcome, event);
    }

    fn contents(&mut self, ticket: Ticket) -> &mut DrainContents {
        let key = ticket.key as usize;
        if key >= self.contents.len() {
            let begins = DrainContents {
                most: self.initial,
                has_unknown_drain: false,
            };
            self.contents.resize(key + 1, begins);
        }
        &mut self.contents[key]
    }
}

impl Ticket {
    fn is_held_as(self, number: u64) -> bool {
        (self.key, self.op) == (HELD, number)
    }
}

impl Watched for Drained {
    fn call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket {
        let is_drain = call.f.is_drain();
        if self.held.is_empty() && !is_drain {
            return self.forward_call(process, call, after);
        }
        let number = self.numbers;
        self.numbers += 1;
        if is_drain {
            self.drains.insert(number, None);
        }
        self.hold(HeldReport::Call {
            number,
            process,
            call: call.clone(),
            after: after.to_vec(),
        });
        Ticket {
            key: HELD,
            op: number,
        }
    }

    fn end(&mut self, ticket: Ticket, call: &Call, outcome: &Outcome<Answer>, event: Origin) {
        if call.f.is_drain() {
            match self.drains.get_mut(&ticket.op) {
                Some(end) => *end = Some(outcome.clone()),
                // The drain was already forwarded as one that never returns, so its key is no
                // longer covered.
                None if *outcome != Outcome::Unknown => {
                    self.queues.call(0, call, &[]);
                }
                None => {}
            }
        }
        if self.held.is_empty() {
            return self.forward_end(ticket, call, outcome, event);
        }
        self.hold(HeldReport::End {
            ticket,
            call: call.clone(),
            outcome: outcome.clone(),
            event,
        });
        if call.f.is_drain() {
            self.release();
        }
    }

    fn catch_up(&mut self) {
        self.queues.catch_up();
    }

    fn finish(&mut self) {
        while !self.held.is_empty() {
            self.give_up_oldest_drain();
        }
        self.queues.finish();
    }

    fn found(&self) -> Option<&(EventId, Violation)> {
        self.queues.found()
    }

    fn lost(&self) -> &[u32] {
        self.queues.lost()
    }

    fn why_lost(&self, key: u32) -> Option<Lost> {
        self.queues.why_lost(key)
    }

    fn size(&self) -> StreamSize {
        let queues = self.queues.size();
        StreamSize {
            events: queues.events + self.held.len(),
            ..queues
        }
    }
}

/// The dequeue that a drain repeats.
fn dequeue(drain: &Call) -> Call {
    Call {
        f: Function::Dequeue,
        key: drain.key.clone(),
        value: None,
    }
}

fn dequeued_outcome(element: &Value) -> Outcome<Answer> {
    Outcome::Completed(Answer {
        value: Some(element.clone()),
        ..Answer::default()
    })
}

/// The elements of a list. A null is skipped, since it marks the absence of an element.
fn elements(list: Option<&Value>) -> impl Iterator<Item = &Value> {
    let items: &[Value] = match list {
        Some(Value::List(items)) => items,
        _ => &[],
    };
    items.iter().filter(|element| **element != Value::Null)
}

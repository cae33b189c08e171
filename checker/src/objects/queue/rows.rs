//! Orders the rows of a queue in one pass, if it starts empty, each value is enqueued once, and
//! every dequeue has its answer.
//!
//! A dequeue happens as soon as its value is at the front. An enqueue happens as late as it can:
//! when it returns, when its value can pass through the empty queue, or when a value is enqueued
//! that is dequeued after it for certain. If that fails, the [sweep](super::decide) finds out why.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;
use testimony_core::compact::{Action, Fate, NEVER, Row, ValueId};

use super::model::Queue;
use crate::decide::timeline::{Event, Timeline};
use crate::objects::object::rows::{KeyRows, OnRows, replayed};
use crate::search::{Found, Limits, SearchAnswer, Work};
use crate::spec::verdict::Algorithm;

/// The open enqueues are a sorted list. With more of them, the sweep is faster.
const MOST_OPEN: usize = 256;

impl OnRows for Queue {
    fn search(&self, key: KeyRows<'_>, _limits: Limits<'_>) -> Option<(Found, Algorithm)> {
        if !self.starts_empty() || !key.is_well_formed() {
            return None;
        }
        let is_canonical =
            |row: &Row| key.is_canonical(row.argument) && key.is_canonical(row.answer);
        let answer = match partners(key, &enqueues(key)?) {
            Some(partners) => SearchAnswer::Order(order(key, partners)?),
            None if key.rows().all(is_canonical) => SearchAnswer::NoOrder,
            None => return None,
        };
        let found = Found {
            answer,
            work: Work::steps(key.numbers.len() as u64),
            ..Found::impossible()
        };
        Some((
            replayed(found, |order| replay(key, order)),
            Algorithm::QueueSweep,
        ))
    }
}

/// The enqueue of each value; `None` if the pass does not cover the key.
fn enqueues(key: KeyRows<'_>) -> Option<FxHashMap<ValueId, u32>> {
    let mut enqueues = FxHashMap::default();
    enqueues.reserve(key.numbers.len() / 2);
    for (op, row) in (0..).zip(key.rows()) {
        let is_covered = match row.action {
            Action::Enqueue => {
                ![ValueId::ABSENT, ValueId::NULL].contains(&row.argument)
                    && enqueues.insert(row.argument, op).is_none()
            }
            Action::Dequeue => row.fate == Fate::Completed && row.answer != ValueId::ABSENT,
            _ => false,
        };
        if !is_covered {
            return None;
        }
    }
    Some(enqueues)
}

/// Pairs each enqueue with the dequeue of its value, and the reverse. `None` if a value is dequeued
/// more often than it is enqueued.
fn partners(key: KeyRows<'_>, enqueues: &FxHashMap<ValueId, u32>) -> Option<Vec<Option<u32>>> {
    let mut partners = vec![None; key.numbers.len()];
    for (op, row) in (0..).zip(key.rows()) {
        if row.action == Action::Dequeue && row.answer != ValueId::NULL {
            let enqueue = *enqueues.get(&row.answer)?;
            partners[op as usize] = Some(enqueue);
            if partners[enqueue as usize].replace(op).is_some() {
                return None;
            }
        }
    }
    Some(partners)
}

fn order(key: KeyRows<'_>, partners: Vec<Option<u32>>) -> Option<Vec<u32>> {
    let row = |number: &u32| &key.history.rows()[*number as usize];
    let returned = |number: &u32| row(number).fate.happened().then_some(row(number).returned);
    let timeline = Timeline::by(key.numbers, |number| row(number).called, returned);
    let mut pass = QueuePass {
        key,
        called: 0,
        open: Vec::new(),
        empties: Vec::new(),
        inside: VecDeque::new(),
        done: vec![false; partners.len()],
        order: Vec::with_capacity(partners.len()),
        partners,
    };
    for event in timeline.events {
        match event {
            Event::Call(_) if pass.open.len() > MOST_OPEN => return None,
            Event::Call(op) => pass.call(op),
            Event::Return(op) => pass.finish(op)?,
        }
    }
    Some(pass.order)
}

struct QueuePass<'a> {
    key: KeyRows<'a>,
    partners: Vec<Option<u32>>,
    /// How many operations have been called.
    called: u32,
    /// The waiting enqueues of values that are dequeued. The last one's dequeue returns first.
    open: Vec<u32>,
    /// The waiting dequeues that found the queue empty.
    empties: Vec<u32>,
    /// The enqueues of the values in the queue.
    inside: VecDeque<u32>,
    done: Vec<bool>,
    order: Vec<u32>,
}

impl QueuePass<'_> {
    fn call(&mut self, op: u32) {
        self.called = op + 1;
        match (self.key.row(op).action, self.partners[op as usize]) {
            (Action::Enqueue, Some(_)) => {
                let deadline = self.leaves_by(op);
                let place = self
                    .open
                    .partition_point(|&other| self.leaves_by(other) > deadline);
                self.open.insert(place, op);
            }
            (Action::Dequeue, None) => self.empties.push(op),
            _ => {}
        }
        self.dequeue_all();
    }

    /// Makes sure that a returning operation has happened; `None` if it cannot.
    fn finish(&mut self, op: u32) -> Option<()> {
        if self.done[op as usize] {
            return Some(());
        }
        if self.key.row(op).action != Action::Enqueue {
            return None;
        }
        let partner = self.partners[op as usize];
        let leaves_from = partner.map_or(NEVER, |dequeue| self.key.row(dequeue).called);
        self.open.retain(|&other| other != op);
        while let Some(&other) = self.open.last()
            && self.leaves_by(other) < leaves_from
        {
            self.open.pop();
            self.enqueue(other);
        }
        self.enqueue(op);
        Some(())
    }

    /// Lets every dequeue happen that can.
    fn dequeue_all(&mut self) {
        while let Some(&front) = self.inside.front() {
            let Some(dequeue) = self.called_partner(front) else {
                return;
            };
            self.inside.pop_front();
            self.happen(dequeue);
        }
        while let Some(dequeue) = self.empties.pop() {
            self.happen(dequeue);
        }
        for place in (0..self.open.len()).rev() {
            if let Some(dequeue) = self.called_partner(self.open[place]) {
                let enqueue = self.open.remove(place);
                self.happen(enqueue);
                self.happen(dequeue);
            }
        }
    }

    fn called_partner(&self, enqueue: u32) -> Option<u32> {
        self.partners[enqueue as usize].filter(|&dequeue| dequeue < self.called)
    }

    fn leaves_by(&self, enqueue: u32) -> u32 {
        self.partners[enqueue as usize].map_or(NEVER, |dequeue| self.key.row(dequeue).returned)
    }

    fn enqueue(&mut self, op: u32) {
        self.inside.push_back(op);
        self.happen(op);
    }

    fn happen(&mut self, op: u32) {
        self.done[op as usize] = true;
        self.order.push(op);
    }
}

fn replay(key: KeyRows<'_>, order: &[u32]) -> Result<(), String> {
    let mut queue = VecDeque::new();
    key.replay(order, |_, row| {
        if row.action == Action::Enqueue {
            queue.push_back(row.argument);
            return true;
        }
        queue.pop_front().unwrap_or(ValueId::NULL) == row.answer
    })
}

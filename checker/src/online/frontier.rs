//! All configurations that an object can be in after the events so far.
//!
//! This is Lowe's (2017) just-in-time linearization, breadth first. A call opens a slot and changes
//! nothing else. At a return, every configuration in which the operation has not happened yet is
//! followed through all sequences of open operations that end with it; those that get there make
//! the next frontier. An empty frontier means that no order explains the events.
//!
//! Answers are known when an operation is called here (the caller sees to that, see
//! [`super::watch`]), or will never matter: then the operation is optional. So the argument of
//! [`crate::search`] for its prunings carries over word for word: take the least completion of the
//! whole history; each closure follows every sequence that obeys the rules, so the configuration
//! that the least completion has at this return is in the next frontier.

mod closure;

use super::follow::Follow;
use super::machine::{MachineLabel, Migration, Steps};
use super::rows;
use super::rows::{NONE, Rows};
use closure::Closure;

/// More configurations, or more steps at one return, than were allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TooMany;

/// The limits of one frontier.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub(super) configurations: usize,
    /// The most bytes for the states of all configurations.
    pub(super) bytes: usize,
    /// The most search steps to spend on one return.
    pub(super) steps: u64,
}

/// An operation's number, and its order among its process's calls at the same time, which positions
/// do not show.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) op: u64,
    /// The operation that must come before.
    pub(super) after: Option<u64>,
    /// Whether a later call of the same process is linked to follow this operation.
    pub(super) before_another: bool,
}

/// The configurations, and which operations their bits and counts stand for.
#[derive(Clone, Debug)]
pub(super) struct Frontier {
    slots: Vec<Option<Slot>>,
    classes: Vec<FrontierClass>,
    rows: Rows,
}

/// An open operation that must happen, and whose answer is known.
#[derive(Clone, Debug)]
struct Slot {
    op: u64,
    label: MachineLabel,
    /// The label to use if the operation takes effect at another operation's return.
    ahead: MachineLabel,
    pure: bool,
    /// The number of the event at which the operation returns.
    returns: u64,
    /// The slot of the operation that must come before, until that has returned.
    after: Option<usize>,
    /// Whether the operation is linked after another one, or another one after it.
    linked: bool,
}

/// Optional operations that behave alike. Of two alike, the one called first can stand wherever the
/// other can, so a count says which were used.
#[derive(Clone, Debug)]
struct FrontierClass {
    label: MachineLabel,
    available: u32,
    after: Option<usize>,
    /// Whether the class is closed to further operations, because it was created with a link.
    alone: bool,
}

impl Frontier {
    /// The frontier of an object in its initial state.
    pub(super) fn start() -> Self {
        let mut rows = Rows::new(1, 0);
        rows.insert(&[NONE, 0, 0], true);
        Frontier {
            slots: Vec::new(),
            classes: Vec::new(),
            rows,
        }
    }

    /// How many configurations there are.
    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether no order explains the events.
    pub(super) fn is_dead(&self) -> bool {
        self.rows.is_empty()
    }

    /// Bytes in use.
    pub(super) fn bytes(&self) -> usize {
        self.rows.bytes()
            + self.slots.capacity() * size_of::<Option<Slot>>()
            + self.classes.capacity() * size_of::<FrontierClass>()
    }

    /// An operation is called that must happen, and returns at the event `returns`.
    pub(super) fn call(
        &mut self,
        machine: &mut dyn Steps,
        link: Link,
        label: MachineLabel,
        returns: u64,
    ) {
        let after = link.after.and_then(|after| self.slot_of(after));
        let slot = self.free_slot();
        let linked = link.before_another || after.is_some();
        self.slots[slot] = Some(Slot {
            op: link.op,
            label,
            // A linked successor may need nothing of this operation but that it has happened.
            ahead: if linked { label } else { machine.ahead(label) },
            pure: machine.is_pure(label),
            returns,
            after,
            linked,
        });
        if !machine.is_pure(label) {
            return;
        }
        let slots = &self.slots;
        let rows = &mut self.rows;
        for row in rows.iter_mut() {
            apply_legal_reads(slots, machine, row);
        }
    }

    /// An operation is called that may happen at any later time, or never.
    pub(super) fn call_optional(
        &mut self,
        machine: &dyn Steps,
        after: Option<u64>,
        label: MachineLabel,
    ) {
        if machine.is_pure(label) {
            return;
        }
        let after = after.and_then(|after| self.slot_of(after));
        let alike = |class: &&mut FrontierClass| class.label == label && !class.alone;
        if after.is_none()
            && let Some(class) = self.classes.iter_mut().find(alike)
        {
            class.available += 1;
            return;
        }
        self.classes.push(FrontierClass {
            label,
            available: 1,
            after,
            alone: after.is_some(),
        });
        self.rows.widen(self.rows.mask_words(), self.classes.len());
    }

    /// An operation returns: only configurations in which it has happened remain.
    pub(super) fn end(
        &mut self,
        machine: &mut dyn Steps,
        op: u64,
        bounds: Bounds,
    ) -> Result<(), TooMany> {
        let slot = self
            .slot_of(op)
            .expect("an operation that returns was called");
        if !self.rows.iter().all(|row| rows::has(row, slot)) {
            self.rows = Closure::of(self, machine, slot, bounds).run()?;
        }
        self.free(slot);
        self.forget_used_up();
        Ok(())
    }

    fn slot_of(&self, op: u64) -> Option<usize> {
        self.slots
            .iter()
            .position(|slot| slot.as_ref().is_some_and(|slot| slot.op == op))
    }

    /// The lowest slot that is free.
    fn free_slot(&mut self) -> usize {
        if let Some(free) = self.slots.iter().position(Option::is_none) {
            return free;
        }
        self.slots.push(None);
        let words = self.slots.len().div_ceil(32);
        if words > self.rows.mask_words() {
            self.rows.widen(words, self.classes.len());
        }
        self.slots.len() - 1
    }

    fn free(&mut self, slot: usize) {
        for row in self.rows.iter_mut() {
            rows::clear(row, slot);
        }
        self.slots[slot] = None;
        for other in self.slots.iter_mut().flatten() {
            other.after = other.after.filter(|&after| after != slot);
        }
        for class in &mut self.classes {
            class.after = class.after.filter(|&after| after != slot);
        }
        if self.slots.iter().all(Option::is_none) {
            self.slots = Vec::new();
        }
    }

    /// Forgets the optional operations that every configuration has used.
    fn forget_used_up(&mut self) {
        for class in (0..self.classes.len()).rev() {
            let at = self.rows.width() - self.classes.len() + class;
            let used = self.rows.iter().map(|row| row[at]).min().unwrap_or(0);
            if used == 0 {
                continue;
            }
            self.classes[class].available -= used;
            for row in self.rows.iter_mut() {
                row[at] -= used;
            }
            if self.classes[class].available == 0 {
                self.classes.remove(class);
                self.rows.drop_class(class);
            }
        }
    }

    /// Renumbers the labels and states for a new machine.
    pub(super) fn move_to<M: Follow>(&mut self, to: &mut Migration<'_, M>) {
        for slot in self.slots.iter_mut().flatten() {
            slot.label = to.label(slot.label);
            slot.ahead = to.label(slot.ahead);
        }
        for class in &mut self.classes {
            class.label = to.label(class.label);
        }
        for row in self.rows.iter_mut() {
            row[1] = to.state(row[1]);
        }
    }
}

/// Lets every open pure operation happen that is legal in `row`, and returns whether there was one.
fn apply_legal_reads(slots: &[Option<Slot>], machine: &mut dyn Steps, row: &mut [u32]) -> bool {
    let mut again = true;
    let mut any = false;
    while std::mem::take(&mut again) {
        for (number, slot) in slots.iter().enumerate() {
            let Some(slot) = slot.as_ref().filter(|slot| slot.pure) else {
                continue;
            };
            if !may_happen(row, number, slot.after)
                || machine.step(rows::state(row), slot.label).is_none()
            {
                continue;
            }
            rows::set(row, number);
            any = true;
            again |= slot.linked;
        }
    }
    any
}

/// Whether an operation has not happened, and the one before it has.
fn may_happen(row: &[u32], slot: usize, after: Option<usize>) -> bool {
    !rows::has(row, slot) && after.is_none_or(|after| rows::has(row, after))
}

//! Explores the operations that can take effect before one return.
//!
//! Two more rules prune beside those of [`crate::search`]. For their proof, cut the operations that
//! happened into one part for each return, and among the shortest orders choose one in which
//! operations are in parts as late as possible.
//!
//! - *For another.* An operation that does not return now happens only if it can matter to another
//!   one that is open ([`Steps::matters`]). If it matters to none of those that follow it in its
//!   part, it can change places with them and happen after the return.
//! - *All at once.* Some objects have parts that operations change one by one, and others see all
//!   together, like the elements of a set ([`Steps::needs`]). What changes a part for the sake of
//!   an operation that sees it is done right before that, for all parts at once. Whatever else
//!   happens between two such sights is about one part, and can be moved in front of it. So the
//!   search does not have to try every selection of the changes that are open.

use super::{Bounds, Frontier, FrontierClass, Slot, TooMany, apply_legal_reads, may_happen};
use crate::online::machine::{MachineLabel, MachineState, Steps};
use crate::online::rows;
use crate::online::rows::{NONE, Rows, STATE, STATE_BEFORE_OPTIONAL};

/// The configurations reachable before one return.
pub(super) struct Closure<'f> {
    slots: &'f [Option<Slot>],
    classes: &'f [FrontierClass],
    machine: &'f mut dyn Steps,
    /// The slot of the operation whose return is being processed.
    returning: usize,
    bounds: Bounds,
    /// The configurations in which the returning operation has not happened; each is expanded once.
    seen: Rows,
    /// The configurations in which the returning operation has happened: the next frontier.
    next: Rows,
    /// For each open operation, and then each class of optional ones, the operations that it can
    /// affect by going first. Filled on demand.
    reasons: Vec<Option<Relevance>>,
    steps: u64,
}

/// The operations to which it matters that a given one happens before them.
struct Relevance {
    slots: Vec<u32>,
    /// Whether the operation matters to an optional operation.
    optional: bool,
}

impl<'f> Closure<'f> {
    pub(super) fn of(
        frontier: &'f Frontier,
        machine: &'f mut dyn Steps,
        returning: usize,
        bounds: Bounds,
    ) -> Self {
        let mut closure = Closure {
            slots: &frontier.slots,
            classes: &frontier.classes,
            machine,
            returning,
            bounds,
            seen: frontier.rows.empty_like(),
            next: frontier.rows.empty_like(),
            reasons: Vec::new(),
            steps: 0,
        };
        for row in frontier.rows.iter() {
            closure.record(row);
        }
        closure
    }

    pub(super) fn run(mut self) -> Result<Rows, TooMany> {
        let mut at = 0;
        while at < self.seen.len() {
            let row = self.seen.row(at).to_vec();
            self.follow(&row);
            at += 1;
            if self.exceeds_bounds() {
                return Err(TooMany);
            }
        }
        Ok(self.next)
    }

    fn exceeds_bounds(&self) -> bool {
        let configurations = self.seen.len() + self.next.len();
        self.steps > self.bounds.steps
            || configurations > self.bounds.configurations
            || configurations * self.machine.bytes_of_a_state() > self.bounds.bytes
    }

    /// Files a configuration: in the next frontier if the returning operation has happened, and
    /// else for expansion.
    fn record(&mut self, row: &[u32]) {
        if rows::has(row, self.returning) {
            self.next.insert(row, true);
        } else {
            self.seen.insert(row, false);
        }
    }

    /// Lets one more operation happen, in each way that the rules allow.
    fn follow(&mut self, row: &[u32]) {
        let slots = self.slots;
        let classes = self.classes;
        for (number, slot) in slots.iter().enumerate() {
            let Some(slot) = slot else { continue };
            if !may_happen(row, number, slot.after) {
                continue;
            }
            if slot.pure {
                self.prepare(row, slot);
            } else if self.returns_first_among_equals(row, slot) {
                self.apply(row, number, slot);
            }
        }
        for (number, class) in classes.iter().enumerate() {
            if self.has_unused_member(row, number, class) {
                self.apply_optional(row, number, class);
            }
        }
    }

    /// The label under which an open operation takes effect now.
    fn label(&self, number: usize, slot: &Slot) -> MachineLabel {
        if slot.pure || number == self.returning {
            slot.label
        } else {
            slot.ahead
        }
    }

    /// Whether an optional operation of a class may happen.
    fn has_unused_member(&self, row: &[u32], number: usize, class: &FrontierClass) -> bool {
        self.used(row, number) < class.available
            && class.after.is_none_or(|after| rows::has(row, after))
    }

    fn used(&self, row: &[u32], class: usize) -> u32 {
        row[self.use_count_index(class)]
    }

    /// The index in a configuration's row that counts the used optional operations of `class`.
    fn use_count_index(&self, class: usize) -> usize {
        self.seen.width() - self.classes.len() + class
    }

    /// Whether no other open operation that behaves alike returns earlier.
    fn returns_first_among_equals(&self, row: &[u32], slot: &Slot) -> bool {
        let earlier = |(number, other): (usize, &Option<Slot>)| {
            other.as_ref().is_some_and(|other| {
                other.label == slot.label
                    && other.returns < slot.returns
                    && !other.linked
                    && !rows::has(row, number)
            })
        };
        slot.linked || !self.slots.iter().enumerate().any(earlier)
    }

    /// Extends the configuration `row` by the required operation in `slot`. It skips a step that is
    /// illegal, that affects no open operation, or that makes the preceding optional operation
    /// pointless.
    fn apply(&mut self, row: &[u32], number: usize, slot: &Slot) {
        self.steps += 1;
        let state = rows::state(row);
        let label = self.label(number, slot);
        let before = Some(row[STATE_BEFORE_OPTIONAL]).filter(|&before| before != NONE);
        let Some(next) = self.machine.step(state, label) else {
            return;
        };
        let has_reason =
            number == self.returning || slot.linked || self.has_reason(row, number, label);
        if !has_reason || before.is_some_and(|before| !self.differs(label, before, next)) {
            return;
        }
        let mut after = row.to_vec();
        after[STATE_BEFORE_OPTIONAL] = NONE;
        after[STATE] = next;
        rows::set(&mut after, number);
        if next != state || slot.linked {
            apply_legal_reads(self.slots, self.machine, &mut after);
        }
        self.record(&after);
    }

    /// Extends the configuration `row` by an optional operation of `class`, if that changes the
    /// state in a way that affects another open operation.
    fn apply_optional(&mut self, row: &[u32], number: usize, class: &FrontierClass) {
        self.steps += 1;
        let state = rows::state(row);
        let Some(next) = self.machine.step(state, class.label) else {
            return;
        };
        let before = Some(row[STATE_BEFORE_OPTIONAL]).filter(|&before| before != NONE);
        if next == state
            || before.is_some_and(|before| !self.differs(class.label, before, next))
            || !self.has_reason(row, self.slots.len() + number, class.label)
            || !self.affects_another(row, number, next)
        {
            return;
        }
        let mut after = row.to_vec();
        after[STATE] = next;
        after[self.use_count_index(number)] += 1;
        let followed = apply_legal_reads(self.slots, self.machine, &mut after);
        after[STATE_BEFORE_OPTIONAL] = if followed { NONE } else { state };
        self.record(&after);
    }

    /// Applies the updates that the open read in `slot` needs for its answer, and then the read.
    fn prepare(&mut self, row: &[u32], slot: &Slot) {
        if let Some(needs) = self.machine.needs(rows::state(row), slot.label) {
            self.steps += 1;
            self.meet_needs(row, &needs);
        }
    }

    /// Applies the updates that an open read `needs` for its answer, such as an add for each new
    /// element that it found in a set. Starts from the search state `row`, tries every choice of
    /// operations, and records each resulting state.
    fn meet_needs(&mut self, row: &[u32], needs: &[MachineLabel]) {
        if let Some((&need, other_needs)) = needs.split_first() {
            self.try_open_updates(row, need, other_needs);
            self.try_optional_updates(row, need, other_needs);
        } else {
            // Every need is met, so the reads that have become legal can happen.
            let mut final_row = row.to_vec();
            final_row[STATE_BEFORE_OPTIONAL] = NONE;
            apply_legal_reads(self.slots, self.machine, &mut final_row);
            self.record(&final_row);
        }
    }

    /// Tries each open update that meets `need`, and goes on to the other needs from there.
    fn try_open_updates(&mut self, row: &[u32], need: MachineLabel, other_needs: &[MachineLabel]) {
        let slots = self.slots;
        for (number, slot) in slots.iter().enumerate() {
            let Some(slot) = slot else { continue };
            if !slot.pure
                && self.machine.has_input_of(slot.label, need)
                && may_happen(row, number, slot.after)
                && self.returns_first_among_equals(row, slot)
                && let Some(mut next_row) = self.row_after(row, slot.label)
            {
                rows::set(&mut next_row, number);
                self.meet_needs(&next_row, other_needs);
            }
        }
    }

    /// Tries each update of unknown outcome that meets `need`, and goes on to the other needs.
    /// Those that are alike form a class, and a row only counts how many of them it has used.
    fn try_optional_updates(
        &mut self,
        row: &[u32],
        need: MachineLabel,
        other_needs: &[MachineLabel],
    ) {
        let classes = self.classes;
        for (number, class) in classes.iter().enumerate() {
            if self.machine.has_input_of(class.label, need)
                && self.has_unused_member(row, number, class)
                && let Some(mut next_row) = self.row_after(row, class.label)
            {
                next_row[self.use_count_index(number)] += 1;
                self.meet_needs(&next_row, other_needs);
            }
        }
    }

    /// A copy of `row` with the state after an operation; `None` if that is illegal or the steps
    /// are used up.
    fn row_after(&mut self, row: &[u32], label: MachineLabel) -> Option<Vec<u32>> {
        self.steps += 1;
        let next = self.machine.step(rows::state(row), label)?;
        let mut after = row.to_vec();
        after[STATE] = next;
        (self.steps <= self.bounds.steps).then_some(after)
    }

    /// Whether it can matter to another open operation that this one happens first. `own` is this
    /// operation's slot, or the number of slots plus its class if it is optional.
    fn has_reason(&mut self, row: &[u32], own: usize, label: MachineLabel) -> bool {
        let returning = self.slots[self.returning].as_ref();
        if returning.is_some_and(|returning| self.machine.matters(label, returning.label)) {
            return true;
        }
        if self.reasons.is_empty() {
            let count = self.slots.len() + self.classes.len();
            self.reasons.resize_with(count, || None);
        }
        if self.reasons[own].is_none() {
            self.reasons[own] = Some(self.reasons_of(own, label));
        }
        self.reasons[own]
            .as_ref()
            .is_some_and(|reasons| reasons.optional || !rows::have_all(row, &reasons.slots))
    }

    fn reasons_of(&self, own: usize, label: MachineLabel) -> Relevance {
        let mut slots = vec![0; self.seen.mask_words()];
        for (number, slot) in self.slots.iter().enumerate() {
            if number != own
                && let Some(other) = slot
                && self.machine.matters(label, other.label)
            {
                slots[number / 32] |= 1 << (number % 32);
            }
        }
        let mut classes = (self.slots.len()..).zip(self.classes);
        Relevance {
            slots,
            optional: classes
                .any(|(number, class)| number != own && self.machine.matters(label, class.label)),
        }
    }

    /// Whether an operation that now leads to `next` would have been illegal, or would have led
    /// elsewhere, in the state `before`.
    fn differs(&mut self, label: MachineLabel, before: MachineState, next: MachineState) -> bool {
        self.machine.step(before, label) != Some(next)
    }

    /// Whether applying an optional operation of `class`, which leads to the state `next`, enables
    /// another open operation or changes its effect.
    fn affects_another(&mut self, row: &[u32], class: usize, next: MachineState) -> bool {
        let state = rows::state(row);
        let slots = self.slots;
        let classes = self.classes;
        for (number, slot) in slots.iter().enumerate() {
            let Some(slot) = slot else { continue };
            if may_happen(row, number, slot.after)
                && self.is_affected(self.label(number, slot), slot.pure, state, next)
            {
                return true;
            }
        }
        for (number, other) in classes.iter().enumerate() {
            let used = self.used(row, number) + u32::from(number == class);
            let may = used < other.available
                && other.after.is_none_or(|after| rows::has(row, after))
                && self.machine.step(next, other.label) != Some(next);
            if may && self.is_affected(other.label, false, state, next) {
                return true;
            }
        }
        false
    }

    /// Whether an operation is legal in the state `next`, and in `before` would be illegal or lead
    /// elsewhere.
    fn is_affected(
        &mut self,
        label: MachineLabel,
        pure: bool,
        before: MachineState,
        next: MachineState,
    ) -> bool {
        self.steps += 1;
        let Some(after) = self.machine.step(next, label) else {
            return false;
        };
        match self.machine.step(before, label) {
            None => true,
            Some(without) => !pure && without != after,
        }
    }
}

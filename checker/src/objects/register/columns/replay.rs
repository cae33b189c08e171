//! Verifies an order for a history in columns by replaying it. It shares no code with the
//! algorithms that find orders; [`crate::spec::witness`] does the same for full operations.
//!
//! An order comes in pieces, and each is replayed on its own thread, without knowing the state
//! before it. So each notes, for each register, the value that it needs and the value that it
//! leaves. At the end, neighbouring pieces are checked to fit.

#[cfg(test)]
mod tests;

use testimony_core::compact::{Action, CompactHistory, Fate, Row, ValueId};

use crate::decide::keys::Keys;
use crate::parallel;

/// Verifies an order for every register that is not `excused`. It must have each completed
/// operation once, unknown ones at most once, and no others, and it must respect real time and the
/// register's answers. `initial` is `None` if the initial value occurs nowhere in the history.
/// O(n).
pub(crate) fn registers(
    history: &CompactHistory,
    keys: &Keys,
    initial: Option<ValueId>,
    excused: &[bool],
    order: &[Vec<u32>],
) -> Result<(), String> {
    let mut whole = PartReplay::new(history, keys);
    for register in &mut whole.registers {
        register.left = initial.unwrap_or(ValueId::ABSENT);
    }
    for piece in parallel::side_by_side(order.iter().collect(), |piece| {
        PartReplay::new(history, keys).replay(piece)
    }) {
        whole.append_piece(&piece?)?;
    }
    whole.nothing_is_missing(excused)
}

/// The replay of one part of an order.
struct PartReplay<'a> {
    history: &'a CompactHistory,
    keys: &'a Keys,
    registers: Vec<RegisterReplay>,
    /// A bit for each operation that has had its turn.
    placed: Vec<u64>,
}

/// The net effect of a replay on one register.
#[derive(Clone)]
struct RegisterReplay {
    /// The value that the register must hold before this piece of the order; absent if any would
    /// do.
    needed: ValueId,
    /// The register's value after this piece of the order; absent if the piece does not touch it.
    left: ValueId,
    first_return: u32,
    last_call: u32,
}

impl RegisterReplay {
    const UNTOUCHED: RegisterReplay = RegisterReplay {
        needed: ValueId::ABSENT,
        left: ValueId::ABSENT,
        first_return: u32::MAX,
        last_call: 0,
    };
}

impl<'a> PartReplay<'a> {
    fn new(history: &'a CompactHistory, keys: &'a Keys) -> Self {
        PartReplay {
            history,
            keys,
            registers: vec![RegisterReplay::UNTOUCHED; keys.len() as usize],
            placed: vec![0; history.len().div_ceil(64)],
        }
    }

    /// Replays one piece of the order.
    fn replay(mut self, order: &[u32]) -> Result<Self, String> {
        for &op in order {
            let op = op as usize;
            if self.is_placed(op) {
                return Err(self.error_at(op, "stands in the order twice"));
            }
            self.placed[op / 64] |= 1 << (op % 64);
            self.place(op)?;
        }
        Ok(self)
    }

    fn place(&mut self, op: usize) -> Result<(), String> {
        let row = &self.history.rows()[op];
        let register = &mut self.registers[self.keys.number(row.key) as usize];
        if row.returned < register.last_call {
            return Err(self.error_at(op, "comes after one called when it had returned"));
        }
        let Some(RowEffect { saw, left }) = effect(row) else {
            return Err(self.error_at(op, "cannot be in an order"));
        };
        if register.left == ValueId::ABSENT {
            register.needed = saw;
        } else if saw != ValueId::ABSENT && saw != register.left {
            return Err(self.error_at(op, "cannot happen at its place"));
        }
        register.left = left;
        register.first_return = register.first_return.min(row.returned);
        register.last_call = register.last_call.max(row.called);
        Ok(())
    }

    /// Appends a separately replayed piece, and checks that its values and times fit.
    fn append_piece(&mut self, piece: &PartReplay<'_>) -> Result<(), String> {
        for (placed, more) in self.placed.iter_mut().zip(&piece.placed) {
            if *placed & more != 0 {
                return Err("an operation stands in two pieces of the order".to_owned());
            }
            *placed |= more;
        }
        let touched = |(_, then): &(_, &RegisterReplay)| then.left != ValueId::ABSENT;
        let registers = self.registers.iter_mut().zip(&piece.registers);
        for (now, then) in registers.filter(touched) {
            let fits = then.needed == ValueId::ABSENT || then.needed == now.left;
            if !fits || then.first_return < now.last_call {
                return Err("a piece of the order cannot follow on the one before".to_owned());
            }
            now.left = then.left;
            now.last_call = now.last_call.max(then.last_call);
        }
        Ok(())
    }

    fn nothing_is_missing(&self, excused: &[bool]) -> Result<(), String> {
        let gaps = (0..)
            .zip(&self.placed)
            .filter(|(_, bits)| **bits != u64::MAX);
        let around = gaps.flat_map(|(at, _)| 64 * at..self.history.len().min(64 * (at + 1)));
        let absent = around.filter(|&op| !self.is_placed(op));
        let mut missing = absent.filter(|&op| {
            let row = &self.history.rows()[op];
            row.fate.happened() && !excused[self.keys.number(row.key) as usize]
        });
        match missing.next() {
            Some(op) => Err(self.error_at(op, "completed, but the order lacks it")),
            None => Ok(()),
        }
    }

    fn is_placed(&self, op: usize) -> bool {
        self.placed[op / 64] >> (op % 64) & 1 == 1
    }

    fn error_at(&self, op: usize, problem: &str) -> String {
        format!("operation {} {problem}", self.history.index(op))
    }
}

struct RowEffect {
    /// The value that the operation found; absent if any would do.
    saw: ValueId,
    /// The register's value afterwards.
    left: ValueId,
}

/// The effect of an operation on a register; `None` if it cannot have taken effect.
fn effect(row: &Row) -> Option<RowEffect> {
    let (saw, left) = match (row.action, row.fate) {
        (Action::Read, Fate::Completed) => (row.answer, row.answer),
        (Action::Write, Fate::Completed | Fate::Unknown) => (ValueId::ABSENT, row.argument),
        (Action::Cas, Fate::Swapped | Fate::Unknown) => (row.argument, row.replacement),
        (Action::Cas, Fate::NotSwapped) if row.answer != row.argument => (row.answer, row.answer),
        _ => return None,
    };
    (left != ValueId::ABSENT).then_some(RowEffect { saw, left })
}

//! A cell whose values are written once each, judged by its
//! [zones](crate::objects::register::zones).

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::CellOp;
use crate::decide::hints::Decided;
use crate::objects::register::model::{CellInput, CellOutput};
use crate::objects::register::zones::{INITIAL, NONE, Times, ZoneRow, Zones};
use crate::spec::partition::narrow;
use crate::spec::verdict::Algorithm;

/// Decides a cell, if zones cover it.
pub(super) fn decide(initial: &Value, ops: &[CellOp]) -> Option<Decided> {
    let zoned = zones(initial, ops)?.judge(&Operations(ops), 1);
    let source = |row: u32| ops[row as usize].source;
    let order = zoned.order.into_iter().flatten().map(source).collect();
    Some(Decided {
        algorithm: Algorithm::Zones,
        order: zoned.conflicts.is_empty().then_some(order),
        steps: ops.len() as u64,
    })
}

/// Gives the zone algorithm the times of a register's operations. Row `n` is operation `n`.
struct Operations<'a>(&'a [CellOp]);

impl Times for Operations<'_> {
    fn called(&self, row: u32) -> u32 {
        self.0[row as usize].called + 1
    }

    fn returned(&self, row: u32) -> u32 {
        let returned = self.0[row as usize].returned;
        returned.map_or(NONE, |returned| returned + 1)
    }
}

/// Feeds the operations of one cell to the zone algorithm, which decides a register in linear time
/// if each value is written once. The cell is its only register, number 0. `None` if an operation
/// is not covered, or a value is written twice.
fn zones(initial: &Value, ops: &[CellOp]) -> Option<Zones> {
    let times = Operations(ops);
    let mut values: FxHashMap<&Value, u32> = FxHashMap::default();
    values.insert(initial, INITIAL);

    // Each operation names at most two values.
    let mut zones = Zones::new(1, 2 * ops.len(), ops.len());
    for (number, op) in (0..).zip(ops) {
        let (saw, made) = match role(op) {
            ClusterRole::Other => return None,
            ClusterRole::Bystander => continue,
            ClusterRole::Reader(value) => (Some(value), None),
            ClusterRole::Writer(value) => (None, Some(value)),
            ClusterRole::Both(old, new) => (Some(old), Some(new)),
        };

        // The initial value has an id of its own, and the others count from 0.
        let mut id = |value: Option<_>| {
            let next = narrow(values.len() - 1);
            value.map_or(NONE, |value| *values.entry(value).or_insert(next))
        };
        let row = ZoneRow {
            called: times.called(number),
            returned: times.returned(number),
            register: 0,
            saw: id(saw),
            made: id(made),
        };
        zones.add_row(number, row);

        // A second write of a value marks the register as not covered.
        if zones.is_not_covered(0) {
            return None;
        }
    }
    Some(zones)
}

/// Whether an operation reads a value, writes one, or both.
enum ClusterRole<'a> {
    /// The operation read this value.
    Reader(&'a Value),
    /// The operation wrote this value, or may have.
    Writer(&'a Value),
    /// The operation replaced the first value by the second, or may have.
    Both(&'a Value, &'a Value),
    /// A read of unknown outcome, which constrains nothing.
    Bystander,
    /// An operation that zones do not cover.
    Other,
}

fn role(op: &CellOp) -> ClusterRole<'_> {
    let required = op.returned.is_some();
    match (&op.input, &op.seen) {
        (CellInput::Read | CellInput::Contains, None) if !required => ClusterRole::Bystander,
        (CellInput::Read, Some(CellOutput::Value(value))) => ClusterRole::Reader(value),
        (CellInput::Write(value), _) => ClusterRole::Writer(value),
        (CellInput::Cas(old, new), Some(CellOutput::Swapped)) => ClusterRole::Both(old, new),
        (CellInput::Cas(old, new), None) if !required => ClusterRole::Both(old, new),
        (CellInput::Cas(old, _), Some(CellOutput::NotSwapped(Some(actual)))) if actual != old => {
            ClusterRole::Reader(actual)
        }
        _ => ClusterRole::Other,
    }
}

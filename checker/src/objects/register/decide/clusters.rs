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

/// Converts the operations of one register into input for the zone algorithm, which checks them in
/// linear time. Returns `None` if it cannot handle an operation, or if a value is written twice.
fn zones(initial: &Value, ops: &[CellOp]) -> Option<Zones> {
    const REGISTER_COUNT: u32 = 1;
    const MOST_VALUES_PER_OP: usize = 2;

    let times = Operations(ops);
    let mut value_ids = ZoneValueIds::new(initial);
    let mut zones = Zones::new(REGISTER_COUNT, MOST_VALUES_PER_OP * ops.len(), ops.len());
    for (number, op) in (0..).zip(ops) {
        let mut row = row_without_values(&times, number);
        match role(op) {
            ClusterRole::Other => return None,
            ClusterRole::Bystander => continue,
            ClusterRole::Reader(value) => row.saw = value_ids.intern(value),
            ClusterRole::Writer(value) => row.made = value_ids.intern(value),
            ClusterRole::Both(old, new) => {
                row.saw = value_ids.intern(old);
                row.made = value_ids.intern(new);
            }
        }
        zones.add_row(number, row);

        // Give up at once if that was the second write of a value.
        if zones.is_not_covered(ONLY_REGISTER) {
            return None;
        }
    }
    Some(zones)
}

/// The number under which the zone algorithm knows the cell.
const ONLY_REGISTER: u32 = 0;

/// A row with the times of the operation `number`, which neither reads nor writes yet.
fn row_without_values(times: &Operations<'_>, number: u32) -> ZoneRow {
    ZoneRow {
        called: times.called(number),
        returned: times.returned(number),
        register: ONLY_REGISTER,
        saw: NONE,
        made: NONE,
    }
}

/// The ids of a cell's values. The initial value has [`INITIAL`], and the others count from 0.
struct ZoneValueIds<'a>(FxHashMap<&'a Value, u32>);

impl<'a> ZoneValueIds<'a> {
    fn new(initial: &'a Value) -> Self {
        let mut ids = FxHashMap::default();
        ids.insert(initial, INITIAL);
        ZoneValueIds(ids)
    }

    /// The id of `value`, which gets the next free one if it is new.
    fn intern(&mut self, value: &'a Value) -> u32 {
        let next = narrow(self.0.len() - 1);
        *self.0.entry(value).or_insert(next)
    }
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

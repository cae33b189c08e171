//! A batch while it is paired: its values get the numbers that they have in the history.

use testimony_core::compact::{ValueId, Values};
use testimony_core::vocabulary::Complaint;
use testimony_core::{HistoryError, Place, Shape};

use crate::columns::row::{Batch, Datum, EventRow};
use crate::parse::jsonl::EventLine;

/// A batch and the numbers of the values that it holds, as far as they are known.
pub(super) struct NumberedBatch<'a> {
    pub(super) scanned: &'a Batch,
    pub(super) ids: Vec<ValueId>,
    pub(super) recall: Recall<'a>,
}

/// Reads the whole event of a row again.
pub(super) type Recall<'a> = &'a dyn Fn(&Batch, &EventRow) -> EventLine;

impl NumberedBatch<'_> {
    /// The number of a value, a new one if it has none yet.
    pub(super) fn intern(&mut self, datum: Datum, values: &mut Values) -> ValueId {
        match datum {
            Datum::Absent => ValueId::ABSENT,
            Datum::Null => ValueId::NULL,
            Datum::Int(integer) => values.intern_integer(integer),
            Datum::Held(place) => {
                let place = place as usize;
                if self.ids[place] == ValueId::ABSENT {
                    self.ids[place] = values.intern(&self.scanned.held[place]);
                }
                self.ids[place]
            }
            Datum::Truth(_) | Datum::Pair(_) => values.intern(&self.scanned.value(datum)),
        }
    }

    /// The number of a value, if it has one.
    pub(super) fn find(&self, datum: Datum, values: &Values) -> Option<ValueId> {
        match datum {
            Datum::Int(integer) => values.find_integer(integer),
            Datum::Held(place) if self.ids[place as usize] != ValueId::ABSENT => {
                Some(self.ids[place as usize])
            }
            other => values.find(&self.scanned.value(other)),
        }
    }

    /// The parts of a list of two, if it was read as one.
    pub(super) fn pair(&self, datum: Datum) -> Option<[Datum; 2]> {
        match datum {
            Datum::Pair(place) => Some(self.scanned.pairs[place as usize]),
            _ => None,
        }
    }

    /// Whether a value has this shape.
    pub(super) fn admits(&self, shape: Shape, datum: Datum) -> bool {
        match (shape, datum) {
            (Shape::Any, _) | (Shape::Int, Datum::Int(_)) => true,
            _ => shape.admits(&self.scanned.value(datum)),
        }
    }

    /// The whole event of a row, read again.
    pub(super) fn event(&self, row: &EventRow) -> EventLine {
        (self.recall)(self.scanned, row)
    }

    /// The error for a row, with its position.
    pub(super) fn error_at(&self, row: &EventRow, line: u32, complaint: Complaint) -> HistoryError {
        let Complaint { part, problem } = complaint;
        let columns = self.event(row).columns;
        let column = match part(&columns) {
            0 => columns.event,
            column => column,
        };
        HistoryError {
            place: Place { line, column },
            problem,
        }
    }
}

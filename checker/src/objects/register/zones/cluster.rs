//! The operations of one value of one register.

use super::{NONE, ZoneRow};

/// A summary of the write and the reads of one value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cluster {
    /// The earliest return among the value's write and reads.
    pub(super) first_return: u32,
    /// The latest call among the value's write and reads.
    pub(super) last_call: u32,
    /// The row of the operation that wrote the value.
    pub(super) writer: u32,
    /// The row of the last operation that read the value.
    pub(super) reader: u32,
    /// The first register that had the value.
    pub(super) register: u32,
}

/// A placeholder for the writer of an initial value, which no operation wrote.
pub(super) const START: u32 = NONE - 1;

impl Cluster {
    /// An empty cluster that no register has claimed.
    pub(super) const EMPTY: Cluster = Cluster {
        first_return: NONE,
        last_call: 0,
        writer: NONE,
        reader: NONE,
        register: NONE,
    };

    /// An empty cluster of a register.
    pub(super) fn of(register: u32) -> Self {
        Cluster {
            register,
            ..Cluster::EMPTY
        }
    }

    /// The cluster of a register's initial value.
    pub(super) fn initial(register: u32) -> Self {
        Cluster {
            first_return: 0,
            writer: START,
            ..Cluster::of(register)
        }
    }

    /// Claims the cluster for a register if it is unclaimed, and returns whether that register has
    /// it.
    pub(super) fn belongs_to(&mut self, register: u32) -> bool {
        let first = if self.register == NONE {
            register
        } else {
            self.register
        };
        self.register = first;
        first == register
    }

    /// Extends the cluster's zone by an operation.
    pub(super) fn widen(&mut self, row: &ZoneRow) {
        self.first_return = self.first_return.min(row.returned);
        self.last_call = self.last_call.max(row.called);
    }
}

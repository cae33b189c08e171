//! The operations of one value of one register.

use super::{NONE, ZoneRow};

/// A summary of the write and the reads of one value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cluster {
    /// The first return.
    pub(super) f: u32,
    /// The last call.
    pub(super) s: u32,
    /// The row that wrote it.
    pub(super) writer: u32,
    /// The last row that read it.
    pub(super) reader: u32,
    /// The first register that had the value.
    pub(super) register: u32,
}

/// The writer of an initial value.
pub(super) const START: u32 = NONE - 1;

impl Cluster {
    /// No operations, of no register yet.
    pub(super) const EMPTY: Cluster = Cluster {
        f: NONE,
        s: 0,
        writer: NONE,
        reader: NONE,
        register: NONE,
    };

    /// No operations yet.
    pub(super) fn of(register: u32) -> Self {
        Cluster {
            register,
            ..Cluster::EMPTY
        }
    }

    /// The cluster of a register's initial value.
    pub(super) fn initial(register: u32) -> Self {
        Cluster {
            f: 0,
            writer: START,
            ..Cluster::of(register)
        }
    }

    /// Whether the cluster is that of this register's operations. The first to ask has it.
    pub(super) fn belongs_to(&mut self, register: u32) -> bool {
        let first = if self.register == NONE {
            register
        } else {
            self.register
        };
        self.register = first;
        first == register
    }

    /// One more operation.
    pub(super) fn widen(&mut self, row: &ZoneRow) {
        self.f = self.f.min(row.returned);
        self.s = self.s.max(row.called);
    }
}

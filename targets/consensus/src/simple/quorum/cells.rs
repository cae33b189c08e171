//! A node's copy of the registers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::machine::store::about_bytes;
use crate::replica::Disk;
use crate::replica::node_id::NodeId;

/// Orders the values of a key. No two writes have the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Tag {
    /// Grows with every write that knows of earlier ones.
    pub(crate) number: u64,
    /// The node that carried out the write.
    pub(crate) node: NodeId,
}

/// A value and its tag.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cell {
    /// The value's version. Of two values, the one with the higher tag is the later.
    pub(crate) tag: Tag,
    /// The value; `null` if the key was never written.
    pub(crate) value: Value,
}

/// A record that is saved atomically.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum QuorumRecord {
    /// How often the node has started. It is saved before the first operation after a start.
    Life(u64),
    /// The node has stored a value for a key.
    Cell {
        /// The key.
        key: String,
        /// The value and its tag.
        cell: Cell,
    },
}

/// All registers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cells {
    life: u64,
    cells: BTreeMap<String, Cell>,
}

impl Tag {
    /// A tag that is lower than the tag of any write.
    pub(crate) const NONE: Tag = Tag {
        number: 0,
        node: NodeId(0),
    };

    /// The next higher tag, for a write by `node`.
    pub(super) fn next(self, node: NodeId) -> Tag {
        let number = self.number + 1;
        Tag { number, node }
    }
}

impl Cell {
    /// About how many bytes it takes.
    pub(super) fn bytes(&self) -> usize {
        size_of::<Tag>() + about_bytes(&self.value)
    }
}

impl Cells {
    /// A copy of the saved registers for a restarted node, with one more start counted.
    pub(super) fn next_life(&self) -> Cells {
        Cells {
            life: self.life + 1,
            cells: self.cells.clone(),
        }
    }

    pub(super) fn life(&self) -> u64 {
        self.life
    }

    pub(super) fn get(&self, key: &str) -> Cell {
        self.cells.get(key).cloned().unwrap_or(Cell {
            tag: Tag::NONE,
            value: Value::Null,
        })
    }

    /// Stores `cell` if its tag is higher than the key's current one, and returns whether it did.
    pub(super) fn adopt(&mut self, key: &str, cell: &Cell) -> bool {
        match self.cells.get_mut(key) {
            Some(known) if known.tag >= cell.tag => return false,
            Some(known) => known.clone_from(cell),
            None if cell.tag == Tag::NONE => return false,
            None => drop(self.cells.insert(key.to_owned(), cell.clone())),
        }
        true
    }
}

impl Disk for Cells {
    type Record = QuorumRecord;

    fn save(&mut self, record: &QuorumRecord) {
        match record {
            QuorumRecord::Life(life) => self.life = *life,
            QuorumRecord::Cell { key, cell } => {
                self.adopt(key, cell);
            }
        }
    }
}

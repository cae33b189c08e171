//! A node's copy of the registers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::machine::store::about_bytes;
use crate::replica::Disk;
use crate::replica::node_id::NodeId;

/// Orders the values of a key. No two writes have the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Tag {
    /// Grows with every write that knows of earlier ones.
    pub number: u64,
    /// The node that carried out the write.
    pub node: NodeId,
}

/// A value and its tag.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Cell {
    /// Which of two values is the later one.
    pub tag: Tag,
    /// The value; `null` if the key was never written.
    pub value: Value,
}

/// A record that is saved atomically.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum QuorumRecord {
    /// The node has started so many times, and tells others something for the first time.
    Life(u64),
    /// It keeps this.
    Cell {
        /// Which key.
        key: String,
        /// The value and its tag.
        cell: Cell,
    },
}

/// All registers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Cells {
    life: u64,
    cells: BTreeMap<String, Cell>,
}

impl Tag {
    /// Lower than that of any write.
    pub const NONE: Tag = Tag {
        number: 0,
        node: NodeId(0),
    };

    /// A tag of `node` that is higher.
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
    /// As they are at a start after this was saved.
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

    /// Takes a value unless a later one is there; whether it did.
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

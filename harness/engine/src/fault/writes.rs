//! Which writes of a node fail, and how.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::chance::Chance;
use crate::units::number::counted;

/// The writes and allocations below a node's data folder that fail. The default is all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FailingWrites {
    /// The error that the calls return.
    pub error: WriteError,
    /// How many calls succeed before the first one fails.
    pub skip: u32,
    /// How many calls fail. Without a limit they fail until the heal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub times: Option<u32>,
    /// Whether the first of these calls writes a part of its bytes, and returns their number. It
    /// fails whole if Linux would not cut it short.
    pub cut_short: bool,
    /// Whether only the file of the first such call is affected, so that others can be written.
    pub one_file: bool,
}

/// The error of a failed write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WriteError {
    /// `ENOSPC`. A write into space that its file has already gets `EIO`, unless the disk copies on
    /// write.
    #[default]
    NoSpace,
    /// `EIO`.
    Io,
}

impl FailingWrites {
    pub(crate) fn draw(chance: &mut Chance) -> Self {
        // A save is often several writes, and any of them should get to be the first that fails.
        const SKIPS: &[u32] = &[0, 0, 0, 1, 1, 2, 3, 5];
        // Two calls are a short write and the failure of its retry, which leaves half a record
        // before the later ones.
        const TIMES: &[Option<u32>] = &[Some(1), Some(2), None, None];

        FailingWrites {
            error: chance.one_of(&[WriteError::NoSpace, WriteError::Io]),
            skip: chance.one_of(SKIPS),
            times: chance.one_of(TIMES),
            cut_short: chance.percent(50),
            one_file: chance.percent(50),
        }
    }
}

/// As in `2 writes to one file with EIO (the first is cut short)`.
impl fmt::Display for FailingWrites {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.times {
            Some(times) => f.write_str(&counted(times.into(), "write"))?,
            None => f.write_str("the writes")?,
        }
        if self.one_file && self.times != Some(1) {
            f.write_str(" to one file")?;
        }
        f.write_str(match self.error {
            WriteError::NoSpace => " with ENOSPC",
            WriteError::Io => " with EIO",
        })?;
        match (self.skip, self.cut_short) {
            (0, false) => Ok(()),
            (0, true) => f.write_str(" (the first is cut short)"),
            (skip, false) => write!(f, " (after {skip} that succeed)"),
            (skip, true) => write!(f, " (after {skip} that succeed, the first is cut short)"),
        }
    }
}

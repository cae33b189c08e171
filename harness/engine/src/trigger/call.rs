//! The system calls that a lab can hold back until a trigger has injected its fault.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A system call by which a server changes what its disk keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskCall {
    /// `fsync` and related system calls.
    Sync,
    /// `rename` and related system calls.
    Rename,
}

/// The calls that a trigger on `before` waits for. The default is every sync and rename.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CallPattern {
    /// The kind of call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call: Option<DiskCall>,
    /// A part of the file's path below the data folder. Either name of a rename may have it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// Only every nth such call of a node matches, counted from the start of the faults or episode.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nth: Option<u32>,
}

impl CallPattern {
    /// Whether a call on these files counts towards `nth`.
    pub fn counts(&self, call: DiskCall, files: &[String]) -> bool {
        let is_named = |part: &String| files.iter().any(|file| file.contains(part));
        self.call.is_none_or(|wanted| wanted == call) && self.file.as_ref().is_none_or(is_named)
    }
}

/// As in `sync 3 of "wal"`.
impl fmt::Display for CallPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.call {
            Some(DiskCall::Sync) => "sync",
            Some(DiskCall::Rename) => "rename",
            None => "sync or rename",
        })?;
        self.nth.iter().try_for_each(|nth| write!(f, " {nth}"))?;
        self.file
            .iter()
            .try_for_each(|file| write!(f, " of {file:?}"))
    }
}

//! A plan's `[virtual]`: what a run in the virtual lab depends on besides its seed.

mod difference;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::seed;
use crate::units::span;

pub use difference::Difference;

/// The environment variables by which programs find their libraries and runtimes. A plan records
/// their values, although they come from the environment.
pub const SEARCH_PATHS: [&str; 12] = [
    "CLASSPATH",
    "GEM_HOME",
    "GEM_PATH",
    "JAVA_HOME",
    "LD_LIBRARY_PATH",
    "NODE_PATH",
    "PATH",
    "PYENV_VERSION",
    "PYTHONHOME",
    "PYTHONPATH",
    "PYTHONUSERBASE",
    "VIRTUAL_ENV",
];

/// The table `[virtual]`: the settings of the deterministic lab, which a replay needs besides the
/// seed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Virtual {
    /// Decides, with the seed, the delays of calls and so the order of threads.
    #[serde(with = "seed")]
    pub interleaving: u64,
    /// The variables that a first run takes from its caller, besides the search paths.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub inherit: BTreeSet<String>,
    /// The working directory of commands, relative to the project's root. The first run records it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// Whether the run has read its programs' assertions. Every run records `true`, and a stored
    /// run without it owes no proof of them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub assertions: bool,
    /// Has no effect; see [`Virtual::drop_idle_keys`].
    #[serde(skip_serializing_if = "Option::is_none")]
    exits: Option<bool>,
    /// Has no effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    unbuffered: Option<bool>,
    /// Whether the virtual lab skips work that tests nothing. New plans set it by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lean: Option<bool>,
    /// Has no effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    ending: Option<bool>,
    /// Has no effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<u32>,
    /// The instructions before which threads of the nodes may be held, to show races. A hunt
    /// draws them, unless the scenario has this key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub breakpoints: Option<Vec<CodeAddress>>,
    /// Holds a thread only at the hit of a breakpoint that has this number on its node, counted
    /// from 1. Shrinking sets it, to single out the hold that makes a race.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hit: Option<u64>,
    /// How many instructions of the nodes the run single-steps, to find places for breakpoints.
    /// That does not change the run, so its folder's plan lacks this key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sample: Option<u64>,
    /// The real time that the steps of the sample may take. A slow machine then makes fewer.
    #[serde(skip_serializing_if = "Option::is_none", with = "span::text_option")]
    pub sample_time: Option<Duration>,
    /// One instruction of each loop in which a thread waits for another and counts its rounds. The
    /// first run finds them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub loops: Vec<CodeAddress>,
    /// The environment of the programs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// The fingerprint of this plan's run, once it is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ran: Option<Fingerprint>,
}

impl Virtual {
    /// The breakpoints of the plan, if it has any.
    pub fn breakpoints(&self) -> &[CodeAddress] {
        self.breakpoints.as_deref().unwrap_or_default()
    }

    /// Removes the keys with which a stored plan chose among behaviours of the lab, and returns
    /// their names. Until the plan runs it keeps them, so that a regression prints as it was
    /// written, and thereby shows that the user has not edited it.
    pub fn drop_idle_keys(&mut self) -> Vec<&'static str> {
        let keys = [
            self.exits.take().map(|_| "virtual.exits"),
            self.unbuffered.take().map(|_| "virtual.unbuffered"),
            self.ending.take().map(|_| "virtual.ending"),
            self.revision.take().map(|_| "virtual.revision"),
        ];
        keys.into_iter().flatten().collect()
    }
}

/// An instruction of a program, written as `/box/work/server+0x1a2b`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct CodeAddress {
    /// The path of the program or library in the virtual lab. It is empty for code that is compiled
    /// at run time.
    pub file: String,
    /// The instruction's offset in that file, or else its address in memory.
    pub offset: u64,
}

impl CodeAddress {
    /// The instruction at this offset of a file.
    pub fn new(file: &str, offset: u64) -> Self {
        CodeAddress {
            file: file.to_owned(),
            offset,
        }
    }
}

impl fmt::Display for CodeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{:#x}", self.file, self.offset)
    }
}

impl From<CodeAddress> for String {
    fn from(address: CodeAddress) -> String {
        address.to_string()
    }
}

impl TryFrom<String> for CodeAddress {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parsed = text.rsplit_once("+0x").and_then(|(file, digits)| {
            let offset = u64::from_str_radix(digits, 16).ok()?;
            Some(CodeAddress::new(file, offset))
        });
        parsed.ok_or_else(|| {
            format!(
                "`{text}` is no instruction; write a file and an offset, as in /bin/server+0x1a2b"
            )
        })
    }
}

/// The table `[virtual.ran]`: a hash of a finished run, and the versions and files that it depended
/// on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Fingerprint {
    /// A hash of every system call, its time, and the bytes that it wrote.
    pub digest: String,
    /// Whether a second run was the same; absent if there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated: Option<bool>,
    /// The system calls that the supervisor does not know.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unknown_calls: BTreeSet<String>,
    /// The known differences from Linux that the run met.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub differences: BTreeSet<String>,
    /// The threads that were interrupted by their processor time.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub preempted: BTreeSet<String>,
    /// The version of Testimony.
    pub testimony: String,
    /// The release of Linux.
    pub kernel: String,
    /// The features of the processor that programs choose their code by.
    pub processor: String,
    /// The XXH64 of every program, library and other file that was read, by its path in the box.
    pub files: BTreeMap<String, String>,
}

impl Fingerprint {
    /// Whether the run is known to be repeatable: a second run was the same, and no thread was
    /// preempted.
    pub fn is_repeatable(&self) -> bool {
        self.repeated == Some(true) && self.preempted.is_empty()
    }
}

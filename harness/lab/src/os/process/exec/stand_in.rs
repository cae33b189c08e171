//! Stands in for a node when the lab tries what a machine allows. An installed program would not
//! do: the `sync` of uutils, for one, makes no `fsync`.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read, Write};

/// The file that [`StandIn::Sync`] writes into its working directory.
pub(crate) const FILE: &str = "file";
/// The part of that file which is synced.
pub(crate) const SYNCED: &str = "kept\n";

#[derive(Clone, Copy)]
pub(crate) enum StandIn {
    /// Reads the clock, and then copies its input to its output.
    Echo,
    /// Writes a line, syncs it, and writes another.
    Sync,
}

impl StandIn {
    /// The word that takes the place of a program.
    pub(crate) fn name(self) -> &'static str {
        match self {
            StandIn::Echo => "__echo",
            StandIn::Sync => "__sync",
        }
    }

    pub(super) fn from_name(program: &OsStr) -> Option<Self> {
        [StandIn::Echo, StandIn::Sync]
            .into_iter()
            .find(|stand_in| program == stand_in.name())
    }

    pub(super) fn run(self) -> io::Result<()> {
        match self {
            StandIn::Echo => echo(),
            StandIn::Sync => sync(),
        }
    }
}

fn echo() -> io::Result<()> {
    #[expect(
        clippy::disallowed_methods,
        reason = "a C library may look up the vDSO only now"
    )]
    let _ = std::time::SystemTime::now();

    for byte in io::stdin().lock().bytes() {
        io::stdout().write_all(&[byte?])?;
        io::stdout().flush()?;
    }
    Ok(())
}

fn sync() -> io::Result<()> {
    let mut file = File::create(FILE)?;
    file.write_all(SYNCED.as_bytes())?;
    file.sync_all()?;
    file.write_all(b"lost\n")
}

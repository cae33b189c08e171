//! Follows what another copy of this program says into a file, so that a warning is told when it is
//! given, and not when that process ends.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;

/// The lines of such a file, up to its error.
pub(crate) struct Warnings {
    path: PathBuf,
    /// How many bytes have been handed on.
    read: u64,
}

impl Warnings {
    pub(crate) fn in_file(path: PathBuf) -> Self {
        Warnings { path, read: 0 }
    }

    /// The whole lines since the last call. An interrupt is left out, since this process has heard
    /// the same signal and has said so.
    pub(crate) fn fresh(&mut self) -> Vec<String> {
        let mut bytes = Vec::new();
        // The file may not be there yet.
        let _ = File::open(&self.path).and_then(|mut file| {
            file.seek(SeekFrom::Start(self.read))?;
            file.read_to_end(&mut bytes)
        });
        let lines = bytes.split_inclusive(|byte| *byte == b'\n');
        let lines = lines.take_while(|it| it.ends_with(b"\n") && !it.starts_with(b"error: "));
        let lines = lines.inspect(|it| self.read += it.len() as u64);
        let lines = lines.map(|it| String::from_utf8_lossy(it).trim_end().to_owned());
        lines
            .filter(|it| !it.is_empty() && !it.starts_with("interrupted: "))
            .collect()
    }
}

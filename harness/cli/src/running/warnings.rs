//! Follows the file to which a child process writes its warnings, so that they are printed at once
//! and not when it ends.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;

/// A reader of a child process's warnings. Its final failure comes in a separate file.
pub(crate) struct Warnings {
    path: PathBuf,
    /// How many bytes of the file have been returned as lines.
    read: u64,
}

impl Warnings {
    pub(crate) fn in_file(path: PathBuf) -> Self {
        Warnings { path, read: 0 }
    }

    /// The whole lines since the last call.
    pub(crate) fn fresh(&mut self) -> Vec<String> {
        let mut bytes = Vec::new();
        // The file may not be there yet.
        let _ = File::open(&self.path).and_then(|mut file| {
            file.seek(SeekFrom::Start(self.read))?;
            file.read_to_end(&mut bytes)
        });
        let lines = bytes.split_inclusive(|byte| *byte == b'\n');
        let lines = lines.take_while(|line| line.ends_with(b"\n"));
        let lines = lines.inspect(|line| self.read += line.len() as u64);
        let lines = lines.map(|line| String::from_utf8_lossy(line).trim_end().to_owned());
        lines.filter(|line| !line.is_empty()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_that_the_process_survives_hides_no_later_warning() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "error: no room\nwarning: slow\nwarning: unfini").unwrap();
        let mut warnings = Warnings::in_file(file.path().to_owned());
        assert_eq!(warnings.fresh(), ["error: no room", "warning: slow"]);
        assert!(warnings.fresh().is_empty());
    }
}

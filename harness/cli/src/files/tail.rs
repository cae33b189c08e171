//! A file that grows while it is read.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};

use crate::files::source::{CHUNK, Source};
use crate::shell::failure::Failure;

/// A file that grows.
pub(crate) struct Tail {
    path: PathBuf,
    file: File,
    /// Bytes read.
    at: u64,
    chunk: Vec<u8>,
}

impl Tail {
    pub(crate) fn open(path: &Path) -> Result<Self, Failure> {
        let file = File::open(path).with_context(|| format!("{} cannot be read", path.display()));
        Ok(Tail {
            path: path.to_path_buf(),
            file: file.map_err(Failure::usage)?,
            at: 0,
            chunk: vec![0; CHUNK],
        })
    }

    /// Passes the new bytes to `take` until it returns true. Returns whether there were any.
    pub(crate) fn read(
        &mut self,
        mut take: impl FnMut(&[u8]) -> Result<bool, Failure>,
    ) -> Result<bool, Failure> {
        let start = self.at;
        loop {
            let read = match self.file.read(&mut self.chunk) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                read => read.with_context(|| format!("{} cannot be read", self.path.display())),
            };
            let read = read.map_err(Failure::usage)?;
            self.at += read as u64;
            if read == 0 {
                self.ensure_same_file()?;
                return Ok(self.at > start);
            }
            if take(&self.chunk[..read])? {
                return Ok(true);
            }
        }
    }

    /// The whole file, to be read again from its beginning.
    pub(crate) fn into_source(self) -> Source {
        Source::File(self.path)
    }

    /// Fails if the file was truncated, removed or replaced, since a history may only grow.
    fn ensure_same_file(&self) -> Result<(), Failure> {
        let name = self.path.display();
        let at = self.at;
        let held = self.file.metadata().map_err(Failure::usage)?;
        if held.len() < at {
            return Err(Failure::usage(anyhow!(
                "{name} was cut to {} bytes after {at} had been read",
                held.len()
            )));
        }
        if is_replaced(&held, &self.path) {
            return Err(Failure::usage(anyhow!(
                "{name} was replaced or removed after {at} bytes had been read"
            )));
        }
        Ok(())
    }
}

#[cfg(unix)]
fn is_replaced(held: &std::fs::Metadata, path: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    std::fs::metadata(path).map_or(true, |there| {
        (there.dev(), there.ino()) != (held.dev(), held.ino())
    })
}

#[cfg(not(unix))]
fn is_replaced(_held: &std::fs::Metadata, _path: &Path) -> bool {
    false
}

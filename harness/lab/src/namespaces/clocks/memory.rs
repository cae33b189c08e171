//! Reads and writes the memory of another process.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use crate::os::kernel::{self, Trace};
use crate::os::process::family;

/// The most that is searched of a mapping. Function addresses lie among a program's variables, not
/// in its large heap.
const SEARCHED_BYTES_MAX: u64 = 64 << 20;
const PIECE_BYTES: u64 = 1 << 20;
const WORD_BYTES: usize = size_of::<usize>();
const POLL_INTERVAL: Duration = Duration::from_micros(200);

/// The memory of a process. The open file keeps referring to it even if its pid is reused.
#[derive(Debug)]
pub(super) struct Memory {
    process: u32,
    file: File,
}

/// A mapped region of a process's memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mapping {
    pub(super) start: u64,
    pub(super) length: u64,
    permissions: String,
    name: String,
}

impl Memory {
    pub(super) fn open(process: u32) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let file = options
            .read(true)
            .write(true)
            .open(format!("/proc/{process}/mem"))?;
        Ok(Memory { process, file })
    }

    /// Where the vDSO is; `None` if the process has none.
    pub(super) fn vdso(&self) -> io::Result<Option<Mapping>> {
        let found = self
            .mappings()?
            .into_iter()
            .find(|mapping| mapping.name == "[vdso]");
        Ok(found)
    }

    pub(super) fn read(&self, at: u64, length: u64) -> io::Result<Vec<u8>> {
        let length = usize::try_from(length).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        self.file.read_exact_at(&mut bytes, at)?;
        Ok(bytes)
    }

    /// Writes to a stopped process, also where it may only read, and reads back what was written.
    pub(super) fn write(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        // A kernel with CONFIG_PROC_MEM_FORCE_PTRACE or CONFIG_PROC_MEM_NO_FORCE refuses the first
        // way. The second fails if a debugger traces the process already.
        if self.file.write_all_at(bytes, at).is_err() {
            self.write_as_tracer(at, bytes)?;
        }
        if self.read(at, bytes.len() as u64)? != bytes {
            return Err(io::Error::other("a write to its memory had no effect"));
        }
        Ok(())
    }

    fn write_as_tracer(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        // A tracer writes whole words, so complete the first and the last.
        let at = usize::try_from(at).map_err(io::Error::other)?;
        let offset = at % WORD_BYTES;
        let start = at - offset;
        let length = (offset + bytes.len()).next_multiple_of(WORD_BYTES);
        let mut image = self.read(start as u64, length as u64)?;
        image[offset..offset + bytes.len()].copy_from_slice(bytes);

        kernel::trace(self.process, Trace::Seize)?;
        let written = self.poke(start, &image);
        kernel::trace(self.process, Trace::Detach)?;

        // A detached process needs the processor once to stop again. Until then it could not be
        // written to, and a paused node would look like one that has to be continued.
        let mut patience = family::EFFECT_DEADLINE;
        while !family::is_stopped(self.process) && !patience.is_zero() {
            std::thread::sleep(POLL_INTERVAL);
            patience = patience.saturating_sub(POLL_INTERVAL);
        }
        written
    }

    fn poke(&self, start: usize, image: &[u8]) -> io::Result<()> {
        let (words, _) = image.as_chunks::<WORD_BYTES>();
        for (index, word) in words.iter().enumerate() {
            let at = start + index * WORD_BYTES;
            let word = usize::from_ne_bytes(*word);
            kernel::trace(self.process, Trace::Poke { at, word })?;
        }
        Ok(())
    }

    /// Whether one of the addresses is kept among the variables of the program. Small mappings are
    /// searched first: the large ones are constants or a heap, where it hardly ever is.
    pub(super) fn mentions(&self, addresses: &[u64]) -> io::Result<bool> {
        let mut mappings = self.mappings()?;
        mappings.retain(Mapping::has_variables);
        mappings.sort_by_key(|mapping| mapping.length);
        Ok(mappings
            .iter()
            .any(|mapping| self.holds(mapping, addresses)))
    }

    fn holds(&self, mapping: &Mapping, addresses: &[u64]) -> bool {
        let searched = mapping.length.min(SEARCHED_BYTES_MAX);
        let mut pieces = (0..searched).step_by(1 << 20);
        pieces.any(|offset| {
            let length = PIECE_BYTES.min(searched - offset);
            // Memory that cannot be read at the moment counts as empty.
            let piece = self.read(mapping.start + offset, length);
            let piece = piece.unwrap_or_default();
            let (words, _) = piece.as_chunks::<8>();
            words
                .iter()
                .any(|word| addresses.contains(&u64::from_ne_bytes(*word)))
        })
    }

    fn mappings(&self) -> io::Result<Vec<Mapping>> {
        let text = fs::read_to_string(format!("/proc/{}/maps", self.process))?;
        Ok(text.lines().filter_map(Mapping::parse).collect())
    }
}

impl Mapping {
    /// A line of `/proc/PID/maps`: range, permissions, offset, device, inode, name.
    fn parse(line: &str) -> Option<Mapping> {
        let mut words = line.split_whitespace();
        let (start, end) = words.next()?.split_once('-')?;
        let permissions = words.next()?.to_owned();
        let name = words.nth(3).unwrap_or_default().to_owned();
        let start = u64::from_str_radix(start, 16).ok()?;
        let length = u64::from_str_radix(end, 16).ok()?.checked_sub(start)?;
        Some(Mapping {
            start,
            length,
            permissions,
            name,
        })
    }

    /// Whether the region may hold variables: it is private, not executable, and not the kernel's.
    fn has_variables(&self) -> bool {
        let fits = self.permissions.starts_with('r') && self.permissions.ends_with("-p");
        fits && !self.name.starts_with("[v")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::process::{Child, Spawner, Start, has_become_its_program};
    use crate::testing::{eventually, launcher};

    #[test]
    fn a_line_of_the_map_is_read() {
        let line = "7f4c2a40b000-7f4c2a40d000 r-xp 00000000 00:00 0                  [vdso]";
        let mapping = Mapping::parse(line).unwrap();
        assert_eq!((mapping.start, mapping.length), (0x7f4c_2a40_b000, 0x2000));
        assert_eq!(mapping.name, "[vdso]");
        assert!(!mapping.has_variables());
        let data = Mapping::parse("5000-6000 rw-p 00001000 fe:00 1234 /usr/bin/program").unwrap();
        assert!(data.has_variables());
        for line in ["", "5000 rw-p", "6000-5000 rw-p 0 0 0", "x-y r--p 0 0 0"] {
            assert_eq!(Mapping::parse(line), None, "{line}");
        }
    }

    #[tokio::test]
    async fn a_tracer_writes_where_the_file_may_not_and_leaves_the_process_paused() {
        let folder = tempfile::tempdir().unwrap();
        let spawner = Spawner::new(launcher()).unwrap();
        let start =
            Start::with_log_file("sleep", &["1000".to_owned()], folder.path().join("output"));
        let child = Child::new(spawner.start(start).await.unwrap()).unwrap();
        eventually(|| has_become_its_program(child.pid()).unwrap()).await;
        child.pause().await.unwrap();

        let process = child.pid();
        if let Err(error) = kernel::trace(process, Trace::Seize) {
            return prerequisites::skip_without("clocks", &format!("ptrace fails: {error}"));
        }
        assert!(!child.has_ended(), "a stop was taken for an exit");
        kernel::trace(process, Trace::Detach).unwrap();
        family::await_stopped(process).await.unwrap();

        let file = File::open(format!("/proc/{process}/mem")).unwrap();
        let read_only = Memory { process, file };
        let vdso = read_only.vdso().unwrap().unwrap();
        let at = vdso.start + vdso.length - 24;
        let mut expected = read_only.read(at, 24).unwrap();
        for (offset, bytes) in [(5, &b"across words"[..]), (21, b"end")] {
            read_only.write(at + offset as u64, bytes).unwrap();
            expected[offset..offset + bytes.len()].copy_from_slice(bytes);
            assert_eq!(read_only.read(at, 24).unwrap(), expected);
            assert!(family::is_stopped(process));
        }
        child.resume().await.unwrap();
    }

    #[test]
    fn this_process_keeps_what_it_keeps() {
        let memory = Memory::open(std::process::id()).unwrap();
        let kept = Box::new(0x1234_5678_9abc_def1_u64);
        assert!(memory.mentions(&[*kept]).unwrap());
        let at = std::ptr::from_ref(&*kept) as u64;
        assert_eq!(memory.read(at, 8).unwrap(), kept.to_ne_bytes());
        assert!(memory.read(0, 8).is_err(), "nothing is at 0");
    }
}

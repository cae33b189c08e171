//! Records a run's digest, by which runs are compared, and the warnings for the user.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use testimony_engine::plan::virtual_lab::Difference;
use xxhash_rust::xxh64::{Xxh64, xxh64};

use super::call::Call;
use crate::clocks::START;
use crate::kernel::names;
use crate::terms::landmarks::Landmark;
use crate::terms::{Account, Ending, paths};

/// How much of what a call writes is shown in a trace.
const TRACED_BYTES: usize = 80;

pub(crate) struct Journal {
    digest: Xxh64,
    pub(crate) calls: u64,
    trace: Option<BufWriter<File>>,
    pub(crate) unknown_calls: BTreeSet<String>,
    differences: BTreeSet<Difference>,
    pub(crate) preempted: BTreeSet<String>,
    pub(crate) files: BTreeSet<PathBuf>,
}

impl Journal {
    pub(super) fn new(trace: bool) -> io::Result<Self> {
        let create = || File::create(Path::new(paths::FOLDER).join(paths::TRACE));
        Ok(Journal {
            digest: Xxh64::new(0),
            calls: 0,
            trace: trace.then(create).transpose()?.map(BufWriter::new),
            unknown_calls: BTreeSet::new(),
            differences: BTreeSet::new(),
            preempted: BTreeSet::new(),
            files: BTreeSet::new(),
        })
    }

    /// Adds one try of a call to the digest and the trace. Its arguments are left out, because
    /// another kernel may use other addresses.
    pub(crate) fn call(&mut self, now: u64, call: &Call) {
        self.calls += 1;
        for word in [now.cast_signed(), call.thread.0.into(), call.number] {
            self.digest.update(&word.to_le_bytes());
        }
        self.trace(|| {
            let time = Duration::from_nanos(now - START).as_secs_f64();
            let process = call.process.0;
            let thread = call.thread.0;
            format!(
                "{time:.9} {process}/{thread} {}",
                names::of_call(call.number)
            )
        });
    }

    /// Adds the bytes that the current call writes to the digest and the trace.
    pub(crate) fn written(&mut self, bytes: &[u8]) {
        self.digest.update(bytes);
        self.trace(|| {
            let start = bytes[..bytes.len().min(TRACED_BYTES)].escape_ascii();
            format!(
                "    {} bytes, {:016x}: {start}",
                bytes.len(),
                xxh64(bytes, 0)
            )
        });
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest.digest()
    }

    pub(crate) fn note_difference(&mut self, difference: Difference) {
        self.differences.insert(difference);
    }

    /// Appends a line to the trace, if there is one. Errors are ignored.
    fn trace(&mut self, line: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            let _ = writeln!(trace, "{}", line());
        }
    }

    pub(crate) fn close(
        self,
        ending: Ending,
        elapsed: Duration,
        landmarks: Vec<Landmark>,
        length: Duration,
    ) -> Account {
        let differences = self.differences.into_iter().map(Difference::stored);
        Account {
            ending,
            digest: self.digest.digest(),
            elapsed,
            landmarks,
            length,
            holds: Vec::new(),
            sample: None,
            calls: self.calls,
            unknown_calls: self.unknown_calls,
            differences: differences.map(str::to_owned).collect(),
            preempted: self.preempted,
            // Drop paths that are not UTF-8, because the run's result is sent as JSON.
            files: BTreeSet::from_iter(
                self.files
                    .into_iter()
                    .filter(|path| path.to_str().is_some()),
            ),
        }
    }
}

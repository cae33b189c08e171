//! Follows the files into which the run's programs write their assertions.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use testimony_engine::finding::own::Assertions;
use testimony_engine::finding::{Finding, FindingKind, Monitor};
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{ClientPlace, Nanos, NodeName, RunSpec};

use crate::lab::error::LabError;
use crate::os::process::{assertion_files, secrets_of};
use crate::recording::folder::Folder;

/// The most that one start of a program may write, in MiB.
const FILE_MAX: u64 = 64;
/// So many of a node's latest files stay open, since a node may consist of several programs.
const OPEN_MAX: usize = 4;

pub(in crate::run) struct AssertionWatch {
    writers: Vec<AssertingProgram>,
    pub(in crate::run) seen: Assertions,
    secrets: Secrets,
    summary: PathBuf,
    /// Whether any program has written a line, as an SDK does when it starts.
    has_sdk: bool,
}

/// A node or another program, with the files of its latest starts.
struct AssertingProgram {
    name: String,
    node: Option<NodeName>,
    output: PathBuf,
    starts: u64,
    files: VecDeque<AssertionFile>,
}

struct AssertionFile {
    file: File,
    read: u64,
    /// The beginning of a line whose end has not been written yet.
    rest: Vec<u8>,
}

impl AssertionWatch {
    pub(in crate::run) fn new(plan: &RunSpec, folder: &Folder) -> Self {
        let mut writers = Vec::new();
        let mut add = |is_there: bool, name: &str, node: Option<&NodeName>, output| {
            writers.extend(
                (is_there && plan.reads_assertions()).then(|| AssertingProgram {
                    name: name.to_owned(),
                    node: node.cloned(),
                    output,
                    starts: 0,
                    files: VecDeque::new(),
                }),
            );
        };
        let has_client = plan.description().is_some_and(|it| it.client.is_some());
        let are_beside = has_client && plan.clients_at == Some(ClientPlace::Beside);
        for node in &plan.node_names() {
            add(true, node.as_str(), Some(node), folder.node(node));
            add(
                are_beside,
                "The client program",
                None,
                folder.file("client").join(node.as_str()),
            );
        }
        for (name, is_there) in [
            ("client", has_client),
            ("workload", plan.workload_program().is_some()),
            ("check", plan.keys().own_test.check.is_some()),
        ] {
            add(
                is_there,
                &format!("The {name} program"),
                None,
                folder.file(name),
            );
        }
        AssertionWatch {
            writers,
            seen: Assertions::default(),
            has_sdk: false,
            secrets: secrets_of(plan).unwrap_or_default(),
            summary: folder.file(Assertions::FILE),
        }
    }

    /// Reports the failures that were written since the last call.
    pub(in crate::run) fn read(&mut self, now: Nanos, monitor: &mut Monitor) {
        for writer in &mut self.writers {
            let (text, name) = (writer.fresh_lines(), writer.name.as_str());
            let unread = |why: String| {
                let text = format!(
                    "{name} wrote assertions that cannot be read ({why}). To run without them, \
                     set `findings.assertions = false`."
                );
                vec![Finding::untested(FindingKind::Assertion, now, text)]
            };
            let mut report =
                |findings: Vec<Finding>| findings.into_iter().for_each(|it| monitor.report(it));
            let text = text.map_err(|why| report(unread(why))).unwrap_or_default();
            self.has_sdk |= !text.is_empty();
            for line in self.secrets.redact(&text).lines() {
                report(
                    self.seen
                        .read(now, (name, writer.node.as_ref()), line)
                        .unwrap_or_else(unread),
                );
            }
        }
    }

    /// Writes down which assertions were met, once the programs have ended.
    pub(in crate::run) fn finish(self) -> Result<(), LabError> {
        self.writers
            .iter()
            .for_each(|it| assertion_files::remove_empty(&it.output));
        if !self.has_sdk {
            return Ok(());
        }
        let text = serde_json::to_vec_pretty(&self.seen).expect("assertions are words");
        fs::write(&self.summary, text).map_err(LabError::write(&self.summary))
    }
}

impl AssertingProgram {
    fn fresh_lines(&mut self) -> Result<String, String> {
        while let Ok(file) = File::open(assertion_files::path(&self.output, self.starts + 1)) {
            self.starts += 1;
            self.files.push_back(AssertionFile {
                file,
                read: 0,
                rest: Vec::new(),
            });
        }
        let lines = self
            .files
            .iter_mut()
            .map(AssertionFile::fresh_lines)
            .collect();
        self.files
            .drain(..self.files.len().saturating_sub(OPEN_MAX));
        lines
    }
}

impl AssertionFile {
    fn fresh_lines(&mut self) -> Result<String, String> {
        let length = self
            .file
            .seek(SeekFrom::End(0))
            .map_err(|it| it.to_string())?;
        if length > FILE_MAX << 20 {
            return Err(format!("one start may write at most {FILE_MAX} MiB"));
        }
        if length < self.read {
            (self.read, self.rest) = (0, Vec::new());
        }
        let mut bytes = vec![0; usize::try_from(length - self.read).unwrap_or_default()];
        // A file that is truncated just now is read from its start at the next call.
        if self.file.read_exact_at(&mut bytes, self.read).is_err() {
            return Ok(String::new());
        }
        self.read = length;
        let end = bytes
            .iter()
            .rposition(|it| *it == b'\n')
            .map_or(0, |at| self.rest.len() + at + 1);
        self.rest.append(&mut bytes);
        Ok(String::from_utf8_lossy(self.rest.drain(..end).as_slice()).into_owned())
    }
}

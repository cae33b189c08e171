//! Follows the files into which the run's programs write their assertions.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use serde_json::{Deserializer, Value as Json};
use testimony_engine::finding::own::Assertions;
use testimony_engine::finding::{Finding, FindingKind, Monitor};
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{ClientPlace, Nanos, NodeName, Plan};

use crate::lab::error::LabError;
use crate::os::process::{assertion_files, secrets_of};
use crate::recording::folder::Folder;

/// The largest assertion file that one start of a program may write, in MiB.
const FILE_MAX: u64 = 64;
/// How many of a node's latest assertion files stay open. A node may consist of several programs,
/// each with a file.
const OPEN_MAX: usize = 4;

pub(in crate::run) struct AssertionWatch {
    writers: Vec<AssertingProgram>,
    seen: Assertions,
    secrets: Secrets,
    summary: PathBuf,
    /// Whether any program has written to its assertion file, as an Antithesis SDK does when it
    /// starts.
    has_sdk: bool,
    last_met_by_test: Option<Nanos>,
}

/// A node or another program, with the assertion files of its latest starts.
struct AssertingProgram {
    name: String,
    node: Option<NodeName>,
    /// Whether this is one of the user's test programs: the workload program or the final check.
    is_of_test: bool,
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
    pub(in crate::run) fn new(plan: &Plan, folder: &Folder) -> Self {
        let writers = if plan.reads_assertions() {
            AssertingProgram::all_of(plan, folder)
        } else {
            Vec::new()
        };
        AssertionWatch {
            writers,
            seen: Assertions::default(),
            has_sdk: false,
            last_met_by_test: None,
            secrets: secrets_of(plan).unwrap_or_default(),
            summary: folder.file(Assertions::FILE),
        }
    }

    /// Reports the failures that were written since the last call.
    pub(in crate::run) fn read(&mut self, now: Nanos, monitor: &mut Monitor) {
        self.read_lines(now, monitor, AssertingProgram::fresh_lines);
    }

    /// When the workload program or the check last met an assertion. One that a node meets does
    /// not show that the workload works.
    pub(in crate::run) fn last_met_by_test(&self) -> Option<Nanos> {
        self.last_met_by_test
    }

    /// Parses the new lines that `read_new_lines` returns from each program's file of assertions.
    /// Reports failed assertions and unreadable lines to the monitor.
    fn read_lines(
        &mut self,
        now: Nanos,
        monitor: &mut Monitor,
        read_new_lines: fn(&mut AssertingProgram) -> Result<String, String>,
    ) {
        for program in &mut self.writers {
            let text = read_new_lines(program).unwrap_or_else(|why| {
                monitor.report(unreadable(&program.name, &why, now));
                String::new()
            });
            self.has_sdk |= !text.is_empty();

            let hits_before = self.seen.hits();
            for line in text.lines() {
                let line = redacted(line, &self.secrets);
                record_assertion(&line, program, now, &mut self.seen, monitor);
            }

            // Count only test programs: a node's assertion does not show that the workload works.
            if program.is_of_test && self.seen.hits() > hits_before {
                self.last_met_by_test = Some(now);
            }
        }
    }

    /// Reads the last, unterminated assertion lines, and writes the summary of all assertions. The
    /// programs must have ended.
    pub(in crate::run) fn finish(
        &mut self,
        now: Nanos,
        monitor: &mut Monitor,
    ) -> Result<(), LabError> {
        self.read_lines(now, monitor, AssertingProgram::last_lines);
        self.writers
            .iter()
            .for_each(|writer| assertion_files::remove_empty(&writer.output));
        if !self.has_sdk {
            return Ok(());
        }
        let text = serde_json::to_vec_pretty(&self.seen).expect("assertions are words");
        fs::write(&self.summary, text).map_err(LabError::write(&self.summary))
    }
}

/// A line of assertions without secrets. Only the texts that a finding quotes are changed, since a
/// value such as `always` or `message` also occurs in the syntax of the line.
fn redacted<'a>(line: &'a str, secrets: &Secrets) -> Cow<'a, str> {
    if !secrets.occur_in(line) {
        return Cow::Borrowed(line);
    }
    let mut redacted = String::new();
    for parsed in Deserializer::from_str(line.trim_start_matches('\0')).into_iter::<Json>() {
        let Ok(mut parsed) = parsed else {
            return secrets.redact(line);
        };
        for field in ["message", "location", "details"] {
            if let Some(quoted) = parsed.pointer_mut(&format!("/antithesis_assert/{field}")) {
                redact_texts(quoted, secrets);
            }
        }
        redacted += &parsed.to_string();
    }
    Cow::Owned(redacted)
}

fn redact_texts(value: &mut Json, secrets: &Secrets) {
    match value {
        Json::String(text) => *text = secrets.redact(text).into_owned(),
        Json::Array(items) => {
            for item in items {
                redact_texts(item, secrets);
            }
        }
        Json::Object(entries) => {
            for (key, mut entry) in std::mem::take(entries) {
                redact_texts(&mut entry, secrets);
                entries.insert(secrets.without_words().redact(&key).into_owned(), entry);
            }
        }
        Json::Number(number) if secrets.occur_in(&number.to_string()) => {
            *value = secrets.redact(&number.to_string()).into_owned().into();
        }
        _ => {}
    }
}

/// Adds the assertion in `line` to those `seen`, and reports it if it failed or cannot be parsed.
fn record_assertion(
    line: &str,
    program: &AssertingProgram,
    now: Nanos,
    seen: &mut Assertions,
    monitor: &mut Monitor,
) {
    let name = program.name.as_str();
    match seen.read(now, (name, program.node.as_ref()), line) {
        Ok(findings) => {
            for finding in findings {
                monitor.report(finding);
            }
        }
        Err(why) => monitor.report(unreadable(name, &why, now)),
    }
}

/// The finding that the assertions of the program `name` cannot be read.
fn unreadable(name: &str, why: &str, now: Nanos) -> Finding {
    let text = format!(
        "{name} wrote assertions that cannot be read ({why}). To run without them, \
         set `findings.assertions = false`."
    );
    Finding::untested(FindingKind::Assertion, now, text)
}

impl AssertingProgram {
    fn new(name: &str, output: PathBuf) -> Self {
        AssertingProgram {
            name: format!("The {name} program"),
            node: None,
            is_of_test: false,
            output,
            starts: 0,
            files: VecDeque::new(),
        }
    }

    fn for_test(name: &str, folder: &Folder) -> Self {
        AssertingProgram {
            is_of_test: true,
            ..Self::new(name, folder.file(name))
        }
    }

    fn all_of(plan: &Plan, folder: &Folder) -> Vec<Self> {
        let has_client = plan.system.as_ref().is_some_and(|own| own.client.is_some());
        let mut all = Vec::new();
        for node in plan.node_names() {
            all.push(AssertingProgram {
                name: node.to_string(),
                node: Some(node.clone()),
                ..Self::new("", folder.node(&node))
            });
            if has_client && plan.clients_at == Some(ClientPlace::Beside) {
                let output = folder.file("client").join(node.as_str());
                all.push(Self::new("client", output));
            }
        }

        if has_client {
            all.push(Self::new("client", folder.file("client")));
        }
        if plan.workload_program().is_some() {
            all.push(Self::for_test("workload", folder));
        }
        if plan.keys.own_test.check.is_some() {
            all.push(Self::for_test("check", folder));
        }
        all
    }

    /// The lines that still lacked a newline when the run was over. Later lines do not count, since
    /// the lab was stopping the programs by then.
    fn last_lines(&mut self) -> Result<String, String> {
        self.files
            .iter_mut()
            .map(AssertionFile::last_line)
            .collect()
    }

    fn fresh_lines(&mut self) -> Result<String, String> {
        while let Ok(file) = File::open(assertion_files::path(&self.output, self.starts + 1)) {
            self.starts += 1;
            self.files.push_back(AssertionFile {
                file,
                read: 0,
                rest: Vec::new(),
            });
        }
        let mut lines = String::new();
        while self.files.len() > OPEN_MAX
            && let Some(mut oldest) = self.files.pop_front()
        {
            lines += &oldest.fresh_lines()?;
            lines += &oldest.last_line()?;
        }
        for file in &mut self.files {
            lines += &file.fresh_lines()?;
        }
        Ok(lines)
    }
}

impl AssertionFile {
    /// The line that lacked its newline at the last read, as far as it is written now. A torn line
    /// is returned too, and then breaks the run, because it may be a failed assertion.
    fn last_line(&mut self) -> Result<String, String> {
        if self.rest.is_empty() {
            return Ok(String::new());
        }
        let completed = self.fresh_lines()?;
        let rest = String::from_utf8_lossy(&self.rest);
        Ok(format!("{}\n", completed.lines().next().unwrap_or(&rest)))
    }

    fn fresh_lines(&mut self) -> Result<String, String> {
        let length = self
            .file
            .seek(SeekFrom::End(0))
            .map_err(|error| error.to_string())?;
        if length > FILE_MAX << 20 {
            return Err(format!("one start may write at most {FILE_MAX} MiB"));
        }
        // The SDK has truncated the file.
        if length < self.read {
            self.read = 0;
            self.rest = Vec::new();
        }
        let mut bytes = vec![0; usize::try_from(length - self.read).unwrap_or_default()];
        // A file that is truncated just now is read from its start at the next call.
        if self.file.read_exact_at(&mut bytes, self.read).is_err() {
            return Ok(String::new());
        }
        self.read = length;
        let end = bytes
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |at| self.rest.len() + at + 1);
        self.rest.append(&mut bytes);
        Ok(String::from_utf8_lossy(self.rest.drain(..end).as_slice()).into_owned())
    }
}

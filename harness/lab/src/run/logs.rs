//! Follows the nodes' output files, line by line.

pub(super) mod sifting;

use std::fs::File;
use std::io::{Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use testimony_box::inside;
use testimony_engine::finding::Stream;
use testimony_engine::trigger::{EventPattern, NodeEvent};
use testimony_engine::{NodeName, OutputSizes, Plan};

use crate::lab::events::EventSink;
use crate::os::process::{catch_up, secrets_of};
use crate::recording::folder::Folder;
use sifting::{Sieve, Sifted, UNSIFTED_BYTES, sift};

/// How often the logs are read for triggers. A fault that a log line triggers may come this much
/// later.
const TRIGGER_INTERVAL: Duration = Duration::from_millis(10);
/// A buffer for a file or a pipe is written in multiples of this size, wherever its lines end.
const BUFFER_BLOCK: u64 = 4096;

/// Both output files of every node.
pub(super) struct LogFollower {
    files: Vec<LogFile>,
}

struct LogFile {
    node: NodeName,
    stream: Stream,
    file: OutputFile,
    /// The offset up to which the log has been read.
    read: u64,
    /// The thread that sifts a flood, so that the clients go on meanwhile.
    sifter: Option<JoinHandle<Sifted>>,
    /// The log's length when the run was over. Its node may write faster than the log is read.
    final_length: Option<u64>,
}

impl LogFollower {
    pub(super) fn new(folder: &Folder, nodes: &[NodeName]) -> Self {
        let mut files = Vec::new();
        for node in nodes {
            let streams = [Stream::Stdout, Stream::Stderr].into_iter();
            files.extend(
                streams
                    .zip(OutputSizes::STREAMS)
                    .map(|(stream, name)| LogFile {
                        node: node.clone(),
                        stream,
                        file: OutputFile::at(folder.node(node).join(name)),
                        read: 0,
                        sifter: None,
                        final_length: None,
                    }),
            );
        }
        LogFollower { files }
    }

    /// Ignores what the nodes log from now on. The next `read` waits for all the rest.
    pub(super) fn stop_following(&mut self) {
        for log in &mut self.files {
            catch_up(&log.file.path);
            log.final_length = Some(log.file.look().map_or(0, |(_, length)| length));
        }
    }

    /// Whether no node has written anything.
    pub(super) fn are_empty(&mut self) -> bool {
        let mut files = self.files.iter_mut();
        files.all(|log| log.file.look().is_none_or(|(_, length)| length == 0))
    }

    /// Whether the node may keep lines in a buffer: it has written nothing at all, or its standard
    /// output ends inside a line, where a block does.
    pub(super) fn seems_to_buffer(&mut self, node: &NodeName) -> bool {
        let mut has_written = false;
        for log in self.files.iter_mut().filter(|log| log.node == *node) {
            let Some((file, length @ 1..)) = log.file.look() else {
                continue;
            };
            has_written = true;
            let mut last = [0];
            if log.stream == Stream::Stdout
                && length.is_multiple_of(BUFFER_BLOCK)
                && file.read_exact_at(&mut last, length - 1).is_ok()
                && last != *b"\n"
            {
                return true;
            }
        }
        !has_written
    }

    /// Reports each line to the triggers of `plan`, until the future is dropped.
    pub(super) async fn report_to(mut self, sink: EventSink, plan: Plan) {
        let secrets = secrets_of(&plan).unwrap_or_default();
        let mut texts = Vec::new();
        for trigger in &plan.keys.triggers {
            if let EventPattern::Log(text) = &trigger.on {
                texts.push(text.clone());
            }
        }
        let sieve_secrets = secrets.clone();
        let sieve: Sieve = Arc::new(move |line| {
            let original = sieve_secrets.restore(line);
            texts.iter().position(|text| original.contains(text))
        });

        loop {
            self.read(None, &sieve, |node, _, line| {
                // Triggers record lines, so of the original they get only the texts they await.
                let original = secrets.restore(line);
                let mut reported = line.to_owned();
                for trigger in &plan.keys.triggers {
                    if let EventPattern::Log(text) = &trigger.on
                        && original.contains(text)
                        && !reported.contains(text)
                    {
                        reported = format!("{reported} {text}");
                    }
                }
                sink.report(node.as_str(), NodeEvent::Log(reported));
            });
            tokio::time::sleep(TRIGGER_INTERVAL).await;
        }
    }

    /// Hands on the complete lines since the last call, and also the incomplete line of a node that
    /// has `ended`. Of a flood it hands on the end and what the `sieve` wants, at a later call.
    pub(super) fn read(
        &mut self,
        ended: Option<&NodeName>,
        sieve: &Sieve,
        mut take: impl FnMut(&NodeName, Stream, &str),
    ) {
        for file in &mut self.files {
            let text = file.read(ended == Some(&file.node), sieve);
            for line in text.lines() {
                take(&file.node, file.stream, line);
            }
        }
    }
}

impl LogFile {
    fn read(&mut self, has_ended: bool, sieve: &Sieve) -> String {
        // In the box a search takes no time, so nothing is gained by putting it off.
        let must_wait = has_ended || self.final_length.is_some() || inside::is_inside();
        // A flood keeps its copying thread busy, and catching up would only wait for that.
        if must_wait || self.sifter.is_none() {
            catch_up(&self.file.path);
        }

        let mut text = String::new();
        let sifter = self
            .sifter
            .take_if(|sifter| must_wait || sifter.is_finished());
        if let Some(Ok(sifted)) = sifter.map(JoinHandle::join) {
            self.read = sifted.end;
            text = sifted.text;
        }
        if self.sifter.is_some() {
            return text;
        }
        let Some((file, length)) = self.file.look() else {
            return text;
        };

        let stretch = self.read..self.final_length.unwrap_or(length);
        let is_flood = stretch.end.saturating_sub(stretch.start) > UNSIFTED_BYTES;
        if is_flood && !must_wait {
            self.sifter = start_sifter(file, stretch.clone(), sieve);
        }
        if self.sifter.is_none() {
            let sifted = sift(file, stretch, has_ended, sieve);
            self.read = sifted.end;
            text.push_str(&sifted.text);
        }
        text
    }
}

/// `None` if the machine has no thread or descriptor to spare.
fn start_sifter(file: &File, stretch: Range<u64>, sieve: &Sieve) -> Option<JoinHandle<Sifted>> {
    let file = file.try_clone().ok()?;
    let sieve = Arc::clone(sieve);
    let builder = thread::Builder::new().name("sifter".to_owned());
    builder
        .spawn(move || sift(&file, stretch, false, &sieve))
        .ok()
}

/// One of a node's output files. It stays open once it exists, because a seek then gives its
/// length, and the virtual lab's scheduler does not stop at a seek.
pub(super) struct OutputFile {
    path: PathBuf,
    file: Option<File>,
}

impl OutputFile {
    pub(super) fn at(path: PathBuf) -> Self {
        OutputFile { path, file: None }
    }

    /// The file and its present length. A node that the lab does not start has none.
    pub(super) fn look(&mut self) -> Option<(&File, u64)> {
        if self.file.is_none() {
            self.file = File::open(&self.path).ok();
        }
        let mut file = self.file.as_ref()?;
        Some((file, file.seek(SeekFrom::End(0)).ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sieve() -> Sieve {
        Arc::new(|line| ["BUG", "noise"].iter().position(|text| line.contains(text)))
    }

    #[test]
    fn a_flood_loses_no_wanted_line_and_keeps_its_end() {
        let root = tempfile::tempdir().unwrap();
        let nodes = [NodeName::numbered(1)];
        let folder = Folder::create(root.path(), &nodes).unwrap();
        let mut follower = LogFollower::new(&folder, &nodes);
        let flood = format!("{}\n", "noise ".repeat(50)).repeat(20_000);
        let mut log = format!("BUG 1\n{flood}BUG 2\nits cause\n{flood}");
        let mut lines = Vec::new();
        let path = folder.node(&nodes[0]).join("stdout");

        std::fs::write(&path, &log).unwrap();
        follower.read(None, &sieve(), |_, _, line| lines.push(line.to_owned()));
        assert!(lines.is_empty(), "the caller does not wait for a flood");

        log.extend(["BUG 3\n", flood.as_str(), "the end\n"]);
        std::fs::write(&path, &log).unwrap();
        follower.stop_following();
        std::fs::write(&path, log + "BUG 4\n").unwrap();
        follower.read(None, &sieve(), |_, _, line| lines.push(line.to_owned()));
        assert!(lines.len() < 5_000, "{}", lines.len());
        lines.retain(|line| !line.starts_with("noise"));
        assert_eq!(lines, ["BUG 1", "BUG 2", "its cause", "BUG 3", "the end"]);
    }

    #[test]
    fn a_line_comes_once_and_whole_unless_its_node_has_ended() {
        let root = tempfile::tempdir().unwrap();
        let node = NodeName::numbered(1);
        let nodes = [node.clone()];
        let folder = Folder::create(root.path(), &nodes).unwrap();
        let mut follower = LogFollower::new(&folder, &nodes);
        let mut lines = Vec::new();
        for (text, ended) in [
            ("a\nb", None),
            ("a\nbc\nd", None),
            ("a\nbc\nd", Some(&node)),
        ] {
            std::fs::write(folder.node(&node).join("stderr"), text).unwrap();
            follower.read(ended, &sieve(), |_, _, line| lines.push(line.to_owned()));
        }
        assert_eq!(lines, ["a", "bc", "d"]);
    }

    #[test]
    fn a_node_seems_to_buffer_if_it_is_silent_or_writes_in_blocks() {
        let root = tempfile::tempdir().unwrap();
        let nodes = [NodeName::numbered(1)];
        let folder = Folder::create(root.path(), &nodes).unwrap();
        let block = "line\n".repeat(1_000)[..4096].to_owned();
        for (stdout, stderr, expected) in [
            ("", "", true),
            ("", "started\n", false),
            ("started\nhalf a li", "", false),
            (&block, "started\n", true),
        ] {
            std::fs::write(folder.node(&nodes[0]).join("stdout"), stdout).unwrap();
            std::fs::write(folder.node(&nodes[0]).join("stderr"), stderr).unwrap();
            let seems = LogFollower::new(&folder, &nodes).seems_to_buffer(&nodes[0]);
            assert_eq!(seems, expected, "{stdout:.20} {stderr}");
        }
    }
}

//! Follows the nodes' output files, line by line.

use std::fs::File;
use std::io::{Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Duration;

use testimony_engine::finding::Stream;
use testimony_engine::trigger::{EventPattern, NodeEvent};
use testimony_engine::{NodeName, OutputSizes, RunSpec};

use crate::lab::events::EventSink;
use crate::os::process::{catch_up, secrets_of};
use crate::recording::folder::Folder;

/// The most that is read of a file at a time. Of a node that writes faster, lines are skipped.
const CHUNK_MAX: u64 = 256 * 1024;
/// The most bytes of a log that are read at a time if the run searches it. A skipped line could
/// then hide a finding.
pub(super) const SEARCHED_CHUNK_MAX: u64 = 16 << 20;
/// How often the logs are read for triggers. A fault that a log line triggers may come this much
/// later.
const TRIGGER_INTERVAL: Duration = Duration::from_millis(10);

/// A buffer for a file or a pipe is written in multiples of this size, wherever its lines end.
const BUFFER_BLOCK: u64 = 4096;

/// Both output files of every node.
pub(super) struct LogFollower {
    files: Vec<LogFile>,
    pub(super) chunk_max: u64,
}

struct LogFile {
    node: NodeName,
    stream: Stream,
    file: OutputFile,
    /// The offset up to which the log has been read.
    read: u64,
    has_skipped: bool,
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
                        has_skipped: false,
                    }),
            );
        }
        LogFollower {
            files,
            chunk_max: CHUNK_MAX,
        }
    }

    /// A node that has logged so fast that some of its lines were skipped, if there is one.
    pub(super) fn flooding(&self) -> Option<&NodeName> {
        Some(&self.files.iter().find(|file| file.has_skipped)?.node)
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
    pub(super) async fn report_to(mut self, sink: EventSink, plan: RunSpec) {
        let secrets = secrets_of(&plan).unwrap_or_default();
        loop {
            self.read(None, |node, _, line| {
                // Triggers record lines, so of the original they get only the texts they await.
                let original = secrets.restore(line);
                let mut reported = line.to_owned();
                for trigger in &plan.keys().triggers {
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
    /// has `ended`.
    pub(super) fn read(
        &mut self,
        ended: Option<&NodeName>,
        mut take: impl FnMut(&NodeName, Stream, &str),
    ) {
        for file in &mut self.files {
            let bytes = file
                .read(ended == Some(&file.node), self.chunk_max)
                .unwrap_or_default();
            for line in String::from_utf8_lossy(&bytes).lines() {
                take(&file.node, file.stream, line);
            }
        }
    }
}

impl LogFile {
    fn read(&mut self, has_ended: bool, chunk_max: u64) -> Option<Vec<u8>> {
        catch_up(&self.file.path);
        let (file, length) = self.file.look()?;
        if length <= self.read {
            return None;
        }
        self.has_skipped |= length - self.read > chunk_max;
        self.read = self.read.max(length.saturating_sub(chunk_max));
        let mut bytes = vec![0; usize::try_from(length - self.read).ok()?];
        file.read_exact_at(&mut bytes, self.read).ok()?;
        if !has_ended {
            let last = bytes.iter().rposition(|byte| *byte == b'\n');
            bytes.truncate(last.map_or(0, |at| at + 1));
        }
        self.read += bytes.len() as u64;
        Some(bytes)
    }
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
            follower.read(ended, |_, _, line| lines.push(line.to_owned()));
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

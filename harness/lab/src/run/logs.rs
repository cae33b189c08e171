//! Follows the nodes' output files, line by line.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;

use testimony_engine::finding::Stream;
use testimony_engine::trigger::NodeEvent;
use testimony_engine::{NodeName, OutputSizes};

use crate::lab::events::EventSink;
use crate::recording::folder::Folder;

/// The most that is read of a file at a time. Of a node that writes faster, lines are skipped.
const CHUNK_MAX: u64 = 256 * 1024;
/// How often the files are read for triggers, and so how late a strike at a log line may be.
const TRIGGER_INTERVAL: Duration = Duration::from_millis(10);

/// Both output files of every node.
pub(super) struct LogFollower {
    files: Vec<LogFile>,
}

struct LogFile {
    node: NodeName,
    stream: Stream,
    path: PathBuf,
    /// How many bytes have been handed on.
    read: u64,
}

impl LogFollower {
    pub(super) fn new(folder: &Folder, nodes: &[NodeName]) -> Self {
        let mut files = Vec::new();
        for node in nodes {
            let streams = [Stream::Stdout, Stream::Stderr].into_iter();
            files.extend(streams.zip(OutputSizes::STREAMS).map(|(stream, name)| {
                let (node, path) = (node.clone(), folder.node(node).join(name));
                LogFile {
                    node,
                    stream,
                    path,
                    read: 0,
                }
            }));
        }
        LogFollower { files }
    }

    /// Reports each line to the triggers, until the future is dropped.
    pub(super) async fn report_to(mut self, sink: EventSink) {
        loop {
            self.read(None, |node, _, line| {
                sink.report(node.as_str(), NodeEvent::Log(line.to_owned()));
            });
            tokio::time::sleep(TRIGGER_INTERVAL).await;
        }
    }

    /// Hands on the complete lines since the last call, and also the incomplete line of a node that
    /// has `ended`. A node that the lab does not start has no files.
    pub(super) fn read(
        &mut self,
        ended: Option<&NodeName>,
        mut take: impl FnMut(&NodeName, Stream, &str),
    ) {
        for file in &mut self.files {
            let bytes = file.read(ended == Some(&file.node)).unwrap_or_default();
            for line in String::from_utf8_lossy(&bytes).lines() {
                take(&file.node, file.stream, line);
            }
        }
    }
}

impl LogFile {
    fn read(&mut self, has_ended: bool) -> io::Result<Vec<u8>> {
        let (length, mut bytes) = (self.path.metadata()?.len(), Vec::new());
        if length <= self.read {
            return Ok(bytes);
        }
        self.read = self.read.max(length.saturating_sub(CHUNK_MAX));
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(self.read))?;
        file.take(CHUNK_MAX).read_to_end(&mut bytes)?;
        if !has_ended {
            let last = bytes.iter().rposition(|byte| *byte == b'\n');
            bytes.truncate(last.map_or(0, |at| at + 1));
        }
        self.read += bytes.len() as u64;
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_comes_once_and_whole_unless_its_node_has_ended() {
        let (root, node) = (tempfile::tempdir().unwrap(), NodeName::numbered(1));
        let nodes = [node.clone()];
        let folder = Folder::create(root.path(), &nodes).unwrap();
        let (mut follower, mut lines) = (LogFollower::new(&folder, &nodes), Vec::new());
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
}

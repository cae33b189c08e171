//! Notes how the nodes' output grows, so that a report can quote the lines of a moment.

use std::fs::File;
use std::io::Write;

use testimony_engine::{Nanos, NodeName, OutputSizes};

use crate::recording::folder::Folder;
use crate::run::logs::OutputFile;

/// Records the sizes of the nodes' logs over time. Reports use them only to quote log lines, so no
/// error here ends a run.
pub(super) struct OutputWatch {
    file: Option<File>,
    nodes: Vec<NodeOutput>,
}

struct NodeOutput {
    node: NodeName,
    files: [OutputFile; 2],
    /// The sizes of the files that were last recorded.
    known: [u64; 2],
}

impl OutputWatch {
    pub(super) fn create(folder: &Folder, nodes: &[NodeName]) -> Self {
        let files = |node| {
            OutputSizes::STREAMS.map(|stream| OutputFile::at(folder.node(node).join(stream)))
        };
        let nodes = nodes.iter().map(|node| NodeOutput {
            node: node.clone(),
            files: files(node),
            known: [0; 2],
        });
        OutputWatch {
            file: File::create(folder.file(OutputSizes::FILE)).ok(),
            nodes: nodes.collect(),
        }
    }

    pub(super) fn note(&mut self, time: Nanos) {
        let size = |file: &mut OutputFile| file.look().map_or(0, |(_, length)| length);
        for NodeOutput { node, files, known } in &mut self.nodes {
            let bytes = files.each_mut().map(size);
            if std::mem::replace(known, bytes) == bytes {
                continue;
            }
            let sizes = OutputSizes::new(time, node.clone(), bytes);
            let mut line = serde_json::to_vec(&sizes).expect("sizes are words and numbers");
            line.push(b'\n');
            self.file.take_if(|file| file.write_all(&line).is_err());
        }
    }
}

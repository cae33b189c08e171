//! Warns of lines that may have stayed in a node's buffer, in the labs that give it no terminal.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use testimony_engine::{NodeName, NodeSource, OutputSizes, RunSpec};
use testimony_report::LogFile;

use crate::shell::console;

/// Warns if the run in `folder` has searched the output of nodes that seem to buffer it.
pub(super) fn warn(plan: &RunSpec, folder: &Path) {
    let lab = plan.lab_kind().row();
    let lacks_terminal = lab.has_interleavings || lab.nodes == NodeSource::Containers;
    // The bundled and the packaged servers flush their lines.
    if !lacks_terminal || plan.system.is_none() || !plan.searches_node_output() {
        return;
    }
    let suspects = suspects(folder, &plan.node_names());
    if suspects.is_empty() {
        return;
    }
    let names: Vec<&str> = suspects.iter().map(NodeName::as_str).collect();
    console::warn(&format!(
        "the stdout of {} is empty or ends inside a line, and the {} lab cannot search \
         lines that stay in a buffer: flush each line or log to stderr, and print a whole line to \
         stdout to end this warning",
        names.join(", "),
        lab.name
    ));
}

/// The nodes whose standard output did not end with a whole line when the run last searched it. The
/// files may be longer, because a node can flush its buffer when the lab stops it.
fn suspects(folder: &Path, nodes: &[NodeName]) -> Vec<NodeName> {
    let index = fs::read_to_string(folder.join(OutputSizes::FILE)).unwrap_or_default();
    let mut lengths = BTreeMap::new();
    for line in index.lines() {
        if let Ok(sizes) = serde_json::from_str::<OutputSizes>(line) {
            let [stdout, _stderr] = sizes.bytes;
            lengths.insert(sizes.node, stdout);
        }
    }
    let last_byte = |node: &NodeName| {
        let offset = lengths.get(node)?.checked_sub(1)?;
        let path = folder.join(LogFile::new(node.as_str(), "stdout").path);
        let mut byte = [0];
        File::open(path)
            .ok()?
            .read_exact_at(&mut byte, offset)
            .ok()?;
        Some(byte)
    };
    let is_suspect = |node: &&NodeName| last_byte(node) != Some(*b"\n");
    nodes.iter().filter(is_suspect).cloned().collect()
}

#[cfg(test)]
mod tests {
    use testimony_engine::Nanos;

    use super::*;

    #[test]
    fn a_node_is_suspect_unless_it_had_written_a_whole_line_before_it_was_stopped() {
        let folder = tempfile::tempdir().unwrap();
        let nodes = [1, 2, 3].map(NodeName::numbered);
        let mut index = String::new();
        for (node, length) in nodes.iter().zip([0, 2, 4]) {
            let output = folder.path().join("nodes").join(node.as_str());
            fs::create_dir_all(&output).unwrap();
            fs::write(output.join("stdout"), "one\ntwo\n").unwrap();
            let sizes = OutputSizes::new(Nanos::ZERO, node.clone(), [length, 9]);
            index += &(serde_json::to_string(&sizes).unwrap() + "\n");
        }
        fs::write(folder.path().join(OutputSizes::FILE), index).unwrap();
        assert_eq!(suspects(folder.path(), &nodes), nodes[..2]);
    }
}

//! When the nodes wrote their output: the lines of `output-sizes.jsonl`.

use serde::{Deserialize, Serialize};

use crate::cluster::node::NodeName;
use crate::units::nanos::Nanos;

/// The sizes of a node's output files, noted whenever they have changed. Programs write times in
/// many formats or not at all, so this is how a report finds the lines of a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputSizes {
    /// When the sizes were measured.
    pub time: Nanos,
    /// The node whose output files were measured.
    pub node: NodeName,
    /// The bytes in each of [`OutputSizes::STREAMS`].
    pub bytes: [u64; 2],
}

impl OutputSizes {
    /// The file in a run's folder that holds these measurements.
    pub const FILE: &'static str = "output-sizes.jsonl";
    /// The output files in a node's folder.
    pub const STREAMS: [&'static str; 2] = ["stdout", "stderr"];

    /// One measurement.
    pub fn new(time: Nanos, node: NodeName, bytes: [u64; 2]) -> Self {
        OutputSizes { time, node, bytes }
    }
}

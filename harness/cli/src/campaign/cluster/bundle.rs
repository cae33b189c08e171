//! As much of a run's folder as fits into a line of a shard's log.

use std::path::{Path, PathBuf};

use crate::campaign::cluster::log::BYTES_MAX;
use crate::files::disk;
use crate::files::pack::{self, Contents};
use crate::files::run_folder::{PAGE, UNSHRUNK};

/// The files that show a finding and repeat its run, without the history and the logs.
const EVIDENCE: [&str; 8] = [
    "plan.toml",
    UNSHRUNK,
    PAGE,
    "counterexample.jsonl",
    "findings.jsonl",
    "strikes.json",
    "summary.json",
    "verdict.json",
];

/// How much of a folder is packed.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Extent {
    All,
    Evidence,
    Plan,
}

/// Packs the chosen files of a run's folder as a tar archive. `None` if they are gone or too large.
pub(crate) fn pack(run: &Path, extent: Extent) -> Option<Vec<u8>> {
    let mut files = match extent {
        Extent::All => Contents::list(run).files,
        Extent::Evidence => EVIDENCE.map(PathBuf::from).into(),
        Extent::Plan => vec![EVIDENCE[0].into()],
    };
    files.retain(|file| run.join(file).is_file());
    let size: u64 = files.iter().map(|file| disk::size(&run.join(file))).sum();
    if files.is_empty() || size > BYTES_MAX / 2 {
        return None;
    }
    let mut bytes = Vec::new();
    pack::archive(run, &files, &mut bytes).ok()?;
    Some(bytes)
}

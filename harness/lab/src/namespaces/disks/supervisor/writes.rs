//! Fails a node's writes to its data files, or cuts them short.

use std::path::{Path, PathBuf};

use testimony_engine::{FailingWrites, WriteError};

use super::Supervisor;
use crate::namespaces::disks::data_writes::DataWrite;
use crate::namespaces::disks::{WriteCounts, Writes};
use crate::os::kernel::{Decision, StoppedCall};

#[derive(Debug, Default)]
pub(super) struct WritePolicy {
    /// The real path of the node's data folder, if its writes are intercepted.
    data: Option<PathBuf>,
    writes: Writes,
    /// The calls since `writes` was set.
    counts: WriteCounts,
    /// The inode of the file on which the first of those calls has failed.
    first_file: Option<u64>,
}

impl Supervisor {
    /// Also intercepts the writes of the programs that start from now on.
    pub(crate) fn intercept_writes(&self, data: &Path) {
        let data = data.canonicalize().unwrap_or_else(|_| data.to_owned());
        self.shared.orders().writes.data = Some(data);
    }

    /// Sets how the writes to data files are treated from now on, and counts them from zero.
    /// Returns the counts until now.
    pub(crate) fn decide_writes(&self, writes: Writes) -> WriteCounts {
        let policy = &mut self.shared.orders().writes;
        policy.writes = writes;
        policy.first_file = None;
        std::mem::take(&mut policy.counts)
    }

    pub(crate) fn write_counts(&self) -> WriteCounts {
        self.shared.orders().writes.counts
    }
}

impl WritePolicy {
    pub(super) fn is_on(&self) -> bool {
        self.data.is_some()
    }

    /// The answer to a call that is to fail or be cut short. `None` for every other call.
    pub(super) fn spoil(&mut self, call: &StoppedCall) -> Option<Decision> {
        if self.writes == Writes::Unwatched {
            return None;
        }
        let write = DataWrite::of(call, self.data.as_ref()?)?;

        let decision = match self.writes {
            Writes::NoRoom if write.needs_room() => write.fail(WriteError::NoSpace),
            Writes::Fail(failing) if self.is_due(failing, write.inode()) => {
                let is_first = self.first_file.replace(write.inode()).is_none();
                if is_first
                    && failing.cut_short
                    && let Some(decision) = write.cut_short()
                {
                    self.counts.cut_short += 1;
                    return Some(decision);
                }
                write.fail(failing.error)
            }
            _ => {
                self.counts.passed += 1;
                return None;
            }
        };
        self.counts.failed += 1;
        Some(decision)
    }

    fn is_due(&self, failing: FailingWrites, inode: u64) -> bool {
        let is_other_file = self.first_file.is_some_and(|first| first != inode);
        let is_used_up = failing
            .times
            .is_some_and(|times| self.counts.spoilt() >= times.into());
        let is_spared = is_used_up || (failing.one_file && is_other_file);
        self.counts.passed >= failing.skip.into() && !is_spared
    }
}

//! Fails a node's writes to its data files, or cuts them short.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use testimony_engine::{DiskRule, DiskRules, FailingWrites, WriteError};

use super::Supervisor;
use crate::namespaces::disks::caller::Caller;
use crate::namespaces::disks::data_writes::{DataWrite, reserved_by};
use crate::namespaces::disks::room::Reservations;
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
    /// How many settings of [`Writes::Fail`] have hit a call.
    faults: u64,
    reserved: Reservations,
    rules: DiskRules,
    /// For each of those rules, the files whose writes have failed otherwise than on ext4.
    effects: BTreeMap<DiskRule, BTreeSet<PathBuf>>,
}

impl Supervisor {
    /// Also intercepts the writes of the programs that start from now on.
    pub(crate) fn intercept_writes(&self, data: &Path, rules: DiskRules) {
        let data = data.canonicalize().unwrap_or_else(|_| data.to_owned());
        let policy = &mut self.shared.orders().writes;
        policy.data = Some(data);
        policy.rules = rules;
    }

    /// For each disk rule that is stricter than ext4, the files whose writes it has changed.
    pub(crate) fn write_effects(&self) -> BTreeMap<DiskRule, BTreeSet<PathBuf>> {
        self.shared.orders().writes.effects.clone()
    }

    /// Sets how the writes to data files are treated from now on, and counts them from zero.
    /// Returns the counts until now.
    pub(crate) fn decide_writes(&self, writes: Writes) -> WriteCounts {
        let policy = &mut self.shared.orders().writes;
        policy.writes = writes;
        policy.first_file = None;
        std::mem::take(&mut policy.counts)
    }

    /// How many faults of failing writes have hit a call of the node.
    pub(crate) fn write_faults(&self) -> u64 {
        self.shared.orders().writes.faults
    }

    pub(crate) fn write_counts(&self) -> WriteCounts {
        self.shared.orders().writes.counts
    }
}

impl WritePolicy {
    pub(super) fn is_on(&self) -> bool {
        self.data.is_some()
    }

    /// Whether writes are intercepted, and this call is one to a data file.
    pub(super) fn is_to_data(&self, call: &StoppedCall) -> bool {
        let data = self.data.as_ref();
        data.is_some_and(|data| DataWrite::of(call, data).is_some())
    }

    /// The answer to a call that is to fail or be cut short. `None` for every other call.
    pub(super) fn spoil(&mut self, call: &StoppedCall) -> Option<Decision> {
        let decision = self.decide(call);
        if decision.is_none() && self.is_on() {
            self.follow_reservation(call);
        }
        decision
    }

    fn decide(&mut self, call: &StoppedCall) -> Option<Decision> {
        if self.writes == Writes::Unwatched {
            return None;
        }
        let write = DataWrite::of(call, self.data.as_ref()?)?;

        let writes = self.writes;
        let error = match writes {
            Writes::NoRoom if write.needs_room(&self.reserved) => WriteError::NoSpace,
            Writes::NoRoom if write.has_own_room(&self.reserved) && self.copies(&write) => {
                WriteError::NoSpace
            }
            Writes::Fail(failing) if self.is_due(failing, write.inode()) => {
                let is_first = self.first_file.replace(write.inode()).is_none();
                self.faults += u64::from(is_first);
                if is_first
                    && failing.cut_short
                    && let Some(decision) = self.cut_short(&write)
                {
                    return Some(decision);
                }
                // Only the device can fail a write that has its room. Letting it pass would make
                // half of these faults miss a server that preallocates its log.
                let has_room = failing.error == WriteError::NoSpace
                    && write.has_own_room(&self.reserved)
                    && !self.copies(&write);
                if has_room {
                    WriteError::Io
                } else {
                    failing.error
                }
            }
            _ => {
                self.counts.passed += 1;
                return None;
            }
        };
        self.counts.failed += 1;
        Some(write.fail(error))
    }

    fn cut_short(&mut self, write: &DataWrite) -> Option<Decision> {
        let short = write.cut_short(self.rules.has(DiskRule::TornAppends))?;
        if short.is_torn {
            self.record_effect(DiskRule::TornAppends, write);
        }
        self.counts.cut_short += 1;
        Some(Decision::Wrote(short.bytes))
    }

    /// Whether the disk needs new room for a write that would have its own on ext4. If so, this
    /// records the effect of that rule.
    fn copies(&mut self, write: &DataWrite) -> bool {
        let copies = self.rules.has(DiskRule::CopyOnWrite);
        if copies {
            self.record_effect(DiskRule::CopyOnWrite, write);
        }
        copies
    }

    fn record_effect(&mut self, rule: DiskRule, write: &DataWrite) {
        let path = self.data.as_ref().and_then(|data| write.path_below(data));
        self.effects.entry(rule).or_default().extend(path);
    }

    /// Notes the space that a call reserves or frees.
    fn follow_reservation(&mut self, call: &StoppedCall) {
        let number = libc::c_long::from(call.number);
        if number != libc::SYS_fallocate && number != libc::SYS_ftruncate {
            return;
        }
        let [descriptor, size, ..] = call.arguments;
        let Ok(file) = Caller::of(call).descriptor_path(descriptor).metadata() else {
            return;
        };
        if number == libc::SYS_ftruncate && size < file.len() {
            self.reserved.truncate(file.ino(), size);
        } else if number == libc::SYS_fallocate
            && let Some(bytes) = reserved_by(call)
        {
            self.reserved.add(file.ino(), bytes);
        }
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

//! Per-node disks need Linux; this reports them as unsupported.

mod saves;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use testimony_engine::power::Forgotten;
use testimony_engine::trigger::DiskCall;
use testimony_engine::{Chance, DiskRule, DiskRules, NodeName};
use tokio::time::Instant;

pub use saves::{SaveCounts, Saves};
pub(crate) use saves::{WriteCounts, Writes};

use crate::os::process::needs_linux;

/// A stand-in for the supervisor of syncs. It cannot be constructed.
#[derive(Debug)]
pub struct Supervisor(Infallible);

/// A stand-in for a disk in memory. It cannot be constructed.
#[derive(Debug)]
pub struct SmallDisk(Infallible);

/// A stand-in for a disk that loses unsynced data. It cannot be constructed.
#[derive(Debug)]
pub(crate) struct VolatileDisk(Infallible);

/// A stand-in for a folder's state. It cannot be constructed.
#[derive(Debug)]
pub(crate) struct Image(Infallible);

/// A stand-in for the effect of a power loss.
#[derive(Debug)]
pub(crate) struct Loss {
    pub(crate) before: Image,
    pub(crate) after: Image,
    pub(crate) forgotten: Forgotten,
}

impl VolatileDisk {
    pub(crate) fn new(_: &Path, _: DiskRules) -> io::Result<Self> {
        Err(needs_linux())
    }

    pub(crate) fn effects(&self) -> io::Result<BTreeMap<DiskRule, BTreeSet<PathBuf>>> {
        match self.0 {}
    }

    pub(crate) fn settle(&self) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn lose(&self, _: u32, _: &mut Chance) -> io::Result<Loss> {
        match self.0 {}
    }

    pub(crate) fn put_back(&self, _: &Loss) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn note_serving(&self) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn note_ended(&self) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn take_written(&self) -> io::Result<bool> {
        match self.0 {}
    }

    pub(crate) fn last_sync(&self) -> Option<Instant> {
        match self.0 {}
    }
}

impl Image {
    pub(crate) fn write_to(&self, _: &Path) -> io::Result<()> {
        match self.0 {}
    }
}

impl Supervisor {
    pub(crate) fn of_disk(_: VolatileDisk) -> io::Result<Self> {
        Err(needs_linux())
    }

    pub(crate) fn disk(&self) -> Option<&VolatileDisk> {
        match self.0 {}
    }

    pub(crate) fn watch(&self, _: impl Fn(&NodeName)) {}

    pub(crate) fn intercept_renames(&self) {}

    pub(crate) fn intercept_writes(&self, _: &Path, _: DiskRules) {}

    pub(crate) fn write_effects(&self) -> BTreeMap<DiskRule, BTreeSet<PathBuf>> {
        match self.0 {}
    }

    pub(crate) fn decide_writes(&self, _: Writes) -> WriteCounts {
        match self.0 {}
    }

    pub(crate) fn write_faults(&self) -> u64 {
        match self.0 {}
    }

    pub(crate) fn write_counts(&self) -> WriteCounts {
        match self.0 {}
    }

    pub(crate) fn hold(&self, _: impl Fn(u64, DiskCall, Vec<PathBuf>) -> bool) {}

    pub(crate) fn stop_holding(&self) {}

    pub(crate) fn release(&self, _: u64) {}

    pub(crate) fn fail_one(&self) {}

    pub(crate) fn fail_none(&self) {}

    pub(crate) fn is_holding(&self) -> bool {
        match self.0 {}
    }

    pub(crate) fn stall(&self, _: bool) {
        match self.0 {}
    }

    pub(crate) fn refused_calls(&self) -> BTreeSet<&'static str> {
        match self.0 {}
    }

    pub(crate) fn forget_saves(&self) {}

    pub(crate) fn has_saved(&self) -> bool {
        match self.0 {}
    }

    pub(crate) fn last_failed_call(&self) -> Option<Instant> {
        match self.0 {}
    }

    pub(crate) fn has_processes(&self) -> bool {
        match self.0 {}
    }

    /// Always fails: this needs Linux.
    pub fn start() -> io::Result<Supervisor> {
        Err(needs_linux())
    }

    pub(crate) fn expect(&self, _: &NodeName) -> io::Result<OwnedFd> {
        match self.0 {}
    }

    pub(crate) fn decide(&self, _: &NodeName, _: Saves) {
        match self.0 {}
    }

    pub(crate) fn counts(&self, _: &NodeName) -> SaveCounts {
        match self.0 {}
    }
}

impl SmallDisk {
    /// Always fails: this needs Linux.
    pub fn mount(_: &Path, _: u64) -> io::Result<SmallDisk> {
        Err(needs_linux())
    }

    pub(crate) fn fill(&self) -> io::Result<u64> {
        match self.0 {}
    }

    pub(crate) fn make_room(&self) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn lock(&self) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn unlock(&self) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn put_away(&self, _: bool) -> io::Result<()> {
        match self.0 {}
    }
}

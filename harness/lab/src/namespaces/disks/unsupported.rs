//! Per-node disks need Linux; this reports them as unsupported.

mod saves;

use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

use testimony_engine::NodeName;

pub use saves::{SaveCounts, Saves};

use crate::os::process::needs_linux;

/// Would decide what becomes of saves.
#[derive(Debug)]
pub struct Supervisor(Infallible);

/// Would be a file system in memory.
#[derive(Debug)]
pub struct SmallDisk(Infallible);

impl Supervisor {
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

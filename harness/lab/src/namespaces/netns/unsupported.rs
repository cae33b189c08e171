//! Network namespaces need Linux; this reports them as unsupported.
//!
//! A [`BridgeNetwork`] cannot be made here, so its methods are never called.

mod counts;
mod support;
#[expect(dead_code, reason = "only Linux enters namespaces")]
mod words;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ffi::OsString;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use testimony_engine::{Link, NodeName};
use tokio::runtime::Handle;

pub(crate) use counts::LinkCounts;
pub use support::Support;
pub use words::TRY_SUBCOMMAND;

use super::packets::{self, Treatment};
use crate::os::process::needs_linux;

/// Always fails: this needs Linux.
pub fn enter(_: &[OsString], _: &[PathBuf]) -> io::Result<u8> {
    Err(needs_linux())
}

/// Always fails: this needs Linux.
pub fn cross(_: u32, _: &[OsString]) -> io::Result<u8> {
    Err(needs_linux())
}

/// Always fails: this needs Linux.
pub fn be_first(_: &[OsString]) -> io::Result<u8> {
    Err(needs_linux())
}

/// Always fails: this needs Linux.
pub fn try_from_outside() -> Result<Vec<Support>, String> {
    Err(needs_linux().to_string())
}

/// Reports that network namespaces are missing, and tries no other feature.
pub async fn try_out() -> Vec<Support> {
    vec![Support {
        what: "a network namespace for each node".to_owned(),
        faults: BTreeSet::new(),
        missing: Some(needs_linux().to_string()),
    }]
}

/// A stand-in for the nodes' network. It cannot be constructed.
#[derive(Debug)]
pub(crate) struct BridgeNetwork(Infallible);

/// A stand-in for the thread of a node's clients. It cannot be constructed.
#[derive(Debug)]
pub(crate) struct ClientThread(Infallible);

impl ClientThread {
    pub(crate) fn open(_: PathBuf) -> io::Result<Self> {
        Err(needs_linux())
    }

    pub(crate) fn tasks(&self) -> &Handle {
        match self.0 {}
    }
}

impl BridgeNetwork {
    pub(crate) async fn build(_: &[NodeName], _: Option<u64>) -> io::Result<Self> {
        Err(needs_linux())
    }

    pub(crate) fn address(&self, _: &NodeName) -> Option<IpAddr> {
        match self.0 {}
    }

    pub(crate) fn space(&self, _: &NodeName) -> Option<PathBuf> {
        match self.0 {}
    }

    pub(crate) fn client_thread(&self, _: &NodeName) -> io::Result<ClientThread> {
        match self.0 {}
    }

    pub(crate) async fn cut(&self, _: &BTreeSet<Link>) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) async fn join(&self, _: &BTreeSet<Link>) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) async fn counts(&self) -> io::Result<LinkCounts> {
        match self.0 {}
    }

    pub(crate) async fn probe(&self, _: &Link) -> io::Result<u64> {
        match self.0 {}
    }

    pub(crate) fn has_arrived(&self, _: u64) -> bool {
        match self.0 {}
    }

    pub(crate) async fn passes(&self, _: &Link, _: Duration) -> io::Result<bool> {
        match self.0 {}
    }

    pub(crate) fn treat(&self, _: &Link, _: Treatment) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn treated(&self, _: &Link) -> io::Result<packets::Counts> {
        match self.0 {}
    }

    pub(crate) fn watch_sends(&self, _: impl Fn(&Link, &[u8])) {}

    pub(crate) fn reset(&self, _: &Link) -> io::Result<usize> {
        match self.0 {}
    }
}

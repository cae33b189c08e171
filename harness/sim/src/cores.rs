//! The cores of a simulated cluster with their disks: all that knows a protocol's types.
//!
//! The world sees them as [`Cores`] and their messages as [`Letter`]s. So network, clients and
//! faults are compiled once, and not for each protocol.

pub(crate) mod panics;
pub(crate) mod typed;
pub(crate) mod watch;

use std::fmt;
use std::time::Duration;

use testimony_consensus::NodeId;
use testimony_consensus::replica::{Breach, Description, Note, Setup, StartError, View};
use testimony_engine::Nanos;

use super::translation::own::OwnCalls;
use super::translation::{Reply, Request};

/// A message on its way.
pub(super) type Letter<'a> = Box<dyn Message<'a> + 'a>;

/// An input to a node.
pub(super) enum Input<'a> {
    Tick,
    Message {
        from: NodeId,
        message: Letter<'a>,
    },
    Request {
        ticket: u64,
        request: Request,
    },
    /// The next message of an ordered link comes over a new connection.
    Reconnected {
        from: NodeId,
    },
    /// This many further records of an async node are durable.
    Saved {
        records: usize,
    },
}

/// An output of a node. Its saves stay with its core until [`Cores::save`].
pub(super) enum Output<'a> {
    Send { to: NodeId, message: Letter<'a> },
    Reply { ticket: u64, reply: Reply },
    Note(Note),
}

/// The steps that one node takes at one moment, and what comes of them.
pub(super) struct Steps<'a> {
    pub(super) place: usize,
    pub(super) id: NodeId,
    /// The reading of the node's clock.
    pub(super) clock: Duration,
    pub(super) outputs: Vec<Output<'a>>,
    /// How many records it wants saved.
    pub(super) records: usize,
    /// The approximate size of those records; `None` if no trigger needs it.
    pub(super) bytes: Option<usize>,
    /// The first invariant that the audit has seen violated.
    pub(super) breach: Option<Breach>,
    /// The message of the core's panic, after which it is not to be used any more.
    pub(super) panic: Option<String>,
}

/// The cores of all nodes, by their places in the plan.
pub(super) trait Cores {
    fn has_sessions(&self) -> bool;
    /// Whether the nodes go on while their disks write.
    fn is_async(&self) -> bool;
    fn own_calls(&self) -> Option<OwnCalls>;
    /// Sets the time that an observer is told.
    fn set_time(&self, now: Nanos);
    /// Starts a core from what its disk has kept. Returns the invariant that its state violates, if
    /// any.
    fn start(&self, place: usize, setup: &Setup) -> Result<Option<Breach>, StartError>;
    /// Gives an input to the core at `steps.place`, and audits the result.
    fn step<'a>(&'a self, input: Input<'a>, steps: &mut Steps<'a>);
    /// Makes this many of a node's unsaved records durable, oldest first.
    fn save(&self, place: usize, records: usize);
    /// Ends a core. The records that still wait for its disk are lost.
    fn kill(&self, place: usize);
    fn wipe(&self, place: usize);
    /// A node's role and progress; `None` while it is down.
    fn view(&self, place: usize) -> Option<View>;
    /// Compares the states and the digests that the cores show.
    fn diverged(&self) -> Option<DivergedPair>;
    /// The snapshot of its state machine, if it shows one.
    fn snapshot(&self, place: usize) -> Option<Vec<u8>>;
    /// What its disk holds, if that can be shown.
    fn disk(&self, place: usize) -> Option<String>;
}

/// A message of any protocol. It knows its cluster, since `Any` would refuse protocols whose
/// messages borrow.
pub(super) trait Message<'a> {
    fn describe(&self) -> Description;
    fn contents(&self) -> &dyn fmt::Debug;
    fn copy(&self) -> Letter<'a>;
    fn deliver(self: Box<Self>, from: NodeId, steps: &mut Steps<'a>);
}

/// Two nodes that have applied equally many entries and differ, by their places.
pub(super) struct DivergedPair {
    pub(super) first: usize,
    pub(super) second: usize,
    pub(super) applied: u64,
}

//! The interface to the *cores*: each node's instance of the protocol, with its disk. Only this
//! module knows a protocol's types.
//!
//! The simulation sees the nodes as [`Cores`] and their messages as [`Letter`]s. So the network,
//! clients and faults are compiled once, and not for each protocol.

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

/// An output of a node. Records to save are not among them, and stay in [`Cores`] until
/// [`Cores::save`].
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
    /// How many records the node has asked to save in these steps.
    pub(super) records: usize,
    /// The approximate size of the records to save. `None` if no trigger needs it.
    pub(super) bytes: Option<usize>,
    /// The first invariant that the audit has seen violated.
    pub(super) breach: Option<Breach>,
    /// The message if the node's protocol code panicked. That instance must not be used again.
    pub(super) panic: Option<String>,
}

/// The protocol instances of all nodes, with their types erased. `place` is a node's index in the
/// plan.
pub(super) trait Cores {
    fn has_sessions(&self) -> bool;
    /// Whether the nodes go on while their disks write.
    fn is_async(&self) -> bool;
    fn own_calls(&self) -> Option<OwnCalls>;
    /// Sets the virtual time that is reported to the observer with each activity.
    fn set_time(&self, now: Nanos);
    /// Starts a node's protocol from its disk. Returns the invariant that its state violates, if
    /// any.
    fn start(&self, place: usize, setup: &Setup) -> Result<Option<Breach>, StartError>;
    /// Gives an input to the node at `steps.place`, and checks the protocol's invariants
    /// afterwards.
    fn step<'a>(&'a self, input: Input<'a>, steps: &mut Steps<'a>);
    /// Makes this many of a node's unsaved records durable, oldest first.
    fn save(&self, place: usize, records: usize);
    /// Kills a node's protocol instance. Its records that are not yet durable are lost.
    fn kill(&self, place: usize);
    fn wipe(&self, place: usize);
    /// A node's role and progress; `None` while it is down.
    fn view(&self, place: usize) -> Option<View>;
    /// Finds two nodes that have applied equally many entries, but differ in their state or digest.
    fn diverged(&self) -> Option<DivergedPair>;
    /// A snapshot of a node's state machine, if the protocol exposes it.
    fn snapshot(&self, place: usize) -> Option<Vec<u8>>;
    /// The contents of a node's disk as text, if the protocol supports that.
    fn disk(&self, place: usize) -> Option<String>;
}

/// A message of any protocol, with its type erased. It delivers itself to its cluster, since
/// downcasting with `Any` would rule out messages that borrow.
pub(super) trait Message<'a> {
    fn describe(&self) -> Description;
    fn contents(&self) -> &dyn fmt::Debug;
    fn copy(&self) -> Letter<'a>;
    fn deliver(self: Box<Self>, from: NodeId, steps: &mut Steps<'a>);
}

/// The indexes of two nodes that have applied equally many entries, but differ in their state.
pub(super) struct DivergedPair {
    pub(super) first: usize,
    pub(super) second: usize,
    pub(super) applied: u64,
}

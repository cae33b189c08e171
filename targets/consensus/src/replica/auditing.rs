//! The interface of an audit, which checks invariants across the nodes while a cluster runs.

use std::collections::BTreeSet;

use super::guarantees::{Guarantees, MemberChange, Rule};
use super::node_id::NodeId;
use super::{Input, Output, Replica, Setup};

/// Checks the invariants that must hold across all nodes at all times, beyond those that clients
/// can observe. A pair of audits is an audit too.
pub trait Audit<R: Replica>: Default {
    /// Whether the audit checks anything.
    #[doc(hidden)]
    const LOOKS: bool = true;

    /// Whether the audit sees the nodes' logs.
    #[doc(hidden)]
    const SEES_LOGS: bool = false;

    /// Looks at a node that has just started with what its disk kept.
    ///
    /// # Errors
    /// The invariant that is broken.
    fn started(&mut self, id: NodeId, node: &R) -> Result<(), Breach>;

    /// Looks at a node after a step, and at what it is about to do.
    ///
    /// # Errors
    /// The invariant that is broken.
    fn stepped(&mut self, id: NodeId, node: &R, outputs: &[Output<R>]) -> Result<(), Breach>;

    /// Looks at all nodes and disks when something has happened to the `member`.
    ///
    /// # Errors
    /// The invariant that is broken.
    fn observe(
        &mut self,
        _event: &AuditEvent<'_, R>,
        _member: &Member<R>,
        _cluster: &[Member<R>],
    ) -> Result<(), Breach> {
        Ok(())
    }

    /// The sets of which the node needs a majority each. There are none if it does not say.
    #[doc(hidden)]
    fn quorum_sets(node: &R) -> Vec<BTreeSet<NodeId>> {
        let members = node.members();
        if members.is_empty() {
            return Vec::new();
        }
        vec![members]
    }

    /// The index of the last entry on a disk, if the protocol shows that.
    #[doc(hidden)]
    fn log_end(_disk: &R::Disk) -> Option<u64> {
        None
    }

    /// The rules that were switched off, or for which the nodes have shown nothing.
    #[doc(hidden)]
    fn unchecked(&self) -> Vec<Rule> {
        Vec::new()
    }

    /// The rare states that the audit looks for, and that the cluster was never in.
    #[doc(hidden)]
    fn unreached(&self) -> Vec<&'static str> {
        Vec::new()
    }
}

/// What has happened to one member of a cluster.
#[non_exhaustive]
pub enum AuditEvent<'a, R: Replica> {
    /// The node has started.
    Started {
        /// The setup that it was given.
        setup: &'a Setup,
        /// What this run demands of the protocol.
        guarantees: &'a Guarantees,
    },
    /// A client's request has reached the node. A node that is paused or busy handles it later.
    Arrived {
        /// The ticket of the request.
        ticket: u64,
    },
    /// The node is about to handle this input.
    Input(&'a Input<R>),
    /// The node is about to handle this request of an operator.
    ChangeMembers(MemberChange),
    /// The node has made a step with these outputs. A crash may still drop any of them.
    Stepped(&'a [Output<R>]),
    /// One more record is on the disk.
    Saved,
    /// The node's outputs so far begin to leave, since they wait for no save.
    Released,
    /// A message leaves the node.
    Sent {
        /// The receiver.
        to: NodeId,
        /// The message itself.
        message: &'a R::Message,
    },
    /// The node has crashed. Its messages that were not sent are lost.
    Crashed,
    /// A fault has emptied the disk.
    Wiped,
}

/// One node of a cluster, with its disk.
#[non_exhaustive]
pub struct Member<R: Replica> {
    /// The id of the node.
    pub id: NodeId,
    /// The node, while it runs.
    pub node: Option<R>,
    /// What is durable.
    pub disk: R::Disk,
}

impl<R: Replica> Member<R> {
    /// A node that has never run.
    pub fn new(id: NodeId) -> Self {
        Member {
            id,
            node: None,
            disk: R::Disk::default(),
        }
    }
}

/// A violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{invariant}: {what}")]
pub struct Breach {
    /// The name of the invariant, such as `Election Safety`.
    pub invariant: &'static str,
    /// The observation that breaks the invariant.
    pub what: String,
}

/// An audit that checks nothing, for a system without internal invariants.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoAudit;

impl<R: Replica> Audit<R> for NoAudit {
    const LOOKS: bool = false;

    fn started(&mut self, _: NodeId, _: &R) -> Result<(), Breach> {
        Ok(())
    }

    fn stepped(&mut self, _: NodeId, _: &R, _: &[Output<R>]) -> Result<(), Breach> {
        Ok(())
    }
}

impl<R: Replica, A: Audit<R>, B: Audit<R>> Audit<R> for (A, B) {
    const LOOKS: bool = A::LOOKS || B::LOOKS;
    const SEES_LOGS: bool = A::SEES_LOGS || B::SEES_LOGS;

    fn started(&mut self, id: NodeId, node: &R) -> Result<(), Breach> {
        self.0.started(id, node)?;
        self.1.started(id, node)
    }

    fn stepped(&mut self, id: NodeId, node: &R, outputs: &[Output<R>]) -> Result<(), Breach> {
        self.0.stepped(id, node, outputs)?;
        self.1.stepped(id, node, outputs)
    }

    fn observe(
        &mut self,
        event: &AuditEvent<'_, R>,
        member: &Member<R>,
        cluster: &[Member<R>],
    ) -> Result<(), Breach> {
        self.0.observe(event, member, cluster)?;
        self.1.observe(event, member, cluster)
    }

    fn quorum_sets(node: &R) -> Vec<BTreeSet<NodeId>> {
        if A::SEES_LOGS {
            A::quorum_sets(node)
        } else {
            B::quorum_sets(node)
        }
    }

    fn log_end(disk: &R::Disk) -> Option<u64> {
        A::log_end(disk).or(B::log_end(disk))
    }

    fn unchecked(&self) -> Vec<Rule> {
        [self.0.unchecked(), self.1.unchecked()].concat()
    }

    fn unreached(&self) -> Vec<&'static str> {
        [self.0.unreached(), self.1.unreached()].concat()
    }
}

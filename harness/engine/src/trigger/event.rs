//! The events that a supervisor can observe in any server.

use super::call::DiskCall;
use super::form::Form;
use crate::cluster::node::NodeName;
use crate::cluster::status::{NodeStatus, Role};

/// Something that a node did. Later releases may add events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeEvent {
    /// The node has synced its disk.
    Sync {
        /// About how many bytes the node had written before the sync; 0 if the lab cannot tell.
        bytes: usize,
    },
    /// The node has sent something to another node.
    Send {
        /// The receiver's place in the plan, from 0.
        to: usize,
        /// The size of the message.
        bytes: usize,
        /// The message's kind, as guessed from its first words or its size. `None` in a simulation,
        /// whose messages have no bytes.
        form: Option<Form>,
    },
    /// The node has answered a client's call with success.
    Answer,
    /// The node has logged this line.
    Log(String),
    /// The node has taken this role.
    Role(Role),
    /// The node has entered a new term as a follower, as a node does when it votes.
    Vote,
    /// The node is about to make a call, which the lab holds while the conductor [says
    /// so](crate::Conductor::holds_call).
    Before {
        /// The lab's number for the call.
        id: u64,
        /// The call's kind.
        call: DiskCall,
        /// The paths that the system call names, relative to the data folder.
        files: Vec<String>,
    },
    /// The node leads, and an operator asks it to change the members.
    MemberChange {
        /// The place in the plan of the node that is to be added or removed.
        of: usize,
    },
}

impl NodeEvent {
    /// Describes this event of `node` as the time of a strike, as in "after n1 synced". A log line
    /// may hold a secret, so it is not quoted.
    pub(crate) fn as_moment(&self, node: &NodeName) -> String {
        let done = match self {
            NodeEvent::Sync { .. } => "synced".to_owned(),
            NodeEvent::Send { .. } => "sent a message".to_owned(),
            NodeEvent::Answer => "answered a call".to_owned(),
            NodeEvent::Log(_) => "logged a line".to_owned(),
            NodeEvent::Role(role) => format!("became {}", role_name(*role)),
            NodeEvent::Vote => "entered a new term".to_owned(),
            NodeEvent::MemberChange { .. } => "was asked to change the members".to_owned(),
            NodeEvent::Before { call, files, .. } => {
                let verb = match call {
                    DiskCall::Sync => "sync",
                    DiskCall::Rename => "rename",
                };
                let words = format!("when {node} was about to {verb} {}", files.join(" to "));
                return words.trim_end().to_owned();
            }
        };
        format!("after {node} {done}")
    }

    /// The other node that the event is about, such as the receiver of a message.
    pub(super) fn peer(&self) -> Option<usize> {
        match *self {
            NodeEvent::Send { to, .. } => Some(to),
            NodeEvent::MemberChange { of } => Some(of),
            _ => None,
        }
    }

    /// Whether the node did this by itself, so that it may be among the things that it rarely does.
    pub(super) fn is_own_act(&self) -> bool {
        !matches!(
            self,
            NodeEvent::Before { .. } | NodeEvent::MemberChange { .. }
        )
    }

    /// The event that two consecutive status answers of a node show, if its role or term has
    /// changed.
    pub(crate) fn between(before: &NodeStatus, now: &NodeStatus) -> Option<NodeEvent> {
        let role = now.role?;
        let is_new_term = before.term.is_some() && now.term > before.term;
        match role {
            Role::Follower if is_new_term => Some(NodeEvent::Vote),
            _ if is_new_term || before.role != now.role => Some(NodeEvent::Role(role)),
            _ => None,
        }
    }
}

pub(super) fn role_name(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::PreCandidate => "pre-candidate",
    }
}

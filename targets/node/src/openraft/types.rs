//! Declares openraft's type configuration: the data of entries, and the ids of nodes.

use openraft::EmptyNode;
use testimony_consensus::Update;
use testimony_consensus::machine::store::{Command, Store};
use testimony_consensus::replica::Reply;

openraft::declare_raft_types!(
    /// An entry carries an update of the ledger, and yields the client's reply. Nodes have no
    /// addresses here, since the transport knows them. A snapshot is text.
    pub(crate) Types:
        D = Update<Command>,
        R = Reply<Store>,
        NodeId = u64,
        Node = EmptyNode,
        SnapshotData = String,
);

pub(crate) type Raft = openraft::Raft<Types>;
pub(crate) type Entry = openraft::Entry<Types>;
pub(crate) type LogId = openraft::LogId<u64>;
pub(crate) type Members = openraft::StoredMembership<u64, EmptyNode>;
pub(crate) type Snapshot = openraft::Snapshot<Types>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<u64, EmptyNode>;
pub(crate) type StorageError = openraft::StorageError<u64>;
pub(crate) type Vote = openraft::Vote<u64>;

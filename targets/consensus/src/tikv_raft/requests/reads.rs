//! Reads without the log, by the crate's `ReadIndex`: it says from which entry on a read may be
//! answered, once a majority has confirmed the leader.
//!
//! In the mode `lease-reads` it asks no majority, and in the mode `follower-reads` any node may be
//! asked, which then asks its leader.

use raft::ReadState;

use crate::machine::StateMachine;
use crate::raft::Index;
use crate::tikv_raft::TikvRaft;

/// The ticks after which a read index is requested again, since the request may be lost.
const RETRY_TICKS: u64 = 20;

/// A read that waits until the leader is confirmed and the state has caught up.
pub(in crate::tikv_raft) struct TikvRead<M: StateMachine> {
    query: M::Query,
    /// The read's id for the crate. It is never reused, even after a restart, since the leader may
    /// still hold the earlier request.
    name: Vec<u8>,
    /// The tick at which a read index is next requested from the crate `raft`.
    ask_at: u64,
    /// The read may be answered once this entry is applied.
    index: Option<Index>,
}

impl<M: StateMachine> TikvRaft<M> {
    pub(in crate::tikv_raft) fn on_query(&mut self, ticket: u64, query: M::Query) {
        let clock = u64::try_from(self.clock.as_nanos()).unwrap_or(u64::MAX);
        let name = [ticket, self.id.0, clock].map(u64::to_be_bytes).concat();
        let read = TikvRead {
            query,
            name,
            ask_at: self.elapsed_ticks,
            index: None,
        };
        self.reads.insert(ticket, read);
    }

    /// Requests a read index for each read that is due. It waits until a leader is known, or on the
    /// leader until an entry of its term is committed, because the crate drops earlier requests.
    pub(in crate::tikv_raft) fn ask_for_reads(&mut self) {
        let knows = if self.is_leader() {
            self.node.raft.commit_to_current_term()
        } else {
            self.leader().is_some()
        };
        if !knows {
            return;
        }
        for read in self.reads.values_mut() {
            if read.index.is_none() && read.ask_at <= self.elapsed_ticks {
                read.ask_at = self.elapsed_ticks + RETRY_TICKS;
                self.node.read_index(read.name.clone());
            }
        }
    }

    pub(in crate::tikv_raft) fn confirm_reads(&mut self, states: Vec<ReadState>) {
        for state in states {
            let ticket = state.request_ctx.first_chunk().copied();
            let read = ticket.and_then(|bytes| self.reads.get_mut(&u64::from_be_bytes(bytes)));
            if let Some(read) = read.filter(|read| read.name == state.request_ctx) {
                read.index = Some(state.index);
            }
        }
    }

    pub(in crate::tikv_raft) fn answer_reads(&mut self) {
        let applied = self.applied;
        let is_ready = |_: &u64, read: &mut TikvRead<M>| read.index.is_some_and(|at| at <= applied);
        let ready: Vec<_> = self.reads.extract_if(.., is_ready).collect();
        for (ticket, read) in ready {
            let reply = self.state_machine.query(&read.query);
            self.reply(ticket, reply);
        }
    }
}

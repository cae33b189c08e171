//! Shows the crate's log to the audit. The crate counts its entries from 0, and the audit from 1.

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::messages::{Message, sequence_paxos::PaxosMsg};
use omnipaxos::util::LogEntry;
use testimony::audit::{Family, Promise, ShownEntry, ShowsLog, StoredLog, Vote};

use crate::storage::Saved;
use crate::{Call, Node, Numbered};

impl ShowsLog<Saved, Numbered> for Node {
    const FAMILY: Family = Family::SequencePaxos;

    fn stored(disk: &Saved) -> StoredLog {
        let vote = Vote::new(disk.promise.map_or(0, term_of), None);
        let entries = disk.trimmed as u64 + 1..=(disk.trimmed + disk.log.len()) as u64;
        StoredLog::new(vote, entries, disk.accepted.map_or(0, term_of))
    }

    fn stored_entry(disk: &Saved, index: u64) -> Option<ShownEntry> {
        let Call(_, ticket, _) = disk.log.get((index as usize).checked_sub(disk.trimmed + 1)?)?;
        Some(ShownEntry::new(disk.accepted.map_or(0, term_of), ticket))
    }

    fn entry(&self, index: u64) -> Option<ShownEntry> {
        match self.paxos.read(index as usize - 1)? {
            LogEntry::Decided(Call(_, ticket, _)) | LogEntry::Undecided(Call(_, ticket, _)) => {
                Some(ShownEntry::new(term_of(self.paxos.get_promise()), &ticket))
            }
            _ => None,
        }
    }

    fn promise(numbered: &Numbered) -> Promise {
        let (Message::SequencePaxos(message), ..) = numbered else {
            return Promise::Nothing;
        };
        match &message.msg {
            PaxosMsg::Prepare(prepare) => Promise::Campaign { term: term_of(prepare.n) },
            PaxosMsg::Promise(promise) => Promise::Vote { term: term_of(promise.n) },
            PaxosMsg::Accepted(accepted) => {
                Promise::Holds { term: term_of(accepted.n), index: accepted.accepted_idx as u64 }
            }
            _ => Promise::Nothing,
        }
    }
}

/// Two nodes may lead under one number, since a ballot includes its node.
pub fn term_of(ballot: Ballot) -> u64 {
    u64::from(ballot.n) * 100 + ballot.pid
}

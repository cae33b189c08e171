//! Runs elections: campaigns, votes, and stepping down.

use std::collections::BTreeSet;

use super::leader::Leader;
use super::{Body, Event, Payload, Raft, Reply, RoleState, Term, VoteRequest};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;

/// A campaign under way.
#[derive(Clone, Debug)]
pub(super) struct Campaign {
    /// Whether this is a pre-vote, which only asks if an election could be won.
    pub(super) pre: bool,
    /// Whether the old leader asked for this election, to transfer its leadership.
    pub(super) forced: bool,
    /// The nodes that granted their vote, and those that refused it.
    granted: BTreeSet<NodeId>,
    refused: BTreeSet<NodeId>,
    /// The tick at which the nodes that have not answered are asked again.
    ask_at: u64,
}

impl<M: StateMachine> Raft<M> {
    /// Sets the time of the next campaign.
    pub(super) fn reset_election_timer(&mut self) {
        self.deadline = self.now + self.election_timeout.in_term(self.term);
    }

    /// A lease may rest on what this node heard right before it was started again, so it behaves as
    /// if it had heard a leader just now.
    pub(super) fn honour_earlier_lease(&mut self) {
        if self.config.lease_reads {
            self.last_heard_at = Some(self.now);
        }
    }

    pub(super) fn tick_election(&mut self) {
        if self.now >= self.deadline && self.may_campaign() {
            self.campaign(self.config.pre_vote, false);
        } else if let RoleState::Candidate(campaign) = &self.role
            && campaign.ask_at <= self.now
        {
            self.ask_for_votes();
        }
    }

    /// Whether this node may campaign. A removed node may until its removal is committed, because
    /// its log may be the longest (dissertation section 4.2.2).
    fn may_campaign(&self) -> bool {
        let is_removed = !self.is_voter() && self.members.since() <= self.commit;
        !self.members.voters().is_empty() && !is_removed
    }

    pub(super) fn campaign(&mut self, pre: bool, forced: bool) {
        self.leader = None;
        if !pre {
            self.term += 1;
            self.vote = Some(self.config.id);
            self.last_heard_at = None;
            self.elections += 1;
            self.save_hard_state();
        }
        self.reset_election_timer();
        self.role = RoleState::Candidate(Campaign {
            pre,
            forced,
            granted: BTreeSet::from([self.config.id]),
            refused: BTreeSet::new(),
            ask_at: self.now,
        });
        self.tell(Event::Campaigning {
            term: self.term + Term::from(pre),
            pre,
        });
        self.ask_for_votes();
        self.count_votes();
    }

    fn ask_for_votes(&mut self) {
        let last = self.log.last();
        let again = self.now + u64::from(self.config.heartbeat_ticks);
        let others = self.others();
        let RoleState::Candidate(campaign) = &mut self.role else {
            return;
        };
        campaign.ask_at = again;
        let Campaign { pre, forced, .. } = *campaign;
        let answered = |id: &NodeId| campaign.granted.contains(id) || campaign.refused.contains(id);
        let asked: Vec<NodeId> = others.into_iter().filter(|id| !answered(id)).collect();
        for id in asked {
            let body = Body::RequestVote { pre, forced, last };
            self.send_in(self.term + Term::from(pre), id, body);
        }
    }

    pub(super) fn on_request_vote(&mut self, from: NodeId, term: Term, ballot: VoteRequest) {
        let VoteRequest { pre, forced, last } = ballot;
        if term >= self.term && !forced && self.has_live_leader() {
            return;
        }
        if term > self.term && !pre {
            self.adopt(term);
        }
        let free = match self.vote {
            Some(vote) => vote == from,
            None => self.leader.is_none(),
        };
        let may_vote = term > self.term || (term == self.term && free);
        let granted = may_vote && last >= self.log.last();
        if granted && !pre {
            self.vote = Some(from);
            self.save_hard_state();
            self.reset_election_timer();
        }
        // A granted pre-vote carries the requested term. Every other answer carries this node's
        // term.
        let told = if granted { term } else { self.term };
        self.send_in(told, from, Body::Vote { pre, granted });
        if granted && !pre {
            self.tell(Event::Voted { term });
        }
    }

    /// Whether the leader was heard so recently that this node supports no candidate (dissertation
    /// section 4.2.3).
    fn has_live_leader(&self) -> bool {
        let Self { config, .. } = self;
        if self.is_leader() {
            return self.checks_quorum();
        }
        let election_timeout = u64::from(config.election_ticks.start);
        let guarded = config.pre_vote || config.check_quorum || config.lease_reads;
        guarded
            && self
                .last_heard_at
                .is_some_and(|heard| self.now < heard + election_timeout)
    }

    pub(super) fn on_vote(&mut self, from: NodeId, term: Term, pre: bool, granted: bool) {
        let expected = self.term + Term::from(pre && granted);
        if term > expected {
            self.adopt(term);
            return;
        }
        match &mut self.role {
            RoleState::Candidate(campaign) if campaign.pre == pre && term == expected => {
                let answers = if granted {
                    &mut campaign.granted
                } else {
                    &mut campaign.refused
                };
                answers.insert(from);
                self.count_votes();
            }
            _ => {}
        }
    }

    fn count_votes(&mut self) {
        let RoleState::Candidate(campaign) = &self.role else {
            return;
        };
        if !self.is_quorum(|id| campaign.granted.contains(&id)) {
            return;
        }
        if campaign.pre {
            self.campaign(false, false);
        } else {
            self.become_leader();
        }
    }

    /// Becomes the leader. The term begins with an entry of its own, since only those are committed
    /// by counting (Raft paper section 5.4.2) and reads wait for one (section 8). A leader that
    /// commits any entry by counting needs no such entry.
    fn become_leader(&mut self) {
        let last = self.log.last().index;
        let counts_all = self.bug(Bug::CommitEarlierTerm);
        let term_start_index = if counts_all { last } else { last + 1 };
        self.role = RoleState::Leader(Box::new(Leader::new(term_start_index, self.now)));
        self.leader = Some(self.config.id);
        self.tell(Event::BecameLeader { term: self.term });
        self.track_followers(last + 1);
        if !counts_all {
            let voters = self.members.voters().clone();
            self.append(Payload::Members(voters));
        }
    }

    /// Becomes a follower. A leader also fails its pending writes and reads.
    pub(super) fn step_down(&mut self, leader: Option<NodeId>) {
        let RoleState::Leader(leadership) = std::mem::replace(&mut self.role, RoleState::Follower)
        else {
            return;
        };
        for proposal in std::mem::take(&mut self.proposals).into_values() {
            self.reply(proposal.ticket, Reply::Uncertain);
        }
        for read in leadership.reads {
            self.reply(read.ticket, Reply::NotLeader { leader });
        }
        self.leader = leader;
        self.reset_election_timer();
        self.tell(Event::SteppedDown { term: self.term });
    }
}

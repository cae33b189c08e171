//! Elects a leader by running phase 1 for all positions at once.

use std::collections::{BTreeMap, BTreeSet};

use super::message::MultiBody;
use super::office::MultiLeader;
use super::{Action, Ballot, MultiPaxos, MultiRecord, MultiRole, PaxosSnapshot, Position, Slot};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::replica::Note;
use crate::replica::node_id::NodeId;

/// A campaign under way.
#[derive(Clone, Debug)]
pub(super) struct MultiCampaign<C> {
    pub(super) ballot: Ballot,
    /// The nodes that are asked: the members as of what this node knows to be chosen.
    members: BTreeSet<NodeId>,
    /// Whether the old leader asked for this election, so that acceptors promise even if they have
    /// just heard from it.
    forced: bool,
    /// The nodes that have promised.
    promised: BTreeSet<NodeId>,
    /// For each position, the proposal with the highest ballot that a promise has reported.
    highest_accepted: BTreeMap<Position, Slot<C>>,
    /// The tick at which the nodes that have not answered are asked again.
    ask_at: u64,
}

impl<C> MultiCampaign<C> {
    fn record_accepted(&mut self, position: Position, slot: Slot<C>) {
        let known = self.highest_accepted.get(&position);
        if known.is_none_or(|known| known.ballot < slot.ballot) {
            self.highest_accepted.insert(position, slot);
        }
    }
}

impl<M: StateMachine> MultiPaxos<M> {
    pub(super) fn tick_election(&mut self) {
        if self.now >= self.deadline && self.is_member() {
            self.campaign(false);
        } else if let MultiRole::Candidate(campaign) = &self.role
            && campaign.ask_at <= self.now
        {
            self.ask_for_promises();
        }
    }

    /// Asks for promises in a round that was never used, which is saved first.
    pub(super) fn campaign(&mut self, forced: bool) {
        self.leader = None;
        self.elections += 1;
        self.round += 1;
        self.reset_election_timer();
        let ballot = Ballot {
            round: self.round,
            node: if self.bug(Bug::PaxosReusedRound) {
                NodeId(0)
            } else {
                self.id
            },
        };
        self.save(MultiRecord::Round(self.round));
        self.role = MultiRole::Candidate(MultiCampaign {
            ballot,
            members: self.state.members.clone(),
            forced,
            promised: BTreeSet::new(),
            highest_accepted: BTreeMap::new(),
            ask_at: self.now,
        });
        self.emit_note(Note::Campaigns(ballot.number()));
        self.ask_for_promises();
        self.count_promises();
    }

    fn ask_for_promises(&mut self) {
        let own = self.id;
        let first = self.commit + 1;
        let again = self.now + self.settings.heartbeat;
        let MultiRole::Candidate(campaign) = &mut self.role else {
            return;
        };
        campaign.ask_at = again;
        let MultiCampaign { ballot, forced, .. } = *campaign;
        let asked = campaign.members.difference(&campaign.promised);
        let asked: Vec<NodeId> = asked.copied().filter(|id| *id != own).collect();
        for to in asked {
            let prepare = MultiBody::Prepare {
                ballot,
                first,
                forced,
            };
            self.send(to, prepare);
        }
    }

    pub(super) fn on_promise(
        &mut self,
        from: NodeId,
        answered: Ballot,
        snapshot: Option<PaxosSnapshot>,
        accepted: Vec<(Position, Slot<M::Command>)>,
    ) {
        let MultiRole::Candidate(campaign) = &mut self.role else {
            return;
        };
        if campaign.ballot != answered {
            return;
        }
        campaign.promised.insert(from);
        for (position, slot) in accepted {
            campaign.record_accepted(position, slot);
        }
        if let Some(snapshot) = snapshot {
            self.promise(answered);
            self.install(snapshot);
        }
        self.count_promises();
    }

    /// Leads if a majority has promised, this node included: it promises last, so that until then
    /// it can still follow a leader of a lower ballot.
    fn count_promises(&mut self) {
        let MultiRole::Candidate(campaign) = &self.role else {
            return;
        };
        let MultiCampaign {
            ballot,
            members,
            promised,
            ..
        } = campaign;
        let ballot = *ballot;
        let have = promised.intersection(members).count() + 1;
        if have < self.quorum(members.len()) {
            return;
        }
        if *members != self.state.members || self.promised > ballot {
            return self.give_up(*members != self.state.members);
        }
        self.promise(ballot);
        self.become_leader();
    }

    /// Abandons the campaign, because a higher ballot was promised or a snapshot named other
    /// members. With `at_once`, a new campaign starts at the next tick.
    fn give_up(&mut self, at_once: bool) {
        self.step_down(None);
        if at_once {
            self.deadline = self.now;
        }
    }

    /// Turns a candidate that has won its election into the leader.
    fn become_leader(&mut self) {
        let old_role = std::mem::replace(&mut self.role, MultiRole::Follower);
        let MultiRole::Candidate(campaign) = old_role else {
            return;
        };
        let ballot = campaign.ballot;
        self.enter_leader_role(ballot);

        // Values from earlier leaders may already be chosen, so propose them before any new ones.
        let inherited = self.values_accepted_by_voters(campaign);
        self.propose_again(&inherited);

        self.leader = Some(self.id);
        self.emit_note(Note::Leads(ballot.number()));
    }

    /// Takes the leader's role, with all other members as followers.
    fn enter_leader_role(&mut self, ballot: Ballot) {
        let members = self.state.members.iter().copied();
        let followers = members.filter(|id| *id != self.id);
        let leadership = MultiLeader::new(ballot, self.commit, followers, self.now);
        self.role = MultiRole::Leader(Box::new(leadership));
    }

    /// For each position, the value with the highest ballot that any voter has accepted.
    fn values_accepted_by_voters(
        &self,
        mut campaign: MultiCampaign<M::Command>,
    ) -> BTreeMap<Position, Slot<M::Command>> {
        if self.bug(Bug::PaxosOwnValue) {
            return BTreeMap::new();
        }

        // This node is part of the majority, so what it has accepted counts too.
        for (position, slot) in self.slots.range(self.commit + 1..) {
            campaign.record_accepted(*position, slot.clone());
        }
        campaign.highest_accepted
    }

    /// Proposes the uncommitted values of earlier leaders, and fills the gaps with no-ops.
    fn propose_again(&mut self, inherited: &BTreeMap<Position, Slot<M::Command>>) {
        let last = inherited.keys().next_back().copied().unwrap_or(self.commit);
        for position in self.commit + 1..=last {
            let action = inherited
                .get(&position)
                .map_or(Action::Nothing, |slot| slot.action.clone());
            let may_change_members = action.may_change_members();
            self.propose(action);
            if may_change_members {
                // Stop here, because the new members decide the later positions.
                break;
            }
        }

        if let Some(leadership) = self.leadership_mut() {
            leadership.last_reproposed = leadership.last;
        }
    }

    /// Handles an acceptor's refusal: steps down if it has promised a ballot above this node's.
    pub(super) fn on_refused(&mut self, ballot: Ballot, promised: Ballot) {
        self.round = self.round.max(promised.round);
        let own = match &self.role {
            MultiRole::Follower => return,
            MultiRole::Candidate(campaign) => campaign.ballot,
            MultiRole::Leader(leadership) => leadership.ballot,
        };
        if own == ballot && promised > own {
            self.step_down(None);
        }
    }
}

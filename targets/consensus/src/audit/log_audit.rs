//! Hands each event of a cluster to the rules that it concerns.

use std::collections::BTreeSet;

use super::commits::Commits;
use super::elections::Elections;
use super::promises::{OutgoingMessage, Promises};
use super::reads::Reads;
use super::shown::{InspectableReplica, Promise, ShowsLog};
use super::verdicts::EnabledRules;
use crate::machine::StateMachine;
use crate::replica::auditing::{AuditEvent, Member};
use crate::replica::guarantees::{Guarantees, Rule};
use crate::replica::node_id::NodeId;
use crate::replica::{Audit, Breach, Input, Output, Replica, Request, Role, Setup};

/// Checks each [`Rule`] for a protocol that [shows its log](ShowsLog). It needs a runner that calls
/// [`Audit::observe`], as the simulator does.
#[derive(Clone, Debug, Default)]
pub struct LogAudit {
    verdicts: EnabledRules,
    promises: Promises,
    elections: Elections,
    commits: Commits,
    reads: Reads,
}

impl<R: Replica + ShowsLog<R::Disk, R::Message>> Audit<R> for LogAudit {
    const SEES_LOGS: bool = true;

    fn started(&mut self, _: NodeId, _: &R) -> Result<(), Breach> {
        Ok(())
    }

    fn stepped(&mut self, _: NodeId, _: &R, _: &[Output<R>]) -> Result<(), Breach> {
        Ok(())
    }

    /// Checks the safety rules of a consensus protocol after one event at the node `member`, and
    /// returns the first violation.
    fn observe(
        &mut self,
        event: &AuditEvent<'_, R>,
        member: &Member<R>,
        cluster: &[Member<R>],
    ) -> Result<(), Breach> {
        match *event {
            AuditEvent::Started { setup, guarantees } => {
                self.check_start(setup, guarantees, member)?;
            }
            AuditEvent::Input(input) => self.note_input(input),
            AuditEvent::Stepped(outputs) => self.check_step(member, outputs)?,
            AuditEvent::Saved => self.check_disk(member, cluster)?,

            // A crash can take commits and promises back until the node's outputs leave.
            AuditEvent::Released => self.check_commits(member, cluster)?,
            AuditEvent::Sent { to, message } => {
                self.check_message(member, to, R::promise(message), cluster)?;
            }

            // A node has to keep its promises across a crash, but cannot without its disk.
            AuditEvent::Crashed => {}
            AuditEvent::Wiped => self.forget_node(member.id),
        }
        Ok(())
    }

    fn quorum_sets(node: &R) -> Vec<BTreeSet<NodeId>> {
        let mut sets = node.voters();
        sets.retain(|set| !set.is_empty());
        sets
    }

    fn unchecked(&self) -> Vec<Rule> {
        let mut rules = Rule::ALL.to_vec();
        rules.retain(|rule| !self.verdicts.guarantees.keeps(*rule) || !self.has_seen(*rule));
        rules
    }
}

impl LogAudit {
    /// Whether the nodes have shown what the rule needs.
    fn has_seen(&self, rule: Rule) -> bool {
        let has_commits = self.commits.highest_index > 0;
        match rule {
            Rule::DurablePromises | Rule::KeptPromises => {
                self.elections.has_votes && self.promises.has_seen_acknowledgement
            }
            Rule::ElectionSafety => {
                self.elections.latest().is_some()
                    && self.elections.has_votes
                    && !self.elections.lacks_voters
            }
            Rule::Agreement => self.commits.has_entries(),
            Rule::SafeCommits => has_commits && !self.elections.lacks_voters,
            Rule::FreshReads => has_commits && self.reads.has_positions,
        }
    }

    fn check_start<R: InspectableReplica>(
        &mut self,
        setup: &Setup,
        guarantees: &Guarantees,
        member: &Member<R>,
    ) -> Result<(), Breach> {
        if self.elections.first_voters.is_empty() {
            self.elections.first_voters.clone_from(&setup.nodes);
            self.verdicts.guarantees.clone_from(guarantees);
        }
        self.commits.restarted(member.id);

        let Some(node) = &member.node else {
            return Ok(());
        };
        let stored = R::stored(&member.disk);
        self.promises
            .check_start(member.id, node, &stored, &self.elections, &self.verdicts)
    }

    fn note_input<R: InspectableReplica>(&mut self, input: &Input<R>) {
        let Input::Request { ticket, request } = input else {
            return;
        };
        match request {
            Request::Query(query) if !R::Machine::may_lag(query) => {
                self.reads.began(*ticket, self.commits.highest_index);
            }
            Request::AddNode(_) | Request::RemoveNode(_) => self.elections.may_have_changed = true,
            _ => {}
        }
    }

    fn check_step<R: InspectableReplica>(
        &mut self,
        member: &Member<R>,
        outputs: &[Output<R>],
    ) -> Result<(), Breach> {
        let Some(node) = &member.node else {
            return Ok(());
        };
        let view = node.view();

        if view.role == Role::Leader && self.elections.leader_of(view.term) != Some(member.id) {
            self.elections
                .check_leader(member.id, node, view.term, &self.verdicts)?;
            self.commits.check_leader(member, &self.verdicts)?;
        }
        self.reads
            .check_answers(member.id, view.applied, outputs, &self.verdicts)
    }

    /// Checks that a write to the member's disk has broken no promise and put no commit at risk.
    fn check_disk<R: InspectableReplica>(
        &mut self,
        member: &Member<R>,
        cluster: &[Member<R>],
    ) -> Result<(), Breach> {
        self.promises
            .check_disk(member, &self.elections, &self.verdicts)?;
        self.commits.check_disk(member, cluster, &self.verdicts)
    }

    /// Checks the entries that `member` has newly committed.
    fn check_commits<R: InspectableReplica>(
        &mut self,
        member: &Member<R>,
        cluster: &[Member<R>],
    ) -> Result<(), Breach> {
        self.commits
            .check_node(member, cluster, &mut self.elections, &self.verdicts)
    }

    /// Forgets what a node has promised and shown, because a fault has emptied its disk.
    fn forget_node(&mut self, id: NodeId) {
        self.promises.forget(id);
        self.elections.forget(id);
        self.commits.wiped(id);
    }

    fn check_message<R: InspectableReplica>(
        &mut self,
        sender: &Member<R>,
        to: NodeId,
        promise: Promise,
        cluster: &[Member<R>],
    ) -> Result<(), Breach> {
        let receiver = cluster.iter().find(|member| member.id == to);
        let outgoing = OutgoingMessage {
            sender,
            receiver_id: to,
            receiver,
            promise,
        };
        self.promises
            .check_sent(&outgoing, &mut self.elections, &self.verdicts)?;

        if let (Promise::Vote { term }, Some(candidate)) = (promise, receiver) {
            self.elections
                .check_restriction(sender, candidate, term, &self.verdicts)?;
        }
        Ok(())
    }
}

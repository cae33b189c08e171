//! Shows a protocol's audit what happens in the cluster, until it sees an invariant violated.

use testimony_consensus::audit::{AuditEvent, Member, Rule};
use testimony_consensus::replica::{Audit, Breach, Output, Replica, Setup};
use testimony_core::{Level, Property};
use testimony_engine::Plan;
use testimony_engine::proof::Unchecked;

pub(super) struct Auditor<R: Replica> {
    /// `None` if the plan turns the audit off, and after a breach, whose effects it would report.
    audit: Option<R::Audit>,
    /// Whether the run is judged by a promise or a level that allows stale reads.
    reads_may_lag: bool,
    is_turned_off: bool,
    breach: Option<Breach>,
}

impl<R: Replica> Auditor<R> {
    pub(super) fn new(plan: &Plan) -> Self {
        let reads_may_lag = match plan.property() {
            Property::Promise(_) => true,
            Property::Isolation(Some(level)) => level != Level::StrictSerializable,
            _ => false,
        };

        let is_on = plan.keys.sim.audit;
        Auditor {
            audit: is_on.then(R::Audit::default),
            reads_may_lag,
            is_turned_off: !is_on,
            breach: None,
        }
    }

    pub(super) fn started(&mut self, setup: &Setup, place: usize, members: &[Member<R>]) {
        if let (Some(audit), Some(node)) = (&mut self.audit, &members[place].node) {
            let seen = audit.started(setup.id, node);
            self.note(seen);
        }

        let mut guarantees = R::guarantees(setup);
        if self.reads_may_lag {
            guarantees = guarantees.without(Rule::FreshReads);
        }
        let started = AuditEvent::Started {
            setup,
            guarantees: &guarantees,
        };
        self.observe(&started, place, members);
    }

    pub(super) fn stepped(&mut self, outputs: &[Output<R>], place: usize, members: &[Member<R>]) {
        let member = &members[place];
        if let (Some(audit), Some(node)) = (&mut self.audit, &member.node) {
            let seen = audit.stepped(member.id, node, outputs);
            self.note(seen);
        }
        self.observe(&AuditEvent::Stepped(outputs), place, members);
    }

    pub(super) fn observe(
        &mut self,
        event: &AuditEvent<'_, R>,
        place: usize,
        members: &[Member<R>],
    ) {
        if let Some(audit) = &mut self.audit {
            let seen = audit.observe(event, &members[place], members);
            self.note(seen);
        }
    }

    fn note(&mut self, seen: Result<(), Breach>) {
        if let Err(breach) = seen {
            self.breach = Some(breach);
            self.audit = None;
        }
    }

    pub(super) fn take_breach(&mut self) -> Option<Breach> {
        self.breach.take()
    }

    pub(super) fn unreached(&self) -> Vec<&'static str> {
        self.audit.iter().flat_map(Audit::unreached).collect()
    }

    pub(super) fn unchecked(&self) -> Vec<Unchecked> {
        if self.is_turned_off || !R::Audit::LOOKS {
            return vec![Unchecked::Invariants];
        }
        if !R::Audit::SEES_LOGS {
            return vec![Unchecked::Logs];
        }
        let rules = self.audit.iter().flat_map(Audit::unchecked);
        rules
            .map(|rule| Unchecked::Rule(rule.name().to_owned()))
            .collect()
    }
}

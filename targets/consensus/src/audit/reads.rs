//! Checks that a read sees every entry that was committed before it arrived, whatever its key.

use std::collections::BTreeMap;

use super::verdicts::EnabledRules;
use crate::machine::StateMachine;
use crate::replica::guarantees::Rule;
use crate::replica::node_id::NodeId;
use crate::replica::{Breach, Output, Replica, Reply, Request};

/// The reads that have reached a node, and have no reply yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Reads {
    /// For each request that no step has handled yet, the highest index that was committed when it
    /// arrived.
    waiting: BTreeMap<u64, u64>,
    /// The same index for each read that a step has handled.
    open: BTreeMap<u64, u64>,
    /// Whether any node has shown an applied index. If none does, a read has no known position.
    pub(super) has_positions: bool,
}

impl Reads {
    pub(super) fn arrived(&mut self, ticket: u64, committed: u64) {
        self.waiting.insert(ticket, committed);
    }

    /// A step handles the request. A read keeps the date of its arrival: a leader that resumes
    /// under its lease may rightly answer without what was committed during its pause. With a
    /// runner that reports no arrivals, a request arrives now.
    pub(super) fn handled<M: StateMachine>(
        &mut self,
        ticket: u64,
        request: &Request<M>,
        committed_now: u64,
    ) {
        let committed = self.waiting.remove(&ticket).unwrap_or(committed_now);
        if matches!(request, Request::Query(query) if !M::may_lag(query)) {
            self.open.insert(ticket, committed);
        }
    }

    /// Checks the answers of a step. `applied` is the node's position after that step, so no answer
    /// has seen more.
    pub(super) fn check_answers<R: Replica>(
        &mut self,
        id: NodeId,
        applied: u64,
        outputs: &[Output<R>],
        verdicts: &EnabledRules,
    ) -> Result<(), Breach> {
        self.has_positions |= applied > 0;

        for output in outputs {
            let Output::Reply { ticket, reply } = output else {
                continue;
            };
            let Some(committed) = self.open.remove(ticket) else {
                continue;
            };
            if matches!(reply, Reply::Answer(_)) && applied < committed && self.has_positions {
                let what = format!(
                    "{id} answers a read with the entries up to {applied}, although entry \
                     {committed} was committed before the read arrived"
                );
                verdicts.fail_if_enabled(Rule::FreshReads, what)?;
            }
        }
        Ok(())
    }
}

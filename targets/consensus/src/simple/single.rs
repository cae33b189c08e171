//! One node, a state machine in memory, calls served one at a time.
//!
//! The baseline for every replicated system: it has one copy and one order, so it is linearizable
//! (Herlihy and Wing, "Linearizability: A Correctness Condition for Concurrent Objects", 1990,
//! section 1: the sequential object itself). The node with the lowest id serves, and no other takes
//! its place while it is down.
//!
//! Each update is saved before it is answered. In the mode `volatile` nothing is saved, and a crash
//! loses everything that was acknowledged.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::parts::journal::{Journal, UPDATES_MAX};
use crate::parts::ledger::{Ledger, LedgerRequest, Update};
use crate::replica::node_id::NodeId;
use crate::replica::{
    Description, Disk, Input, NoAudit, Output, Replica, Reply, Role, Setup, StartError, View,
};

/// One node of the system in which a single node serves.
pub struct Single<M: StateMachine> {
    id: NodeId,
    /// The node that serves.
    server: NodeId,
    durable: bool,
    /// Whether the restarted node refuses all requests for ever. Only the planted bug
    /// [`Bug::RecoveryNeverEnds`] sets this.
    is_recovering: bool,
    ledger: Ledger<M>,
    /// The number of updates on the disk since the last snapshot.
    kept: usize,
}

/// An empty type, since the nodes exchange no messages.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SingleMessage {}

/// A record that is saved atomically.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SingleRecord<C> {
    /// One more update.
    Update(Update<C>),
    /// The state in place of all updates so far.
    State(#[serde(with = "crate::parts::hex")] Vec<u8>),
}

impl<C: Clone> Disk for Journal<C> {
    type Record = SingleRecord<C>;

    fn save(&mut self, record: &SingleRecord<C>) {
        match record {
            SingleRecord::Update(update) => self.push(update.clone()),
            SingleRecord::State(bytes) => self.replace(bytes.clone()),
        }
    }
}

impl<M: StateMachine> Replica for Single<M> {
    type Machine = M;
    type Message = SingleMessage;
    type Record = SingleRecord<M::Command>;
    type Disk = Journal<M::Command>;
    type Audit = NoAudit;

    const SESSIONS: bool = true;

    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        let ledger = disk
            .replay()
            .map_err(|error| setup.refuse(error.to_string()))?;
        let has_updates = !disk.updates().is_empty();
        if has_updates && setup.bug == Some(Bug::CrashTakenForDamage) {
            return Err(setup.refuse("the log does not end in a snapshot".to_owned()));
        }
        Ok(Single {
            is_recovering: has_updates && setup.bug == Some(Bug::RecoveryNeverEnds),
            id: setup.id,
            server: setup.nodes.first().copied().unwrap_or(setup.id),
            durable: !setup.is_mode("volatile")?,
            ledger,
            kept: disk.updates().len(),
        })
    }

    fn step(&mut self, now: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Tick => {}
            Input::Message { message, .. } => match message {},
            Input::Request { ticket, request } => {
                let request = LedgerRequest::of(request, self.next_session(now));
                let reply = self.serve(request, outputs);
                outputs.push(Output::Reply { ticket, reply });
            }
        }
    }

    fn view(&self) -> View {
        View {
            role: if self.id == self.server {
                Role::Leader
            } else {
                Role::Follower
            },
            leader: Some(self.server),
            commit: self.ledger.applied(),
            applied: self.ledger.applied(),
            kept: self.kept as u64,
            snapshot: self.ledger.applied() - self.kept as u64,
            ..View::default()
        }
    }

    /// No other node has a state to compare with.
    fn state(&self) -> Option<(u64, &M)> {
        None
    }

    fn describe(message: &SingleMessage) -> Description {
        match *message {}
    }
}

impl<M: StateMachine> Single<M> {
    fn serve(&mut self, request: LedgerRequest<M>, outputs: &mut Vec<Output<Self>>) -> Reply<M> {
        if self.id != self.server {
            return Reply::NotLeader {
                leader: Some(self.server),
            };
        }
        if self.is_recovering {
            return Reply::NotLeader { leader: None };
        }
        match request {
            LedgerRequest::Update(update) => self.update(update, outputs),
            LedgerRequest::Query(query) => self.ledger.query(&query),
            LedgerRequest::Snapshot => {
                self.compact(outputs);
                Reply::Done
            }
            LedgerRequest::Reconfigure => {
                Reply::Refused("one node serves, always the same".to_owned())
            }
        }
    }

    /// The id of the next session: the number of the next update. A volatile node puts its clock
    /// before that number. Otherwise it would reuse an id after a crash, and take the new client's
    /// commands for retries.
    fn next_session(&self, now: Duration) -> u64 {
        let next = self.ledger.applied() + 1;
        if self.durable {
            return next;
        }
        let millis = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
        (millis << 24) | (next & 0xff_ffff)
    }

    fn update(&mut self, update: Update<M::Command>, outputs: &mut Vec<Output<Self>>) -> Reply<M> {
        let reply = self.ledger.execute(&update);
        if self.durable {
            self.kept += 1;
            outputs.push(Output::Save(SingleRecord::Update(update)));
        }
        if self.kept >= UPDATES_MAX {
            self.compact(outputs);
        }
        reply
    }

    fn compact(&mut self, outputs: &mut Vec<Output<Self>>) {
        if self.durable {
            self.kept = 0;
            outputs.push(Output::Save(SingleRecord::State(self.ledger.encode())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::counter::{Counter, CounterCommand, CounterQuery};
    use crate::replica::Request;
    use crate::testing::Net;

    fn cluster(mode: Option<&str>) -> Net<Single<Counter>> {
        Net::new(3, mode, None, 7)
    }

    fn add(session: u64, sequence: u64) -> Request<Counter> {
        Request::Apply {
            session,
            sequence,
            command: CounterCommand(1),
        }
    }

    #[test]
    fn the_lowest_id_serves_and_the_others_say_so() {
        let mut net = cluster(None);
        assert_eq!(net.call(1, Request::OpenSession), Some(Reply::Session(1)));
        assert_eq!(net.call(1, add(1, 1)), Some(Reply::Applied(1)));
        let leader = Some(NodeId(1));
        assert_eq!(
            net.call(2, Request::Query(CounterQuery)),
            Some(Reply::NotLeader { leader })
        );
        assert_eq!(net.view(1).role, Role::Leader);
        assert_eq!(net.view(3).role, Role::Follower);
    }

    #[test]
    fn what_was_acknowledged_survives_a_crash_with_its_sessions() {
        let mut net = cluster(None);
        net.call(1, Request::OpenSession);
        for sequence in 1..=2_500 {
            net.call(1, add(1, sequence));
        }
        assert!(net.view(1).kept < UPDATES_MAX as u64);
        net.start(1);
        assert_eq!(net.call(1, add(1, 2_500)), Some(Reply::Applied(2_500)));
        assert_eq!(net.call(1, add(1, 2_501)), Some(Reply::Applied(2_501)));
    }

    #[test]
    fn a_volatile_node_loses_all_and_does_not_know_its_old_sessions() {
        let mut net = cluster(Some("volatile"));
        let Some(Reply::Session(session)) = net.call(1, Request::OpenSession) else {
            panic!("no session");
        };
        assert_eq!(net.call(1, add(session, 1)), Some(Reply::Applied(1)));
        net.start(1);
        net.pass(1);
        assert_eq!(
            net.call(1, Request::Query(CounterQuery)),
            Some(Reply::Answer(0))
        );
        let Some(Reply::Session(other)) = net.call(1, Request::OpenSession) else {
            panic!("no session");
        };
        assert_ne!(other, session);
        assert_eq!(net.call(1, add(session, 2)), Some(Reply::SessionExpired));
    }

    #[test]
    fn there_is_no_other_mode() {
        let setup = Setup {
            mode: Some("fast".to_owned()),
            ..Setup::new(NodeId(1), [NodeId(1)].into())
        };
        assert!(Single::<Counter>::start(&setup, &Journal::default()).is_err());
    }
}

//! Test steps and assertions for every protocol that replicates a counter with an elected leader.

use std::collections::BTreeSet;

use rand::RngExt;

use super::Net;
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::machine::counter::{Counter, CounterCommand, CounterQuery};
use crate::replica::node_id::NodeId;
use crate::replica::{Replica, Reply, Request, Role};

/// Adds one, once per session and number.
pub(crate) fn add(session: u64, sequence: u64) -> Request<Counter> {
    let command = CounterCommand(1);
    Request::Apply {
        session,
        sequence,
        command,
    }
}

/// The cluster after a random schedule.
pub(crate) struct RandomRun<R: Replica> {
    pub(crate) net: Net<R>,
    pub(crate) session: u64,
    /// How many commands were sent.
    pub(crate) sequence: u64,
}

impl<R: Replica<Machine = Counter>> Net<R> {
    pub(crate) fn leaders(&self) -> Vec<u64> {
        let up = self.ids().into_iter().filter(|id| self.is_up(*id));
        up.filter(|id| self.view(*id).role == Role::Leader)
            .collect()
    }

    /// The leader of the highest term, once there is one.
    pub(crate) fn leader(&mut self) -> u64 {
        for _ in 0..500 {
            let newest = self
                .leaders()
                .into_iter()
                .max_by_key(|id| self.view(*id).term);
            if let Some(id) = newest {
                return id;
            }
            self.pass(1);
        }
        panic!("no node leads");
    }

    /// Sends a request to node `id`, and lets time pass until it replies.
    pub(crate) fn done(&mut self, id: u64, request: Request<Counter>) -> Reply<Counter> {
        let ticket = self.ask(id, request);
        for _ in 0..200 {
            if let Some(reply) = self.replies.get(&ticket) {
                return reply.clone();
            }
            self.pass(1);
        }
        panic!("request {ticket} is not answered");
    }

    /// Opens a session. A leader that is replaced meanwhile does not know whether it did.
    pub(crate) fn session(&mut self) -> u64 {
        loop {
            let id = self.leader();
            match self.done(id, Request::OpenSession) {
                Reply::Session(session) => return session,
                Reply::Uncertain => {}
                other => panic!("{other:?}"),
            }
        }
    }

    /// The value of a node's counter.
    pub(crate) fn sum(&self, id: u64) -> i64 {
        let (_, counter) = self.node(id).state().expect("a log has a length");
        counter.query(&CounterQuery)
    }

    /// Isolates the leader, and asserts that it fails its pending write and read. Returns the old
    /// leader and the new one.
    pub(crate) fn depose(&mut self, session: u64) -> (u64, u64) {
        let old = self.leader();
        self.isolate(old);
        let lost = self.ask(old, add(session, 1));
        let read = self.ask(old, Request::Query(CounterQuery));
        self.pass(100);
        let new = self.leader();
        assert_ne!(new, old);
        assert_eq!(self.replies[&lost], Reply::Uncertain);
        assert!(matches!(self.replies[&read], Reply::NotLeader { .. }));
        (old, new)
    }

    /// Hands leadership over on request, but only to a member.
    pub(crate) fn hand_over(&mut self, session: u64) {
        let id = self.leader();
        let successor = id % 5 + 1;
        assert_eq!(
            self.done(id, Request::Transfer(NodeId(successor))),
            Reply::Done
        );
        assert_eq!(self.leaders(), [successor]);
        assert_eq!(self.done(successor, add(session, 1)), Reply::Applied(1));
        let reply = self.done(successor, Request::Transfer(NodeId(9)));
        assert!(matches!(reply, Reply::Refused(_)));
    }

    /// Crashes one of three nodes for a hundred commands, most of which the logs compact, and
    /// restarts it. Returns the leader and that node.
    pub(crate) fn fall_behind(&mut self, session: u64) -> (u64, u64) {
        let id = self.leader();
        let away = id % 3 + 1;
        self.crash(away);
        for sequence in 1..=100 {
            self.ask(id, add(session, sequence));
            self.pass(2);
        }
        assert!(self.view(id).kept <= 30, "{:?}", self.view(id));
        self.start(away);
        (id, away)
    }

    /// Puts nodes 4, 5 and 6 into the places of 1, 2 and 3, one after the other, with six commands
    /// on the way, and `pause` ticks after each change. Returns the final leader.
    pub(crate) fn replace_all(&mut self, session: u64, pause: u32) -> u64 {
        (4..=6).for_each(|id| self.start(id));
        let mut sequence = 0;
        for (new, old) in [(4, 1), (5, 2), (6, 3)] {
            for request in [
                Request::AddNode(NodeId(new)),
                Request::RemoveNode(NodeId(old)),
            ] {
                let id = self.leader();
                assert_eq!(self.done(id, request), Reply::Done);
                self.pass(pause);
                let id = self.leader();
                sequence += 1;
                let reply = self.done(id, add(session, sequence));
                assert_eq!(reply, Reply::Applied(i64::try_from(sequence).unwrap()));
            }
        }
        (1..=3).for_each(|id| self.crash(id));
        let id = self.leader();
        assert_eq!(self.node(id).members(), [4, 5, 6].map(NodeId).into());
        assert_eq!(self.done(id, add(session, 7)), Reply::Applied(7));
        id
    }
}

impl<R: Replica<Machine = Counter>> RandomRun<R> {
    /// Simulates a cluster under random client commands, network faults and crashes. With
    /// `changes_members`, nodes are also added and removed.
    pub(crate) fn new(seed: u64, bug: Option<Bug>, changes_members: bool) -> Self {
        const STEPS: u32 = 3_000;

        let node_count = if seed.is_multiple_of(2) { 3 } else { 5 };
        let mut net = Net::<R>::new(node_count, None, bug, seed);
        let session = net.session();
        let mut run = RandomRun {
            net,
            session,
            sequence: 0,
        };

        for _ in 0..STEPS {
            // Keep these events rare, so that the cluster can make progress between them.
            match run.net.chance.random_range(0..200) {
                0..8 => run.send_next_command(),
                8 if changes_members => run.add_or_remove_random_node(node_count),
                9 => run.cut_random_link(node_count),
                10 => run.net.cut.clear(),
                _ => {}
            }
            let may_crash = true;
            run.net.random_step(may_crash);
        }
        run
    }

    /// Sends the client's next command to every leader.
    fn send_next_command(&mut self) {
        self.sequence += 1;
        for leader in self.net.leaders() {
            self.net.ask(leader, add(self.session, self.sequence));
        }
    }

    /// Asks every leader to remove a random node or, twice as often, to add one.
    fn add_or_remove_random_node(&mut self, node_count: u64) {
        let id = NodeId(self.net.chance.random_range(1..=node_count));
        let request = match self.net.chance.random_range(0..3) {
            0 => Request::RemoveNode(id),
            _ => Request::AddNode(id),
        };
        for leader in self.net.leaders() {
            self.net.ask(leader, request.clone());
        }
    }

    /// Cuts the link between two random nodes, in both directions.
    fn cut_random_link(&mut self, node_count: u64) {
        let one = NodeId(self.net.chance.random_range(1..=node_count));
        let other = NodeId(self.net.chance.random_range(1..=node_count));
        self.net.cut.insert((one, other));
        self.net.cut.insert((other, one));
    }

    /// Heals all faults. Then asserts that a command is executed, that none was executed twice, and
    /// that all members have the same sum after `within` ticks.
    pub(crate) fn settle(self, within: u32) -> Net<R> {
        let mut net = self.net;
        let sent = self.sequence + 1;
        let seed = net.setup.seed;
        net.heal();
        net.pass(200);
        let id = net.leader();
        let reply = net.done(id, add(self.session, sent));
        let Reply::Applied(total) = reply else {
            panic!("seed {seed}: {reply:?}");
        };
        assert!(total <= i64::try_from(sent).unwrap(), "seed {seed}");
        net.pass(within);
        assert_eq!(net.breaches, [], "seed {seed}");
        let members = net.node(id).members();
        let sums: BTreeSet<i64> = members.iter().map(|id| net.sum(id.0)).collect();
        assert_eq!(sums, [total].into(), "seed {seed}");
        net
    }
}

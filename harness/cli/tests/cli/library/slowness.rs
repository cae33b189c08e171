//! A protocol that is only slow is not accused, and one that is stuck is.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use testimony::protocol::*;
use testimony::{Error, Options, Outcome, Report, simulate};

use super::fails;

const LEADER: NodeId = NodeId(1);

/// The first node has the store and always leads. The others only learn how many updates it has
/// applied: a member at once, and a learner one at a time.
struct Feeder {
    setup: Setup,
    store: Store,
    applied: u64,
    ticks: u64,
    members: BTreeSet<NodeId>,
    /// What each other node was last told, and the nodes among them that are learners.
    told: BTreeMap<NodeId, u64>,
    learners: BTreeSet<NodeId>,
    /// The requests that wait, if the leader takes only one in some ticks.
    queue: VecDeque<(u64, Request<Store>)>,
}

impl Replica for Feeder {
    type Machine = Store;
    type Message = u64;
    type Record = ();
    type Disk = Records<()>;
    type Audit = NoAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, _: &Self::Disk) -> Result<Self, StartError> {
        Ok(Feeder {
            setup: setup.clone(),
            store: Store::default(),
            applied: 0,
            ticks: 0,
            members: setup.nodes.clone(),
            told: setup.others().map(|id| (id, 0)).collect(),
            learners: BTreeSet::new(),
            queue: VecDeque::new(),
        })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Message { message, .. } => self.applied = self.applied.max(message),
            Input::Request { ticket, .. } if self.setup.id != LEADER => {
                let leader = Some(LEADER);
                let reply = Reply::NotLeader { leader };
                outputs.push(Output::Reply { ticket, reply });
            }
            Input::Request { ticket, request } if self.setting("ticks-per-request") > 0 => {
                self.queue.push_back((ticket, request));
            }
            Input::Request { ticket, request } => {
                let reply = self.serve(request);
                outputs.push(Output::Reply { ticket, reply });
            }
            Input::Tick if self.setup.id == LEADER => self.tick(outputs),
            Input::Tick => {}
        }
    }

    fn view(&self) -> View {
        let is_leader = self.setup.id == LEADER;
        let hides_position = self.setup.mode.as_deref() == Some("no-position");
        View {
            role: if is_leader {
                Role::Leader
            } else {
                Role::Follower
            },
            applied: if hides_position { 0 } else { self.applied },
            ..View::default()
        }
    }

    fn members(&self) -> BTreeSet<NodeId> {
        self.members.clone()
    }
}

impl Feeder {
    fn setting(&self, name: &str) -> u64 {
        self.setup.number(name, 0).expect("a number")
    }

    fn is_due(&self, setting: &str) -> bool {
        self.ticks.is_multiple_of(self.setting(setting))
    }

    fn tick(&mut self, outputs: &mut Vec<Output<Self>>) {
        self.ticks += 1;
        if self.is_due("ticks-per-request")
            && let Some((ticket, request)) = self.queue.pop_front()
        {
            let reply = self.serve(request);
            outputs.push(Output::Reply { ticket, reply });
        }

        let feeds_learners = self.is_due("ticks-per-entry");
        for (&to, told) in &mut self.told {
            if self.members.contains(&to) {
                *told = self.applied;
            } else if feeds_learners && self.learners.contains(&to) {
                *told = self.applied.min(*told + 1);
            }
            outputs.push(Output::Send { to, message: *told });
        }
    }

    fn serve(&mut self, request: Request<Store>) -> Reply<Store> {
        match request {
            Request::Query(query) => Reply::Answer(self.store.query(&query)),
            Request::Apply { command, .. } => {
                self.applied += 1;
                Reply::Applied(self.store.apply(&command))
            }
            Request::RemoveNode(id) => {
                self.members.remove(&id);
                Reply::Done
            }
            Request::AddNode(id) => {
                self.learners.insert(id);
                let never_promotes = self.setup.mode.as_deref() == Some("never-promotes");
                if never_promotes || self.told[&id] + 5 < self.applied {
                    return Reply::Refused("the learner is behind".to_owned());
                }
                self.members.insert(id);
                Reply::Done
            }
            _ => Reply::Refused("not supported".to_owned()),
        }
    }
}

const RED: Option<Outcome> = Some(Outcome::Violation);
/// The third node misses about 200 updates, and 20 more come in each second.
const REMOVAL: &str = "nodes = 3\nrate = 40\nworkload.mix = { read = 1, write = 1 }\n\
    sim.patience = '2s'\nverify_timeout = '1s'\nrecovery = '2s'\ntime = '11s'\n\
    injections = [{ at = '0s', duration = '10s', kind = 'membership', \
    fault = { do = 'remove', node = 'n3' } }]";
/// The clients give up more requests in a second than the leader takes.
const FLOOD: &str = "nodes = 1\nrate = 100\nclients = 24\ntime = '3s'\nrecovery = '6s'\n\
    nemesis = 'none'\nsettings.ticks-per-request = 4";

fn simulated(scenario: &str, keys: &str) -> Result<Report, Error> {
    let out = tempfile::tempdir().expect("a folder can be made");
    let options = Options::new("feeder").scenario(&format!("{scenario}\n{keys}"));
    simulate::<Feeder>(&options.faults("membership").seeds(0..1).out(out.path()))
}

#[test]
fn a_learner_that_gains_gets_the_time_that_it_needs() {
    simulated(REMOVAL, "settings.ticks-per-entry = 2").unwrap();
}

#[cfg(slow_tests)]
#[test]
fn a_learner_that_advances_and_never_arrives_leaves_the_run_open() {
    let open = simulated(REMOVAL, "settings.ticks-per-entry = 20");
    fails(open, Some(Outcome::Broken), &["still catching up"]);
}

#[cfg(slow_tests)]
#[test]
fn a_learner_that_gets_nothing_or_keeps_up_without_its_promotion_has_stalled() {
    let words = ["did not add n3"];
    fails(simulated(REMOVAL, ""), RED, &words);
    let keys = "settings.ticks-per-entry = 1\nmode = 'never-promotes'";
    fails(simulated(REMOVAL, keys), RED, &words);
}

#[test]
fn a_server_with_a_queue_gets_less_load_whatever_waits_in_it_and_whether_it_shows_its_position() {
    for keys in ["", "mode = 'no-position'", "updates_until = '300ms'"] {
        let (outcome, text) = match simulated(FLOOD, keys) {
            Ok(report) => (Some(report.outcome()), report.to_string()),
            Err(error) => (error.report().map(Report::outcome), error.to_string()),
        };
        assert_ne!(outcome, RED, "{text}");
        assert!(text.contains("the run lowered its load"), "{text}");
    }
}

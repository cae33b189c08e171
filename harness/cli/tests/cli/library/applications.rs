//! An adapter can do what a real application does: collect inputs, save in the background, leave
//! out a sync, rely on its clock, and draw a new number at each start.

use std::collections::VecDeque;
use std::time::Duration;

use testimony::audit::Guarantees;
use testimony::protocol::*;
use testimony::{Error, Options, Outcome, Report, simulate};

use super::fails;

#[derive(Clone, Debug)]
enum Record {
    Started {
        seed: u64,
    },
    Update {
        command: store::Command,
        syncs: bool,
    },
}

/// A single server that saves in the background. Its mode names what it gets wrong or refuses.
struct Lone {
    mode: String,
    store: Store,
    collected: Vec<(u64, Request<Store>)>,
    /// The replies that wait, each with the number of records that have to be durable first.
    held: VecDeque<(usize, u64, Reply<Store>)>,
    written: usize,
    durable: usize,
    unsaved_seed: Option<u64>,
    clock: Duration,
}

impl Replica for Lone {
    type Machine = Store;
    type Message = ();
    type Record = Record;
    type Disk = Records<Record>;
    type Audit = NoAudit;
    const SESSIONS: bool = false;
    const SAVES_IN_BACKGROUND: bool = true;

    fn guarantees(setup: &Setup) -> Guarantees {
        match setup.settings.get("lease") {
            Some(_) => Guarantees::default().needs_good_clocks(),
            None => Guarantees::default(),
        }
    }

    fn needs_sync(record: &Record) -> bool {
        !matches!(record, Record::Update { syncs: false, .. })
    }

    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        let mut store = Store::default();
        for record in disk {
            match record {
                Record::Started { seed } => assert_ne!(*seed, setup.seed, "a seed came again"),
                Record::Update { command, .. } => drop(store.apply(command)),
            }
        }
        Ok(Lone {
            mode: setup.mode.clone().unwrap_or_default(),
            store,
            collected: Vec::new(),
            held: VecDeque::new(),
            written: 0,
            durable: 0,
            unsaved_seed: Some(setup.seed),
            clock: Duration::ZERO,
        })
    }

    fn step(&mut self, now: Duration, input: Input<Self>, _: &mut Vec<Output<Self>>) {
        assert!(self.mode != "clock" || now >= self.clock, "time went back");
        self.clock = now;
        if let Input::Request { ticket, request } = input {
            self.collected.push((ticket, request));
        }
    }

    fn idle(&mut self, _: Duration, outputs: &mut Vec<Output<Self>>) {
        let is_too_many = self.mode == "batch" && self.collected.len() > 2;
        assert!(!is_too_many, "three requests came at once");
        if let Some(seed) = self.unsaved_seed.take() {
            outputs.push(Output::Save(Record::Started { seed }));
            self.written += 1;
        }

        for (ticket, request) in self.collected.drain(..) {
            let reply = match request {
                Request::Query(query) => Reply::Answer(self.store.query(&query)),
                Request::Apply { command, .. } => {
                    let response = self.store.apply(&command);
                    let syncs = self.mode != "no-sync";
                    outputs.push(Output::Save(Record::Update { command, syncs }));
                    self.written += usize::from(syncs && self.mode != "no-wait");
                    Reply::Applied(response)
                }
                _ => Reply::Refused("not supported".to_owned()),
            };
            self.held.push_back((self.written, ticket, reply));
        }

        while let Some((_, ticket, reply)) = self.held.pop_front_if(|held| held.0 <= self.durable) {
            outputs.push(Output::Reply { ticket, reply });
        }
    }

    fn saved(&mut self, _: Duration, records: usize, _: &mut Vec<Output<Self>>) {
        self.durable += records;
    }

    fn view(&self) -> View {
        View {
            role: Role::Leader,
            ..View::default()
        }
    }
}

const RED: Option<Outcome> = Some(Outcome::Violation);
const KILLS: &str = "nemesis = { kinds = ['kill-all'], duration = '50ms', gap = '200ms' }";

fn simulated(scenario: &str) -> Result<Report, Error> {
    let out = tempfile::tempdir().expect("a folder can be made");
    let scenario = format!("nodes = 1\ntime = '10s'\nrate = 200\n{scenario}");
    let options = Options::new("lone").scenario(&scenario).seeds(0..8);
    simulate::<Lone>(&options.out(out.path()))
}

#[test]
fn a_node_that_waits_for_its_saves_passes_and_has_a_new_seed_at_each_start() {
    let report = simulated(KILLS).unwrap();
    assert!(report.counts().unwrap().faults["kill-all"] > 50, "{report}");
}

#[cfg(slow_tests)]
#[test]
fn a_kill_loses_a_save_that_is_under_way_and_a_write_without_a_sync() {
    for mode in ["no-wait", "no-sync"] {
        let red = simulated(&format!("mode = '{mode}'\n{KILLS}"));
        fails(red, RED, &["linearizability"]);
    }
}

#[cfg(slow_tests)]
#[test]
fn a_busy_node_gets_several_inputs_before_it_is_idle() {
    simulated("mode = 'batch'\nnemesis = 'none'").unwrap();
    let busy = simulated("mode = 'batch'\nnemesis = 'none'\nsim.busy = '20ms'");
    fails(busy, RED, &["three requests came at once"]);
}

#[cfg(slow_tests)]
#[test]
fn a_protocol_that_needs_good_clocks_gets_them_unless_the_scenario_names_that_fault() {
    let often = "mode = 'clock'\nnemesis.gap = '200ms'\nnemesis.duration = '200ms'";
    fails(simulated(often), RED, &["time went back"]);

    let lease = format!("{often}\nsettings.lease = true");
    let report = simulated(&lease).unwrap();
    assert_eq!(report.counts().unwrap().faults.get("clock-skew"), None);

    let named = simulated(&format!("{lease}\nnemesis.kinds = ['clock-skew']"));
    fails(named, RED, &["time went back"]);
}

//! The audit accuses no correct Raft for the habits of a real application.

use std::cell::Cell;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use testimony::audit::*;
use testimony::consensus::raft::Raft;
use testimony::protocol::*;
use testimony::{Error, Options, Outcome, Report, hunt, simulate};

use super::fails;

type Inner = Raft<Store>;
type InnerDisk = <Inner as Replica>::Disk;
type InnerMessage = <Inner as Replica>::Message;

/// The bundled Raft in an application that collects its inputs, saves in the background, holds each
/// output back until the records before it are durable, and often has its log locked.
struct Application {
    inner: Inner,
    mode: String,
    collected: Vec<Input<Inner>>,
    /// The outputs that wait, each with the number of records that have to be durable first.
    held: VecDeque<(usize, Output<Self>)>,
    written: usize,
    durable: usize,
    looks: Cell<u64>,
}

impl Replica for Application {
    type Machine = Store;
    type Message = InnerMessage;
    type Record = <Inner as Replica>::Record;
    type Disk = InnerDisk;
    type Audit = LogAudit;
    const SESSIONS: bool = true;
    const SAVES_IN_BACKGROUND: bool = true;

    fn start(setup: &Setup, disk: &InnerDisk) -> Result<Self, StartError> {
        let plain = Setup {
            seed: setup.seed,
            ..Setup::new(setup.id, setup.nodes.clone())
        };
        Ok(Application {
            inner: Inner::start(&plain, disk)?,
            mode: setup.mode.clone().unwrap_or_default(),
            collected: Vec::new(),
            held: VecDeque::new(),
            written: 0,
            durable: 0,
            looks: Cell::new(0),
        })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, _: &mut Vec<Output<Self>>) {
        self.collected.push(match input {
            Input::Tick => Input::Tick,
            Input::Message { from, message } => Input::Message { from, message },
            Input::Request { ticket, request } => Input::Request { ticket, request },
        });
    }

    fn idle(&mut self, now: Duration, outputs: &mut Vec<Output<Self>>) {
        let mut inner = Vec::new();
        for input in self.collected.drain(..) {
            Replica::step(&mut self.inner, now, input, &mut inner);
        }
        for output in inner {
            let output = match output {
                Output::Save(record) => {
                    self.written += usize::from(self.mode != "no-wait");
                    outputs.push(Output::Save(record));
                    continue;
                }
                Output::Send { to, message } => Output::Send { to, message },
                Output::Reply { ticket, reply } => Output::Reply { ticket, reply },
                Output::Note(note) => Output::Note(note),
            };
            self.held.push_back((self.written, output));
        }

        while let Some((_, output)) = self.held.pop_front_if(|held| held.0 <= self.durable) {
            outputs.push(output);
        }
    }

    fn saved(&mut self, _: Duration, records: usize, _: &mut Vec<Output<Self>>) {
        self.durable += records;
    }

    fn view(&self) -> View {
        self.inner.view()
    }

    fn state(&self) -> Option<(u64, &Store)> {
        self.inner.state()
    }
}

impl ShowsLog<InnerDisk, InnerMessage> for Application {
    fn stored(disk: &InnerDisk) -> StoredLog {
        Inner::stored(disk)
    }

    fn stored_entry(disk: &InnerDisk, index: u64) -> Option<ShownEntry> {
        Inner::stored_entry(disk, index)
    }

    fn entry(&self, index: u64) -> Option<ShownEntry> {
        self.looks.set(self.looks.get() + 1);
        match self.mode.as_str() {
            "always-locked" => Some(ShownEntry::UNKNOWN),
            _ if self.looks.get().is_multiple_of(3) => ShowsLog::entry(&self.inner, index),
            "none-if-locked" => None,
            _ => Some(ShownEntry::UNKNOWN),
        }
    }

    fn promise(message: &InnerMessage) -> Promise {
        Inner::promise(message)
    }

    fn vote(&self) -> Option<Vote> {
        ShowsLog::vote(&self.inner)
    }

    fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        ShowsLog::voters(&self.inner)
    }
}

const RED: Option<Outcome> = Some(Outcome::Violation);
const KILLS: &str = "time = '4s'\nrate = 50\n\
    nemesis = { kinds = ['kill-leader'], duration = '100ms', gap = '500ms' }";

fn simulated(keys: &str) -> Result<Report, Error> {
    let out = tempfile::tempdir().expect("a folder can be made");
    let options = Options::new("application").scenario(&format!("{KILLS}\n{keys}"));
    simulate::<Application>(&options.seeds(0..2).out(out.path()))
}

#[cfg(slow_tests)]
#[test]
fn a_locked_log_is_no_missing_entry_and_is_looked_at_later() {
    let green = simulated("nodes = 3").unwrap().to_string();
    assert!(!green.contains("Agreement"), "{green}");

    let green = simulated("nodes = 3\nmode = 'always-locked'").unwrap();
    assert!(green.to_string().contains("Agreement, Safe Commits"));
}

#[cfg(slow_tests)]
#[test]
fn an_adapter_that_calls_a_locked_entry_missing_is_told_the_right_answer() {
    let red = simulated("nodes = 3\nmode = 'none-if-locked'");
    fails(red, RED, &["ShownEntry::UNKNOWN"]);
}

#[test]
fn a_sole_voter_may_count_an_unsaved_entry_but_may_not_act_on_it() {
    simulated("nodes = 1").unwrap();
    let red = simulated("nodes = 1\nmode = 'no-wait'");
    fails(red, RED, &["Safe Commits"]);
}

#[cfg(slow_tests)]
#[test]
fn a_hunt_accuses_none_of_these_habits() {
    let runs = if cfg!(slow_tests) { 200 } else { 2 };
    let out = tempfile::tempdir().unwrap();
    let options = Options::new("application")
        .scenario("hunt.nodes = [2, 3]\nhunt.failover = '250ms'\nrate = 50")
        .faults("membership")
        .seeds(prerequisites::seeds(runs));
    hunt::<Application>(&options.no_shrink().out(out.path())).unwrap();
}

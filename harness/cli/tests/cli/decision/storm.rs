//! A loop of messages is a finding of a hunt in a Rust test.

use std::time::Duration;

use testimony::consensus::machine::store::Store;
use testimony::consensus::raft::Raft;
use testimony::consensus::replica::{
    Description, Input, NoAudit, Output, Replica, Setup, StartError, View,
};
use testimony::{Options, Outcome, hunt};

type Inner = Raft<Store>;

/// Raft, with a second kind of message that a restarted node sends, and that each node answers
/// twice.
struct Stormy {
    inner: Inner,
    has_to_begin: bool,
}

impl Replica for Stormy {
    type Machine = Store;
    type Message = Option<<Inner as Replica>::Message>;
    type Record = <Inner as Replica>::Record;
    type Disk = <Inner as Replica>::Disk;
    type Audit = NoAudit;
    const SESSIONS: bool = true;

    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        let inner = <Inner as Replica>::start(setup, disk)?;
        let has_to_begin = Replica::view(&inner).term > 0;
        Ok(Stormy {
            inner,
            has_to_begin,
        })
    }

    fn step(&mut self, now: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        let echo = |to| Output::Send { to, message: None };
        let input = match input {
            Input::Tick => Input::Tick,
            Input::Request { ticket, request } => Input::Request { ticket, request },
            Input::Message { from, message } => {
                let Some(message) = message else {
                    return outputs.extend([echo(from), echo(from)]);
                };
                outputs.extend(std::mem::take(&mut self.has_to_begin).then(|| echo(from)));
                Input::Message { from, message }
            }
        };
        let mut inner = Vec::new();
        Replica::step(&mut self.inner, now, input, &mut inner);
        outputs.extend(inner.into_iter().map(|output| match output {
            Output::Save(record) => Output::Save(record),
            Output::Reply { ticket, reply } => Output::Reply { ticket, reply },
            Output::Note(note) => Output::Note(note),
            Output::Send { to, message } => {
                let message = Some(message);
                Output::Send { to, message }
            }
        }));
    }

    fn view(&self) -> View {
        Replica::view(&self.inner)
    }

    fn state(&self) -> Option<(u64, &Store)> {
        None
    }

    fn describe(message: &Self::Message) -> Description {
        let echo = Description {
            kind: "echo",
            bytes: 1,
        };
        message.as_ref().map_or(echo, Inner::describe)
    }
}

#[test]
fn a_loop_of_messages_after_a_restart_is_a_finding() {
    let out = tempfile::tempdir().unwrap();
    let scenario = "nodes = 3
        rate = 20
        warm_up = '500ms'
        time = '1s'
        sim.events = 3000
        injections = [
            { at = '100ms', duration = '100ms', kind = 'kill-one', \
                fault = { do = 'kill', nodes = ['n1'] } },
        ]";
    let options = Options::new("stormy").scenario(scenario).seeds(1..2);
    let error = hunt::<Stormy>(&options.out(out.path())).unwrap_err();
    let outcome = error.report().map(testimony::Report::outcome);
    assert_eq!(outcome, Some(Outcome::Violation), "{error}");
    assert!(error.to_string().contains("loop of messages"), "{error}");
}

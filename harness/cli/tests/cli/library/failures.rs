//! A failure of the user's code that is no crash of a node names its seed, node and input.

use std::hint::black_box;
use std::path::Path;
use std::time::Duration;

use testimony::protocol::*;
use testimony::{Error, Options, Report, simulate};

#[derive(Clone, Debug)]
struct Ping(u64);

#[derive(Clone, Default)]
struct BrokenDisk;

impl Disk for BrokenDisk {
    type Record = Ping;

    fn save(&mut self, _: &Ping) {
        panic!("a broken save");
    }
}

/// The first node pings the second, which fails as its mode says.
struct Pinging {
    setup: Setup,
}

impl Replica for Pinging {
    type Machine = Store;
    type Message = Ping;
    type Record = Ping;
    type Disk = BrokenDisk;
    type Audit = NoAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, _: &BrokenDisk) -> Result<Self, StartError> {
        Ok(Pinging {
            setup: setup.clone(),
        })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        let ping = |to| Output::Send {
            to,
            message: Ping(7),
        };
        match input {
            Input::Tick if self.setup.id == NodeId(1) => outputs.push(ping(NodeId(2))),
            Input::Message { from, message } => match self.setup.mode.as_deref() {
                Some("save") => outputs.push(Output::Save(message)),
                Some("storm") => outputs.extend((0..500).map(|_| ping(from))),
                _ => assert_eq!(recurse(message.0), 0),
            },
            _ => {}
        }
    }

    fn view(&self) -> View {
        View::default()
    }
}

fn recurse(depth: u64) -> u64 {
    if black_box(depth) == 0 {
        return 0;
    }
    black_box(recurse(depth + 1)) + 1
}

fn simulated(mode: &str, out: &Path) -> Result<Report, Error> {
    let options = Options::new("pinging").scenario(&format!("mode = '{mode}'"));
    simulate::<Pinging>(&options.seeds(0..1).out(out))
}

#[test]
fn a_panic_in_a_save_names_the_record() {
    let out = tempfile::tempdir().unwrap();
    let words = ["seed 0 has panicked", "n2 saves Ping(7)", "repeat it"];
    super::fails(simulated("save", out.path()), None, &words);
}

#[test]
#[cfg(slow_tests)]
fn a_storm_names_its_link_and_its_kind() {
    let out = tempfile::tempdir().unwrap();
    let words = ["seed 0", "a storm of messages", "`Ping` from n1 to n2"];
    super::fails(
        simulated("storm", out.path()),
        Some(testimony::Outcome::Broken),
        &words,
    );
}

/// The overflow aborts its process, so this test starts itself in the role of a user's test.
#[test]
fn an_overflow_of_the_stack_names_the_message() {
    if std::env::var_os("OVERFLOWS").is_some() {
        return drop(simulated("recursion", "runs".as_ref()));
    }
    let folder = tempfile::tempdir().unwrap();
    #[expect(clippy::disallowed_methods, reason = "it ends by itself")]
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    command
        .arg("an_overflow_of_the_stack_names")
        .env("OVERFLOWS", "1");
    let ended = command.current_dir(&folder).output().unwrap();
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(!ended.status.success(), "{said}");
    for words in [
        "seed 0 has overflowed",
        "n2 gets from n1: Ping(7)",
        "repeat it",
    ] {
        assert!(said.contains(words), "{said}");
    }
}

//! The functions that a Rust test calls have the guards of the command line.

mod applications;
#[cfg(feature = "async")]
mod async_nodes;
mod explanations;
mod failures;
mod guarantees;
mod habits;
mod own_operations;
mod slowness;

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use testimony::consensus::machine::store::Store;
use testimony::consensus::replica::{
    Description, Input, NoAudit, Output, Replica, Setup, StartError, View,
};
use testimony::{CheckOptions, Error, Options, Outcome, Report, check, hunt, shrink, simulate};
use testimony_consensus::Single;

use crate::program::{file, typed};

type Inner = Single<Store>;

/// A single server, with the flaw that its setting `flaw` names unless `FIXED` is set.
struct Flawed {
    inner: Inner,
    flaw: String,
}

impl Replica for Flawed {
    type Machine = Store;
    type Message = ();
    type Record = <Inner as Replica>::Record;
    type Disk = <Inner as Replica>::Disk;
    type Audit = NoAudit;
    const SESSIONS: bool = true;

    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        let inner = Inner::start(setup, disk)?;
        let flaw = std::env::var("FIXED").unwrap_or(setup.settings["flaw"].clone());
        assert!(
            flaw != "restart" || inner.view().applied == 0,
            "a used disk"
        );
        Ok(Flawed { inner, flaw })
    }

    fn step(&mut self, now: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        static REQUESTS: AtomicU64 = AtomicU64::new(0);
        let Input::Request { ticket, request } = input else {
            return;
        };
        match self.flaw.as_str() {
            "step" => assert!(self.view().applied < 3, "a third update"),
            "global" if REQUESTS.fetch_add(1, Ordering::Relaxed) == 9 => return,
            "mute" => return,
            // However many runs go on at once, only a few end within a second.
            "slow" if ticket == 0 => {
                static TURN: std::sync::Mutex<()> = std::sync::Mutex::new(());
                let _turn = TURN.lock();
                std::thread::sleep(Duration::from_millis(100));
            }
            _ => {}
        }
        let mut inner = Vec::new();
        self.inner
            .step(now, Input::Request { ticket, request }, &mut inner);
        outputs.extend(inner.into_iter().filter_map(|output| match output {
            Output::Save(record) => Some(Output::Save(record)),
            Output::Reply { ticket, reply } => Some(Output::Reply { ticket, reply }),
            _ => None,
        }));
    }

    fn view(&self) -> View {
        self.inner.view()
    }

    fn state(&self) -> Option<(u64, &Store)> {
        None
    }

    fn describe(_: &()) -> Description {
        unreachable!("it sends nothing")
    }
}

fn options(flaw: &str, out: &Path) -> Options {
    let scenario = "nodes = 1\nrate = 20\ntime = '5s'\nnemesis = 'kill'\nhunt.failover = '200ms'";
    let scenario = format!("{scenario}\nsettings.flaw = '{flaw}'");
    Options::new("flawed")
        .scenario(&scenario)
        .seeds(3..4)
        .out(out)
}

#[track_caller]
fn fails(result: Result<Report, Error>, outcome: Option<Outcome>, words: &[&str]) -> Error {
    let error = result.expect_err("it does not pass");
    assert_eq!(error.report().map(Report::outcome), outcome, "{error}");
    assert!(
        words.iter().all(|word| error.to_string().contains(word)),
        "{error}"
    );
    error
}

#[test]
fn a_history_that_tested_nothing_or_has_two_readings_does_not_pass() {
    let folder = tempfile::tempdir().unwrap();
    let checked = |rows: &str| {
        file(
            folder.path(),
            "h.csv",
            format!("client,op,value,start,end,status\n{rows}"),
        );
        check(folder.path().join("h.csv"), &CheckOptions::default())
    };
    fails(
        checked("0,write,1,1,2,timeout\n1,write,2,3,4,fail"),
        Some(Outcome::Broken),
        &[],
    );
    fails(
        checked("0,read,7,1,2,ok\n1,write,2,3,4,ok"),
        Some(Outcome::Undecided),
        &[],
    );
    checked("0,write,7,1,2,ok\n1,read,7,3,4,ok").unwrap();
}

#[cfg(slow_tests)]
#[test]
fn a_panic_is_a_crash_with_its_place_and_shrinks() {
    let out = tempfile::tempdir().unwrap();
    for (flaw, said) in [("step", "a third update"), ("restart", "a used disk")] {
        let options = options(flaw, out.path());
        let red = Some(Outcome::Violation);
        let error = fails(
            simulate::<Flawed>(&options),
            red,
            &["crash", "library.rs:", said],
        );
        let run = error.report().and_then(Report::folder).unwrap();
        fails(
            shrink::<Flawed>(run, &options),
            red,
            &[said, "tries in", "report.html"],
        );
        let replayed = typed(out.path(), "replay latest").exits_with(2);
        replayed.complains(&["TESTIMONY_REPLAY"]);
    }
}

#[test]
fn a_protocol_passes_only_if_it_is_deterministic_and_was_tested() {
    let out = tempfile::tempdir().unwrap();
    let options = |flaw| options(flaw, out.path());
    hunt::<Flawed>(&options("none")).unwrap();
    fails(
        hunt::<Flawed>(&options("global")),
        None,
        &["not deterministic"],
    );
    fails(
        hunt::<Flawed>(&options("none").seeds(4..4)),
        Some(Outcome::Broken),
        &["no seed"],
    );
    fails(
        hunt::<Flawed>(&options("none").faults("power-loss")),
        None,
        &["power-loss"],
    );
    let mute = hunt::<Flawed>(&options("mute")).unwrap_err();
    assert!(mute.report().and_then(Report::folder).is_some(), "{mute}");
}

#[test]
fn a_time_limit_that_ends_a_test_after_a_few_runs_is_no_pass() {
    let out = tempfile::tempdir().unwrap();
    let options = options("slow", out.path()).duration(Duration::from_secs(1));
    let error = simulate::<Flawed>(&options.clone().seeds(3..10_000)).unwrap_err();
    assert_eq!(
        error.report().map(Report::outcome),
        Some(Outcome::Undecided)
    );
    assert!(error.to_string().contains("a pass needs 64"), "{error}");
    simulate::<Flawed>(&options.duration(Duration::from_secs(3_600))).unwrap();
}

#[test]
fn a_scenario_may_name_transactions_and_its_mistakes_are_told_in_the_words_of_a_test() {
    let out = tempfile::tempdir().unwrap();
    let with = |line: &str| {
        let scenario = format!(
            "nodes = 1\nrate = 50\ntime = '3s'\nnemesis = 'none'\nsettings.flaw = 0\n{line}"
        );
        simulate::<Flawed>(&options("", out.path()).scenario(&scenario))
    };
    with("workload.name = 'txn'").unwrap();
    fails(with("workload.name = 'queue'"), None, &["of flawed lacks"]);
    fails(
        with("hunt.settings.batch = [1, 8]"),
        None,
        &["add `settings.batch`"],
    );
}

/// The variables and the folder of the regressions belong to a process, so this test starts itself
/// in the role of a user's test.
#[cfg(slow_tests)]
#[test]
fn the_printed_commands_repeat_and_keep_a_finding() {
    if let Ok(flaw) = std::env::var("FLAW") {
        return drop(hunt::<Flawed>(&options(&flaw, "runs".as_ref())).unwrap());
    }
    let folder = tempfile::tempdir().unwrap();
    let shell = |line: &str, passes: bool| {
        #[expect(clippy::disallowed_methods, reason = "it ends by itself")]
        let mut command = std::process::Command::new("sh");
        let line = line.replace("cargo test", "\"$0\" --nocapture library::the_printed 2>&1");
        command
            .args(["-c", &line])
            .arg(std::env::current_exe().unwrap());
        let ended = command
            .env("FLAW", "step")
            .current_dir(&folder)
            .output()
            .unwrap();
        let said = String::from_utf8(ended.stdout).unwrap();
        assert_eq!(ended.status.success(), passes, "{line}\n{said}");
        said
    };
    let red = shell("cargo test", false);
    let line = |label: &str| {
        let (_, command) = red.lines().find_map(|line| line.split_once(label)).unwrap();
        command
    };
    assert!(shell(line("on any machine: "), false).contains("a third update"));
    let replayed = shell(line("repeat it: "), false);
    assert!(replayed.contains("a third update") && !replayed.contains("hunting"));
    assert!(replayed.contains("the input of the panic: "), "{replayed}");
    let traced = shell(
        &format!("RUST_BACKTRACE=1 {}", line("print its messages: ")),
        false,
    );
    assert!(
        traced.contains("n1 gets request #") && traced.contains("n1 saves "),
        "{traced}"
    );
    assert!(
        traced.contains("a third update\nstack backtrace"),
        "{traced}"
    );
    assert!(shell("FLAW=none cargo test", true).contains("flawed passed 1 run from seed 3"));
    shell(line("keep it: "), true);
    assert!(shell("FLAW=none cargo test", false).contains("is red again"));
    assert!(shell("FIXED=1 cargo test", true).contains("trying testimony-regressions"));
}

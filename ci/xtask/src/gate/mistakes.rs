//! The mistakes of a small store or of its test, with which no command may pass.

use crate::launcher::{BROKEN, NOT_RUN, UNDECIDED, VIOLATION};

/// The scenario of the correct store. `XTASK` stands for this program.
pub(super) const SCENARIO: &str = r#"
name = "store"
lab = "virtual"
nodes = 3
rate = 100
value_size = 0
tempo.measured = false
findings.log = ["BUG"]
variables.MISTAKE = "none"

[system]
start.command = [XTASK, "store", "{node}", "{ip}:{port}", "{ip}:{peer-port}", "{peers}", "{data}",
    "{var.MISTAKE}"]
leader = { path = "/status", role = "/leads", leads = true }
"#;
const HTTP: &str = r#"
http.read = { path = "/{key}", value = "body", ok = 200, absent = 404, failed = 503 }
http.write = { method = "PUT", path = "/{key}/{value}", ok = 200, failed = 503 }
"#;
const CLIENT_PROGRAM: &str = r#"
client.command = [XTASK, "store-client"]
"#;

/// A command that passes, and the mistakes with which it must not.
pub(super) struct StoreTest {
    pub(super) command: &'static str,
    /// The end of the scenario, which says how to call the store.
    pub(super) access: &'static str,
    /// Each mistake, with the exit code that it has to give.
    pub(super) rows: &'static [(Switch, i32)],
}

#[derive(Debug)]
pub(super) enum Switch {
    /// The store makes this mistake.
    Server(&'static str),
    /// The scenario has the second text in place of the first.
    Scenario(&'static str, &'static str),
    /// The command has the second text in place of the first.
    Command(&'static str, &'static str),
}

pub(super) const STORE_TESTS: &[StoreTest] = &[
    StoreTest {
        command: "run store.toml --seed 1 --time 4s --nemesis none",
        access: HTTP,
        rows: &[
            (Switch::Server("flaky"), BROKEN),
            (Switch::Server("unsteady"), BROKEN),
            (Switch::Server("accepts"), BROKEN),
            (Switch::Server("panic"), VIOLATION),
            (Switch::Server("buffered"), VIOLATION),
            (Switch::Scenario("absent = 404, ", ""), BROKEN),
            (Switch::Command("store.toml ", ""), NOT_RUN),
        ],
    },
    StoreTest {
        command: "run store.toml --seed 1 --time 10s --nemesis kill-leader",
        access: HTTP,
        rows: &[
            (Switch::Server("one-key"), BROKEN),
            (Switch::Scenario("tempo.measured = false", ""), BROKEN),
        ],
    },
    StoreTest {
        command: "run store.toml --seed 1 --time 10s --rate 20 --nemesis write-failure --nodes 1",
        access: HTTP,
        rows: &[(Switch::Server("careless"), VIOLATION)],
    },
    StoreTest {
        command: "run store.toml --seed 1 --time 4s --nemesis power-loss-all",
        access: HTTP,
        rows: &[(Switch::Server("elsewhere"), BROKEN)],
    },
    StoreTest {
        command: "run store.toml --seed 1 --time 2s --nemesis isolate-leader --lab process",
        access: HTTP,
        rows: &[(Switch::Server("bypass"), BROKEN)],
    },
    StoreTest {
        command: "hunt store.toml --seeds 0..3 --time 3s --no-shrink",
        access: HTTP,
        rows: &[
            (Switch::Server("elsewhere"), BROKEN),
            (
                Switch::Scenario(
                    "\"none\"\n\n[system]",
                    "'elsewhere'\n[system]\nsetup.prepare = 'rm -f {node}.journal'",
                ),
                BROKEN,
            ),
            (
                Switch::Scenario(
                    "value_size = 0",
                    "value_size = 0\ntriggers = [{ on.log = 'misspelt', strike = 'kill' }]",
                ),
                BROKEN,
            ),
            (Switch::Command("--seeds 0..3", "--for 1s"), UNDECIDED),
            (
                Switch::Scenario(
                    "value_size = 0",
                    "value_size = 0\nhunt.variables.MISTAKE = ['none', 'forgets']",
                ),
                VIOLATION,
            ),
        ],
    },
    StoreTest {
        command: "run store.toml --seed 1 --time 2s --nemesis none",
        access: CLIENT_PROGRAM,
        rows: &[(Switch::Server("blind-cas"), VIOLATION)],
    },
];

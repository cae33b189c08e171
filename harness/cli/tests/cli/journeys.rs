//! From a hunt to a proven fix, with default options, by the `next:` line of each command.

use std::fs;
use std::path::Path;

use crate::compose::{lay_recipe, shell, try_shell};
use crate::example::{PYTHON, change, example, workplace};
use crate::program::{Answer, file, has_lab, text_of, typed};

macro_rules! journeys {
    ($($name:ident: $journey:expr;)*) => { $(#[test] fn $name() { $journey })* };
}

// Tests begin in the order of their names, and the labs in real time take longest.
journeys! {
    simulator_with_a_wrong_answer: simulated("linearizability", "raft", "stale-leader-read", BRIEF);
    simulator_with_a_crash: simulated("crash", "single", "crash-taken-for-damage", BRIEF);
    simulator_with_a_stall: simulated("stall", "single", "recovery-never-ends", BRIEF);
    simulator_with_a_divergence: simulated("divergence", "raft", "snapshot-misses-last", WRITES);
    virtual_lab_with_a_wrong_answer: real("virtual", "linearizability", "forgets", "");
    virtual_lab_with_a_crash: real("virtual", "crash", "exits", "");
    virtual_lab_with_a_stall: real("virtual", "stall", "refuses", "");
    virtual_lab_with_a_divergence: real("virtual", "divergence", "lags", DIGEST);
    process_lab_with_a_wrong_answer: real("process", "linearizability", "forgets", "");
    netns_lab_with_a_crash: real("netns", "crash", "exits", "");
    compose_lab_with_a_wrong_answer: real("compose", "linearizability", "forgets", "");
    an_assertion_in_rust: with_failpoints("assertion", "in-place");
    a_bug_behind_a_failpoint: with_failpoints("linearizability", "keeps-unsaved");
    an_assertion_in_python: reservations("assertion", SAVED_ASSERTION);
    a_model_of_ones_own: reservations("linearizability", "");
}

/// A system with a mistake, and what Testimony is to say about it.
struct Journey<'a> {
    at: &'a Path,
    /// How the cause of the finding begins.
    cause: &'a str,
    /// Edits the system: with `true` it fixes the mistake, and with `false` it makes an edit that
    /// leaves the mistake in. The first argument is the folder of the red run.
    change: &'a dyn Fn(&str, bool),
}

/// The command that an answer names last.
#[track_caller]
fn next(answer: &Answer) -> String {
    let last = answer.stdout.lines().last().unwrap_or_default();
    let command = last
        .strip_prefix("next: ")
        .and_then(|line| line.rsplit_once("testimony "));
    let (_, arguments) = command.expect(&answer.stdout);
    arguments.to_owned()
}

impl Journey<'_> {
    #[track_caller]
    fn follow(&self, answer: &Answer, command: &str, code: i32) -> Answer {
        let line = next(answer);
        assert!(line.starts_with(command), "{line}\n{}", answer.stdout);
        typed(self.at, &line).exits_with(code)
    }

    fn travel(&self) {
        let hunted = self.hunt("");
        // In real time a hunt leaves the shrinking to its user.
        let shrunk = if next(&hunted).starts_with("shrink") {
            self.follow(&hunted, "shrink --plan", 1)
        } else {
            hunted
        };
        self.prove_the_fix(self.follow(&shrunk.says(&["tries in"]), "confirm", 1));
    }

    /// Shrinking to the end takes hundreds of runs. The simulated journeys make them, and so do
    /// those with a wrong answer in the virtual lab and the process lab.
    fn travel_with_few_tries(&self) {
        let shrink = next(&self.hunt("--no-shrink"));
        let shrunk = typed(self.at, &format!("{shrink} --tries 12")).exits_with(1);
        // A shrink that was cut short may name itself as the next command.
        let line = next(&shrunk.says(&["tries in"]));
        let (_, run) = line.rsplit_once(' ').expect("a folder");
        self.prove_the_fix(typed(self.at, &format!("confirm {run}")).exits_with(1));
    }

    fn hunt(&self, options: &str) -> Answer {
        let hunted = typed(self.at, &format!("hunt --seed 1 {options}"));
        hunted.exits_with(1).says(&["VIOLATION", self.cause])
    }

    fn prove_the_fix(&self, confirmed: Answer) {
        let confirmed = confirmed.says(&["CONFIRMED", self.cause]);
        let kept = self.follow(&confirmed, "keep", 0).says(&["KEPT"]);
        let run = next(&confirmed).replace("keep ", "");
        let packed = typed(self.at, &format!("pack {run}")).exits_with(0);
        self.replay(&packed);
        (self.change)(&run, false);
        let unfixed = self.follow(&kept, "confirm", 1).says(&["NOT FIXED"]);
        (self.change)(&run, true);
        let fixed = self
            .follow(&unfixed, "confirm", 0)
            .says(&["FIXED", "failed before; 0 of"]);
        // The fix of a simulated bug has made another plan of the kept one.
        assert!(
            next(&fixed) == "run" || self.is_in("sim"),
            "{}",
            fixed.stdout
        );
        // At ten calls a second, a drawn seed may have no update for a node in the short patience.
        let gate = typed(self.at, "run --rate 50");
        let gate = gate.exits_with(0).says(&["PASS"]);
        gate.complains(&["testimony-regressions/"]);
    }

    fn is_in(&self, lab: &str) -> bool {
        text_of(self.at, "scenario.toml").contains(&format!("lab = '{lab}'"))
    }

    /// A replay in real time may miss a race, but it is never refused.
    fn replay(&self, packed: &Answer) {
        let replayed = typed(self.at, &next(packed));
        let code = i32::from(self.is_in("sim") || self.is_in("virtual") || replayed.code != 0);
        replayed.exits_with(code);
    }
}

const BRIEF: &str = "nodes = 3\ntime = '2s'\nrate = 20";
/// Hardly a read comes before the final ones, so a divergence is the earliest finding.
const WRITES: &str = "nodes = 3\ntime = '5s'\nrate = 50
    workload = { name = 'register', read_back = 0, mix = { write = 999, read = 1 } }";

/// A simulated protocol is a part of the binary, so its fix is to take the bug out of the plans.
fn simulated(cause: &str, target: &str, bug: &str, more: &str) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    let line = format!("bug = \"{bug}\"\n");
    let scenario = format!("lab = 'sim'\ntarget = '{target}'\nsim.audit = false\n{line}{more}");
    file(at, "scenario.toml", scenario);
    let change = &|run: &str, is_fixed: bool| {
        let kept = fs::read_dir(at.join("testimony-regressions")).expect("a kept plan");
        let of_run = |name| at.join(run).join(name);
        let plans = [
            at.join("scenario.toml"),
            of_run("plan.toml"),
            of_run("unshrunk.toml"),
        ];
        for plan in kept.flatten().map(|entry| entry.path()).chain(plans) {
            let text = fs::read_to_string(&plan).expect("a plan");
            let changed = text.replace(&line, if is_fixed { "\n" } else { &line });
            fs::write(plan, changed).expect("it can be written");
        }
    };
    Journey { at, cause, change }.travel();
}

const DIGEST: &str = "system.replica.digest = { path = '/state', value = 'body' }";
const STARTED: &str = "nodes = 2
    system.start.command = ['./node', '{ip}:{port}', '{ip}:{peer-port}', '{peers}', '{data}']";
const COMPOSED: &str = "compose = { file = 'compose.yaml', nodes = ['a', 'b'], port = 80 }";

/// The store of `journeys/` with one of its mistakes. The false fix only waits longer for the peer.
fn real(lab: &str, cause: &str, mistake: &str, more: &str) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    let is_possible = match lab {
        "compose" => lay_recipe(at).is_some(),
        _ => has_go(at) && (lab == "process" || has_lab(lab)),
    };
    if !is_possible {
        return;
    }
    let nodes = if lab == "compose" { COMPOSED } else { STARTED };
    let scenario = include_str!("journeys/scenario.toml");
    file(
        at,
        "scenario.toml",
        format!("lab = '{lab}'\n{nodes}\n{scenario}{more}"),
    );
    file(at, "compose.yaml", include_str!("journeys/compose.yaml"));
    let build = |source: &str| {
        file(at, "store.go", source);
        shell(at, "CGO_ENABLED=0 go build -o node store.go", "");
    };
    let right = include_str!("journeys/store.go");
    let wrong = right.replacen("\"none\"", &format!("{mistake:?}"), 1);
    build(&wrong);
    let patient = wrong.replace("Timeout: time.Second", "Timeout: 2 * time.Second");
    let change = &|_: &str, is_fixed| build(if is_fixed { right } else { &patient });
    let journey = Journey { at, cause, change };
    if cause == "linearizability" && matches!(lab, "virtual" | "process") {
        journey.travel();
    } else {
        journey.travel_with_few_tries();
    }
}

/// Runs a script that fetches packages into a folder that outlasts the test, and returns that.
fn fetched(name: &str, script: &str) -> Option<String> {
    let folder = format!("{}/{name}", env!("CARGO_TARGET_TMPDIR"));
    let output = try_shell(env!("CARGO_MANIFEST_DIR").as_ref(), script, &folder);
    if !output.status.success() {
        prerequisites::skip_without("packages", &String::from_utf8_lossy(&output.stderr));
    }
    output.status.success().then_some(folder)
}

/// An example with its `command`, whose mistake is switched on by a script in front of it.
fn with_mistake(at: &Path, cause: &str, mistake: &str, command: &str) {
    change(
        at,
        "scenario.toml",
        "time = \"8s\"",
        "time = '3s'\nwarm_up = '500ms'\nlab = 'virtual'",
    );
    change(
        at,
        "scenario.toml",
        "start.command = [",
        "start.command = ['sh', 'node.sh', ",
    );
    let start = |mistake: &str| {
        drop(file(
            at,
            "node.sh",
            format!("shift; MISTAKE={mistake} exec {command} \"$@\""),
        ));
    };
    start(mistake);
    let change = &|_: &str, is_fixed| {
        start(&if is_fixed {
            "none".to_owned()
        } else {
            format!("'{mistake}'")
        });
    };
    Journey { at, cause, change }.travel_with_few_tries();
}

fn with_failpoints(cause: &str, mistake: &str) {
    let ready = workplace().and_then(|_| {
        example("failpoints").zip(fetched(
            "failpoints",
            "cd ../../examples/failpoints; cargo fetch",
        ))
    });
    let Some((folder, built)) = ready else { return };
    shell(
        env!("CARGO_MANIFEST_DIR").as_ref(),
        "cd ../../examples/failpoints; cargo build --target-dir \"$1\"",
        &built,
    );
    shell(folder.path(), "cp \"$1/debug/failpoints\" .", &built);
    with_mistake(folder.path(), cause, mistake, "./failpoints");
}

/// Notes each acknowledged guest outside the data, and asserts at a restart that the last one
/// still has a seat.
const SAVED_ASSERTION: &str = "from antithesis.assertions import always
note, plain = Path(folder).parent / 'last', perform
last = note.read_text() if note.exists() else ''
guests = [str(guest) for seats in shows.values() for guest in seats.values()]
always(not last or last in guests, 'the last guest has a seat', {'guest': last})
def perform(f, *arguments):
    if f != 'guests':
        note.write_text('')
    answer = plain(f, *arguments)
    if answer is True:
        note.write_text(str(arguments[2]))
    return answer
";

fn reservations(cause: &str, assertion: &str) {
    let Some(folder) = workplace().and_then(|_| example("reservations")) else {
        return;
    };
    let at = folder.path();
    if !assertion.is_empty() {
        let install = format!("{PYTHON} -m venv \"$1\"; \"$1/bin/pip\" install antithesis==0.4.0");
        let Some(packages) = fetched("antithesis", &install) else {
            return;
        };
        shell(
            at,
            // With their times, the compiled files stay valid, and no start compiles the SDK again.
            "cp -rp \"$1\"/lib/*/site-packages/antithesis* .",
            &packages,
        );
        change(
            at,
            "server.py",
            "class Handler",
            &format!("{assertion}class Handler"),
        );
        // A lost update without a failed assertion would be another cause.
        change(at, "scenario.toml", "{1..4}", "{unique}");
        change(at, "scenario.toml", "operations.cancel", "# ");
        // Unbuffered, the SDK's line reaches the protocol.
        change(
            at,
            "client.py",
            "import json",
            "import antithesis.assertions, json",
        );
    }
    change(
        at,
        "scenario.toml",
        "\"python3\", \"client.py\"",
        &format!("'{PYTHON}', '-u', 'client.py'"),
    );
    change(
        at,
        "scenario.toml",
        "python3 model",
        &format!("{PYTHON} model"),
    );
    with_mistake(at, cause, "saves-late", PYTHON);
}

fn has_go(at: &Path) -> bool {
    let is_there = try_shell(at, "go version", "").status.success();
    if !is_there {
        prerequisites::skip_without("go", "the store of the journeys is in Go");
    }
    is_there
}

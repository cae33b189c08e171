//! From a hunt to a proven fix, with default options, by the `next:` line of each command.

use std::fs;
use std::path::Path;

use crate::compose::{lay_recipe, shell, try_shell};
use crate::program::{Answer, file, has_lab, text_of, typed};

macro_rules! journeys {
    ($($name:ident: $journey:expr;)*) => { $(#[test] fn $name() { $journey })* };
}

// Tests begin in the order of their names, and the labs in real time take longest.
journeys! {
    simulator_with_a_wrong_answer: simulated("linearizability", "raft", "half-quorum", "");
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
}

/// A system with a mistake, and what Testimony is to say about it.
struct Journey<'a> {
    at: &'a Path,
    /// How the cause of the finding begins.
    cause: &'a str,
    /// Changes the system so that the mistake stays, or with `true` so that it is gone. It gets the
    /// folder of the red run.
    change: &'a dyn Fn(&str, bool),
}

/// The command that an answer names last.
#[track_caller]
fn next(answer: &Answer) -> String {
    let last = answer.stdout.lines().last().unwrap_or_default();
    let command = last
        .strip_prefix("next: ")
        .and_then(|it| it.rsplit_once("testimony "));
    command.expect(&answer.stdout).1.to_owned()
}

impl Journey<'_> {
    #[track_caller]
    fn follow(&self, answer: &Answer, command: &str, code: i32) -> Answer {
        let line = next(answer);
        assert!(line.starts_with(command), "{line}\n{}", answer.stdout);
        typed(self.at, &line).exits_with(code)
    }

    fn travel(&self) {
        let hunted = typed(self.at, "hunt --seed 1").exits_with(1);
        let hunted = hunted.says(&["VIOLATION", self.cause]);
        // In real time a hunt leaves the shrinking to its user.
        let shrunk = match next(&hunted).starts_with("shrink") {
            true => self.follow(&hunted, "shrink --plan", 1),
            false => hunted,
        };
        let confirmed = self.follow(&shrunk.says(&["tries in"]), "confirm", 1);
        let confirmed = confirmed.says(&["CONFIRMED", self.cause]);
        let kept = self.follow(&confirmed, "keep", 0).says(&["KEPT"]);
        let run = next(&confirmed).replace("keep ", "");
        let packed = typed(self.at, &format!("pack {run}")).exits_with(0);
        self.replay(&packed);
        (self.change)(&run, false);
        let unfixed = self.follow(&kept, "confirm", 1).says(&["NOT FIXED"]);
        (self.change)(&run, true);
        let fixed = self.follow(&unfixed, "confirm", 0).says(&["FIXED was"]);
        // The fix of a simulated bug has made another plan of the kept one.
        assert!(
            next(&fixed) == "run" || self.is_in("sim"),
            "{}",
            fixed.stdout
        );
        let gate = typed(self.at, "run").exits_with(0).says(&["PASS"]);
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
    let (at, line) = (folder.path(), format!("bug = \"{bug}\"\n"));
    let scenario = format!("lab = 'sim'\ntarget = '{target}'\nsim.audit = false\n{line}{more}");
    file(at, "scenario.toml", scenario);
    let change = &|run: &str, is_true: bool| {
        let kept = fs::read_dir(at.join("testimony-regressions")).expect("a kept plan");
        let plans = [at.join("scenario.toml"), at.join(run).join("plan.toml")];
        for plan in kept.flatten().map(|it| it.path()).chain(plans) {
            let text = fs::read_to_string(&plan).expect("a plan");
            let changed = text.replace(&line, if is_true { "" } else { &line });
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
    let change = &|_: &str, is_true| build(if is_true { right } else { &patient });
    Journey { at, cause, change }.travel();
}

fn has_go(at: &Path) -> bool {
    let is_there = try_shell(at, "go version", "").status.success();
    if !is_there {
        prerequisites::skip_without("go", "the store of the journeys is in Go");
    }
    is_there
}

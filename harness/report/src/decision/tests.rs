//! Reads the evidence of each case in `cases.txt`, and compares its decision.

mod crossings;

use serde::de::DeserializeOwned;
use serde_json::{Value as Json, from_value, json};
use testimony_core::Model;
use testimony_engine::finding::{FindingKind, Severity};
use testimony_engine::plan::virtual_lab::Fingerprint;
use testimony_engine::{FaultKind, Nanos, Plan, Scenario, TargetInfo};
use testimony_history::{ReadOptions, read};

use super::*;

const SCENARIO: &str = r#"
    seed = 1
    target = "own"
    workload.name = "register"
    system.start.command = ["server", "{port}"]
    system.ready.path = "/status"
    system.http.read = { path = "/{key}", value = "body", ok = 200, absent = 404 }
    system.http.write = { method = "PUT", path = "/{key}", body = "{value}", ok = 200 }
"#;
const PROOFS: &str = "members service replicas agreement logs assertions workload check";
/// A call that n1 has not answered in two seconds.
const HISTORY: &str = r#"{"testimony":1,"model":"register"}
{"time":2000000000,"process":0,"type":"invoke","f":"read","node":"n1"}"#;

/// The evidence of a case, as far as its lines have been read.
#[derive(Default)]
struct Case {
    scenario: String,
    nemesis: Option<String>,
    box_differed: bool,
    history: Option<Standing>,
    summary: Json,
    ending: Json,
    findings: Vec<Finding>,
    broke_off: Option<BreakOff>,
    spinning: Option<NodeName>,
    injections: Vec<InjectionRecord>,
    failed_restarts: Vec<FailedRestart>,
    recorded: Option<u64>,
    warnings: Vec<Warning>,
    has_transactions: bool,
    excused: Option<ExcusedAnswers>,
}

fn named<T: DeserializeOwned>(name: &str) -> T {
    from_value(name.into()).unwrap()
}

fn name_of(value: impl serde::Serialize) -> String {
    json!(value).as_str().unwrap().to_owned()
}

/// Carries out `PATH JSON`, where the path has dots between its keys.
fn set(object: &mut Json, words: &str) {
    let (path, value) = words.split_once(' ').unwrap();
    let place = path.split('.').fold(object, |object, key| &mut object[key]);
    *place = serde_json::from_str(value).unwrap();
}

impl Case {
    fn passing() -> Self {
        let mut summary = json!(RunSummary::default());
        for change in [
            "finished true",
            "reached_faults true",
            "completed_during_faults 900",
            r#"recovery {"recovered": {"after": "1s"}}"#,
            r#"operations.write {"invoked": 1000, "completed": 1000, "failed": 0, "unknown": 0}"#,
            r#"injections.kill-one {"planned": 2, "verified": 2, "healed": 2, "skipped": 0,
                "failed": 0, "heal_failed": 0}"#,
        ] {
            set(&mut summary, change);
        }
        Case {
            summary,
            ending: json!({ "seen": Vec::from_iter(PROOFS.split(' ')) }),
            ..Case::default()
        }
    }

    fn read(&mut self, word: &str, rest: &str) {
        match (word, rest) {
            ("scenario", _) => self.scenario += &format!("{rest}\n"),
            ("nemesis", _) => self.nemesis = Some(rest.to_owned()),
            ("box", "differed") => self.box_differed = true,
            ("history", "violated") => self.history = Some(Standing::Violated),
            ("history", "undecided") => self.history = Some(Standing::Undecided),
            ("summary", _) => set(&mut self.summary, rest),
            ("ending", _) => set(&mut self.ending, rest),
            ("older", "") => self.ending = Json::Null,
            ("unseen", _) => {
                let seen = self.ending["seen"].as_array_mut().unwrap();
                seen.retain(|proof| proof != rest && rest != "all");
            }
            ("finding", _) => self.findings.push(finding(rest)),
            ("broke-off", _) => self.broke_off = Some(named(rest)),
            ("showing", _) => {
                let finding = self.findings.pop().unwrap();
                self.findings.push(finding.showing(named(rest)));
            }
            ("at", _) => {
                let finding = self.findings.last_mut().unwrap();
                finding.time = Nanos::from_secs(rest.parse().unwrap());
            }
            ("spinning", "") => self.spinning = Some(NodeName::numbered(1)),
            ("injection", _) => self.injections.push(injection(rest)),
            ("no-start", "") => {
                let restart =
                    json!({"injection": 1, "node": "n1", "failure": "ends", "last_lines": []});
                self.failed_restarts.push(from_value(restart).unwrap());
            }
            ("recorded", _) => self.recorded = rest.parse().ok(),
            ("warning", "nothing-told") => self.warnings.push(Warning::NothingTold),
            ("warning", "no-update") => self.warnings.push(Warning::NoUpdateCompleted),
            ("judged", _) => {
                let excused = self.excused.get_or_insert_default();
                excused.judged = rest.parse().unwrap();
                excused.results = 1_000;
            }
            ("transactions", "") => self.has_transactions = true,
            _ => panic!("cases.txt has the unknown line `{word} {rest}`"),
        }
    }

    fn plan(&self) -> Plan {
        let target = TargetInfo {
            name: "own".into(),
            labs: vec!["process".into()],
            models: vec![Model::Kv, Model::Register],
            faults: FaultKind::known().collect(),
            ..TargetInfo::default()
        };
        let nemesis = self.nemesis.as_deref().unwrap_or("kill-one");
        let mut text = format!("{SCENARIO}{}nemesis = {nemesis:?}", self.scenario);
        if self.scenario.contains("system.workload") {
            text = Vec::from_iter(
                text.lines()
                    .filter(|line| !line.contains(".http.") && !line.contains("workload.name")),
            )
            .join("\n");
        }
        let plan = Plan::resolve(Scenario::from_toml(&text).unwrap(), &target).unwrap();
        if !self.box_differed {
            return plan;
        }
        let mut fingerprint = Fingerprint::default();
        fingerprint.unknown_calls.insert("io_uring_setup".into());
        plan.with_virtual_lab(|lab| lab.ran = Some(fingerprint))
    }

    fn decide(&self) -> Decision {
        self.decide_with(&self.plan())
    }

    fn decide_with(&self, plan: &Plan) -> Decision {
        let summary: RunSummary = from_value(self.summary.clone()).unwrap();
        let ending: Option<EndRecord> = from_value(self.ending.clone()).unwrap();
        let remarks = Vec::from_iter(self.broke_off.map(name_of));
        let recording = read(HISTORY.as_bytes(), &ReadOptions::default()).unwrap();
        decide(&Evidence {
            findings: &self.findings,
            ending: ending.as_ref(),
            remarks: &remarks,
            broke_off: self.broke_off,
            spinning: self.spinning.as_ref(),
            injections: &self.injections,
            failed_restarts: &self.failed_restarts,
            events: &recording.events,
            completed: self.recorded,
            warnings: &self.warnings,
            has_transactions: self.has_transactions,
            excused: self.excused.as_ref(),
            ..Evidence::new(plan, self.history.unwrap_or(Standing::Holds), &summary)
        })
    }
}

/// `KIND` or `KIND EXCUSE`, on n1. A panic is a warning.
fn finding(words: &str) -> Finding {
    let (kind, excuse) = words.split_once(' ').unwrap_or((words, ""));
    let nodes = vec![NodeName::numbered(1)];
    let mut finding = Finding::new(named(kind), Nanos::ZERO, nodes, format!("{words}."));
    if finding.kind == FindingKind::Panic {
        finding.severity = Severity::Warning;
    }
    match excuse {
        "" => finding,
        _ => finding.with_excuse(named(excuse)),
    }
}

/// `KIND ACTION verified` or `KIND ACTION failed`, at 2 s.
fn injection(words: &str) -> InjectionRecord {
    let (kind, rest) = words.split_once(' ').unwrap();
    let (action, result) = rest.rsplit_once(' ').unwrap();
    let action: Json = serde_json::from_str(action).unwrap();
    let record = json!({
        "injection": 1, "kind": kind, "action": action, "requested_at": Nanos::from_secs(2),
        "verified": result == "verified", "healed": true,
    });
    from_value(record).unwrap()
}

fn in_brief(decision: &Decision) -> String {
    let mut words = decision.outcome.to_string();
    for (proof, state) in &decision.proofs {
        let state = match state {
            ProofState::Seen => continue,
            ProofState::Thin => "thin".to_owned(),
            ProofState::Open(blame) => format!("open {}", name_of(blame)),
            ProofState::Failed => "failed".to_owned(),
        };
        words += &format!("; {} {state}", name_of(proof));
    }
    words
}

fn sentences(decision: &Decision) -> String {
    let findings = decision.findings.iter().map(|finding| finding.text.clone());
    let gaps = decision.gaps.iter().map(|gap| gap.reason.to_string());
    Vec::from_iter(findings.chain(gaps)).join("\n")
}

#[test]
fn every_case_gets_its_decision() {
    let mut wrong = Vec::new();
    let mut decided = 0;
    for text in include_str!("cases.txt").split("\ncase ").skip(1) {
        let (claim, lines) = text.split_once('\n').unwrap();
        let mut case = Case::passing();
        for line in lines.lines() {
            match line.split_once(' ').unwrap_or((line, "")) {
                ("" | "#", _) => {}
                ("=>", expected) => {
                    let decision = case.decide();
                    let actual = in_brief(&decision);
                    let is_broken = decision.outcome == RunOutcome::Broken;
                    if actual != expected || (is_broken && decision.gaps.is_empty()) {
                        wrong.push(format!("{claim}: {actual}\n{}", sentences(&decision)));
                    }
                    decided += 1;
                }
                ("misses", expected) => {
                    let missed = Vec::from_iter(case.decide().missed.iter().map(name_of));
                    if missed.join(" ") != expected.replace("nothing", "") {
                        wrong.push(format!("{claim}: it misses {missed:?}"));
                    }
                }
                ("says", words) => {
                    let said = sentences(&case.decide());
                    if !said.contains(words) {
                        wrong.push(format!("{claim}: {said}"));
                    }
                }
                (word, rest) => case.read(word, rest),
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    assert!(decided > 50, "only {decided} cases were decided");
}

//! Tests of the controls' rules, on histories of a few operations.

use std::time::Duration;

use testimony_core::{Function, Kind, Model, Process, Value};

use super::*;
use crate::fault::FaultKind;
use crate::fault::action::Action;
use crate::plan::Scenario;
use crate::plan::{Plan, TargetInfo};

const HTTP: &str = "http.read = { path = '/{key}', value = 'body', ok = 200 }
    http.write = { method = 'PUT', path = '/{key}/{value}', ok = 200 }";
const START: &str = "start.command = ['node', '{peers}']";
const SERVICE: &str = "start.command = ['node', '{peers}', '{service.db.ip}:{service.db.port}']
    services.db.command = ['db']";
const DRIVER: &str = "client.command = 'client'";

/// A control whose fault is in effect from 1,000 ms, is due to end at 2,000 ms, and is healed at
/// 2,500 ms.
struct Case {
    plan: Plan,
    events: Vec<Event>,
    injection: InjectionRecord,
    is_cut_short: bool,
    has_unused_links: bool,
}

impl Case {
    fn new() -> Self {
        Case::of("lab = 'process'", START, HTTP)
    }

    fn of(keys: &str, start: &str, calls: &str) -> Self {
        let text = format!(
            "seed = 0\nnodes = 3\n{keys}
             injections = [{{ at = '1s', duration = '1s', kind = 'halves', fault = \
             {{ do = 'partition', groups = [['n1'], ['n2'], ['n3']] }} }}]
             [system]\n{start}\n{calls}"
        );
        let target = TargetInfo {
            name: "own".into(),
            labs: vec!["process".into(), "netns".into()],
            models: vec![Model::Register],
            faults: FaultKind::of_crashes().collect(),
            ..TargetInfo::default()
        };
        let plan = Plan::resolve(Scenario::from_toml(&text).unwrap(), &target).unwrap();
        Case {
            plan,
            events: Vec::new(),
            injection: InjectionRecord {
                injection: 1,
                kind: FaultKind::Halves,
                action: Action::Cut { links: [].into() },
                requested_at: Nanos::from_millis(900),
                started_at: Some(Nanos::from_millis(1_000)),
                ended_at: Some(Nanos::from_millis(2_500)),
                verified: true,
                healed: true,
                note: None,
            },
            is_cut_short: false,
            has_unused_links: false,
        }
    }

    /// Adds an operation on the key `k` that takes 10 ms, such as "1100 n1 write 7 ok". Its
    /// process has that node as its home.
    fn with(mut self, line: &str) -> Self {
        let words = Vec::from_iter(line.split(' '));
        let [millis, node, f, json, ending] = words[..] else {
            panic!("`{line}` does not have five words");
        };
        let called = Nanos::from_millis(millis.parse().unwrap());
        let process = Process::Client(node[1..].parse::<u64>().unwrap() - 1);
        let f = Function::from_name(f);
        let value = Some(Value::parse(json).unwrap());

        let call = Event {
            time: Some(called.0),
            key: Some(Value::str("k")),
            value: if f == Function::Read {
                None
            } else {
                value.clone()
            },
            node: Some(node.into()),
            ..Event::new(process, Kind::Invoke, f)
        };
        let end = Event {
            time: Some((called + Duration::from_millis(10)).0),
            kind: match ending {
                "fail" => Kind::Fail,
                "info" => Kind::Info,
                _ => Kind::Ok,
            },
            value,
            extra: (ending == "retried").then(|| [("attempts".into(), 2.into())].into()),
            ..call.clone()
        };
        self.events.extend([call, end]);
        self
    }

    fn crossing(self) -> Self {
        self.with("1100 n1 write 7 ok").with("1200 n2 read 7 ok")
    }

    fn unused(mut self) -> Self {
        self.has_unused_links = true;
        self
    }

    /// The outcome in a word, followed by its reason.
    fn judge(&self, control: Control) -> String {
        let outcome = control.judge(&ControlRecording {
            plan: &self.plan,
            events: &self.events,
            injection: Some(&self.injection),
            is_cut_short: self.is_cut_short,
            has_unused_links: self.has_unused_links,
        });
        match outcome {
            ControlOutcome::Held => "held".to_owned(),
            ControlOutcome::Unchecked { why } => format!("unchecked: {why}"),
            ControlOutcome::LeftOut { why } => format!("left out: {why}"),
            ControlOutcome::Failed { why } => format!("failed: {why}"),
        }
    }

    #[track_caller]
    fn gives(&self, control: Control, beginning: &str) {
        let outcome = self.judge(control);
        assert!(outcome.starts_with(beginning), "{outcome}");
    }
}

#[test]
fn a_value_that_crosses_the_cut_fails_the_control_in_any_form() {
    let outcome = Case::new().crossing().judge(Control::Cut);
    assert!(outcome.starts_with("failed: k=7 was written through n1 and read from n2"));
    assert!(outcome.ends_with("or use --lab netns"), "{outcome}");

    for (update, read) in [
        ("write 7", r#"read "7""#),
        ("cas [3,7]", "read 7"),
        (r#"append "7,""#, r#"read "3,7,""#),
        ("add 7", "read [3,7]"),
        (r#"txn [["append","x",7]]"#, r#"txn [["r","x",[3,7]]]"#),
    ] {
        let case = Case::new().with(&format!("1100 n1 {update} ok"));
        let case = case.with(&format!("1200 n2 {read} ok"));
        case.gives(Control::Cut, "failed");
    }
}

#[test]
fn no_value_crosses_that_may_have_taken_another_way() {
    for lines in [
        // The write began before the cut was verified.
        &["995 n1 write 7 ok", "1200 n2 read 7 ok"][..],
        // The heal may have begun, although it was not verified yet.
        &["1100 n1 write 7 ok", "1995 n2 read 7 ok"],
        &["1100 n1 write 7 ok", "1200 n1 read 7 ok"],
        &["1100 n1 write 7 retried", "1200 n2 read 7 ok"],
        &["1100 n1 write 7 info", "1200 n2 read 7 ok"],
        &[
            "500 n2 write 7 ok",
            "1100 n1 write 7 ok",
            "1200 n2 read 7 ok",
        ],
        &["1100 n2 read 7 ok", "1200 n1 write 7 ok"],
    ] {
        let mut case = Case::new().with("1050 n3 write 1 info");
        for line in lines {
            case = case.with(line);
        }
        assert_eq!(case.judge(Control::Cut), "held", "{lines:?}");
    }
}

#[test]
fn a_cut_holds_only_if_it_could_have_failed() {
    let leaderless = Case::new().with("500 n2 read null ok");
    let leaderless = leaderless.with("995 n1 write 7 info");
    leaderless.gives(Control::Cut, "unchecked: its control had too few calls");
    let leaderless = leaderless.with("1200 n1 read null fail");
    leaderless.gives(Control::Cut, "held");

    let primary = Case::new().with("1100 n1 write 7 ok");
    let primary = primary.with("1200 n1 read 7 ok");
    primary.gives(Control::Cut, "unchecked: n1 answers all calls");

    let mut ended = Case::new().crossing();
    ended.is_cut_short = true;
    ended.gives(Control::Cut, "unchecked");
}

#[test]
fn a_driver_or_a_service_may_carry_a_value_across() {
    let driver = Case::of("lab = 'netns'", START, DRIVER).crossing();
    driver.gives(Control::Cut, "unchecked: the client program's driver");
    let beside = Case::of("lab = 'netns'\nclients_at = 'beside'", START, DRIVER).crossing();
    beside.gives(Control::Cut, "failed");
    let service = Case::of("lab = 'process'", SERVICE, HTTP).crossing();
    service.gives(Control::Cut, "unchecked: a service");
}

#[test]
fn unused_links_are_left_out_unless_the_nodes_may_talk_past_them() {
    let apart = |case: Case| case.with("100 n1 write 1 ok").with("200 n2 write 2 ok");
    apart(Case::new()).unused().gives(Control::Cut, "left out");
    let service = apart(Case::of("lab = 'process'", SERVICE, HTTP));
    service.crossing().unused().gives(Control::Cut, "left out");
    let driver = Case::of("lab = 'netns'", START, DRIVER);
    driver.crossing().unused().gives(Control::Cut, "left out");

    Case::new()
        .crossing()
        .unused()
        .gives(Control::Cut, "failed");
    let driver = apart(Case::of("lab = 'process'", START, DRIVER));
    driver.crossing().unused().gives(Control::Cut, "unchecked");
    let primary = Case::new().with("100 n1 write 1 ok");
    primary.unused().gives(Control::Cut, "unchecked");
}

#[test]
fn a_value_that_outlives_the_wipe_fails_the_control_unless_a_service_holds_it() {
    let back = |case: Case| case.with("500 n1 write 7 ok").with("1500 n1 read 7 ok");
    back(Case::new()).gives(Control::Wipe, "failed: k=7 was read after");
    let service = Case::of("lab = 'process'", SERVICE, HTTP);
    back(service).gives(Control::Wipe, "left out: a service holds the data");
}

#[test]
fn a_wipe_holds_once_the_new_cluster_lacks_an_earlier_value() {
    let case = Case::new().with("500 n1 write 7 ok");
    // The client has sent this write again, to the new cluster.
    let case = case.with("995 n2 write 8 retried");
    let case = case.with("996 n3 read 7 ok").with("1500 n1 read null ok");
    case.gives(Control::Wipe, "unchecked: its control read no earlier key");

    let mut case = case.with("2600 n1 read 8 ok");
    case.gives(Control::Wipe, "held");
    case.injection.healed = false;
    case.gives(Control::Wipe, "unchecked: its control could not set");
}

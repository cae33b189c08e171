//! Tests of the exact wording of reports, for people and for programs.

use std::time::Duration;

use testimony_checker::examination::{Answer, Delta, Doubt, Examination, Unit, examine};
use testimony_checker::{Budget, Judgement, Reason, Verdict, check_recorded};
use testimony_engine::{FaultKind, InjectionTrouble, Recovery, RunSummary, Trouble};
use testimony_history::{
    Event, Function, History, Kind, Model, Process, Property, Recording, Value,
};
use testimony_report::text::Layout;
use testimony_report::{Report, RunOutcome, Timings, junit};

use crate::sample::run::{plan, report, summary};
use crate::sample::{Sample, Shape, make, verdict};

const SHAPE: Shape = Shape {
    seed: 7,
    seconds: 24,
    clients: 10,
    rate: 200,
    stale_read: true,
};

/// The contradiction of the samples, found in a recording of just its operations.
fn contradiction() -> (Recording, Judgement) {
    let value = Value::Int(1);
    let operations = verdict::operations("k17", &value);
    (
        verdict::recording(&operations),
        verdict::illegal(operations, "k17", &value),
    )
}

fn with_report<T>(
    judgement: Option<&Judgement>,
    outcome: RunOutcome,
    spoil: impl Fn(&mut RunSummary),
    say: impl Fn(&Report<'_>) -> T,
) -> T {
    let made = make(&SHAPE);
    let mut summary = summary(&SHAPE, &made);
    spoil(&mut summary);
    let (recording, _) = contradiction();
    let sample = Sample { recording, ..made };
    let plan = plan(&SHAPE, &sample);
    let report = report(&sample, &plan, &summary, judgement);
    assert_eq!(report.outcome(), outcome);
    say(&report)
}

fn with_violation<T>(say: impl Fn(&Report<'_>) -> T) -> T {
    let (_, illegal) = contradiction();
    with_report(
        Some(&illegal),
        RunOutcome::Violation,
        |_| {},
        |report| {
            let mut report = report.clone();
            report.detail.to_mut().examination = Some(Ok(examination()));
            say(&report)
        },
    )
}

fn completed(events: &[Event]) -> u64 {
    events.iter().filter(|event| event.kind == Kind::Ok).count() as u64
}

fn examination() -> Examination {
    verdict::examination("k17", &Value::Int(1), &[5, 12, 14, 30, 412])
}

fn check_report<'a>(recording: &'a Recording, judgement: &'a Judgement) -> Report<'a> {
    Report {
        name: "recorded/history.jsonl".to_owned(),
        // The events are an excerpt of the 12,345 that the judgements speak of.
        completed: 3_000 * completed(&recording.events),
        timings: Some(Timings {
            parse: 0.25,
            check: 1.5,
            explain: 0.0625,
        }),
        command: "testimony check recorded/history.jsonl".to_owned(),
        ..Report::new(recording, Model::Kv, Some(judgement))
    }
}

#[test]
fn a_violation_on_a_terminal() {
    insta::assert_snapshot!(with_violation(|report| report.to_text(Layout::new(false))));
}

#[test]
fn what_was_not_examined_is_said_everywhere() {
    let (recording, illegal) = contradiction();
    let mut report = check_report(&recording, &illegal);
    report.detail.to_mut().examination =
        Some(Err("the model <queue> has no such thing".to_owned()));
    let text = report.to_text(Layout::new(false));
    assert!(
        text.contains("how bad    Not examined: the model <queue> has no such thing."),
        "{text}"
    );
    let page = report.to_html(&Default::default());
    assert!(page.contains("Not examined: the model &lt;queue&gt; has no such thing."));
    let json: serde_json::Value = serde_json::from_str(&report.to_json()).unwrap();
    assert_eq!(
        json["consistency"],
        serde_json::json!({"not_examined": "the model <queue> has no such thing"})
    );
}

/// If a violation has no stale read, the report does not speak of one.
#[test]
fn a_violation_without_stale_reads_claims_nothing() {
    let (recording, illegal) = contradiction();
    let nothing = History::from_operations(Vec::new());
    let mut said = examine(Model::Kv, None, &nothing, 0, &|search| search(None)).unwrap();
    said.guarantees.monotonic_reads = Answer::Unknown {
        why: Doubt::TooLong,
        tested: 7,
    };
    said.unit = Unit::Events;
    said.delta = Delta::Never;
    let mut report = check_report(&recording, &illegal);
    report.detail.to_mut().examination = Some(Ok(said));
    let text = report.to_text(Layout::new(false));
    let from = text.find("  how bad").unwrap();
    let to = text.find("  judged").unwrap();
    insta::assert_snapshot!(&text[from..to]);
}

/// A counterexample names the elements that matter, and its offsets count without the others. The
/// report must not pass that off as what was recorded.
#[test]
fn a_log_is_told_as_it_was_recorded() {
    let append = |element| LogOperation {
        f: Function::Append,
        argument: Some(element),
        value: None,
        result: Some(element),
    };
    let lacking = Value::list((0..200).filter(|element| *element != 150).map(Value::Int));
    for (read, said) in [
        (
            LogOperation {
                f: Function::Read,
                argument: None,
                value: Some(lacking),
                result: None,
            },
            "read → 199 others",
        ),
        (
            LogOperation {
                f: Function::Read,
                argument: Some(150),
                value: None,
                result: Some(151),
            },
            "read 150 → 151",
        ),
    ] {
        let appends = (0..200).map(append);
        let text = illegal_log(appends.chain([read]).collect());
        assert!(text.contains(said), "{text}");
    }
}

/// A completed operation on a log. `value` and `result` are those of its answer.
struct LogOperation {
    f: Function,
    argument: Option<i64>,
    value: Option<Value>,
    result: Option<i64>,
}

fn illegal_log(operations: Vec<LogOperation>) -> String {
    let event = |kind, f: &Function, value, result: Option<i64>| Event {
        value,
        result: result.map(Value::Int),
        ..Event::new(Process::Client(0), kind, f.clone())
    };
    let events = operations.into_iter().flat_map(|operation| {
        let call = event(
            Kind::Invoke,
            &operation.f,
            operation.argument.map(Value::Int),
            None,
        );
        [
            call,
            event(Kind::Ok, &operation.f, operation.value, operation.result),
        ]
    });
    let events = (0..)
        .zip(events)
        .map(|(index, event)| Event { index, ..event });
    let recording = Recording::from_events(Default::default(), events.collect());
    let (history, _) = recording.history(Model::Log).expect("it is a log");
    let judgement = check_recorded(Model::Log, None, &history, &Budget::for_tests());
    let report = Report {
        model: Model::Log,
        property: Property::of(Model::Log, &recording.header),
        ..check_report(&recording, &judgement)
    };
    report.to_text(Layout::new(false))
}

#[test]
fn consistency_for_programs() {
    let (recording, illegal) = contradiction();
    let mut report = check_report(&recording, &illegal);
    report.detail.to_mut().examination = Some(Ok(examination()));
    let object: serde_json::Value = serde_json::from_str(&report.to_json()).unwrap();
    let consistency = &object["consistency"];
    assert_eq!(consistency["stale"]["worst_lag"], 413_000_000);
    insta::assert_snapshot!(serde_json::to_string_pretty(consistency).unwrap());
}

#[test]
fn colour_only_adds_colour() {
    let (painted, plain) = with_violation(|report| {
        (
            report.to_text(Layout::new(true)),
            report.to_text(Layout::new(false)),
        )
    });
    let mut stripped = String::new();
    for (number, part) in painted.split('\u{1b}').enumerate() {
        let text = if number == 0 {
            part
        } else {
            let (_code, text) = part.split_once('m').unwrap();
            text
        };
        stripped.push_str(text);
    }
    assert_eq!(stripped.replace(" VIOLATION ", "VIOLATION"), plain);
    assert_ne!(painted, plain);
}

#[test]
fn a_pass_on_a_terminal() {
    let pass = verdict::linearizable();
    let said = with_report(
        Some(&pass),
        RunOutcome::Pass,
        |_| {},
        |report| report.to_text(Layout::new(false)),
    );
    insta::assert_snapshot!(said);
}

#[test]
fn undecided_on_a_terminal() {
    let undecided = verdict::undecided(Reason::Stopped);
    let said = with_report(
        Some(&undecided),
        RunOutcome::Undecided,
        |_| {},
        |report| report.to_text(Layout::new(false)),
    );
    insta::assert_snapshot!(said);
}

#[test]
fn a_broken_run_on_a_terminal() {
    let spoil = |summary: &mut RunSummary| {
        summary.operations.clear();
        summary.recovery = Recovery::NotRecovered {
            silent: vec!["n2".to_owned()],
        };
    };
    let pass = verdict::linearizable();
    let said = with_report(Some(&pass), RunOutcome::Broken, spoil, |report| {
        report.to_text(Layout::new(false))
    });
    insta::assert_snapshot!(said);
}

/// The summary of a run that a person ended after a while.
fn end_early(summary: &mut RunSummary) {
    summary.interrupted = true;
    summary.left_out = Duration::from_secs(6);
    summary.injections_cut_off = 2;
    let skipped = |injection, kind| InjectionTrouble {
        injection,
        kind,
        trouble: Trouble::Skipped,
        reason: "the run was ended early".to_owned(),
    };
    summary.troubles = vec![
        skipped(8, FaultKind::IsolateLeader),
        skipped(9, FaultKind::Flapping),
    ];
}

#[test]
fn an_interrupted_run_is_no_pass_and_not_said_to_be_untested() {
    let pass = verdict::linearizable();
    let broken = RunOutcome::Broken;
    let said = with_report(Some(&pass), broken, end_early, |report| {
        report.to_text(Layout::new(false))
    });
    insta::assert_snapshot!(said);
    let page = with_report(Some(&pass), broken, end_early, |report| {
        report.to_html(&Default::default())
    });
    let together =
        "Injections 8 (isolate-leader), 9 (flapping) were skipped: the run was ended early.";
    assert!(page.contains(together) && said.contains(together.trim_end_matches('.')));
}

#[test]
fn no_report_mentions_leaders_where_no_node_says_whether_it_leads() {
    let speaks = |report: &Report<'_>| {
        let mut unknown = report.clone();
        unknown.run.as_mut().expect("it is a run").status = &[];
        let says = |report: &Report<'_>| {
            let said = report.to_text(Layout::new(false)) + &report.to_html(&Default::default());
            said.contains("of the leader") || said.contains("Leader and term")
        };
        (says(report), says(&unknown))
    };
    let pass = verdict::linearizable();
    let said = with_report(Some(&pass), RunOutcome::Pass, |_| {}, speaks);
    assert_eq!(said, (true, false));
}

#[test]
fn a_checked_file_on_a_terminal() {
    let (recording, illegal) = contradiction();
    let said = [
        illegal,
        verdict::linearizable(),
        verdict::undecided(Reason::Bytes),
    ]
    .map(|judgement| check_report(&recording, &judgement).to_text(Layout::new(false)));
    insta::assert_snapshot!(said.join("\n--------\n"));
}

#[test]
fn a_file_without_completed_operations_is_broken() {
    let nothing = Recording::default();
    let judgement = verdict::linearizable();
    let report = check_report(&nothing, &judgement);
    assert_eq!(report.outcome(), RunOutcome::Broken);
    assert!(
        report
            .to_text(Layout::new(false))
            .starts_with("BROKEN  recorded/history.jsonl was not tested")
    );
}

#[test]
fn a_summary_on_github() {
    insta::assert_snapshot!(with_violation(|report| report.to_markdown()));
}

#[test]
fn an_annotation_is_one_line_and_only_when_red() {
    let red = with_violation(|report| report.to_annotation());
    insta::assert_snapshot!(red);
    assert_eq!(red.lines().count(), 1);
    let pass = verdict::linearizable();
    let green = with_report(
        Some(&pass),
        RunOutcome::Pass,
        |_| {},
        |report| report.to_annotation(),
    );
    assert_eq!(green, "");
}

#[test]
fn a_run_as_a_test_case() {
    let case = with_violation(|report| report.to_junit());
    let mut xml = Vec::new();
    junit::write("testimony", &[case], &[], &mut xml).unwrap();
    let xml = String::from_utf8(xml).unwrap();
    assert!(
        xml.contains("<failure type=\"violation\" message=\"6 of 7 reads were stale")
            && xml.contains("413 ms. p3 read k17=1 at 19.131 s"),
        "{xml}"
    );
    assert!(
        xml.contains("<property name=\"seed\" value=\"7\"/>"),
        "{xml}"
    );
}

#[test]
fn verdict_json_of_a_violation() {
    let text = with_violation(|report| report.to_json());
    let value: serde_json::Value = serde_json::from_str(&text).unwrap();
    insta::assert_snapshot!(serde_json::to_string_pretty(&value).unwrap());
}

#[test]
fn one_object_for_a_checked_file() {
    let (recording, illegal) = contradiction();
    for judgement in [
        illegal,
        verdict::linearizable(),
        verdict::undecided(Reason::Steps),
    ] {
        let said = check_report(&recording, &judgement).to_json();
        assert_eq!(said.lines().count(), 1);
        let object: serde_json::Value = serde_json::from_str(&said).unwrap();
        let verdict = match judgement.verdict {
            Verdict::Linearizable(_) => "linearizable",
            Verdict::Illegal(_) => "illegal",
            Verdict::Undecided(_) => "undecided",
        };
        assert_eq!(object["verdict"], verdict);
        assert_eq!(object["operations"], 12_345);
        assert_eq!(object["partitions"], 28);
        assert_eq!(object["steps"], 123_456);
        assert_eq!(object["stored"], 789);
        assert_eq!(object["parse_seconds"], 0.25);
        assert_eq!(object["check_seconds"], 1.5);
        assert_eq!(object["explain_seconds"], 0.0625);
    }
}

//! Tests of a report's opening: the harm and its story, or the coverage and caveats of a pass.

use serde_json::{Value as Json, json};
use testimony_checker::promises::losses::{Setting, losses};
use testimony_checker::{Budget, check_recorded};
use testimony_engine::finding::{Finding, FindingKind, Severity};
use testimony_engine::{DeclaredExit, InjectionRecord, Nanos, StatusSample};
use testimony_history::{CompactHistory, ReadOptions, read};
use testimony_report::text::Layout;
use testimony_report::{LogFile, LogLine, recap};

use crate::sample::run::{plan, report, summary};
use crate::sample::{Sample, Shape};

const MILLI: u64 = 1_000_000;
const SHAPE: Shape = Shape {
    seed: 3,
    seconds: 9,
    clients: 2,
    rate: 1,
    stale_read: false,
};

/// An operation that ends 5 ms after its call.
struct Operation {
    called_ms: u64,
    node: &'static str,
    f: &'static str,
    value: Json,
    /// The type of its last event: `ok`, `fail` or `info`.
    end: &'static str,
}

fn call(
    called_ms: u64,
    node: &'static str,
    f: &'static str,
    value: Json,
    end: &'static str,
) -> Operation {
    Operation {
        called_ms,
        node,
        f,
        value,
        end,
    }
}

fn fault(action: &Json, healed: bool) -> InjectionRecord {
    let record = json!({
        "injection": 1, "kind": "isolate-leader", "action": action, "verified": true,
        "requested_at": 2_000 * MILLI, "started_at": 2_010 * MILLI,
        "ended_at": healed.then_some(5_000 * MILLI), "healed": healed,
    });
    serde_json::from_value(record).expect("it is a record")
}

fn n3_cut_off() -> InjectionRecord {
    let links = ["n3>n1", "n3>n2", "n1>n3", "n2>n3"];
    fault(&json!({"do": "cut", "links": links}), true)
}

/// n3 claims to lead until the heal at least; n1 does from `failover` on. No node tells a term.
fn status(failover: Option<u64>) -> Vec<StatusSample> {
    let node = |leads| json!({"alive": true, "role": if leads { "leader" } else { "follower" }});
    let sample = |at: u64| {
        let is_deposed = failover.is_some_and(|failover| at >= failover);
        let nodes = json!({"n1": node(is_deposed), "n3": node(!is_deposed || at <= 5_000)});
        serde_json::from_value(json!({"time": at * MILLI, "nodes": nodes})).expect("a sample")
    };
    (1..90).map(|tick| sample(tick * 100)).collect()
}

/// The terminal's text, the page, the step summary and the JSON.
fn reports(
    model: &str,
    operations: &[Operation],
    faults: &[InjectionRecord],
    failover: Option<u64>,
) -> ([String; 3], Json) {
    reports_with_status(model, operations, faults, status(failover))
}

fn reports_with_status(
    model: &str,
    operations: &[Operation],
    faults: &[InjectionRecord],
    status: Vec<StatusSample>,
) -> ([String; 3], Json) {
    let mut file = format!("{}\n", json!({"testimony": 1, "model": model}));
    for (process, operation) in operations.iter().enumerate() {
        let Operation {
            called_ms,
            node,
            f,
            value,
            end,
        } = operation;
        let argument = match *f {
            "read" | "dequeue" => None,
            _ => Some(value),
        };
        for (kind, time, value) in [
            ("invoke", *called_ms, argument),
            (*end, called_ms + 5, Some(value)),
        ] {
            let mut event = json!({"process": process, "type": kind, "f": f, "node": node});
            event["time"] = json!(time * MILLI);
            if let Some(value) = value {
                event["value"] = value.clone();
            }
            file += &format!("{event}\n");
        }
    }
    let sample = Sample {
        recording: read(file.as_bytes(), &ReadOptions::default()).expect("it is well-formed"),
        injections: faults.to_vec(),
        status,
    };
    let model = sample.recording.header.model.expect("the header names it");
    let (history, _) = sample.recording.history(model).expect("it pairs");
    let judgement = check_recorded(model, None, &history, &Budget::for_tests());
    let mut plan = plan(&SHAPE, &sample);
    plan.nodes = 3;

    // The few operations are an excerpt of a run that had enough for a pass.
    let mut summary = summary(&SHAPE, &sample);
    summary
        .operations
        .entry("read".to_owned())
        .or_default()
        .completed += 1_000;
    let mut report = report(&sample, &plan, &summary, Some(&judgement));
    report.model = model;
    let losses = losses(&CompactHistory::of(model, &history), Setting::default());
    report.detail.to_mut().losses = losses;
    let story = recap::story(&report, &|node, from, to| {
        let is_then = node == "n1" && (from..=to).contains(&(3_450 * MILLI));
        Vec::from_iter(is_then.then(|| LogLine::new(3_450 * MILLI, "won the <b>election</b>")))
    });
    let logs = [LogFile::new("n1", "stderr")];
    let run = report.run.as_mut().expect("it is a run");
    run.recap = &story;
    run.logs = &logs;
    let texts = [
        report.to_text(Layout::new(false)),
        report.to_html(&Default::default()),
        report.to_markdown(),
    ];
    let object = serde_json::from_str(&report.to_json());
    (texts, object.expect("it is JSON"))
}

#[test]
fn a_violation_starts_with_the_harm_and_tells_its_story() {
    let operations = [
        call(1_000, "n3", "add", json!(1), "ok"),
        call(2_500, "n3", "add", json!(2), "ok"),
        call(2_600, "n3", "add", json!(3), "ok"),
        call(8_000, "n2", "read", json!([1]), "ok"),
    ];
    let (texts, object) = reports("set", &operations, &[n3_cut_off()], Some(3_500));
    let first: Vec<&str> = texts[0].lines().skip(2).take(9).collect();
    let expected = [
        "  2 of 3 acknowledged adds were lost.",
        "",
        "  0.100 s    n3 led",
        "  2.010 s    n3 cut off (isolate-leader, injection 1)",
        "  2.505 s    n3 acknowledged p1's add 2, the first of 2 that were lost",
        "  3.500 s    n1 took over",
        "               3.450 s n1| won the <b>election</b>",
        "  5.000 s    injection 1 healed",
        "  8.005 s    n2 answered p3's read → [1]",
    ];
    assert_eq!(first, expected);
    let [_, page, step] = &texts;
    assert!(page.contains("<h1>2 of 3 acknowledged adds were lost</h1>"));
    assert!(page.contains("&lt;b&gt;election") && page.contains("href=\"nodes/n1/stderr\""));
    assert!(step.contains("adds were lost") && step.contains("n1 took over"));
    assert!(texts.iter().all(|text| !text.contains("n3>n1")));
    assert_eq!(object["harm"]["count"], 2);
    assert_eq!(object["story"][3]["node"], "n1");
}

#[test]
fn the_story_has_the_last_fault_of_the_node_that_answered_wrongly() {
    let operations = [
        call(1_000, "n3", "write", json!(1), "ok"),
        call(2_500, "n3", "write", json!(2), "ok"),
        call(8_000, "n2", "read", json!(1), "ok"),
        call(8_500, "n3", "read", json!(2), "ok"),
    ];
    let mut faults = vec![n3_cut_off()];
    for (injection, at) in (2..).zip([6_000, 7_000, 8_800]) {
        let mut kill = fault(&json!({"do": "kill", "nodes": ["n2"]}), true);
        kill.injection = injection;
        kill.requested_at.0 = at * MILLI;
        kill.started_at = None;
        kill.ended_at = Some(kill.requested_at);
        faults.push(kill);
    }
    let ([text, ..], _) = reports("register", &operations, &faults, None);
    assert!(text.contains("2.010 s    n3 cut off"), "{text}");
    assert!(text.contains("7.000 s    n2 killed"), "{text}");
    assert_eq!(text.matches("n2 killed").count(), 1, "{text}");
}

#[test]
fn a_node_does_not_take_over_after_it_was_killed() {
    let operations = [
        call(500, "n3", "write", json!(1), "ok"),
        call(1_000, "n3", "write", json!(2), "ok"),
        call(3_000, "n3", "read", json!(1), "ok"),
    ];
    // The sample at 2.1 s has an answer that n1 gave before the kill at 2.01 s.
    let kill = fault(&json!({"do": "kill", "nodes": ["n1"]}), true);
    let ([text, ..], _) = reports("register", &operations, &[kill], Some(2_100));
    let took_over = text.find("2.010 s    n1 took over").expect(&text);
    assert!(text[took_over..].contains("2.010 s    n1 killed"), "{text}");
}

#[test]
fn the_story_has_the_faults_in_effect_and_the_nodes_that_were_down() {
    let operations = [
        call(500, "n3", "write", json!(1), "ok"),
        call(1_000, "n3", "write", json!(2), "ok"),
        call(3_000, "n3", "read", json!(1), "ok"),
        call(8_500, "n3", "write", json!(3), "ok"),
    ];
    let mut kill = fault(&json!({"do": "kill", "nodes": ["n2"]}), true);
    kill.injection = 2;
    let mut later = fault(&json!({"do": "pause", "nodes": ["n1"]}), true);
    later.injection = 3;
    later.requested_at.0 = 4_000 * MILLI;
    let ([text, ..], _) = reports("register", &operations, &[n3_cut_off(), kill, later], None);
    let story = text.split("Faults around it").next().unwrap();
    for words in ["n3 cut off", "n2 killed", "read → 1, while n2 was down"] {
        assert!(story.contains(words), "{words} is not in {text}");
    }
    assert!(!story.contains("paused"), "{text}");
}

#[test]
fn the_story_says_which_nodes_agreed_in_their_last_reads() {
    let mut operations = vec![
        call(500, "n1", "write", json!(1), "ok"),
        call(1_000, "n1", "write", json!(2), "ok"),
        call(6_000, "n1", "read", json!(2), "ok"),
        call(6_100, "n3", "read", json!(1), "ok"),
        call(6_200, "n2", "read", json!(2), "ok"),
    ];
    let ([text, ..], _) = reports("register", &operations, &[], None);
    assert!(text.contains("n1 and n2 agreed; n3 differed"), "{text}");

    // Reads between updates may differ for good reasons.
    operations.push(call(7_000, "n1", "write", json!(3), "ok"));
    let ([text, ..], _) = reports("register", &operations, &[], None);
    assert!(!text.contains("agreed"), "{text}");
}

#[test]
fn the_story_has_an_election_right_before_the_wrong_answer() {
    let operations = [
        call(1_000, "n3", "write", json!(1), "ok"),
        call(2_500, "n3", "write", json!(2), "ok"),
        call(8_000, "n3", "read", json!(1), "ok"),
    ];
    // The sample at 7.8 s has no leader, and then the same node leads again.
    let mut samples = status(None);
    for node in samples[77].nodes.values_mut() {
        node.role = None;
    }
    let ([text, ..], _) = reports_with_status("register", &operations, &[], samples);
    assert!(text.contains("7.900 s    n3 was elected"), "{text}");
}

#[test]
fn a_pass_says_what_it_excused_and_whether_another_node_led() {
    let operations = [
        call(1_000, "n3", "enqueue", json!(1), "ok"),
        call(2_100, "n3", "dequeue", Json::Null, "info"),
        call(5_195, "n3", "dequeue", Json::Null, "ok"),
    ];
    let (texts, object) = reports("queue", &operations, &[n3_cut_off()], None);
    for text in &texts {
        for words in [
            "0 changes of leader caused by faults; 1 fault hit the leader; 0 restarts",
            "without service was 3.1 s, from 2.100 s",
            "never delivered; 1 dequeue of unknown outcome may have taken it",
        ] {
            assert!(text.contains(words), "{words} is not in {text}");
        }
    }
    assert_eq!(object["coverage"]["updates"]["excused"], 1);
    let (texts, object) = reports("queue", &operations[..1], &[n3_cut_off()], Some(3_500));
    assert!(texts[0].contains("1 change of leader caused by faults"));
    assert_eq!(object["coverage"]["warnings"], json!([]));
}

#[test]
fn a_write_that_an_unanswered_one_may_have_overwritten_is_not_called_lost() {
    let operations = [
        call(1_000, "n3", "write", json!(1), "info"),
        call(2_100, "n3", "write", json!(2), "ok"),
        call(5_195, "n3", "read", json!(1), "ok"),
        call(5_300, "n3", "read", json!(1), "ok"),
    ];
    let ([text, ..], object) = reports("register", &operations, &[n3_cut_off()], None);
    assert_eq!(object["coverage"]["updates"]["excused"], 1);
    assert!(text.contains("not checked, since 1 update of"), "{text}");
    assert!(!text.contains("maybe lost"), "{text}");
}

#[test]
fn a_node_that_stayed_down_is_not_said_to_have_served() {
    let kill = |healed| fault(&json!({"do": "kill", "nodes": ["n2"]}), healed);
    let operations = [call(1_000, "n3", "add", json!(1), "ok")];
    let text = |healed| {
        let ([text, ..], _) = reports("set", &operations, &[kill(healed)], None);
        text
    };
    assert!(
        text(true).contains("every node answered and the cluster served")
            && text(true).contains("1 restart")
    );
    assert!(!text(false).contains("every node") && text(false).contains("n2 did not come back"));
}

/// A write every half second in these milliseconds, which the system refuses.
fn refused_writes(times: std::ops::Range<u64>) -> Vec<Operation> {
    let write = |at| call(at, "n3", "write", json!(9), "fail");
    times.step_by(500).map(write).collect()
}

#[test]
fn an_outage_counts_from_the_first_update() {
    let mut operations = refused_writes(0..2_000);
    operations.push(call(2_000, "n3", "write", json!(1), "ok"));
    let (_, object) = reports("register", &operations, &[], None);
    let outage = json!({"from_ns": 0, "length_ns": 2_005 * MILLI, "ended": true});
    assert_eq!(object["coverage"]["longest_outage"], outage);
}

#[test]
fn reads_that_time_out_are_an_outage_to_the_end_of_the_run() {
    let mut operations = vec![
        call(1_000, "n3", "write", json!(1), "ok"),
        call(2_000, "n3", "read", Json::Null, "info"),
    ];
    let longest = |operations: &[Operation]| {
        let (_, object) = reports("register", operations, &[], None);
        object["coverage"]["longest_outage"].clone()
    };
    // One lost call says nothing of the time after it.
    assert_eq!(longest(&operations)["length_ns"], 5 * MILLI);
    operations.push(call(3_000, "n3", "read", Json::Null, "fail"));
    let outage = json!({"from_ns": 2_000 * MILLI, "length_ns": 6_900 * MILLI, "ended": false});
    assert_eq!(longest(&operations), outage);
    // Nor do the clients' pauses count, once the next call completes.
    operations.push(call(8_000, "n3", "read", json!(1), "ok"));
    assert_eq!(longest(&operations)["length_ns"], 1_010 * MILLI);
}

#[test]
fn a_crash_of_two_nodes_is_told_with_what_came_before_the_first() {
    let loss = |injection, millis, note: &str| {
        let mut loss = fault(&json!({"do": "power-loss", "nodes": ["n3"]}), true);
        loss.kind = testimony_engine::FaultKind::PowerLoss;
        loss.injection = injection;
        loss.requested_at = Nanos::from_millis(millis);
        loss.started_at = Some(loss.requested_at);
        loss.ended_at = Some(Nanos::from_millis(millis + 500));
        loss.note = Some(note.to_owned());
        loss
    };
    let sample = Sample {
        recording: testimony_history::Recording::default(),
        injections: vec![
            loss(1, 2_000, "n3 forgot 10 bytes"),
            loss(2, 6_000, "n3 forgot 20 bytes"),
        ],
        status: status(None),
    };
    let plan = plan(&SHAPE, &sample);
    let summary = summary(&SHAPE, &sample);
    let mut report = report(&sample, &plan, &summary, None);
    let nodes = vec!["n1".into(), "n3".into()];
    let time = Nanos::from_millis(2_600);
    let crash = Finding::new(FindingKind::Crash, time, nodes, "Both ended.".to_owned());
    report.run.as_mut().expect("it is a run").findings = vec![crash];
    let story = recap::story(&report, &|_, _, _| Vec::new());
    report.run.as_mut().expect("it is a run").recap = &story;

    let text = report.to_text(Layout::new(false));
    assert!(text.contains("n1 and n3 crashed, one of them"), "{text}");
    assert!(text.contains("injection 1, one of 2 losses, n3"), "{text}");
}

#[test]
fn a_declared_fault_that_ends_the_leader_is_counted_and_told() {
    let mut tear = fault(&json!({"do": "once", "name": "tear", "node": "n3"}), true);
    tear.kind = testimony_engine::FaultKind::Command;
    let exit = json!({"injection": 1, "node": "n3", "at": 2_010 * MILLI, "back_at": 2_500 * MILLI});
    let exits: [DeclaredExit; 1] = [serde_json::from_value(exit).expect("it is an exit")];
    let sample = Sample {
        recording: testimony_history::Recording::default(),
        injections: vec![tear],
        status: status(None),
    };
    let plan = plan(&SHAPE, &sample);
    let summary = summary(&SHAPE, &sample);
    let mut report = report(&sample, &plan, &summary, None);
    let crash = |millis, text: &str| {
        let time = Nanos::from_millis(millis);
        Finding::new(FindingKind::Crash, time, vec!["n3".into()], text.to_owned())
    };
    let mut expected = crash(2_010, "n3 ended. That is no crash.");
    expected.severity = Severity::Warning;
    let run = report.run.as_mut().expect("it is a run");
    run.exits = &exits;
    run.findings = vec![crash(2_600, "The log is torn."), expected];
    let story = recap::story(&report, &|_, _, _| Vec::new());
    report.run.as_mut().expect("it is a run").recap = &story;
    let steps = Vec::from_iter(story.iter().map(|step| step.text.as_str()));
    let told = [
        "n3 led",
        "fault injected into n3 (tear, injection 1)",
        "n3 exited, as tear allows",
        "n3 restarted",
        "n3 crashed",
    ];
    assert_eq!(steps, told);
    for text in [
        report.to_text(Layout::new(false)),
        report.to_html(&Default::default()),
        report.to_markdown(),
    ] {
        assert!(text.contains("1 fault hit the leader; 1 restart"), "{text}");
        assert!(
            text.contains("as tear allows") && !text.contains("no crash"),
            "{text}"
        );
    }
}

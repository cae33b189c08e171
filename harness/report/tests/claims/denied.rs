//! An update that was recorded as failed is blamed for a value that was read, but only if no other
//! update can have written that value.

use testimony_checker::{Budget, Counterexample, Verdict, check_recorded};
use testimony_history::{CompactHistory, Model, ReadOptions, Recording, read};
use testimony_report::absent;
use testimony_report::denied::Denied;

/// Builds a recording from lines such as `1 fail write 5`: the process, the outcome, the call, and
/// the rest of the event as JSON.
fn recorded(model: Model, operations: &[&str]) -> Recording {
    let mut file = format!("{{\"testimony\":1,\"model\":\"{model}\"}}\n");
    for operation in operations {
        let words: Vec<&str> = operation.splitn(4, ' ').collect();
        let [process, kind, f, rest] = words[..] else {
            panic!("{operation:?} has no four parts");
        };
        let (asked, answered) = rest.split_once(" -> ").unwrap_or((rest, rest));
        for (kind, rest) in [("invoke", asked), (kind, answered)] {
            let rest = rest.trim_matches(' ');
            let comma = if rest.is_empty() { "" } else { "," };
            file += &format!(
                "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"{comma}{rest}}}\n"
            );
        }
    }
    read(file.as_bytes(), &ReadOptions::default()).expect("it is well-formed")
}

/// The headline of the contradiction in some operations, one after the other.
fn headline(model: Model, operations: &[&str]) -> String {
    let recording = recorded(model, operations);
    let (history, _) = recording.history(model).expect("the model has its words");
    let judgement = check_recorded(model, None, &history, &Budget::for_tests());
    let Verdict::Illegal(mut found) = judgement.verdict else {
        panic!("it is illegal");
    };
    let compact = CompactHistory::of(model, &history);
    let denied = Denied::of(&found, &compact, None);
    if let Some(denied) = denied {
        denied.blame(&mut found, &recording.events);
    }
    let Counterexample { explanation, .. } = *found;
    explanation.headline
}

#[test]
fn a_read_is_suspected_only_if_it_has_never_found_a_key() {
    let is_suspected = |last_answer: &str| {
        let mut operations = vec![r#"0 ok write "key":"x","value":1"#.to_owned()];
        for answer in ["null", "null", "null", "null", last_answer] {
            operations.push(format!(
                r#"1 ok read "key":"x" -> "key":"x","value":{answer}"#
            ));
        }
        let operations = Vec::from_iter(operations.iter().map(String::as_str));
        let (history, _) = recorded(Model::Kv, &operations).history(Model::Kv).unwrap();
        let judgement = check_recorded(Model::Kv, None, &history, &Budget::for_tests());
        let Verdict::Illegal(mut found) = judgement.verdict else {
            panic!("it is illegal");
        };
        absent::blame(&mut found, &CompactHistory::of(Model::Kv, &history));
        let said = found.explanation.sentences.concat();
        said.contains("All 5 answers to `read`")
    };
    assert!(is_suspected("null"));
    assert!(!is_suspected("1"));
}

/// For each object a failed update whose effect was seen.
const SEEN: [(Model, &[&str]); 7] = [
    (
        Model::Kv,
        &[
            r#"0 ok write "key":"x","value":1"#,
            r#"1 fail write "key":"x","value":2 -> "error":["status-503",null]"#,
            r#"2 ok read "key":"x" -> "key":"x","value":2"#,
        ],
    ),
    (
        Model::CasRegister,
        &[
            r#"0 ok write "value":1"#,
            r#"1 fail cas "value":[1,2]"#,
            r#"2 ok read  -> "value":2"#,
        ],
    ),
    (
        Model::Kv,
        &[
            r#"0 ok write "key":"x","value":"a""#,
            r#"1 fail append "key":"x","value":"b""#,
            r#"1 ok append "key":"x","value":"c""#,
            r#"2 ok read "key":"x" -> "key":"x","value":"abc""#,
        ],
    ),
    (
        Model::Counter,
        &[
            r#"0 ok add "value":1"#,
            r#"1 fail add "value":5"#,
            r#"2 ok read  -> "value":6"#,
        ],
    ),
    (
        Model::Set,
        &[
            r#"0 ok add "value":1"#,
            r#"1 fail add "value":5"#,
            r#"2 ok read  -> "value":[1,5]"#,
        ],
    ),
    (
        Model::Queue,
        &[
            r#"0 ok enqueue "value":"a""#,
            r#"1 fail enqueue "value":"b""#,
            r#"2 ok dequeue  -> "value":"b""#,
        ],
    ),
    (
        Model::Log,
        &[
            r#"0 ok append "value":"a""#,
            r#"1 fail append "value":"b""#,
            r#"2 ok read  -> "value":["a","b"]"#,
        ],
    ),
];

#[test]
fn a_failed_update_is_blamed_in_every_model() {
    let said = SEEN.map(|(model, operations)| headline(model, operations));
    insta::assert_snapshot!(said.join("\n"));
}

#[test]
fn of_many_failed_updates_the_last_is_named() {
    let write = r#"1 fail write "value":2"#;
    let said = headline(
        Model::Register,
        &[
            write,
            write,
            write,
            write,
            write,
            r#"2 ok read  -> "value":2"#,
        ],
    );
    insta::assert_snapshot!(said);
}

#[test]
fn a_value_with_another_source_is_not_blamed_on_a_failed_update() {
    for others in [
        [r#"0 ok write "value":2"#, r#"0 ok write "value":1"#],
        [
            r#"0 info write "value":2 -> "error":"timeout""#,
            r#"3 ok read  -> "value":2"#,
        ],
    ] {
        let [first, second] = others;
        let operations = [
            first,
            r#"1 fail write "value":2"#,
            second,
            r#"3 ok write "value":3"#,
            r#"4 ok read  -> "value":3"#,
            r#"4 ok read  -> "value":2"#,
            r#"4 ok read  -> "value":3"#,
        ];
        let said = headline(Model::Register, &operations);
        assert!(!said.contains("failed"), "{said}");
    }
}

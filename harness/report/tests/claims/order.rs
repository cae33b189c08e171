//! The order that explains a history, as a person reads it.

use testimony_checker::{Budget, Verdict, check_recorded};
use testimony_history::{CompactHistory, Model, ReadOptions, Value, read};
use testimony_report::order::Order;
use testimony_report::text;

/// The order of operations such as `write "value":1`, called by one process after the other.
fn told(model: Model, initial: Option<&Value>, operations: &[String]) -> String {
    let mut file = format!("{{\"testimony\":1,\"model\":\"{model}\"}}\n");
    for (process, operation) in operations.iter().enumerate() {
        let (f, rest) = operation.split_once(' ').unwrap_or((operation, ""));
        let (asked, answered) = rest.split_once("-> ").unwrap_or((rest, rest));
        for (kind, rest) in [("invoke", asked), ("ok", answered)] {
            let comma = if rest.is_empty() { "" } else { "," };
            let process = process % 10;
            file += &format!(
                "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"{comma}{rest}}}\n"
            );
        }
    }
    let recording = read(file.as_bytes(), &ReadOptions::default()).expect("it is well-formed");
    let (history, _) = recording.history(model).expect("the model has its words");
    let judgement = check_recorded(model, initial, &history, &Budget::for_tests());
    let Verdict::Linearizable(witness) = judgement.verdict else {
        panic!("it is linearizable");
    };
    let order = Order::of(&witness, &CompactHistory::of(model, &history), initial);
    text::order(&order, &recording.events, false)
}

/// The reported state of the objects after each operation.
fn states(model: Model, initial: Option<&str>, operations: &[&str]) -> String {
    let initial = initial.map(|json| Value::parse(json).expect("it is JSON"));
    let operations: Vec<String> = operations
        .iter()
        .map(|operation| (*operation).to_owned())
        .collect();
    let said = told(model, initial.as_ref(), &operations);
    let states = said
        .lines()
        .map(|line| line.split_once("  then ").map_or("", |(_, state)| state));
    let states: Vec<&str> = states.filter(|state| !state.is_empty()).collect();
    states.join(" ")
}

#[test]
fn what_an_object_has_come_to_is_said_where_the_operation_does_not() {
    let register = [
        r#"write "value":1"#,
        r#"cas "value":[1,2] -> "value":[1,2],"swapped":true"#,
        r#"cas "value":[1,3] -> "value":[1,3],"swapped":false"#,
        r#"read -> "value":2"#,
    ];
    assert_eq!(states(Model::CasRegister, None, &register), "2");
    let map = [
        r#"append "key":"x","value":"a""#,
        r#"append "key":"x","value":"b""#,
        r#"remove "key":"x""#,
        r#"append "key":"x","value":"c""#,
    ];
    assert_eq!(states(Model::Kv, Some("\"_\""), &map), r#""_a" "_ab" "c""#);
    let numbers = [
        r#"add "key":"x","value":2"#,
        r#"cas "key":"x","value":[1,5] -> "value":[1,5],"swapped":false"#,
    ];
    assert_eq!(states(Model::Kv, Some("1"), &numbers), "3");
    let counter = [r#"add "value":5"#, "decrement", r#"read -> "value":14"#];
    assert_eq!(states(Model::Counter, Some("10"), &counter), "15 14");
    let set = [
        r#"add "value":2"#,
        r#"add "value":1"#,
        r#"remove "value":2"#,
    ];
    assert_eq!(
        states(Model::Set, Some("[3]"), &set),
        "{2, 3} {1, 2, 3} {1, 3}"
    );
    let queue = [
        r#"enqueue "value":"a""#,
        r#"dequeue -> "value":"a""#,
        r#"dequeue -> "value":null"#,
    ];
    assert_eq!(states(Model::Queue, None, &queue), r#"["a"] [] []"#);
    assert_eq!(
        states(Model::Log, Some("[7]"), &[r#"append "value":8"#]),
        "[7, 8]"
    );
    assert_eq!(states(Model::Mutex, None, &["acquire"]), "");
}

#[test]
fn each_key_has_an_order_of_its_own_and_many_are_counted() {
    let operations: Vec<String> = (0..400)
        .map(|number| format!(r#"write "key":"k{}","value":{number}"#, number % 20))
        .collect();
    let said = told(Model::Kv, None, &operations);
    let (first, rest) = said
        .split_once("\n\n  on key k1\n")
        .expect("there is a second key");
    insta::assert_snapshot!(first);
    assert!(
        rest.ends_with("\n  Left out: 14 more keys with 280 operations.\n"),
        "{rest}"
    );
}

#[test]
fn text_of_others_stays_on_its_line() {
    let said = told(
        Model::Kv,
        None,
        &[r#"write "key":"a\nb\u001b[31m","value":"\u202e""#.to_owned()],
    );
    assert!(
        !said.contains(['\u{1b}', '\u{202e}']) && !said.contains("a\nb"),
        "{said}"
    );
}

//! Tests of answers that are recorded in the wrong field of our own format.

use testimony_history::{Answer, Model, Outcome, Warning};

use crate::{contradicted, history, reads};

/// A model, a call and its completion, and the completion as it should be.
const MISPLACED: &[(Model, &str, &str, &str)] = &[
    (
        Model::Kv,
        r#""f":"contains","key":"x""#,
        r#""f":"contains","key":"x",<"value":true"#,
        r#""f":"contains","key":"x","result":true"#,
    ),
    (
        Model::Kv,
        r#""f":"delete","key":"x","value":"x""#,
        r#""f":"delete","key":"x",<"value":"the old value""#,
        r#""f":"delete","key":"x","result":true"#,
    ),
    (
        Model::Kv,
        r#""f":"decrement","key":"x","value":5"#,
        r#""f":"decrement","key":"x",<"value":15"#,
        r#""f":"decrement","key":"x","value":5,"result":15"#,
    ),
    (
        Model::Set,
        r#""f":"add","value":5"#,
        r#""f":"add",<"value":false"#,
        r#""f":"add","value":5,"result":false"#,
    ),
    (
        Model::Counter,
        r#""f":"add","value":5"#,
        r#""f":"add",<"value":105,"result":null"#,
        r#""f":"add","value":5,"result":105"#,
    ),
    (
        Model::Counter,
        r#""f":"decrement""#,
        r#""f":"decrement",<"value":7"#,
        r#""f":"decrement","result":7"#,
    ),
    (
        Model::Log,
        r#""f":"append","value":"a""#,
        r#""f":"append",<"value":3"#,
        r#""f":"append","value":"a","result":3"#,
    ),
    (
        Model::Mutex,
        r#""f":"acquire""#,
        r#""f":"acquire",<"value":false"#,
        r#""f":"acquire","result":false"#,
    ),
    (
        Model::Register,
        r#""f":"read""#,
        r#""f":"read",<"result":4"#,
        r#""f":"read","value":4"#,
    ),
    (
        Model::Queue,
        r#""f":"dequeue""#,
        r#""f":"dequeue",<"result":"a""#,
        r#""f":"dequeue","value":"a""#,
    ),
    (
        Model::CasRegister,
        r#""f":"cas","value":[1,2]"#,
        r#""f":"cas","value":[1,2],<"result":true"#,
        r#""f":"cas","value":[1,2],"swapped":true"#,
    ),
    (
        Model::CasRegister,
        r#""f":"cas","value":[1,2]"#,
        r#""f":"cas",<"value":false"#,
        r#""f":"cas","value":[1,2],"swapped":false"#,
    ),
];

#[test]
fn an_answer_in_the_wrong_place_is_shown_in_the_right_one() {
    for (model, call, completion, right) in MISPLACED {
        let call = format!("{{\"process\":3,\"type\":\"invoke\",{call}}}");
        let completion = format!("{{\"process\":3,\"type\":\"ok\",{completion}}}");
        let found = completion.find('<').expect("the answer is marked");
        let completion = completion.replace('<', "");
        let value = found + completion[found..].find(':').expect("it has a value") + 2;
        let told = contradicted(*model, &[&call, &completion]);
        let right = format!("{{\"process\":3,\"type\":\"ok\",{right}}}");
        assert!(
            told.starts_with(&format!("line 3, column {value}: ")),
            "{told}"
        );
        assert!(told.ends_with(&right), "{told} instead of {right}");
        history(*model, &[&call, &right]);
    }
}

/// A model, a call, and a completion that repeats what it was asked.
const REPEATED: &[(Model, &str, &str)] = &[
    (
        Model::Kv,
        r#""f":"remove","key":1,"value":"x""#,
        r#""value":"x""#,
    ),
    (
        Model::Kv,
        r#""f":"decrement","key":1,"value":5"#,
        r#""value":5"#,
    ),
    (Model::Set, r#""f":"contains","value":1.0"#, r#""value":1"#),
    (
        Model::Set,
        r#""f":"remove","value":{"a":1,"b":2}"#,
        r#""value":{"b":2,"a":1}"#,
    ),
    (Model::Counter, r#""f":"add","value":2"#, r#""value":2"#),
    (
        Model::Counter,
        r#""f":"decrement","value":1"#,
        r#""value":1"#,
    ),
    (Model::Counter, r#""f":"decrement""#, r#""value":-1"#),
    (
        Model::Mutex,
        r#""f":"acquire","value":"me""#,
        r#""value":"me""#,
    ),
    (
        Model::Log,
        r#""f":"append","value":null"#,
        r#""value":null"#,
    ),
];

#[test]
fn a_completion_may_repeat_what_it_was_asked() {
    for (model, call, value) in REPEATED {
        let f = &call[..call.find(',').unwrap_or(call.len())];
        let call = format!("{{\"process\":3,\"type\":\"invoke\",{call}}}");
        let completion = format!("{{\"process\":3,\"type\":\"ok\",{f},{value}}}");
        let history = history(*model, &[&call, &completion]);
        let answer = Outcome::Completed(Answer::default());
        assert_eq!(history.operations()[0].outcome, answer);
    }
}

#[test]
fn of_what_others_write_a_difference_that_is_left_is_a_warning() {
    let recording = reads(
        "{:process 0 :type :invoke :f :write :value 5}\n{:process 0 :type :ok :f :write :value 7}",
    );
    let (_, warnings) = recording.history(Model::Register).unwrap();
    assert_eq!(warnings, [Warning::ValueDiffers { line: 2, times: 1 }]);
}

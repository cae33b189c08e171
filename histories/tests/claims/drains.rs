//! A drain of a queue is as many dequeues.

use testimony_history::{Answer, Call, Function, Model, Operation, Outcome, Value};

use crate::{contradicted, history};

const DRAINED: &[&str] = &[
    r#"{"process":0,"type":"invoke","f":"enqueue","value":"a"}"#,
    r#"{"process":0,"type":"ok","f":"enqueue","value":"a"}"#,
    r#"{"process":0,"type":"invoke","f":"drain"}"#,
    r#"{"process":1,"type":"invoke","f":"dequeue"}"#,
    r#"{"process":1,"type":"ok","f":"dequeue","value":"b"}"#,
    r#"{"process":0,"type":"ok","f":"drain","value":["a","c"]}"#,
    r#"{"process":0,"type":"invoke","f":"dequeue"}"#,
];

#[test]
fn a_drain_is_dequeues_that_last_as_long_one_after_the_other() {
    let history = history(Model::Queue, DRAINED);
    let told = |op: &Operation<Call, Answer>| match &op.outcome {
        Outcome::Completed(answer) => answer.value.clone(),
        _ => None,
    };
    let found = history.operations().iter().map(|op| {
        (
            op.process,
            told(op),
            op.called,
            op.returned,
            op.after,
            op.call.index,
        )
    });
    let text = |text: &str| Some(Value::str(text));
    assert_eq!(
        found.collect::<Vec<_>>(),
        [
            (0, None, 0, Some(1), None, 0),
            (0, text("a"), 2, Some(7), None, 2),
            (0, text("c"), 3, Some(6), Some(1), 7),
            (1, text("b"), 4, Some(5), None, 3),
            (0, None, 8, None, None, 6),
        ]
    );
}

/// The dequeues of unknown outcome in a history of a queue.
fn unknown_dequeues(events: &[&str]) -> usize {
    let history = history(Model::Queue, events);
    let unknown = |op: &&Operation<Call, Answer>| {
        op.input.f == Function::Dequeue && op.outcome == Outcome::Unknown
    };
    history.operations().iter().filter(unknown).count()
}

#[test]
fn a_drain_that_never_returned_took_at_most_what_may_have_been_there() {
    let [enqueue, enqueued, drain, dequeue, dequeued, ..] = DRAINED else {
        panic!("there are more events");
    };
    let another = r#"{"process":2,"type":"invoke","f":"enqueue","value":1}"#;
    let lost = r#"{"process":0,"type":"info","f":"drain"}"#;
    let again = r#"{"process":0,"type":"invoke","f":"drain"}"#;
    assert_eq!(unknown_dequeues(&[enqueue, enqueued, drain]), 1);
    assert_eq!(
        unknown_dequeues(&[enqueue, enqueued, drain, dequeue, dequeued]),
        0
    );
    let own = r#"{"process":1,"type":"ok","f":"dequeue","value":"a"}"#;
    let twice = [
        enqueue, enqueued, another, drain, dequeue, own, dequeue, own,
    ];
    assert_eq!(unknown_dequeues(&twice), 1);
    assert_eq!(
        unknown_dequeues(&[enqueue, enqueued, drain, lost, again, another]),
        2
    );
}

#[test]
fn only_a_queue_is_drained_and_tells_a_list() {
    let drain = r#"{"process":0,"type":"invoke","f":"drain"}"#;
    let one = r#"{"process":0,"type":"ok","f":"drain","value":5}"#;
    assert_eq!(
        contradicted(Model::Queue, &[drain, one]),
        "line 3, column 46: the \"value\" of a completed drain must be a list, found 5"
    );
    assert_eq!(
        contradicted(Model::Log, &[drain]),
        "line 2, column 34: the model log has no function \"drain\"; it has append, read"
    );
}

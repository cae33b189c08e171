//! Small histories at random, judged by brute force from every beginning that matters.

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use testimony_core::{Answer, Call, Function, Model as Kind, Operation, Origin, Outcome};

use super::*;
use crate::entry::oracle::judge_recorded;
use crate::objects::tests::arbitrary::{KINDS, history};
use crate::objects::tests::lines::history_at;

const SEEDS: u32 = 200;

/// The initial values that these histories can distinguish.
fn beginnings(kind: Kind) -> Vec<Value> {
    let texts = ["a", "b", "ab", "ba", "aab", "bab", "aba", "bba", "", "z"];
    match kind {
        Kind::Counter => (-12..12).map(Value::Int).collect(),
        Kind::Register | Kind::CasRegister | Kind::Kv => {
            let numbers = (-4..8).map(Value::Int);
            let texts = texts.map(Value::str);
            [Value::Null]
                .into_iter()
                .chain(numbers)
                .chain(texts)
                .collect()
        }
        Kind::Mutex => vec![Value::Null],
        _ => {
            let mut lists = vec![Vec::new()];
            // All lists of up to three elements.
            for shorter in 0..13 {
                for element in 0..3 {
                    lists.push([&lists[shorter][..], &[Value::Int(element)]].concat());
                }
            }
            lists.into_iter().map(Value::list).collect()
        }
    }
}

/// A random history in which the calls of a client do not overlap, unless it may hold a lock.
fn drawn(kind: Kind, seed: u64) -> RecordedHistory {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut operations = match kind {
        Kind::Mutex => return history(kind, rng),
        Kind::PriorityQueue => history(Kind::Queue, rng).into_operations(),
        _ => history(kind, rng).into_operations(),
    };
    for operation in &mut operations {
        operation.process = operation.call.index;
    }
    RecordedHistory::from_operations(operations)
}

/// Whether the history of a lock is legal if this process held it at first.
fn is_legal_if_held(history: &RecordedHistory, process: u64) -> bool {
    let acquire = history_at(
        Kind::Mutex,
        1,
        &format!("{process} invoke acquire\n{process} ok acquire"),
    );
    let mut operations = acquire.into_operations();
    for mut operation in history.operations().iter().cloned() {
        operation.called += 10;
        operation.returned = operation.returned.map(|returned| returned + 10);
        operation.call.index += 10;
        operations.push(operation);
    }
    judge_recorded(
        Kind::Mutex,
        None,
        &RecordedHistory::from_operations(operations),
    ) == Ok(Some(true))
}

#[test]
fn a_history_is_judged_from_every_beginning() {
    for kind in KINDS.into_iter().chain([Kind::PriorityQueue]) {
        let mut explained = 0;
        let mut illegal = 0;
        let mut undecided = 0;
        for seed in prerequisites::seeds(SEEDS) {
            let history = drawn(kind, seed);
            let explains =
                |value: &Value| judge_recorded(kind, Some(value), &history) == Ok(Some(true));
            let found = check_from_any(kind, &history, &Budget::for_tests());
            let shown = || format!("{kind:?} {seed}: {history:#?} {found:?}");
            match &found.judgement.verdict {
                Verdict::Linearizable(_) => {
                    let value = found.common().cloned().unwrap_or_default();
                    assert!(explains(&value), "{}", shown());
                    explained += usize::from(value != Value::Null);
                }
                Verdict::Illegal(counterexample) => {
                    assert!(!beginnings(kind).iter().any(explains), "{}", shown());
                    let may_hold = |process| is_legal_if_held(&history, process);
                    assert!(kind != Kind::Mutex || !(1..3).any(may_hold), "{}", shown());
                    let value = found.common();
                    let again = judge_recorded(kind, value, &counterexample.operations);
                    assert_eq!(again, Ok(Some(false)), "{}", shown());
                    illegal += 1;
                }
                Verdict::Undecided(_) => undecided += 1,
            }
        }
        // A register, a map's key, a counter and a small set always get an answer.
        assert!(!matches!(kind, Kind::Kv | Kind::Counter | Kind::Set) || undecided == 0);
        assert!(
            illegal > 10,
            "{kind:?}: {illegal} illegal, {undecided} undecided"
        );
        assert!(
            explained > 10 || kind == Kind::Mutex,
            "{kind:?}: {explained}"
        );
    }
}

/// An operation of unknown outcome may take effect late, so that no order leads through it, of
/// whatever key it is.
#[test]
fn an_order_does_not_lead_through_an_unknown_outcome() {
    let operation = |key: &str, f, value, answer: Option<Answer>, span: (u32, u32), after| {
        let (called, ended) = span;
        let returned = answer.is_some().then_some(ended);
        Operation {
            process: 1,
            input: Call {
                f,
                key: Some(key.into()),
                value,
            },
            outcome: answer.map_or(Outcome::Unknown, Outcome::Completed),
            called,
            returned,
            after,
            call: Origin {
                index: called.into(),
                ..Origin::default()
            },
            end: None,
        }
    };
    let null = Answer {
        value: Some(Value::Null),
        ..Answer::default()
    };
    let write = Function::Write;
    let one = Some(Value::Int(1));
    let done = Some(Answer::default());
    let history = RecordedHistory::from_operations(vec![
        operation("x", write.clone(), one.clone(), done, (0, 3), None),
        operation("y", write, one, None, (1, 1), Some(0)),
        operation("x", Function::Read, None, Some(null), (2, 4), Some(1)),
    ]);
    let budget = Budget::for_tests();
    let whole = crate::check_recorded(Kind::Kv, None, &history, &budget);
    assert!(matches!(whole.verdict, Verdict::Linearizable(_)));
    let found = check_from_any(Kind::Kv, &history, &budget);
    assert!(matches!(found.judgement.verdict, Verdict::Linearizable(_)));
}

#[test]
fn only_a_plausible_first_value_excuses() {
    let excuses = |model, lines: &str| {
        let found = check_from_plausible(model, &history_at(model, 1, lines), &Budget::for_tests());
        matches!(found.judgement.verdict, Verdict::Linearizable(_))
    };
    let sum = |read| format!("1 invoke add 4\n1 ok add 4\n2 invoke read\n2 ok read {read}");
    assert_eq!(
        [3, 9, -2].map(|read| excuses(Model::Counter, &sum(read))),
        [false, true, true]
    );
    let failed = "1 invoke write 8\n1 fail write 8";
    let read = "2 invoke read\n2 ok read 8";
    assert!(!excuses(Model::Register, &[failed, read].join("\n")));
    assert!(excuses(Model::Register, &[read, failed, read].join("\n")));
}

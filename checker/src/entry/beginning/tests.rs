//! Small histories at random, judged by brute force from every beginning that matters.

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use testimony_history::{Answer, Call, Function, Model as Kind, Operation, Origin, Outcome};

use super::*;
use crate::entry::oracle::judge_recorded;
use crate::objects::tests::arbitrary::{KINDS, history};

const SEEDS: u32 = 300;

/// The initial values that these histories can distinguish. A growing object may have started with
/// an element that is later added again; such values are not tried.
fn beginnings(kind: Kind) -> Vec<Value> {
    let texts = ["a", "b", "ab", "ba", "aab", "bab", "aba", "bba", "", "z"];
    match kind {
        Kind::Counter => (-12..12).map(Value::Int).collect(),
        Kind::Register | Kind::CasRegister | Kind::Kv => {
            let numbers = (0..8).map(Value::Int);
            let texts = texts.map(Value::str);
            [Value::Null]
                .into_iter()
                .chain(numbers)
                .chain(texts)
                .collect()
        }
        _ => vec![Value::Null],
    }
}

#[test]
fn a_history_is_judged_from_every_beginning() {
    for kind in KINDS {
        let (mut explained, mut illegal, mut undecided) = (0, 0, 0);
        for seed in prerequisites::seeds(SEEDS) {
            let history = history(kind, &mut ChaCha8Rng::seed_from_u64(seed));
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
                    let value = found.common();
                    let again = judge_recorded(kind, value, &counterexample.operations);
                    assert_eq!(again, Ok(Some(false)), "{}", shown());
                    illegal += 1;
                }
                Verdict::Undecided(_) => undecided += 1,
            }
        }
        // A register, a map's key and a counter always get an answer.
        assert!(!matches!(kind, Kind::Kv | Kind::Counter) || undecided == 0);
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
        let returned = answer.is_some().then_some(span.1);
        Operation {
            process: 1,
            input: Call {
                f,
                key: Some(key.into()),
                value,
            },
            outcome: answer.map_or(Outcome::Unknown, Outcome::Completed),
            called: span.0,
            returned,
            after,
            call: Origin {
                index: span.0.into(),
                ..Origin::default()
            },
            end: None,
        }
    };
    let null = Answer {
        value: Some(Value::Null),
        ..Answer::default()
    };
    let (write, one) = (Function::Write, Some(Value::Int(1)));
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
    use crate::objects::tests::lines::history_at;

    let excuses = |model, lines: &str| {
        let found = check_from_plausible(model, &history_at(model, 1, lines), &Budget::for_tests());
        matches!(found.judgement.verdict, Verdict::Linearizable(_))
    };
    let sum = |read| format!("1 invoke add 4\n1 ok add 4\n2 invoke read\n2 ok read {read}");
    assert_eq!(
        [3, 9, -2].map(|read| excuses(Model::Counter, &sum(read))),
        [false, true, true]
    );
    let (failed, read) = (
        "1 invoke write 8\n1 fail write 8",
        "2 invoke read\n2 ok read 8",
    );
    assert!(!excuses(Model::Register, &[failed, read].join("\n")));
    assert!(excuses(Model::Register, &[read, failed, read].join("\n")));
}

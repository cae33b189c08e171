//! Tests against brute force that merging indistinguishable states changes no verdict.

use super::*;
use crate::entry::oracle::judge_recorded;
use crate::spec::decode::Decode;

const TEXTS: CallChooser = |_, die| {
    let text = |die| Value::str(["a", "b", "ab", "ba"][die as usize % 4]);
    match die {
        0..45 => (Function::Append, Some(text(die))),
        45..60 => (Function::Write, Some(text(die))),
        60..75 => (Function::Cas, Some(Value::list([text(die), text(die / 4)]))),
        _ => (Function::Read, None),
    }
};

const ELEMENTS: CallChooser = |_, die| match die {
    0..70 => (Function::Append, Some(Value::Int(i64::from(die % 3)))),
    _ => (Function::Read, None),
};

/// Whether the history has an order under the abstracted model.
fn has_order(mix: &Schedule, history: &RecordedHistory) -> bool {
    for_object!(mix.model, B => {
        let model = B::starting_as(Some(&mix.initial)).expect("a fine start");
        let ops = ops::<B>(history);
        let hints = B::hints();
        let model = hints.abstracted(&model, &ops).unwrap_or(model);
        assert!(hints.saturates(&model, &ops), "{history:#?}");
        searched_plainly(&model, &ops)
    })
}

fn agrees_with_brute_force(model: Kind, choose_call: CallChooser, initial: &Value) {
    let mut illegal = 0;
    for seed in 0..count() / 4 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        // Only the appends of a log return offsets.
        let told = match model {
            Kind::Log => [0.0, 0.5, 1.0][rng.random_range(0..3)],
            _ => 0.0,
        };
        let mix = small(mixed(model, choose_call, told, initial), &mut rng);
        let history = draw(&mix, &mut rng);
        for history in [mutate(&history, &mut rng), history] {
            let truth = judge_recorded(model, Some(initial), &history);
            let has_order = has_order(&mix, &history);
            assert_eq!(truth, Ok(Some(has_order)), "seed {seed}: {history:#?}");
            illegal += u64::from(!has_order);
        }
    }
    assert!(illegal > count() / 100, "{illegal} are illegal");
}

#[test]
fn texts_that_begin_nothing_seen_are_alike() {
    agrees_with_brute_force(Kind::Kv, TEXTS, &Value::str("a"));
}

#[test]
fn logs_that_begin_nothing_read_are_alike() {
    agrees_with_brute_force(Kind::Log, ELEMENTS, &Value::list([Value::Int(1)]));
}

//! Hundreds of unknown outcomes cost a few steps for each operation.

use std::sync::Arc;

use testimony_checker::promises::Inquiry;
use testimony_checker::{
    Algorithm, Budget, ConfirmedBy, Standing, Verdict, check, decide_compact, decide_recorded,
};
use testimony_history::{Answer, Call, CompactHistory, Model, Promise, Value};

use crate::load::timed::{TimedLoad, TimedStore};
use crate::load::{Load, Object};

const USUAL: TimedLoad = TimedLoad {
    calls: 4_000,
    clients: 10,
    timeouts: 5,
    values: Some(20),
    stale: false,
    seed: 1,
};

fn within(steps: u64) -> Budget {
    Budget {
        steps,
        ..Budget::for_tests()
    }
}

#[test]
fn registers_with_many_time_outs_are_decided_in_linear_steps() {
    let budget = within(3 * USUAL.calls as u64);
    for values in [Some(20), Some(100), None] {
        for stale in [false, true] {
            let load = TimedLoad {
                values,
                stale,
                timeouts: 20,
                ..USUAL
            };
            let history = load.history();
            let columns = CompactHistory::of(Model::CasRegister, &history);
            for decision in [
                decide_compact(None, &columns, &budget),
                decide_recorded(Model::CasRegister, None, &history, &budget),
            ] {
                assert!(!decision.is_undecided(), "{load:?}");
                assert_eq!(decision.is_illegal(), stale, "{load:?}");
            }
        }
    }
}

#[test]
fn counters_with_many_amounts_and_time_outs_are_decided_in_linear_steps() {
    for (clients, timeouts) in [(10, 1), (10, 5), (20, 0), (20, 1)] {
        for stale in [false, true] {
            let load = TimedLoad {
                values: Some(100),
                clients,
                timeouts,
                stale,
                ..USUAL
            };
            let history = load.history_on(TimedStore::Counter);
            let budget = within(10 * load.calls as u64);

            let decision = decide_recorded(Model::Counter, None, &history, &budget);
            assert!(!decision.is_undecided(), "{load:?}");
            assert_eq!(decision.is_illegal(), stale, "{load:?}");
        }
    }
}

/// No search can try all subsets of the unknown adds that the counterexample keeps.
#[test]
fn a_leap_of_a_counter_is_confirmed_among_dozens_of_unknown_adds() {
    let load = TimedLoad {
        calls: 600,
        timeouts: 20,
        values: Some(100),
        stale: true,
        ..USUAL
    };
    let history = load.history_on(TimedStore::Counter);

    let judgement = decide_recorded(Model::Counter, None, &history, &within(20_000)).conclude();
    let Verdict::Illegal(found) = judgement.verdict else {
        panic!("{judgement:?}");
    };
    assert!(found.operations.operations().len() > 24);
    assert_eq!(found.confirmed_by, ConfirmedBy::Search);
}

#[test]
fn lagging_reads_of_repeated_values_are_judged_in_linear_steps() {
    for values in [Some(5), Some(100)] {
        for (stale, standing) in [(false, Standing::Holds), (true, Standing::Violated)] {
            let load = TimedLoad {
                values,
                stale,
                timeouts: 1,
                ..USUAL
            };
            let history = load.history_on(TimedStore::LaggingRegister);
            let inquiry = Inquiry::of(Model::CasRegister, None, &history, &Budget::for_tests(), 0);

            let judgement = inquiry.judge(Promise::Sequential);
            assert_eq!(judgement.verdict.standing(), standing, "{load:?}");
            assert!(judgement.steps < 5 * load.calls as u64, "{load:?}");
        }
    }
}

/// The first attempt of the search uses some unknown updates too early.
#[test]
fn unknown_updates_may_take_effect_thousands_of_calls_later() {
    for seed in 1..=3 {
        let load = Load {
            object: Object::CasRegister(100),
            operations: 20_000,
            processes: 10,
            unknown: 500,
            stale: false,
            seed,
        };
        let columns = CompactHistory::of(load.model(), &load.history());
        let judgement = decide_compact(None, &columns, &within(300_000)).conclude();
        assert!(judgement.verdict.holds(), "{seed}");
        assert_eq!(judgement.algorithms, [Algorithm::BridgedSearch]);
    }
}

#[test]
fn other_promises_end_with_their_own_stop_flag() {
    let load = TimedLoad {
        calls: 200,
        values: None,
        stale: true,
        ..USUAL
    };
    let columns = CompactHistory::of(Model::CasRegister, &load.history());
    for (is_stopped, standing) in [(false, Standing::Violated), (true, Standing::Undecided)] {
        let mut inquiry = Inquiry::of_columns(None, &columns, &Budget::for_tests(), 0);
        assert_eq!(
            inquiry.judge(Promise::ReadYourWrites).verdict.standing(),
            Standing::Violated
        );
        let stop = Some(Arc::new(is_stopped.into()));
        inquiry.stop_with(&Budget {
            stop,
            ..Budget::for_tests()
        });
        let others = inquiry.others(Promise::ReadYourWrites);
        assert!(
            others.contains(&(Promise::Sequential, standing)),
            "{others:?}"
        );
    }
}

/// A user's register, of which the checker knows nothing but its steps.
struct Opaque;

impl testimony_checker::Model for Opaque {
    type Input = Call;
    type Output = Answer;
    type State = Value;

    fn init(&self) -> Value {
        Value::Null
    }

    fn step(&self, state: &Value, call: &Call, seen: Option<&Answer>) -> Option<Value> {
        match &call.value {
            None => seen
                .is_none_or(|seen| seen.value.as_ref() == Some(state))
                .then(|| state.clone()),
            Some(Value::List(pair)) => {
                let swaps = pair[0] == *state;
                let next = if swaps { &pair[1] } else { state };
                seen.is_none_or(|seen| seen.swapped == Some(swaps))
                    .then(|| next.clone())
            }
            Some(value) => Some(value.clone()),
        }
    }
}

#[test]
fn the_plain_search_decides_where_the_others_stall() {
    let history = TimedLoad {
        calls: 1_500,
        clients: 5,
        timeouts: 20,
        ..USUAL
    }
    .history();
    let judgement = check(&Opaque, &history, &Budget::for_tests());
    assert!(judgement.verdict.holds());
    assert_eq!(judgement.algorithms, [Algorithm::PlainSearch]);
}

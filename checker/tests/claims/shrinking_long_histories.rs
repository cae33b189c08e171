//! Counterexamples stay small in histories of a hundred thousand operations.
//!
//! The shrinker has a budget of steps, not of seconds. If it looks at all operations too often,
//! these tests find the whole history in the counterexample.

use std::collections::VecDeque;

use testimony_checker::{Budget, ConfirmedBy, Verdict, check_recorded};
use testimony_history::{
    Answer, Call, Function, Model, Operation, Origin, Outcome, RecordedHistory, Value,
};

const OPERATIONS: i64 = 100_000;
/// The most operations that are shown.
const FEW: usize = 5;

/// One process that does one thing after the other.
#[derive(Default)]
struct SerialHistory {
    operations: Vec<Operation<Call, Answer>>,
}

impl SerialHistory {
    fn add(&mut self, f: Function, value: Option<i64>, answer: Answer) {
        let number = u32::try_from(self.operations.len()).expect("there are few");
        let origin = |event: u32| Origin {
            index: u64::from(event),
            ..Origin::default()
        };
        let value = value.map(Value::Int);
        self.operations.push(Operation {
            process: 0,
            input: Call {
                f,
                key: None,
                value,
            },
            outcome: Outcome::Completed(answer),
            called: 2 * number,
            returned: Some(2 * number + 1),
            call: origin(2 * number),
            end: Some(origin(2 * number + 1)),
            after: None,
        });
    }

    /// Makes the outcome of the last operation unknown.
    fn forget_the_last(&mut self) {
        let last = self.operations.last_mut().expect("there is one");
        last.outcome = Outcome::Unknown;
        last.returned = None;
        last.end = None;
    }

    /// How many operations the counterexample of this history has.
    fn shown(self, model: Model) -> usize {
        let history = RecordedHistory::from_operations(self.operations);
        let judgement = check_recorded(model, None, &history, &Budget::for_tests());
        match judgement.verdict {
            Verdict::Illegal(found) => found.operations.operations().len(),
            other => panic!("{model}: {other:?}"),
        }
    }
}

fn value(value: i64) -> Answer {
    Answer {
        value: Some(Value::Int(value)),
        ..Answer::default()
    }
}

fn result(result: Value) -> Answer {
    Answer {
        result: Some(result),
        ..Answer::default()
    }
}

/// Histories with one wrong answer: early, in the middle, and at the end.
fn each_place(model: Model, write: impl Fn(&mut SerialHistory, i64)) {
    for wrong in [10, OPERATIONS / 2, OPERATIONS - 2] {
        let mut serial = SerialHistory::default();
        write(&mut serial, wrong);
        let shown = serial.shown(model);
        assert!(
            shown <= FEW,
            "{model}, wrong at {wrong}: {shown} operations"
        );
    }
}

#[test]
fn of_a_counter() {
    each_place(Model::Counter, |serial, wrong| {
        for sum in 1..=OPERATIONS / 2 {
            serial.add(Function::Add, Some(1), Answer::default());
            let missing = if 2 * sum == wrong { 2 } else { 0 };
            serial.add(Function::Read, None, value(sum - missing));
        }
    });
}

#[test]
fn of_a_queue_that_is_long() {
    each_place(Model::Queue, |serial, wrong| {
        let mut queue: VecDeque<i64> = VecDeque::new();
        for number in 0..OPERATIONS {
            if queue.len() < 5 || number % 2 == 0 && queue.len() < 1000 {
                queue.push_back(number);
                serial.add(Function::Enqueue, Some(number), Answer::default());
                continue;
            }
            if number + 1 >= wrong && number < wrong + 3 {
                queue.swap(0, 2);
            }
            let first = queue.pop_front().expect("it is not empty");
            serial.add(Function::Dequeue, None, value(first));
        }
    });
}

#[test]
fn of_a_queue_whose_values_repeat() {
    each_place(Model::Queue, |serial, wrong| {
        let mut queue: VecDeque<i64> = VecDeque::new();
        for number in 0..OPERATIONS {
            if queue.len() < 5 || number % 2 == 0 && queue.len() < 1000 {
                queue.push_back(number % 7);
                serial.add(Function::Enqueue, Some(number % 7), Answer::default());
                continue;
            }
            let first = queue.pop_front().expect("it is not empty");
            let other = i64::from(number == wrong || number == wrong + 1);
            serial.add(Function::Dequeue, None, value(first + other));
        }
    });
}

#[test]
fn of_a_set() {
    each_place(Model::Set, |serial, wrong| {
        for element in 0..OPERATIONS / 2 {
            serial.add(Function::Add, Some(element), Answer::default());
            let there = 2 * element != wrong;
            let looked = if there { element / 2 } else { element };
            serial.add(Function::Contains, Some(looked), result(Value::Bool(there)));
        }
    });
}

#[test]
fn of_a_log() {
    each_place(Model::Log, |serial, wrong| {
        for offset in 0..OPERATIONS / 2 {
            serial.add(
                Function::Append,
                Some(offset + 7),
                result(Value::Int(offset)),
            );
            let found = offset + if 2 * offset == wrong { 6 } else { 7 };
            serial.add(Function::Read, Some(offset), result(Value::Int(found)));
        }
    });
}

#[test]
fn of_a_register_with_few_values() {
    each_place(Model::Register, |serial, wrong| {
        for number in 0..OPERATIONS / 2 {
            serial.add(Function::Write, Some(number % 5), Answer::default());
            let stale = i64::from(2 * number == wrong);
            serial.add(Function::Read, None, value((number + 5 - stale) % 5));
        }
    });
}

/// Two dequeues that timed out may have taken two of three lost values, so it takes all three to
/// contradict them.
#[test]
fn of_a_queue_that_lost_more_than_unknown_dequeues_can_have_taken() {
    let mut serial = SerialHistory::default();
    for number in 0..20_000 {
        serial.add(Function::Enqueue, Some(number), Answer::default());
        if number == 3_000 || number == 6_000 {
            serial.add(Function::Dequeue, None, Answer::default());
            serial.forget_the_last();
        } else if number != 14_000 {
            serial.add(Function::Dequeue, None, value(number));
        }
    }
    assert!(serial.shown(Model::Queue) <= 7);
}

/// Every append is needed, because the read tells how many came before. The shrinker must not make
/// them unknown, or the second judge would have too many orders to try.
#[test]
fn a_log_of_silent_appends_is_judged_again_by_something_simple() {
    let mut serial = SerialHistory::default();
    for element in 0..20 {
        serial.add(Function::Append, Some(element), Answer::default());
    }
    serial.add(Function::Read, Some(19), result(Value::Int(18)));
    let history = RecordedHistory::from_operations(serial.operations);
    let judgement = check_recorded(Model::Log, None, &history, &Budget::for_tests());
    let Verdict::Illegal(found) = judgement.verdict else {
        panic!("18 cannot be the twentieth: {judgement:?}");
    };
    assert_ne!(found.confirmed_by, ConfirmedBy::Finder);
}

/// A read that is no multiple of the additions' common divisor is a counterexample by itself,
/// despite fifty unknown additions.
#[test]
fn of_a_counter_that_is_between_its_steps() {
    let mut serial = SerialHistory::default();
    let mut sum = 0;
    for number in 0..OPERATIONS / 2 {
        let step = if number % 3 == 0 { -20 } else { 10 };
        serial.add(Function::Add, Some(step), Answer::default());
        if number % 1000 == 0 {
            serial.forget_the_last();
        } else {
            sum += step;
        }
        let wrong = i64::from(number == 40_000);
        serial.add(Function::Read, None, value(sum + wrong));
    }
    assert_eq!(serial.shown(Model::Counter), 1);
}

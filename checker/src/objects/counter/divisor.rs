//! The common divisor of all amounts added to a counter.
//!
//! A counter to which only tens are added is never at 5 more than it began with, whatever happened
//! in which order, and whether or not it did. To find that by trying which of fifty unknown
//! additions make up a number takes very long.

use testimony_history::{Answer, Call, Operation, Outcome};

use super::model::{Counter, CounterInput, CounterOutput};
use crate::spec::decode::Decode;

/// The greatest divisor of all numbers; 0 if they are all 0. O(n), and the digits of the first.
pub(super) fn common(numbers: impl IntoIterator<Item = i128>) -> i128 {
    let mut divisor = 0_i128;
    for number in numbers {
        let mut other = number;
        while other != 0 {
            (divisor, other) = (other, divisor % other);
        }
        if divisor.abs() == 1 {
            return 1;
        }
    }
    divisor.abs()
}

/// Whether no path leads from one number to another in steps that have this divisor.
pub(super) fn separates(divisor: i128, from: i128, to: i128) -> bool {
    divisor > 1 && (to - from) % divisor != 0
}

/// The greatest divisor of all that may have been added.
pub(super) fn of_additions(operations: &[Operation<Call, Answer>]) -> i128 {
    let possible = operations.iter().filter(|op| op.outcome != Outcome::Failed);
    common(possible.filter_map(added))
}

/// The first operation that was told a number at which a counter that began at `initial` cannot
/// have been. Alone, without any other addition, it contradicts itself as well.
pub(super) fn unreachable(initial: i128, operations: &[Operation<Call, Answer>]) -> Option<usize> {
    let divisor = of_additions(operations);
    let is_off = |op| told(op).is_some_and(|told| separates(divisor, initial, told));
    operations.iter().position(is_off)
}

/// How much an operation adds, if anything.
pub(super) fn added(operation: &Operation<Call, Answer>) -> Option<i128> {
    match Counter::decode_call(operation.process, &operation.input) {
        Ok(CounterInput::Add(amount)) => Some(amount),
        Ok(CounterInput::Read) | Err(_) => None,
    }
}

/// The value that an operation was told to have left.
pub(super) fn told(operation: &Operation<Call, Answer>) -> Option<i128> {
    let Outcome::Completed(answer) = &operation.outcome else {
        return None;
    };
    match Counter::decode_answer(&operation.input, answer) {
        Ok(CounterOutput::Value(told)) => Some(told),
        Ok(CounterOutput::Done) | Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_numbers_have_in_common() {
        assert_eq!(common([]), 0);
        assert_eq!(common([0, -4, 0]), 4);
        assert_eq!(common([6, -4, 10]), 2);
        assert_eq!(common([6, 10, 15, 30]), 1);
        assert_eq!(common([1 << 96, -(1 << 95)]), 1 << 95);
    }

    #[test]
    fn only_a_divisor_above_one_separates() {
        assert!(separates(2, 0, -3));
        assert!(!separates(2, 1, -3));
        assert!(!separates(1, 0, 3));
        assert!(!separates(0, 0, 3));
    }
}

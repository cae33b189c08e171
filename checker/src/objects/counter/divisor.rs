//! The common divisor of all amounts added to a counter.
//!
//! A counter to which only tens are added is never at 5 more than it began with, whatever happened
//! in which order, and whether or not it did. To find that by trying which of fifty unknown
//! additions make up a number takes very long.

use testimony_core::{Answer, Call, Operation, Outcome};

use super::model::{Counter, CounterInput, CounterOutput};
use crate::spec::decode::Decode;

/// The greatest common divisor of the numbers; 0 if they are all 0.
pub(super) fn gcd(numbers: impl IntoIterator<Item = i128>) -> i128 {
    let mut divisor = 0_i128;
    for number in numbers {
        let mut other = number;
        while other != 0 {
            let remainder = divisor % other;
            divisor = other;
            other = remainder;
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

/// The greatest common divisor of the amounts of all adds that did not fail.
pub(super) fn gcd_of_additions(operations: &[Operation<Call, Answer>]) -> i128 {
    let possible = operations.iter().filter(|op| op.outcome != Outcome::Failed);
    gcd(possible.filter_map(added))
}

/// The first operation that observed a value which no multiple of the amounts' GCD leads to from
/// `initial`. That operation is illegal even without the others.
pub(super) fn unreachable(initial: i128, operations: &[Operation<Call, Answer>]) -> Option<usize> {
    let divisor = gcd_of_additions(operations);
    let is_off = |op| value_after(op).is_some_and(|value| separates(divisor, initial, value));
    operations.iter().position(is_off)
}

/// How much an operation adds, if anything.
pub(super) fn added(operation: &Operation<Call, Answer>) -> Option<i128> {
    match Counter::decode_call(operation.process, &operation.input) {
        Ok(CounterInput::Add(amount)) => Some(amount),
        Ok(CounterInput::Read) | Err(_) => None,
    }
}

/// The counter's value after an operation, if its answer has it.
pub(super) fn value_after(operation: &Operation<Call, Answer>) -> Option<i128> {
    let Outcome::Completed(answer) = &operation.outcome else {
        return None;
    };
    match Counter::decode_answer(&operation.input, answer) {
        Ok(CounterOutput::Value(value)) => Some(value),
        Ok(CounterOutput::Done) | Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gcd_ignores_signs_and_zeros() {
        assert_eq!(gcd([]), 0);
        assert_eq!(gcd([0, -4, 0]), 4);
        assert_eq!(gcd([6, -4, 10]), 2);
        assert_eq!(gcd([6, 10, 15, 30]), 1);
        assert_eq!(gcd([1 << 96, -(1 << 95)]), 1 << 95);
    }

    #[test]
    fn only_a_divisor_above_one_separates() {
        assert!(separates(2, 0, -3));
        assert!(!separates(2, 1, -3));
        assert!(!separates(1, 0, 3));
        assert!(!separates(0, 0, 3));
    }
}

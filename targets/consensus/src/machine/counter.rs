//! A number that can be added to.

use serde::{Deserialize, Serialize};

use super::{MalformedSnapshot, StateMachine, from_bytes, to_bytes};

/// A state machine that holds a sum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counter {
    sum: i64,
}

/// Adds an amount to the sum. An overflow wraps around, so that every node computes the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CounterCommand(pub i64);

/// Asks for the sum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CounterQuery;

impl StateMachine for Counter {
    type Command = CounterCommand;
    type Query = CounterQuery;
    type Response = i64;

    fn apply(&mut self, CounterCommand(amount): &CounterCommand) -> i64 {
        self.sum = self.sum.wrapping_add(*amount);
        self.sum
    }

    fn query(&self, _: &CounterQuery) -> i64 {
        self.sum
    }

    fn snapshot(&self) -> Vec<u8> {
        to_bytes(&self.sum)
    }

    fn restore(bytes: &[u8]) -> Result<Self, MalformedSnapshot> {
        Ok(Counter {
            sum: from_bytes(bytes)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_sums_and_survives_a_snapshot() {
        let mut counter = Counter::default();
        assert_eq!(counter.apply(&CounterCommand(5)), 5);
        assert_eq!(counter.apply(&CounterCommand(-7)), -2);
        let restored = Counter::restore(&counter.snapshot()).unwrap();
        assert_eq!(restored.query(&CounterQuery), -2);
        assert!(Counter::restore(b"x").is_err());
    }
}

//! Draws the operations on one object that lives for the whole run: a set or a counter that only
//! has to converge, a source of ids, or an echo service.

use testimony_core::{Call, Function, Value};

use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, count_past};
use crate::workload::params::WorkloadParams;

/// The argument of the calls other than reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::workload) enum Argument {
    Nothing,
    /// A text that no other call has.
    Text,
    /// A number that no other call has.
    Element,
    /// An amount from 1 to 9.
    Increment,
    /// An amount from 1 to 9, or from -9 to -1.
    Amount,
}

#[derive(Clone, Debug)]
pub(in crate::workload) struct SingleObject {
    params: WorkloadParams,
    chance: Chance,
    argument: Argument,
    /// The object's key, or `None` if the workload has nothing to read.
    key: Option<Value>,
    made: i64,
}

impl SingleObject {
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams, argument: Argument) -> Self {
        let key = match argument {
            Argument::Nothing | Argument::Text => None,
            Argument::Element => Some("s1"),
            Argument::Increment | Argument::Amount => Some("c1"),
        };
        SingleObject {
            params: params.clone(),
            chance: Chance::new(seed, "workload"),
            argument,
            key: key.map(Value::str),
            made: 0,
        }
    }

    fn argument(&mut self) -> Option<Value> {
        self.made += 1;
        let amount = self.chance.between(1, 9).cast_signed();
        Some(match self.argument {
            Argument::Nothing => return None,
            Argument::Text => Value::str(&format!("echo number {}", self.made)),
            Argument::Element => Value::Int(self.made),
            Argument::Amount if self.chance.percent(50) => Value::Int(-amount),
            Argument::Increment | Argument::Amount => Value::Int(amount),
        })
    }
}

impl Generator for SingleObject {
    fn next(&mut self, _process: ProcessId, _now: Nanos) -> Call {
        let f = Function::from_name(self.params.draw(&mut self.chance));
        let value = if f == Function::Read {
            None
        } else {
            self.argument()
        };
        let key = self.key.clone();
        Call { f, key, value }
    }

    /// Accepts a listed call, and keeps later unique values above the numbers in it.
    fn adopt(&mut self, _process: ProcessId, call: &Call) -> bool {
        count_past(&mut self.made, call);
        true
    }

    fn final_keys(&self) -> &[Value] {
        self.key.as_slice()
    }
}

//! Which adds an answer of a counter must have seen, for promises about sessions.

use std::rc::Rc;

use testimony_core::Value;

use super::model::{Counter, CounterInput, CounterOutput};
use crate::consistency::need::{Need, Reader};
use crate::spec::decode::{Decode, decode_one};
use crate::spec::operations::Recorded;

pub(super) fn reader(
    initial: Option<&Value>,
    _all: &[Recorded],
    _updates: &Rc<[u32]>,
) -> Result<Box<dyn Reader>, String> {
    Ok(Box::new(Counter::starting_as(initial)?))
}

impl Reader for Counter {
    fn needs(&self, op: &Recorded) -> Result<Vec<Rc<Need>>, String> {
        let (_, Some(CounterOutput::Value(sum))) = decode_one::<Counter>(op)? else {
            return Ok(Vec::new());
        };
        Ok(vec![Rc::new(Need::sum(
            sum - self.amount(op)? - self.initial(),
        ))])
    }

    fn amount(&self, update: &Recorded) -> Result<i128, String> {
        let (input, _) = decode_one::<Counter>(update)?;
        Ok(match input {
            CounterInput::Add(amount) => amount,
            CounterInput::Read => 0,
        })
    }
}

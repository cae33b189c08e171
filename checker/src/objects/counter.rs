//! Counters.

mod beginning;
mod consistency;
mod decide;
mod divisor;
mod explain;
mod leap;
pub mod model;
mod needs;
mod rows;
mod shrink;

use testimony_core::Model as Kind;

use super::guesses::Guesses;
use super::object::Object;
use super::object::rows::OnRows;
use super::starts::Starts;
use crate::consistency::findings::Examiner;
use crate::consistency::need::MakeReader;
use crate::decide::hints::Hints;
use crate::explain::wording::Wording;
use crate::online::follow::Follow;
use crate::shrink::reductions::Reductions;
use crate::spec::operations::Recorded;
use decide::CounterHints;
use model::Counter;

impl Object for Counter {
    fn wording(_kind: Kind) -> Wording {
        Wording {
            contradiction: explain::explain,
            merged: explain::merged,
            ..Wording::of("counter")
        }
    }

    fn state_in_words(state: &i128) -> String {
        state.to_string()
    }

    fn hints() -> &'static dyn Hints<Self> {
        &CounterHints
    }

    fn on_rows(&self) -> Option<&dyn OnRows> {
        Some(self)
    }

    fn reductions(&self, _kind: Kind) -> Box<dyn Reductions> {
        Box::new(self.clone())
    }

    fn first_values(operations: &[&Recorded]) -> Guesses {
        beginning::guesses(operations)
    }

    fn starts(operations: &[&Recorded]) -> Starts {
        beginning::starts(operations)
    }

    const NEEDS: Option<MakeReader> = Some(needs::reader);
    const EXAMINER: Option<Examiner> = Some(consistency::examine);
}

impl Follow for Counter {}

//! Mutexes, with or without fencing tokens.

pub(crate) mod decide;
mod explain;
pub mod model;
mod shrink;
pub(crate) mod unheld;

use testimony_history::Model as Kind;

use super::guesses::Guesses;
use super::object::Object;
use crate::decide::hints::Hints;
use crate::explain::wording::Wording;
use crate::online::follow::Follow;
use crate::shrink::reductions::Reductions;
use crate::spec::operations::Recorded;
use decide::MutexHints;
use model::{Mutex, MutexState};

impl Object for Mutex {
    fn wording(_kind: Kind) -> Wording {
        Wording {
            contradiction: explain::explain,
            ..Wording::of("mutex")
        }
    }

    fn state_in_words(state: &MutexState) -> String {
        let token = state
            .token
            .map_or(String::new(), |token| format!(", highest token {token}"));
        match state.holder {
            Some(process) => format!("held by p{process}{token}"),
            None => format!("free{token}"),
        }
    }

    fn hints() -> &'static dyn Hints<Self> {
        &MutexHints
    }

    fn reductions(&self, _kind: Kind) -> Box<dyn Reductions> {
        Box::new(self.clone())
    }

    /// A mutex starts free.
    fn first_values(_operations: &[&Recorded]) -> Guesses {
        Guesses::all([])
    }
}

impl Follow for Mutex {}

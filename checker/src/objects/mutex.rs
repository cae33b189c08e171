//! Mutexes, with or without fencing tokens.

mod anomaly;
pub(crate) mod decide;
pub mod model;
mod rows;
mod shrink;

use testimony_core::{Function, Model as Kind, Position, Value};

use super::guesses::Guesses;
use super::object::Object;
use super::object::rows::OnRows;
use super::starts::{Starts, first_return};
use crate::decide::hints::Hints;
use crate::explain::scene::Scene;
use crate::explain::wording::Wording;
use crate::online::follow::Follow;
use crate::shrink::reductions::Reductions;
use crate::spec::explanation::Explanation;
use crate::spec::operations::{Recorded, result};
use decide::{MutexHints, anomalies};
use model::{Mutex, MutexState};

impl Object for Mutex {
    fn wording(_kind: Kind) -> Wording {
        Wording {
            contradiction: explain,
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

    fn on_rows(&self) -> Option<&dyn OnRows> {
        Some(self)
    }

    fn reductions(&self, _kind: Kind) -> Box<dyn Reductions> {
        Box::new(self.clone())
    }

    /// A mutex starts free.
    fn first_values(_operations: &[&Recorded]) -> Guesses {
        Guesses::all([])
    }

    /// An initial value cannot express a held mutex. So the start is known only if the mutex was
    /// free, which a grant before any release proves.
    fn starts(operations: &[&Recorded]) -> Starts {
        let granted = first_return(operations, |op| {
            op.input.f == Function::Acquire && result(op) != Some(&Value::Bool(false))
        });
        let may_free = |op: &&Recorded| op.input.f == Function::Release && op.called <= granted;
        if granted == Position::MAX || operations.iter().any(may_free) {
            return Starts::default();
        }
        Starts::exhaustive()
    }
}

impl Follow for Mutex {}

/// Explains the anomaly that the counterexample shows. It looks in the recording first, and then in
/// the counterexample, which may lack the overlapping calls that prevent a proof.
fn explain(scene: &Scene<'_>) -> Option<Explanation> {
    [scene.words.original(), scene.operations]
        .into_iter()
        .find_map(|operations| {
            anomalies(operations)
                .into_iter()
                .find_map(|anomaly| anomaly.explain(operations, scene))
        })
}

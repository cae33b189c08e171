//! Registers, compare-and-set registers and the keys of a map: one value that may be absent.

mod beginning;
pub(crate) mod columns;
mod consistency;
mod decide;
mod explain;
pub mod model;
mod needs;
mod online;
mod rows;
mod shrink;
mod spelling;
pub(crate) mod zones;

use testimony_core::{Model as Kind, Value};

use super::guesses::Guesses;
use super::object::Object;
use super::object::rows::OnRows;
use super::starts::Starts;
use crate::consistency::findings::Examiner;
use crate::consistency::need::MakeReader;
use crate::decide::hints::Hints;
use crate::explain::wording::{NameAnchor, Wording};
use crate::online::follow::{FastPath, Follow};
use crate::shrink::reductions::Reductions;
use crate::spec::operations::Recorded;
use decide::CellHints;
use model::Cell;
use online::ZonedRegister;
use shrink::CellReductions;

impl Object for Cell {
    fn wording(kind: Kind) -> Wording {
        Wording {
            contradiction: explain::explain,
            named_by_key: kind == Kind::Kv,
            most_operations: usize::MAX,
            anchor: NameAnchor::UnlessMarked,
            ..Wording::of(if kind == Kind::Kv { "key" } else { "register" })
        }
    }

    fn state_in_words(state: &Value) -> String {
        state.to_string()
    }

    fn hints() -> &'static dyn Hints<Self> {
        &CellHints
    }

    fn on_rows(&self) -> Option<&dyn OnRows> {
        Some(self)
    }

    fn reductions(&self, kind: Kind) -> Box<dyn Reductions> {
        Box::new(CellReductions {
            initial: self.initial().clone(),
            is_map: kind == Kind::Kv,
        })
    }

    fn first_values(operations: &[&Recorded]) -> Guesses {
        beginning::guesses(operations)
    }

    fn starts(operations: &[&Recorded]) -> Starts {
        beginning::starts(operations)
    }

    const NEEDS: Option<MakeReader> = Some(needs::reader);
    const EXAMINER: Option<Examiner> = Some(consistency::examine);

    const HAS_ZONES: bool = true;
}

impl Follow for Cell {
    fn fast_path(&self) -> Option<Box<dyn FastPath<Self>>> {
        Some(Box::new(ZonedRegister::new(self.initial().clone())))
    }
}

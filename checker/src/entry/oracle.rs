//! Brute force: tries every order, and shares nothing with the search but the model.

use testimony_core::{Model as Kind, RecordedHistory, Value};

use crate::objects::for_object;
use crate::spec::decode::{Decode, decode};
use crate::spec::keyed::Keyed;
pub use crate::spec::oracle::is_linearizable;

/// [`is_linearizable`] for a recorded history and a bundled model; the error says why the model
/// cannot read it.
pub fn judge_recorded(
    model: Kind,
    initial: Option<&Value>,
    history: &RecordedHistory,
) -> Result<Option<bool>, String> {
    for_object!(model, B => {
        let model = Keyed(B::starting_as(initial)?);
        Ok(is_linearizable(&model, &decode::<B>(history)?))
    })
}

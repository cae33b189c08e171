//! Lets the box hold threads at breakpoints from the first call to the last heal. Afterwards the
//! nodes have to show that they recover, which a held thread could prevent.

use testimony_box::inside;
use testimony_engine::Phase;

#[derive(Default)]
pub(super) struct HoldSwitch {
    is_on: bool,
}

impl HoldSwitch {
    pub(super) fn follow(&mut self, phase: Phase) {
        let is_due = matches!(phase, Phase::WarmUp | Phase::Faults);
        if is_due != self.is_on && inside::is_inside() {
            self.is_on = is_due;
            if let Err(error) = inside::allow_holds(is_due) {
                tracing::warn!("the virtual lab did not switch its breakpoints: {error}");
            }
        }
    }
}

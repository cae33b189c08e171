//! Lets the box hold threads at breakpoints from the first call to the last heal. Afterwards the
//! nodes have to show that they recover, which a held thread could prevent.

use testimony_box::inside;
use testimony_engine::{Phase, Plan};

pub(super) struct HoldSwitch {
    /// Whether the run tells the box. That is a system call, which older plans must not make.
    is_connected: bool,
    is_on: bool,
}

impl HoldSwitch {
    pub(super) fn of(plan: &Plan) -> Self {
        HoldSwitch {
            is_connected: inside::is_inside() && plan.behaviours().holds_threads,
            is_on: false,
        }
    }

    pub(super) fn follow(&mut self, phase: Phase) {
        let is_due = matches!(phase, Phase::WarmUp | Phase::Faults);
        if self.is_connected && is_due != self.is_on {
            self.is_on = is_due;
            if let Err(error) = inside::allow_holds(is_due) {
                tracing::warn!("the virtual lab did not switch its breakpoints: {error}");
            }
        }
    }
}

//! Shows virtual time pass, and hands Ctrl-C on to the box.

use std::time::Duration;

use indicatif::ProgressBar;
use testimony_box::Caller;
use testimony_engine::Plan;

use crate::running::labs::session::HEALING;
use crate::shell::interrupts::{self, Second};
use crate::shell::terminal;

pub(super) struct Watcher {
    bar: Option<ProgressBar>,
    pub(super) interrupts: u32,
}

impl Watcher {
    pub(super) fn of(plan: &Plan) -> Self {
        interrupts::listen(Second::IsCounted);
        let bar = terminal::bar(
            (plan.warm_up + plan.time).as_secs(),
            "{msg} s of virtual time",
        );
        Watcher { bar, interrupts: 0 }
    }
}

impl Caller for Watcher {
    fn elapsed(&mut self, elapsed: Duration) -> u32 {
        if let Some(bar) = &self.bar {
            bar.set_position(elapsed.as_secs());
            bar.set_message(elapsed.as_secs().to_string());
        }
        if self.interrupts < interrupts::count() {
            self.interrupts += 1;
            terminal::tell(HEALING);
        }
        self.interrupts
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.bar.iter().for_each(ProgressBar::finish_and_clear);
    }
}

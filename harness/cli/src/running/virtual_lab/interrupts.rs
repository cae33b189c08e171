//! Shows virtual time pass, and hands Ctrl-C on to the box.

use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use indicatif::ProgressBar;
use testimony_box::Caller;
use testimony_engine::Plan;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use crate::running::labs::session::forward_interrupts;
use crate::running::stop_on_violation::Interrupter;
use crate::shell::terminal;

/// One listener for all runs of a command, so that an interrupt between two ends the next.
static INTERRUPTS: LazyLock<Mutex<UnboundedReceiver<()>>> = LazyLock::new(|| {
    let (interrupt, interrupts) = unbounded_channel();
    std::thread::spawn(|| {
        if let Ok(runtime) = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
        {
            runtime.block_on(forward_interrupts(Interrupter::new(interrupt)));
        }
    });
    Mutex::new(interrupts)
});

pub(super) struct Watcher {
    bar: Option<ProgressBar>,
    pub(super) interrupts: u32,
}

impl Watcher {
    pub(super) fn of(plan: &Plan) -> Self {
        LazyLock::force(&INTERRUPTS);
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
        let mut interrupts = INTERRUPTS.lock().unwrap_or_else(PoisonError::into_inner);
        self.interrupts += u32::from(interrupts.try_recv().is_ok());
        self.interrupts
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.bar.iter().for_each(ProgressBar::finish_and_clear);
    }
}

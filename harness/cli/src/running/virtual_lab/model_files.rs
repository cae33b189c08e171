//! Finds the files that a model program needs. It runs outside the box, so the run's own list of
//! files lacks them.

use std::io;
use std::process::Command;
use std::time::Duration;

use testimony_box::{Account, Caller, Order};

use crate::files::disk::scratch::ScratchFolder;
use crate::shell::stopwatch::Stopwatch;

/// How long the model program may take to start. It is then ended, and the files that it has read
/// so far are used.
const START_TIMEOUT: Duration = Duration::from_secs(20);

struct InterruptOnTimeout(Stopwatch);

impl Caller for InterruptOnTimeout {
    fn elapsed(&mut self, _virtual_time: Duration) -> u32 {
        u32::from(self.0.left_of(START_TIMEOUT).is_zero())
    }
}

/// Starts the model program without input in a sandbox like that of `run`, to learn which files it
/// reads, such as the modules that it imports.
pub(super) fn try_model(supervisor: Command, command: &str, run: &Order) -> io::Result<Account> {
    let folder = ScratchFolder::new()?;
    let script = format!("exec </dev/null >/dev/null 2>&1\n{command}");
    let words = ["/bin/sh", "-c", &script].map(str::to_owned);
    let mut order = Order::new(words.into(), folder.path().to_owned());
    order.environment.clone_from(&run.environment);
    order.project.clone_from(&run.project);
    order.shown.clone_from(&run.shown);
    order.lean = run.lean;
    testimony_box::run(
        supervisor,
        &order,
        &mut InterruptOnTimeout(Stopwatch::start()),
    )
}

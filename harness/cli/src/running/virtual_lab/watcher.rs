//! Shows virtual time pass, tells the warnings of the harness in the box, and hands Ctrl-C on.

use std::path::Path;
use std::time::Duration;

use indicatif::ProgressBar;
use testimony_box::{Caller, paths};
use testimony_engine::Plan;
use testimony_engine::scenario::secrets::Secrets;

use crate::running::labs::session::HEALING;
use crate::running::warnings::Warnings;
use crate::shell::interrupts::{self, Second};
use crate::shell::stopwatch::Stopwatch;
use crate::shell::terminal::{self, TOLD_EVERY};

pub(super) struct Watcher<'a> {
    bar: Option<ProgressBar>,
    silence: Stopwatch,
    folder: &'a Path,
    /// Absent in a second run, which would only repeat them.
    pub(super) warnings: Option<Warnings>,
    secrets: &'a Secrets,
    pub(super) interrupts: u32,
}

impl<'a> Watcher<'a> {
    pub(super) fn of(plan: &Plan, folder: &'a Path, secrets: &'a Secrets) -> Self {
        interrupts::listen(Second::IsCounted);
        let length = (plan.warm_up + plan.time).as_secs();
        Watcher {
            bar: terminal::bar(length, "{msg} s of virtual time"),
            silence: Stopwatch::start(),
            folder,
            warnings: Some(Warnings::in_file(folder.join(paths::OUTPUT))),
            secrets,
            interrupts: 0,
        }
    }

    pub(super) fn tell_warnings(&mut self) {
        for line in self.warnings.iter_mut().flat_map(Warnings::fresh) {
            let line = line.replace(paths::FOLDER, &self.folder.display().to_string());
            let tell = || terminal::tell(&self.secrets.redact(&line));
            self.bar.as_ref().map_or_else(tell, |bar| bar.suspend(tell));
        }
    }
}

impl Caller for Watcher<'_> {
    fn elapsed(&mut self, elapsed: Duration) -> u32 {
        if let Some(bar) = &self.bar {
            bar.set_position(elapsed.as_secs());
            bar.set_message(elapsed.as_secs().to_string());
        } else if self.silence.seconds() >= TOLD_EVERY {
            self.silence = Stopwatch::start();
            terminal::progress(&format!("{:.1} s of virtual time", elapsed.as_secs_f64()));
        }
        self.tell_warnings();
        if self.interrupts < interrupts::count() {
            self.interrupts += 1;
            terminal::tell(HEALING);
        }
        self.interrupts
    }
}

impl Drop for Watcher<'_> {
    fn drop(&mut self) {
        self.bar.iter().for_each(ProgressBar::finish_and_clear);
    }
}

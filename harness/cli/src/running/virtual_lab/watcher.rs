//! Shows the progress of virtual time, prints the warnings of the harness in the box, and forwards
//! Ctrl-C.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

use testimony_box::{Caller, paths};
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{Phase, Plan};

use crate::files::tail::Tail;
use crate::running::labs::session;
use crate::running::warnings::Warnings;
use crate::shell::console;
use crate::shell::console::{Bar, PROGRESS_SECONDS, activity};
use crate::shell::interrupts::{self, OnSecondInterrupt};
use crate::shell::program;
use crate::shell::stopwatch::Stopwatch;

/// What a history's line has if its call completed.
const COMPLETED: &str = r#""type":"ok""#;

pub(super) struct Watcher<'a> {
    bar: Option<Bar>,
    silence: Stopwatch,
    folder: &'a Path,
    /// For how long the plan makes calls.
    length: Duration,
    /// The virtual time at which the history was first seen to have an event.
    began: Option<Duration>,
    history: Option<Tail>,
    /// About how many calls have completed. A line that is read in two pieces may be missed.
    answers: u64,
    /// The warnings of the harness in the box. `None` in a second run, which would only repeat
    /// them.
    pub(super) warnings: Option<Warnings>,
    secrets: &'a Secrets,
    pub(super) interrupts: u32,
    /// The message to print at an interrupt.
    interrupt_message: Option<&'static str>,
}

impl<'a> Watcher<'a> {
    pub(super) fn new(plan: &Plan, folder: &'a Path, secrets: &'a Secrets) -> Self {
        interrupts::listen(OnSecondInterrupt::Count);
        let length = plan.warm_up + plan.time;
        Watcher {
            bar: Bar::of(length.as_secs()),
            length,
            began: None,
            history: None,
            answers: 0,
            silence: Stopwatch::start(),
            folder,
            warnings: Some(Warnings::in_file(folder.join(paths::OUTPUT))),
            secrets,
            interrupts: 0,
            interrupt_message: session::interrupt_message(plan),
        }
    }

    /// The run's phase, as far as its history and its plan show it. The harness in the box cannot
    /// tell, because every call of its own is part of the run.
    fn phase(&mut self, elapsed: Duration) -> Phase {
        if self.began.is_none() {
            let history = File::open(self.folder.join("history.jsonl"));
            let has_event = history.is_ok_and(|file| BufReader::new(file).lines().nth(1).is_some());
            self.began = has_event.then_some(elapsed);
        }
        match self.began {
            None => Phase::Starting,
            Some(began) if elapsed <= began + self.length => Phase::Faults,
            Some(_) => Phase::Healing,
        }
    }

    /// Counts the completed calls that the history has gained, if a parent process asks.
    fn count_answers(&mut self) {
        if self.history.is_none() && self.began.is_some() && program::is_delegate() {
            self.history = Tail::open(&self.folder.join("history.jsonl")).ok();
        }
        let Some(history) = &mut self.history else {
            return;
        };
        // The judge reports a history that cannot be read.
        let _ = history.read(|bytes| {
            self.answers += String::from_utf8_lossy(bytes).matches(COMPLETED).count() as u64;
            Ok(false)
        });
    }

    pub(super) fn tell_warnings(&mut self) {
        for line in self.warnings.iter_mut().flat_map(Warnings::fresh) {
            let line = line.replace(paths::FOLDER, &self.folder.display().to_string());
            console::pass_on(&self.secrets.redact(&line));
        }
    }
}

impl Caller for Watcher<'_> {
    fn elapsed(&mut self, elapsed: Duration) -> u32 {
        self.count_answers();
        activity::note(self.phase(elapsed), elapsed, self.answers);
        if let Some(bar) = &self.bar {
            let seconds = elapsed.as_secs();
            bar.show(seconds, format!("{seconds} s of virtual time"));
        } else if self.silence.seconds() >= PROGRESS_SECONDS {
            self.silence = Stopwatch::start();
            console::progress(&format!("{:.1} s of virtual time", elapsed.as_secs_f64()));
        }
        self.tell_warnings();
        if self.interrupts < interrupts::count() {
            self.interrupts += 1;
            if let Some(line) = self.interrupt_message {
                console::tell(line);
            }
        }
        self.interrupts
    }
}

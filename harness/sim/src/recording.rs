//! The recording of a simulated run: the files of any run, in memory.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::Serialize;
use testimony_core::Recorder;
use testimony_engine::journal::{Journal, header};
use testimony_engine::{Happening, Moment, Nanos, Plan, StatusSample};

/// The start time in the header of every simulated run, which reads no real clock.
const STARTED: &str = "1970-01-01T00:00:00.000Z";

/// The in-memory files of a simulated run: its history, faults, status samples and story.
pub(super) struct SimRecording {
    clock: Arc<AtomicU64>,
    pub(super) recorder: Arc<Recorder<Vec<u8>>>,
    pub(super) journal: Journal<Vec<u8>>,
    status: Vec<u8>,
    story: Option<Vec<u8>>,
}

/// The bytes of all files.
pub(super) struct Files {
    pub(super) history: Vec<u8>,
    pub(super) injections: Vec<u8>,
    pub(super) status: Vec<u8>,
    pub(super) story: Vec<u8>,
}

impl SimRecording {
    pub(super) fn begin(plan: &Plan, story: bool) -> io::Result<Self> {
        let clock = Arc::new(AtomicU64::new(0));
        let shown = Arc::clone(&clock);
        let run = format!("{}-{}", plan.target, plan.seed);
        let now = move || shown.load(Ordering::Relaxed);
        let recorder = Arc::new(Recorder::create(
            Vec::new(),
            &header(plan, STARTED, &run),
            now,
        )?);
        Ok(SimRecording {
            clock,
            journal: Journal::new(Vec::new(), Arc::clone(&recorder)),
            recorder,
            status: Vec::new(),
            story: story.then(Vec::new),
        })
    }

    pub(super) fn set_time(&self, now: Nanos) {
        self.clock.store(now.0, Ordering::Relaxed);
    }

    pub(super) fn sample(&mut self, sample: &StatusSample) {
        line(&mut self.status, sample);
    }

    /// Whether the run records a story.
    pub(super) fn has_story(&self) -> bool {
        self.story.is_some()
    }

    pub(super) fn add_to_story(&mut self, time: Nanos, what: impl FnOnce() -> Happening) {
        if let Some(story) = &mut self.story {
            line(story, &Moment { time, what: what() });
        }
    }

    /// The length of the story in bytes.
    pub(super) fn story_length(&self) -> usize {
        self.story.as_ref().map_or(0, Vec::len)
    }

    pub(super) fn truncate_story(&mut self, length: usize) {
        if let Some(story) = &mut self.story {
            story.truncate(length);
        }
    }

    pub(super) fn finish(self) -> io::Result<Files> {
        let injections = self.journal.finish()?;
        let recorder = Arc::into_inner(self.recorder);
        let recorder = recorder.ok_or_else(|| io::Error::other("somebody still records"))?;
        Ok(Files {
            history: recorder.finish()?,
            injections,
            status: self.status,
            story: self.story.unwrap_or_default(),
        })
    }
}

fn line(out: &mut Vec<u8>, object: &impl Serialize) {
    serde_json::to_writer(&mut *out, object).expect("it is words and numbers, in memory");
    out.push(b'\n');
}

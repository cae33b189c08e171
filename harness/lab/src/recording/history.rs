//! Writes a run's history to `history.jsonl`, and flushes it periodically.

use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use testimony_engine::Plan;
use testimony_engine::journal::header;
use testimony_history::Recorder;

use super::folder::Folder;
use crate::lab::error::LabError;
use crate::os::clock::Clock;

/// How often the history is flushed, which bounds what a `kill -9` of the harness loses.
const FLUSH_INTERVAL: Duration = Duration::from_millis(50);

/// A recorder, and the thread that flushes it however busy the runtime is.
pub(crate) struct Recording {
    path: PathBuf,
    recorder: Arc<Recorder<File>>,
    /// Dropping this sender ends the thread that flushes the history.
    running: Option<Sender<()>>,
    flusher: Option<JoinHandle<()>>,
}

impl Recording {
    pub(crate) fn create(folder: &Folder, plan: &Plan, clock: Clock) -> Result<Self, LabError> {
        let path = folder.file("history.jsonl");
        let file = File::create(&path).map_err(LabError::write(&path))?;
        let header = header(plan, &started(), &folder.name());
        let recorder = Recorder::create(file, &header, move || clock.now().0)
            .map(Arc::new)
            .map_err(LabError::write(&path))?;

        // A thread of its own flushes the history, however busy the runtime is.
        let (running, ended) = channel::<()>();
        let flushed = Arc::clone(&recorder);
        let flusher = thread::Builder::new()
            .name("flusher".to_owned())
            .spawn(move || {
                while ended.recv_timeout(FLUSH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    // The recorder keeps the first error and returns it at the end.
                    let _ = flushed.flush();
                }
            })
            .map_err(LabError::write(&path))?;

        Ok(Recording {
            path,
            recorder,
            running: Some(running),
            flusher: Some(flusher),
        })
    }

    pub(crate) fn recorder(&self) -> &Arc<Recorder<File>> {
        &self.recorder
    }

    /// Writes out the rest and has the system put it on the disk. The recording is over.
    pub(crate) fn finish(mut self) -> Result<(), LabError> {
        self.join();
        let sync = || {
            self.recorder.flush()?;
            File::open(&self.path)?.sync_all()
        };
        sync().map_err(LabError::write(&self.path))
    }

    fn join(&mut self) {
        self.running = None;
        if let Some(flusher) = self.flusher.take() {
            // The thread can only panic in the recorder, and the next flush meets that failure too.
            let _ = flusher.join();
        }
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        self.join();
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the one place where the lab reads the calendar"
)]
pub(crate) fn calendar() -> chrono::DateTime<chrono::Utc> {
    std::time::SystemTime::now().into()
}

fn started() -> String {
    calendar().to_rfc3339_opts(chrono::SecondsFormat::Millis, true)
}

//! Records the traffic between nodes in a run's `story.jsonl`.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::time::Duration;

use testimony_engine::{Happening, Moment};

use super::folder::Folder;
use crate::lab::error::LabError;
use crate::os::clock::Clock;

/// Writes a line to `story.jsonl` for each delivery of bytes between two nodes.
pub(crate) struct Messages {
    out: BufWriter<File>,
    /// The time of the run at which the file was made.
    since: Duration,
}

impl Messages {
    pub(crate) fn create(folder: &Folder, clock: Clock) -> Result<Self, LabError> {
        let path = folder.file("story.jsonl");
        let file = File::create(&path).map_err(LabError::write(&path))?;
        Ok(Messages {
            out: BufWriter::with_capacity(1 << 16, file),
            since: clock.now().into(),
        })
    }

    /// Notes that bytes have crossed a link. Both times count from the making of the file.
    pub(crate) fn note(&mut self, from: &str, to: &str, sent: Duration, arrived: Duration) {
        let what = Happening::Message {
            from: from.to_owned(),
            to: to.to_owned(),
            kind: "data".to_owned(),
            sent: (self.since + sent).into(),
            arrived: true,
        };
        let time = (self.since + arrived).into();
        // The error is ignored, because writing the history reports a full disk.
        let _ = self
            .out
            .write_all(&Moment::to_lines(&[Moment { time, what }]));
    }
}

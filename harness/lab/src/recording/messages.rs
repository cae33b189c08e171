//! What crosses the links between nodes, as the first lines of a run's story.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::sync::{Mutex, PoisonError};

use testimony_engine::{Happening, Link, Moment};
use tokio::time::Instant;

use super::folder::Folder;
use crate::lab::error::LabError;
use crate::os::clock::Clock;

/// Makes `story.jsonl`. Returns what notes that bytes, sent at an instant, have crossed a link.
pub(crate) fn note_in(
    folder: &Folder,
    clock: Clock,
) -> Result<impl Fn(&Link, Instant) + Send + Sync + 'static, LabError> {
    let path = folder.file("story.jsonl");
    let file = File::create(&path).map_err(LabError::write(&path))?;
    let out = Mutex::new(BufWriter::with_capacity(1 << 16, file));
    Ok(move |link: &Link, sent| {
        let what = Happening::Message {
            from: link.from.to_string(),
            to: link.to.to_string(),
            kind: "data".to_owned(),
            sent: clock.point(sent),
            arrived: true,
        };
        let line = Moment::to_lines(&[Moment {
            time: clock.now(),
            what,
        }]);
        // A full disk is met by the history, which matters more.
        let _ = out
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .write_all(&line);
    })
}

//! A campaign's folder on the submitting machine. It holds all that is needed to attach again.
//!
//! `logs/K.A.log` is the log of attempt A at shard K, and `runs/K.A/` has the runs that it sent.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{BufRead, BufReader, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};

use crate::campaign::cluster::attempts::{Attempt, Attempts};
use crate::campaign::cluster::job::{ATTEMPTS, Job};
use crate::campaign::cluster::log::{self, Frame};
use crate::campaign::results::Results;
use crate::files::{disk, pack};
use crate::shell::console;
use crate::shell::failure::Failure;

const JOB: &str = "campaign.json";
const CANCELLED: &str = "cancelled";
pub(crate) const LOGS: &str = "logs";

pub(crate) struct CampaignFolder {
    pub(crate) path: PathBuf,
    /// How far each log has been read, by shard and attempt.
    read: BTreeMap<(u64, u32), u64>,
}

impl CampaignFolder {
    pub(crate) fn make(path: PathBuf, job: &Job) -> Result<Self, Failure> {
        let make = || -> Result<()> {
            fs::create_dir_all(path.join(LOGS))?;
            Ok(fs::write(path.join(JOB), serde_json::to_vec_pretty(job)?)?)
        };
        let described = || format!("{} cannot be made", path.display());
        make().with_context(described).map_err(Failure::usage)?;
        let read = BTreeMap::new();
        Ok(CampaignFolder { path, read })
    }

    pub(crate) fn open(path: &Path) -> Result<(Self, Job), Failure> {
        let read = || -> Result<Job> { Ok(serde_json::from_slice(&fs::read(path.join(JOB))?)?) };
        let described = || format!("{} is not a campaign's folder: {JOB}", path.display());
        let job = read().with_context(described).map_err(Failure::usage)?;
        let folder = CampaignFolder {
            path: path.to_owned(),
            read: BTreeMap::new(),
        };
        Ok((folder, job))
    }

    /// Locks the campaign until the returned file is closed, since two watching processes would
    /// submit the same retries. It also succeeds on a file system without locks.
    pub(crate) fn lock(&self) -> Result<File, Failure> {
        let file = OpenOptions::new().append(true).open(self.path.join(JOB))?;
        match file.try_lock() {
            Err(fs::TryLockError::WouldBlock) => Err(Failure::usage(anyhow!(
                "another process is attached to {}",
                self.path.display()
            ))),
            _ => Ok(file),
        }
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.path.join(CANCELLED).exists()
    }

    pub(crate) fn mark_cancelled(&self) -> Result<(), Failure> {
        disk::write_to(&self.path.join(CANCELLED), |_| Ok(()))
    }

    /// Adds what is new in a log that was fetched. A rotated log lacks its beginning, and is then
    /// compared line by line.
    pub(crate) fn store(&self, shard: u64, attempt: u32, fetched: &[u8]) -> Result<()> {
        let path = self.path.join(LOGS).join(format!("{shard}.{attempt}.log"));
        let stored = fs::read(&path).unwrap_or_default();
        let whole = &fetched[..memchr::memrchr(b'\n', fetched).map_or(0, |end| end + 1)];
        let mut file = OpenOptions::new().append(true).create(true).open(path)?;
        if let Some(new) = whole.strip_prefix(&stored[..]) {
            return Ok(file.write_all(new)?);
        }
        let known = BTreeSet::from_iter(stored.split_inclusive(|byte| *byte == b'\n'));
        let lines = whole.split_inclusive(|byte| *byte == b'\n');
        Ok(lines
            .filter(|line| !known.contains(line))
            .try_for_each(|line| file.write_all(line))?)
    }

    /// Reads the new lines of all shards' logs, and unpacks the runs that they carry.
    pub(crate) fn read_logs(&mut self, shards: &mut BTreeMap<u64, Attempts>) {
        for path in disk::entries(&self.path.join(LOGS)) {
            let numbers = || {
                let name = path.file_name()?.to_str()?.strip_suffix(".log")?;
                let (shard, attempt) = name.split_once('.')?;
                let attempt = attempt
                    .parse()
                    .ok()
                    .filter(|number| (1..=ATTEMPTS).contains(number));
                shard.parse().ok().zip(attempt)
            };
            if let Some((shard, number)) = numbers()
                && let Some(attempts) = shards.get_mut(&shard)
            {
                let read =
                    self.read_log(&path, shard, number, attempts.0.entry(number).or_default());
                let read = read.with_context(|| path.display().to_string());
                console::warn_on_error(read.map_err(Failure::Broken));
            }
        }
    }

    /// Updates `attempt` from the lines that were appended to its log since the last call.
    fn read_log(
        &mut self,
        path: &Path,
        shard: u64,
        attempt_number: u32,
        attempt: &mut Attempt,
    ) -> Result<()> {
        let runs_folder = self.runs_of(shard, attempt_number);
        let mut file = File::open(path)?;
        let offset = self.read.entry((shard, attempt_number)).or_default();
        file.seek(SeekFrom::Start(*offset))?;

        // A line without its newline is still being written, so leave it for the next call.
        let mut reader = BufReader::new(file);
        let mut line = Vec::new();
        while reader.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            *offset += line.len() as u64;
            apply_log_line(&String::from_utf8_lossy(&line), attempt, &runs_folder)?;
            line.clear();
        }
        Ok(())
    }

    pub(crate) fn runs_of(&self, shard: u64, attempt: u32) -> PathBuf {
        self.path.join("runs").join(format!("{shard}.{attempt}"))
    }
}

/// Stores what a line of a shard's log carries: a run in `runs_folder`, and all else in `attempt`.
fn apply_log_line(line: &str, attempt: &mut Attempt, runs_folder: &Path) -> Result<()> {
    match Frame::parse(line) {
        Some(Frame::Results(json)) => attempt.results = Some(Results::from_json(&json)?),
        Some(Frame::Run(archive)) => unpack_or_warn(&archive, runs_folder),
        Some(Frame::End(end)) => attempt.end = Some(end),
        None => {
            if let Some(text) = log::text_of(line) {
                text.clone_into(&mut attempt.last_line);
            }
        }
    }
    Ok(())
}

/// Unpacks a run. A failure is only a warning, so that the results after it are still read.
fn unpack_or_warn(mut archive: &[u8], folder: &Path) {
    let unpacked = pack::extract(&mut archive, folder)
        .with_context(|| format!("a run cannot be unpacked in {}", folder.display()));
    console::warn_on_error(unpacked.map_err(Failure::Broken));
}

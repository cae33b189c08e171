//! Keeps what a hunt of real servers has measured, for later hunts of the same scenario and
//! program.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_engine::CodeSample;
use xxhash_rust::xxh64::xxh64;

use super::setup::HuntSetup;
use crate::campaign::run_result::RunResult;
use crate::files::run_folder::RunFolder;

/// How long measurements are reused if their program has no hash. A server's timeouts may change
/// without a change of its scenario.
const AGE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// The measurements of one scenario, which a file beside its runs holds.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct MeasurementCache {
    /// A simulation measures quickly, and has no file.
    #[serde(skip)]
    file: Option<PathBuf>,
    /// See [`program_hash`].
    program: Option<u64>,
    failover: Option<Duration>,
    sample: Option<CachedSample>,
}

/// A sample, with the limits under which it was taken.
#[derive(Serialize, Deserialize)]
struct CachedSample {
    sample: CodeSample,
    steps: u64,
    time: Duration,
}

impl MeasurementCache {
    /// Reads what earlier hunts have measured of the program that `first_run` has run.
    pub(super) fn read(setup: &HuntSetup<'_>, first_run: Option<&RunResult>) -> Self {
        if setup.lab.is_simulated() {
            return MeasurementCache::default();
        }
        // A hunt draws other runs, and measures under other settings, if these keys are set.
        let fixed_keys: String = setup.fixed_keys().collect();
        let scenario = xxh64((setup.usual.to_toml() + &fixed_keys).as_bytes(), 0);
        let name = format!(".measured-{scenario:016x}");
        let file = setup.options.storage.out.join(name);
        MeasurementCache::read_file(file, first_run.and_then(program_hash))
    }

    fn read_file(file: PathBuf, program: Option<u64>) -> Self {
        let bytes = fs::read(&file).unwrap_or_default();
        let mut stored: MeasurementCache = serde_json::from_slice(&bytes).unwrap_or_default();

        let is_current = stored.program == program && (program.is_some() || is_recent(&file));
        if !is_current {
            stored = MeasurementCache::default();
        }
        MeasurementCache {
            file: Some(file),
            program,
            ..stored
        }
    }

    pub(super) fn failover(&self) -> Option<Duration> {
        self.failover.filter(|failover| !failover.is_zero())
    }

    pub(super) fn keep_failover(&mut self, failover: Duration) {
        self.failover = Some(failover);
        self.write();
    }

    /// The earlier sample, unless these limits allow for a larger one.
    pub(super) fn sample(&self, steps: u64, time: Option<Duration>) -> Option<&CodeSample> {
        let earlier = self.sample.as_ref()?;
        let suffices = earlier.steps >= steps && earlier.time >= time.unwrap_or(Duration::MAX);
        suffices.then_some(&earlier.sample)
    }

    /// The addresses of a sample hold only for one build, so it is kept only with a hash of that.
    pub(super) fn keep_sample(&mut self, sample: &CodeSample, steps: u64, time: Option<Duration>) {
        if self.program.is_none() {
            return;
        }
        self.sample = Some(CachedSample {
            sample: sample.clone(),
            steps,
            time: time.unwrap_or(Duration::MAX),
        });
        self.write();
    }

    fn write(&self) {
        if let Some(file) = &self.file
            && let Ok(json) = serde_json::to_vec(self)
        {
            // Without the file the next hunt only measures again.
            let _ = fs::write(file, json);
        }
    }
}

/// A hash of every program, library and script that the run has read, and of the kind of machine.
/// Only the virtual lab sees those files.
fn program_hash(run: &RunResult) -> Option<u64> {
    let folder = RunFolder::open(Path::new(run.folder()?)).ok()?;
    let plan = folder.plan().ok()?;
    let ran = plan.virtual_lab.ran.as_ref()?;

    let mut text = format!("{}\n{}\n", ran.kernel, ran.processor);
    for (path, hash) in &ran.files {
        text += &format!("{path} {hash}\n");
    }
    Some(xxh64(text.as_bytes(), 0))
}

fn is_recent(file: &Path) -> bool {
    let Ok(modified) = fs::metadata(file).and_then(|metadata| metadata.modified()) else {
        return false;
    };
    modified.elapsed().is_ok_and(|age| age < AGE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAILOVER: Duration = Duration::from_millis(1_250);

    #[test]
    fn a_failover_holds_for_its_program_and_without_a_hash_for_a_day() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("f");
        let read = |program| MeasurementCache::read_file(file.clone(), program);
        for (program, when_old) in [(Some(1), Some(FAILOVER)), (None, None)] {
            assert_eq!(read(program).failover(), None);
            read(program).keep_failover(FAILOVER);
            assert_eq!(read(program).failover(), Some(FAILOVER));
            assert_eq!(read(Some(2)).failover(), None);

            let opened = fs::File::open(&file).unwrap();
            opened.set_modified(std::time::UNIX_EPOCH).unwrap();
            assert_eq!(read(program).failover(), when_old);
        }

        fs::write(&file, "12").unwrap();
        assert_eq!(read(None).failover(), None);
    }

    #[test]
    fn a_sample_serves_only_its_program_and_no_hunt_that_can_afford_a_larger_one() {
        let folder = tempfile::tempdir().unwrap();
        let read = |program| MeasurementCache::read_file(folder.path().join("f"), program);
        let time = Some(Duration::from_secs(9));

        read(None).keep_sample(&CodeSample::default(), 100, time);
        assert!(read(None).sample(100, time).is_none());

        read(Some(1)).keep_sample(&CodeSample::default(), 100, time);
        assert!(read(Some(1)).sample(50, time).is_some());
        assert!(read(Some(2)).sample(100, time).is_none());
        assert!(read(Some(1)).sample(200, time).is_none());
        assert!(read(Some(1)).sample(100, None).is_none());
    }
}

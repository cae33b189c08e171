//! Caches the measured failover time of real servers for later hunts of the same scenario.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use testimony_engine::span;
use xxhash_rust::xxh64::xxh64;

use super::setup::HuntSetup;

/// How long a measured failover is reused. A server's timeouts may change without a change of its
/// scenario.
const AGE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// The file beside the runs that holds the failover of one plan.
pub(super) struct RememberedFailover(PathBuf);

impl RememberedFailover {
    /// The file for this hunt's scenario. `None` for a simulation, which measures its failover
    /// quickly.
    pub(super) fn of(setup: &HuntSetup<'_>) -> Option<Self> {
        let name = format!(
            ".failover-{:016x}",
            xxh64(setup.usual.to_toml().as_bytes(), 0)
        );
        (!setup.lab.is_simulated())
            .then(|| RememberedFailover(setup.options.storage.out.join(name)))
    }

    pub(super) fn read(&self) -> Option<Duration> {
        let age = fs::metadata(&self.0)
            .ok()?
            .modified()
            .ok()?
            .elapsed()
            .ok()?;
        let failover = span::parse(fs::read_to_string(&self.0).ok()?.trim()).ok()?;
        (age < AGE_MAX && !failover.is_zero()).then_some(failover)
    }

    pub(super) fn write(&self, failover: Duration) {
        // Without the file the next hunt only measures again.
        let _ = fs::write(&self.0, span::format(failover) + "\n");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failover_is_remembered_unless_its_file_is_old_or_damaged() {
        let folder = tempfile::tempdir().unwrap();
        let memory = RememberedFailover(folder.path().join("f"));
        let failover = Duration::from_millis(1_250);
        assert_eq!(memory.read(), None);
        memory.write(failover);
        assert_eq!(memory.read(), Some(failover));
        fs::File::open(&memory.0)
            .unwrap()
            .set_modified(std::time::UNIX_EPOCH)
            .unwrap();
        assert_eq!(memory.read(), None);
        fs::write(&memory.0, "12").unwrap();
        assert_eq!(memory.read(), None);
    }
}

//! Servers built from the crate `openraft`: others wrote the protocol, and all else is as in the
//! bundled ones.

use testimony_engine::FaultKind::{KillAll, KillLeader, RollingRestart, TransferLeader};
use testimony_engine::{
    FaultKind, LabKind, NemesisDraft, NodeSource, RunProfile, SpanRange, TargetInfo,
};

use crate::bundled::{BundledTarget, base_info, settings};
use crate::error::TargetError;
use crate::options::TargetOptions;

/// The target's name on the command line.
pub const NAME: &str = "openraft";

/// The mode in which the id of the last committed entry is not saved.
const UNSAVED_COMMITS_MODE: &str = "unsaved-commits";

/// Describes how the `openraft` library is tested: where it runs, which faults are injected, and
/// under what load.
pub fn info() -> TargetInfo {
    // It needs a test environment ("lab") that starts the server processes itself.
    let labs = LabKind::names(|lab| lab.nodes == NodeSource::Started);

    // Inject the standard faults for a crash-tolerant system, except leadership transfer, which
    // openraft 0.9 lacks. The user may opt in to further ones.
    let standard_faults = FaultKind::of_crashes();
    let default_faults = standard_faults.filter(|kind| *kind != TransferLeader);
    let opt_in_faults = FaultKind::on_request();

    // A leader saves twice for each entry, so a busy machine's disk cannot sustain much more.
    let operations_per_second = 100;

    TargetInfo {
        labs,
        faults: default_faults.collect(),
        beyond: opt_in_faults.collect(),
        profile: RunProfile {
            rate: Some(operations_per_second),
            ..RunProfile::default()
        },

        // In this mode a restart forgets the commit index. Restart quickly, so that a leader comes
        // back without it before another is elected.
        modes: vec![UNSAVED_COMMITS_MODE.to_owned()],
        mode_profiles: [(UNSAVED_COMMITS_MODE.to_owned(), quick_restarts())].into(),

        // These are openraft's own options, by its own names.
        settings: settings::with_defaults(&[
            ("election-timeout-min", "400"),
            ("election-timeout-max", "800"),
            ("heartbeat-interval", "200"),
            ("install-snapshot-timeout", "2000"),
            ("max-in-snapshot-log-to-keep", "100"),
            ("replication-lag-threshold", "1000"),
            ("snapshot-policy", "since_last:500"),
        ]),
        ..base_info(
            NAME,
            "five servers built from the crate openraft, with a key-value map",
        )
    }
}

/// Builds the openraft target.
///
/// # Errors
/// If this program was built without it, or there is no such mode, bug, or setting.
pub fn target(options: TargetOptions) -> Result<BundledTarget, TargetError> {
    if !cfg!(feature = "systems") {
        return Err(TargetError::NotBuilt {
            target: NAME.to_owned(),
            feature: "systems",
        });
    }
    match options.mode.as_deref() {
        None | Some(UNSAVED_COMMITS_MODE) => BundledTarget::new(info(), options),
        Some(other) => Err(TargetError::Refused {
            target: NAME.to_owned(),
            reason: format!("there is no mode `{other}`, only `{UNSAVED_COMMITS_MODE}`"),
        }),
    }
}

/// Kills so short that a leader is back before the others notice, and goes on leading.
fn quick_restarts() -> RunProfile {
    RunProfile {
        nemesis: NemesisDraft {
            kinds: Some([KillLeader, KillAll, RollingRestart].into()),
            duration: Some(SpanRange::millis(20, 100)),
            ..NemesisDraft::default()
        },
        ..RunProfile::default()
    }
}

#[cfg(test)]
mod tests {
    #[cfg(feature = "systems")]
    use testimony_engine::Target;

    use super::*;

    fn made(mode: Option<&str>) -> Result<BundledTarget, TargetError> {
        target(TargetOptions {
            program: "/bin/testimony".into(),
            mode: mode.map(str::to_owned),
            bug: None,
            settings: [].into(),
        })
    }

    #[test]
    #[cfg(not(feature = "systems"))]
    fn a_program_that_lacks_it_says_how_to_build_one_that_has_it() {
        let error = made(None).unwrap_err().to_string();
        assert!(error.contains("--features systems") && !error.contains('\n'));
    }

    #[test]
    #[cfg(feature = "systems")]
    fn it_is_started_in_its_modes_and_in_no_other() {
        assert_eq!(made(Some(UNSAVED_COMMITS_MODE)).unwrap().info().name, NAME);
        assert!(made(None).is_ok());
        let error = made(Some("no-such-mode")).unwrap_err();
        assert!(matches!(error, TargetError::Refused { .. }));
    }
}

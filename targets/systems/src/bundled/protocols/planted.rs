//! The profiles that expose the planted bugs which all targets share.

use testimony_consensus::bug::Bug;
use testimony_engine::{BugInfo, FaultKind, NemesisDraft, RunProfile, SpanRange, TargetInfo};

use crate::error::TargetError;

/// The bugs that can be planted in a target, each with the profile that exposes it.
pub(crate) fn bugs(target: &str, profile: impl Fn(Bug) -> RunProfile) -> Vec<BugInfo> {
    let info = |bug: Bug| BugInfo {
        name: bug.name().to_owned(),
        summary: bug.summary().to_owned(),
        profile: profile(bug),
    };
    Bug::of(target).map(info).collect()
}

/// The error for a bug that the target does not have.
pub(crate) fn unknown(info: &TargetInfo, bug: &str) -> TargetError {
    let known: Vec<&str> = info.bugs.iter().map(|bug| bug.name.as_str()).collect();
    let known = match known.as_slice() {
        [] => "none".to_owned(),
        known => known.join(", "),
    };
    TargetError::UnknownBug {
        target: info.name.clone(),
        bug: bug.to_owned(),
        known,
    }
}

/// A profile with these weighted kinds of faults, of one or two seconds each, close together.
pub(crate) fn faults(weights: &[(FaultKind, u32)]) -> RunProfile {
    let nemesis = NemesisDraft {
        kinds: Some(weights.iter().map(|(kind, _)| *kind).collect()),
        weights: weights.iter().copied().collect(),
        duration: Some(SpanRange::millis(900, 2_200)),
        gap: Some(SpanRange::millis(200, 700)),
        overlap: Some(30),
        swarm: Some(false),
        ..NemesisDraft::default()
    };
    RunProfile {
        nemesis,
        ..RunProfile::default()
    }
}

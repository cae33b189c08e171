//! The settings that a plan can give a bundled cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use testimony_consensus::NodeId;
use testimony_consensus::protocols;
use testimony_consensus::replica::{Setup, StartError};
use testimony_engine::hunt::Promises;
use testimony_engine::plan::Choices;
use testimony_engine::{TargetInfo, span};

use crate::error::{NO_SUCH_SETTING, TargetError};
use crate::options::TargetOptions;

/// The only setting for clients: how long one waits for an answer before it retries elsewhere.
const ATTEMPT_TIMEOUT: &str = "attempt-timeout";
const LEASE_READS: &str = "lease-reads";

/// The settings of the servers and their clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BundledSettings {
    server_settings: BTreeMap<String, String>,
    /// How long a client waits for one answer.
    pub(super) attempt_timeout: Duration,
    /// Whether the protocol has client sessions, so that it executes a resent command only once.
    pub(super) has_sessions: bool,
}

/// A protocol's own settings with their defaults, plus the client setting that all protocols have.
pub(super) fn with_defaults(own: &[(&str, &str)]) -> BTreeMap<String, String> {
    let all = own.iter().chain(&[(ATTEMPT_TIMEOUT, "400ms")]);
    all.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

/// The values that a hunt may give to the settings of a bundled target. The timeouts of protocols
/// that others wrote are not varied.
pub fn setting_choices(info: &TargetInfo) -> Choices {
    let declared: [(&str, &[&str]); 6] = [
        (ATTEMPT_TIMEOUT, &["60..400ms"]),
        ("snapshot-every", &["1..1000"]),
        ("batch", &["1..256"]),
        ("heartbeat", &["20..80"]),
        ("election", &["170-280", "200-250", "210-240"]),
        (LEASE_READS, &["false", "true"]),
    ];
    let count = match info.name.as_str() {
        "raft" | "multi-paxos" => declared.len(),
        _ if info.settings.contains_key(ATTEMPT_TIMEOUT) => 2,
        _ => 0,
    };
    let declared = declared.into_iter().take(count);
    let known = declared.filter(|(name, _)| info.settings.contains_key(*name));
    let choices = known.filter_map(|(name, values)| {
        let values = Vec::from_iter(values.iter().map(ToString::to_string));
        Some((name.to_owned(), values.try_into().ok()?))
    });
    choices.collect()
}

/// The target's guarantees on disks, clocks and locks. All bundled protocols but openraft share one
/// storage layer, which survives a strict POSIX disk.
pub fn promises(info: &TargetInfo) -> Promises {
    Promises {
        survives_posix_disk: super::all().iter().any(|bundled| bundled.name == info.name),
        settings_that_need_clocks: vec![LEASE_READS.to_owned()],
        locks_expire: info.settings.contains_key("lock-lease"),
        ..Promises::default()
    }
}

impl BundledSettings {
    /// Overrides the protocol's default settings with those in `options`, and validates the result.
    pub(super) fn new(info: &TargetInfo, options: &TargetOptions) -> Result<Self, TargetError> {
        let mut server_settings = override_defaults(info, options)?;

        // Take the timeout out, because only the clients know this setting.
        let timeout_text = server_settings.remove(ATTEMPT_TIMEOUT).unwrap_or_default();
        let attempt_timeout = parse_attempt_timeout(info, &timeout_text)?;

        // Only the protocol can validate the other settings, so try them on a cluster of one node.
        let trial_setup = Setup {
            mode: options.mode.clone(),
            settings: server_settings.clone(),
            ..Setup::new(NodeId(1), BTreeSet::from([NodeId(1)]))
        };
        let has_sessions = try_start_protocol(info, &trial_setup)?;

        Ok(BundledSettings {
            server_settings,
            attempt_timeout,
            has_sessions,
        })
    }

    /// Settings for clients only.
    #[cfg(test)]
    pub(super) fn of_clients(attempt_timeout: Duration, has_sessions: bool) -> Self {
        BundledSettings {
            server_settings: BTreeMap::new(),
            attempt_timeout,
            has_sessions,
        }
    }

    /// The settings of the servers, as their command line has them.
    pub(super) fn arguments(&self) -> impl Iterator<Item = String> {
        let server_settings = self.server_settings.iter();
        server_settings.map(|(name, value)| format!("--set={name}={value}"))
    }
}

/// The target's default settings, overridden by those in `options`. Fails on an unknown name.
fn override_defaults(
    info: &TargetInfo,
    options: &TargetOptions,
) -> Result<BTreeMap<String, String>, TargetError> {
    let mut settings = info.settings.clone();
    for (name, value) in &options.settings {
        let setting = settings
            .get_mut(name)
            .ok_or_else(|| TargetError::bad_setting(&info.name, name, value, NO_SUCH_SETTING))?;
        setting.clone_from(value);
    }
    Ok(settings)
}

/// Parses the value of the setting `attempt-timeout`.
fn parse_attempt_timeout(info: &TargetInfo, text: &str) -> Result<Duration, TargetError> {
    let reason = "is not a span of time, such as 2.5s or 150ms";
    span::parse(text)
        .map_err(|_| TargetError::bad_setting(&info.name, ATTEMPT_TIMEOUT, text, reason))
}

/// Checks that the target's protocol starts with `setup`, and returns whether it has client
/// sessions. A protocol that [`protocols`] does not list is assumed to have them.
fn try_start_protocol(info: &TargetInfo, setup: &Setup) -> Result<bool, TargetError> {
    protocols::try_start(&info.name, setup)
        .unwrap_or(Ok(true))
        .map_err(|StartError { reason, .. }| TargetError::Refused {
            target: info.name.clone(),
            reason,
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bundled::protocols::raft;

    fn settings(name: &str, value: &str) -> Result<BundledSettings, TargetError> {
        let options = TargetOptions {
            program: "/bin/testimony".into(),
            mode: None,
            bug: None,
            settings: [(name.to_owned(), value.to_owned())].into(),
        };
        BundledSettings::new(&raft::info(), &options)
    }

    #[test]
    fn servers_are_told_theirs_and_clients_theirs() {
        let settings = settings("heartbeat", "7").unwrap();
        let told: Vec<String> = settings.arguments().collect();
        assert!(told.contains(&"--set=heartbeat=7".to_owned()), "{told:?}");
        assert!(
            told.contains(&"--set=election=150-300".to_owned()),
            "{told:?}"
        );
        assert!(
            !told.iter().any(|text| text.contains(ATTEMPT_TIMEOUT)),
            "{told:?}"
        );
        assert_eq!(settings.attempt_timeout, Duration::from_millis(400));
    }

    #[test]
    fn a_misspelt_or_senseless_setting_is_refused() {
        for (name, value) in [
            ("snapshots-every", "3"),
            ("heartbeat", "soon"),
            ("election", "300-150"),
            ("lease-reads", "maybe"),
            ("attempt-timeout", "3"),
        ] {
            let error = settings(name, value).unwrap_err().to_string();
            assert!(error.contains(name) && error.contains(value), "{error}");
        }
    }
}

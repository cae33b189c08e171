//! The reasons why a target cannot be built.

use thiserror::Error;

/// Why a system under test cannot be set up as requested.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TargetError {
    /// No target has this name.
    #[error("no target is called `{name}`; there are {known}")]
    UnknownTarget {
        /// The name that was given.
        name: String,
        /// The valid names.
        known: String,
    },
    /// The target cannot work with its mode or settings.
    #[error("{target}: {reason}")]
    Refused {
        /// The target.
        target: String,
        /// The reason that the protocol gave.
        reason: String,
    },
    /// The target has no such bug to plant.
    #[error("no bug of {target} is called `{bug}`; there are {known}")]
    UnknownBug {
        /// The target.
        target: String,
        /// The bug that was requested.
        bug: String,
        /// The available bugs.
        known: String,
    },
    /// The target's servers are not in this program.
    #[error(
        "{target} is not part of this build: `cargo run --release --features {feature}` has it"
    )]
    NotBuilt {
        /// The target.
        target: String,
        /// The Cargo feature that adds the target to a build.
        feature: &'static str,
    },
    /// The system is not on this machine.
    #[error(
        "{target} needs `{program}`, which is not installed: on Debian, apt-get install {package}; \
         for another build, put it on PATH or give --program"
    )]
    NotInstalled {
        /// The target.
        target: String,
        /// The program that was looked for.
        program: String,
        /// The Debian package that contains the missing program.
        package: String,
    },
    /// The target has no such setting, or not with such a value.
    #[error("setting `{name}` of {target}: {reason}")]
    BadSetting {
        /// The target.
        target: String,
        /// The setting.
        name: String,
        /// A description of the problem.
        reason: String,
    },
}

impl TargetError {
    /// A setting that is refused; `reason` goes on after the value.
    pub(crate) fn bad_setting(target: &str, name: &str, value: &str, reason: &str) -> Self {
        TargetError::BadSetting {
            target: target.to_owned(),
            name: name.to_owned(),
            reason: format!("`{value}` {reason}"),
        }
    }
}

/// The reason for [`TargetError::bad_setting`] when the name is unknown.
pub(crate) const NO_SUCH_SETTING: &str = "cannot be set, since there is no such setting";

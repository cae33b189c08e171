//! The caller's choices for a target.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::error::TargetError;

/// The caller's settings for a target.
#[derive(Clone, Debug)]
pub struct TargetOptions {
    /// The executable that the bundled servers are part of: this very program.
    pub program: PathBuf,
    /// The mode, of a target that has modes.
    pub mode: Option<String>,
    /// The name of the deliberate bug to switch on in a bundled protocol.
    pub bug: Option<String>,
    /// The target's own settings, by name; those absent have their defaults.
    pub settings: BTreeMap<String, String>,
}

impl TargetOptions {
    /// Third-party systems have no planted bugs.
    pub(crate) fn refuse_bug(&self, target: &str) -> Result<(), TargetError> {
        match &self.bug {
            None => Ok(()),
            Some(bug) => Err(TargetError::UnknownBug {
                target: target.to_owned(),
                bug: bug.clone(),
                known: "none: third-party systems have no planted bugs".to_owned(),
            }),
        }
    }
}

//! How Testimony starts, calls, observes and administers the systems it tests.
//!
//! A system is described as data and called through a client; the lab starts and stops its nodes.
//! Each system has a module of its own, with a documented table that says for every answer and
//! every error whether an operation completed, failed, or nobody knows: to call an unknown outcome
//! a failure would manufacture violations, and to call a failure unknown would hide them.

pub mod bundled;
mod client;
pub mod own;
#[cfg(test)]
mod testing;
mod third_party;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use testimony_engine::{Plan, Target, TargetInfo};
use testimony_history::Model;
use thiserror::Error;

use crate::bundled::BundledTarget;
use bundled::openraft;
use third_party::etcd::EtcdTarget;
use third_party::nats::NatsTarget;
use third_party::postgres::PostgresTarget;
use third_party::redis::RedisTarget;
use third_party::scaffold::demands::Demands;
use third_party::zookeeper::ZooKeeperTarget;

pub use third_party::scaffold::installed;
pub use third_party::{etcd, nats, postgres, redis, zookeeper};

/// What the caller decides about a target.
#[derive(Clone, Debug)]
pub struct TargetOptions {
    /// The executable that the bundled servers are part of: this very program.
    pub program: PathBuf,
    /// The mode, of a target that has modes.
    pub mode: Option<String>,
    /// The mistake to plant, by name.
    pub bug: Option<String>,
    /// The target's own settings, by name; those absent have their defaults.
    pub settings: BTreeMap<String, String>,
}

/// Why there is no such target.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TargetError {
    /// Nothing is called that.
    #[error("no target is called `{name}`; there are {known}")]
    UnknownTarget {
        /// What was asked for.
        name: String,
        /// What there is.
        known: String,
    },
    /// A bundled protocol cannot work with its mode or settings.
    #[error("{target}: {reason}")]
    Refused {
        /// The target.
        target: String,
        /// What the protocol said.
        reason: String,
    },
    /// The target has no such bug to plant.
    #[error("no bug of {target} is called `{bug}`; there are {known}")]
    UnknownBug {
        /// The target.
        target: String,
        /// What was asked for.
        bug: String,
        /// What there is.
        known: String,
    },
    /// The target's servers are not in this program.
    #[error(
        "{target} is not part of this build: `cargo run --release --features {feature}` has it"
    )]
    NotBuilt {
        /// The target.
        target: String,
        /// The feature that has it built.
        feature: &'static str,
    },
    /// The system is not on this machine.
    #[error(
        "{target} needs `{program}`, which is not installed: on Debian, apt-get install {package}"
    )]
    NotInstalled {
        /// The target.
        target: String,
        /// The program that was looked for.
        program: String,
        /// The package that has it.
        package: String,
    },
    /// The target has no such setting, or not with such a value.
    #[error("setting `{name}` of {target}: {reason}")]
    BadSetting {
        /// The target.
        target: String,
        /// The setting.
        name: String,
        /// What is wrong with it.
        reason: String,
    },
}

impl TargetOptions {
    /// For what others wrote: nobody planted a mistake in it.
    fn refuse_bug(&self, target: &str) -> Result<(), TargetError> {
        match &self.bug {
            None => Ok(()),
            Some(bug) => Err(TargetError::UnknownBug {
                target: target.to_owned(),
                bug: bug.clone(),
                known: "none: it is what others wrote".to_owned(),
            }),
        }
    }
}

impl TargetError {
    /// A setting that is refused; `reason` goes on after the value.
    fn bad_setting(target: &str, name: &str, value: &str, reason: &str) -> Self {
        TargetError::BadSetting {
            target: target.to_owned(),
            name: name.to_owned(),
            reason: format!("`{value}` {reason}"),
        }
    }
}

/// Everything that can be tested.
pub fn targets() -> Vec<TargetInfo> {
    let mut all = bundled::all();
    all.insert(1, own::about());
    all.push(openraft::info());
    all.push(etcd::info());
    all.push(nats::info());
    all.push(redis::info());
    all.push(zookeeper::info());
    all.push(postgres::info());
    all
}

/// The target of a plan, as programs to start; `program` is the executable that the bundled servers
/// are part of. What is right for this run only, such as how long a queue keeps a message for whom
/// it was handed to, follows from the plan.
///
/// # Errors
/// As of [`target`].
pub fn target_of(plan: &Plan, program: PathBuf) -> Result<Arc<dyn Target>, TargetError> {
    let options = TargetOptions {
        program,
        mode: plan.mode.clone(),
        bug: plan.bug.clone(),
        settings: plan.settings.clone(),
    };
    let demands = Demands::of(plan);
    match plan.target.as_str() {
        nats::NAME => Ok(Arc::new(NatsTarget::new(&options)?.under(&demands))),
        postgres::NAME => Ok(Arc::new(PostgresTarget::new(&options)?.under(&demands))),
        name => target(name, options),
    }
}

/// The target of that name, as programs to start, for a run of the usual size whose clocks are
/// right; [`target_of`] knows better.
///
/// # Errors
/// If there is no such target, bug, or setting, or the target is none of programs.
pub fn target(name: &str, options: TargetOptions) -> Result<Arc<dyn Target>, TargetError> {
    if let Some(info) = bundled::all().into_iter().find(|info| info.name == name) {
        return Ok(Arc::new(BundledTarget::new(info, options)?));
    }
    if name == openraft::NAME {
        return Ok(Arc::new(openraft::target(options)?));
    }
    if name == etcd::NAME {
        return Ok(Arc::new(EtcdTarget::new(&options)?));
    }
    if name == nats::NAME {
        return Ok(Arc::new(NatsTarget::new(&options)?));
    }
    if name == redis::NAME {
        return Ok(Arc::new(RedisTarget::new(&options)?));
    }
    if name == postgres::NAME {
        return Ok(Arc::new(PostgresTarget::new(&options)?));
    }
    if name == zookeeper::NAME {
        return Ok(Arc::new(ZooKeeperTarget::new(&options)?));
    }
    Err(unknown(name))
}

/// Why [`targets`] has none of that name.
pub fn unknown(name: &str) -> TargetError {
    if name == bundled::TIKV_RAFT {
        return TargetError::NotBuilt {
            target: name.to_owned(),
            feature: bundled::TIKV_RAFT,
        };
    }
    let known = targets()
        .into_iter()
        .map(|info| info.name)
        .collect::<Vec<_>>()
        .join(", ");
    TargetError::UnknownTarget {
        name: name.to_owned(),
        known,
    }
}

/// The models that a general store's client has operations for. A new model joins this list only
/// when the clients have learnt it.
const MODELS: [Model; 8] = [
    Model::Register,
    Model::CasRegister,
    Model::Kv,
    Model::Counter,
    Model::Set,
    Model::Queue,
    Model::Mutex,
    Model::Log,
];

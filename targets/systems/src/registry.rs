//! The table of systems: lists the targets, and builds one by name.

use std::path::PathBuf;
use std::sync::Arc;

use testimony_engine::plan::is_carried;
use testimony_engine::plan::isolation::{ISOLATION, LEVEL};
use testimony_engine::plan::promise::PROMISE;
use testimony_engine::{Plan, Target, TargetInfo};

use crate::bundled::{self, BundledTarget, openraft};
use crate::error::TargetError;
use crate::options::TargetOptions;
use crate::own;
use crate::third_party::scaffold::demands::Demands;
use crate::third_party::{etcd, nats, postgres, redis, zookeeper};

/// One row for each third-party system, in the order of `testimony targets`.
const SYSTEMS: &[System] = &[
    System {
        info: openraft::info,
        build: |options, _| Ok(Arc::new(openraft::target(options)?)),
    },
    System {
        info: etcd::info,
        build: |options, _| Ok(Arc::new(etcd::EtcdTarget::new(&options)?)),
    },
    System {
        info: nats::info,
        build: |options, demands| Ok(Arc::new(nats::NatsTarget::new(&options)?.under(demands))),
    },
    System {
        info: redis::info,
        build: |options, _| Ok(Arc::new(redis::RedisTarget::new(&options)?)),
    },
    System {
        info: zookeeper::info,
        build: |options, _| Ok(Arc::new(zookeeper::ZooKeeperTarget::new(&options)?)),
    },
    System {
        info: postgres::info,
        build: |options, demands| {
            let target = postgres::PostgresTarget::new(&options)?;
            Ok(Arc::new(target.under(demands)))
        },
    },
];

struct System {
    /// Describes the system, whether or not it is installed.
    info: fn() -> TargetInfo,
    build: fn(TargetOptions, &Demands) -> Built,
}

type Built = Result<Arc<dyn Target>, TargetError>;

/// Lists all targets.
pub fn targets() -> Vec<TargetInfo> {
    let mut all = bundled::all();
    all.insert(1, own::about());
    all.extend(SYSTEMS.iter().map(|system| (system.info)()));
    all
}

/// Builds the target of a plan; `program` is the executable that contains the bundled servers.
/// Limits that depend on the run, such as the number of connections, follow from the plan.
///
/// # Errors
/// See [`target`].
pub fn target_of(plan: &Plan, program: PathBuf) -> Result<Arc<dyn Target>, TargetError> {
    let mut settings = plan.settings.clone();
    settings.remove(LEVEL);
    settings.remove(PROMISE);
    settings.retain(|name, _| !is_carried(name));
    // The other systems have one isolation, which needs no request.
    if plan.target != postgres::NAME {
        settings.remove(ISOLATION);
    }
    let options = TargetOptions {
        program,
        mode: plan.mode.clone(),
        bug: plan.bug.clone(),
        settings,
    };
    build(&plan.target, options, &Demands::of(plan))
}

/// Builds the named target for a run of the usual size without clock faults. Prefer [`target_of`]
/// when there is a plan.
///
/// # Errors
/// If the target, bug or setting is unknown, or the target is not installed.
pub fn target(name: &str, options: TargetOptions) -> Result<Arc<dyn Target>, TargetError> {
    build(name, options, &Demands::default())
}

fn build(name: &str, options: TargetOptions, demands: &Demands) -> Built {
    if let Some(info) = bundled::all().into_iter().find(|info| info.name == name) {
        return Ok(Arc::new(BundledTarget::new(info, options)?));
    }
    match SYSTEMS.iter().find(|system| (system.info)().name == name) {
        Some(system) => (system.build)(options, demands),
        None => Err(unknown(name)),
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_row_builds_the_system_that_it_describes() {
        for system in SYSTEMS {
            let name = (system.info)().name;
            let options = TargetOptions {
                program: PathBuf::new(),
                mode: None,
                bug: None,
                settings: [].into(),
            };
            let built = match target(&name, options) {
                Ok(target) => target.info().name,
                Err(
                    TargetError::NotInstalled { target, .. } | TargetError::NotBuilt { target, .. },
                ) => target,
                Err(error) => panic!("{name}: {error}"),
            };
            assert_eq!(built, name);
            assert_eq!(targets().iter().filter(|it| it.name == name).count(), 1);
        }
    }
}

//! The table of systems: lists the targets, and builds one by name.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use testimony_engine::hunt::Promises;
use testimony_engine::plan::ISOLATION;
use testimony_engine::plan::{Choices, ServerProgram};
use testimony_engine::{Plan, Target, TargetInfo};

use crate::bundled::{self, BundledTarget, openraft};
use crate::error::TargetError;
use crate::options::TargetOptions;
use crate::scenario;
use crate::third_party::scaffold::demands::Demands;
use crate::third_party::scaffold::installed;
use crate::third_party::scaffold::server_options::HuntChoices;
use crate::third_party::{etcd, nats, postgres, redis, zookeeper};

/// One row for each third-party system, in the order of `testimony targets`.
const SYSTEMS: &[System] = &[
    System {
        info: openraft::info,
        choices: &[],
        may_draw: None,
        quick_failover: &[],
        add_promises: |_| {},
        server: None,
        build: |options, _, _| Ok(Arc::new(openraft::target(options)?)),
    },
    System {
        info: etcd::info,
        choices: etcd::CHOICES,
        may_draw: Some(etcd::may_draw),
        quick_failover: etcd::QUICK_FAILOVER,
        add_promises: etcd::add_promises,
        server: Some((etcd::find, installed::version)),
        build: |options, _, chosen| Ok(Arc::new(etcd::EtcdTarget::new(&options, chosen)?)),
    },
    System {
        info: nats::info,
        choices: nats::CHOICES,
        may_draw: None,
        quick_failover: &[],
        add_promises: |_| {},
        server: Some((nats::find, installed::version)),
        build: |options, demands, chosen| {
            let target = nats::NatsTarget::new(&options, chosen)?;
            Ok(Arc::new(target.for_demands(demands)))
        },
    },
    System {
        info: redis::info,
        choices: redis::CHOICES,
        may_draw: None,
        quick_failover: &[],
        add_promises: |_| {},
        server: Some((redis::find, installed::version)),
        build: |options, _, chosen| Ok(Arc::new(redis::RedisTarget::new(&options, chosen)?)),
    },
    System {
        info: zookeeper::info,
        choices: zookeeper::CHOICES,
        may_draw: None,
        quick_failover: zookeeper::QUICK_FAILOVER,
        add_promises: zookeeper::add_promises,
        server: Some((zookeeper::find, zookeeper::version)),
        build: |options, _, chosen| {
            let target = zookeeper::ZooKeeperTarget::new(&options, chosen)?;
            Ok(Arc::new(target))
        },
    },
    System {
        info: postgres::info,
        choices: postgres::CHOICES,
        may_draw: None,
        quick_failover: &[],
        add_promises: |_| {},
        server: Some((postgres::find, installed::version)),
        build: |options, demands, chosen| {
            let target = postgres::PostgresTarget::new(&options, chosen)?;
            Ok(Arc::new(target.for_demands(demands)))
        },
    },
];

struct System {
    /// Describes the system, whether or not it is installed.
    info: fn() -> TargetInfo,
    choices: HuntChoices,
    /// Whether a hunt may draw a setting, if that depends on the scenario's settings or on the
    /// server's version.
    may_draw: Option<MayDraw>,
    /// The names and values of the settings under which the system elects soonest.
    quick_failover: &'static [(&'static str, &'static str)],
    /// Adds what else a hunt may assume about the system.
    add_promises: fn(&mut Promises),
    /// The functions that find the server's executable and read its version. `None` if the server
    /// is built into Testimony.
    server: Option<(Find, Version)>,
    /// Builds the target. The path is that of the server program, if the user chose one.
    build: fn(TargetOptions, &Demands, Option<&Path>) -> Built,
}

type Find = fn(Option<&Path>) -> Result<PathBuf, TargetError>;
type MayDraw = fn(&str, &BTreeMap<String, String>, &[u32]) -> bool;
type Version = fn(&Path) -> Option<String>;
type Built = Result<Arc<dyn Target>, TargetError>;

/// Lists all targets.
pub fn targets() -> Vec<TargetInfo> {
    let mut all = bundled::all();
    all.insert(1, scenario::about());
    all.extend(SYSTEMS.iter().map(|system| (system.info)()));
    all
}

/// The values that a hunt may give to the settings of any target.
pub fn setting_choices(info: &TargetInfo) -> Choices {
    let systems = SYSTEMS
        .iter()
        .filter(|system| (system.info)().name == info.name);
    let declared = systems
        .flat_map(|system| system.choices)
        .filter_map(|(name, values)| {
            let values = Vec::from_iter(values.iter().map(ToString::to_string));
            Some(((*name).to_owned(), values.try_into().ok()?))
        });
    declared.chain(bundled::setting_choices(info)).collect()
}

/// The [`setting_choices`] that do something on the `chosen` or the installed server, and collide
/// with none of a scenario's `settings`.
pub fn fitting_choices(
    info: &TargetInfo,
    settings: &BTreeMap<String, String>,
    chosen: Option<&Path>,
) -> Choices {
    let mut choices = setting_choices(info);
    let system = SYSTEMS
        .iter()
        .find(|system| (system.info)().name == info.name);
    if let Some(may_draw) = system.and_then(|system| system.may_draw) {
        // A missing server is reported when a run needs it.
        let server = server_program(&info.name, chosen).ok().flatten();
        let version = server.and_then(|server| server.version).unwrap_or_default();
        choices.retain(|name, _| may_draw(name, settings, &installed::numbers(&version)));
    }
    choices
}

/// The settings under which a target replaces its leader soonest. They are empty if a hunt keeps
/// its usual ones.
pub fn quick_failover(info: &TargetInfo) -> BTreeMap<String, String> {
    SYSTEMS
        .iter()
        .filter(|system| (system.info)().name == info.name)
        .flat_map(|system| system.quick_failover)
        .map(|&(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

/// All that a hunt may assume about any target.
pub fn hunt_promises(info: &TargetInfo) -> Promises {
    let mut promises = bundled::promises(info);
    promises.quick_failover = quick_failover(info);
    for system in SYSTEMS {
        if (system.info)().name == info.name {
            (system.add_promises)(&mut promises);
        }
    }
    promises
}

/// Builds the target of a plan; `program` is the executable that contains the bundled servers.
/// Limits that depend on the run, such as the number of connections, follow from the plan.
///
/// # Errors
/// See [`target`].
pub fn target_of(plan: &Plan, program: PathBuf) -> Result<Arc<dyn Target>, TargetError> {
    let mut settings = plan.settings.clone();
    // Only PostgreSQL needs to be told the isolation. The other systems have just one.
    if plan.target == postgres::NAME
        && let Some(isolation) = plan.isolation.as_deref()
    {
        settings.insert(ISOLATION.to_owned(), isolation.to_owned());
    }
    let options = TargetOptions {
        program,
        mode: plan.mode.clone(),
        bug: plan.bug.clone(),
        settings,
    };
    let chosen = plan.keys.server.program.as_deref().map(Path::new);
    build(&plan.target, options, &Demands::from_plan(plan), chosen)
}

/// The program that the named target runs, with its version: the `chosen` one, or else the one on
/// `PATH`, or else the distribution's. `None` for a target that is not a third party's program.
///
/// # Errors
/// If there is no such program, or if one is chosen for a target that takes none.
pub fn server_program(
    name: &str,
    chosen: Option<&Path>,
) -> Result<Option<ServerProgram>, TargetError> {
    let system = SYSTEMS.iter().find(|system| (system.info)().name == name);
    match system.and_then(|system| system.server) {
        Some((find, version)) => {
            let path = find(chosen)?;
            let version = version(&path);
            Ok(Some(ServerProgram::new(
                path.display().to_string(),
                version,
            )))
        }
        None if chosen.is_none() => Ok(None),
        None => {
            let takers = SYSTEMS.iter().filter(|system| system.server.is_some());
            let names = Vec::from_iter(takers.map(|system| (system.info)().name));
            Err(TargetError::Refused {
                target: name.to_owned(),
                reason: format!("--program and [server] are only for {}", names.join(", ")),
            })
        }
    }
}

/// Builds the named target for a run of the usual size without clock faults. Prefer [`target_of`]
/// when there is a plan.
///
/// # Errors
/// If the target, bug or setting is unknown, or the target is not installed.
pub fn target(name: &str, options: TargetOptions) -> Result<Arc<dyn Target>, TargetError> {
    build(name, options, &Demands::default(), None)
}

fn build(name: &str, options: TargetOptions, demands: &Demands, chosen: Option<&Path>) -> Built {
    if let Some(info) = bundled::all().into_iter().find(|info| info.name == name) {
        return Ok(Arc::new(BundledTarget::new(info, options)?));
    }
    match SYSTEMS.iter().find(|system| (system.info)().name == name) {
        Some(system) => (system.build)(options, demands, chosen),
        None => Err(unknown(name)),
    }
}

/// The error for a name that [`targets`] does not list.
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
    fn a_plan_takes_options_and_the_choices_of_a_hunt_only_for_a_packaged_server() {
        for system in SYSTEMS {
            let info = (system.info)();
            let text = "seed = 1\nsettings.'option.a' = 'b'";
            let mut draft = testimony_engine::Scenario::from_toml(text).unwrap();
            for (name, values) in system.choices {
                assert!(setting_choices(&info).contains_key(*name));
                draft
                    .settings
                    .insert((*name).to_owned(), values[0].to_owned());
            }
            let plan = Plan::resolve(draft, &info);
            assert_eq!(plan.is_ok(), system.server.is_some(), "{}", info.name);
            assert!(!plan.is_ok_and(|plan| plan.settings.contains_key(TargetInfo::ANY_OPTION)));
        }
    }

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
            assert_eq!(targets().iter().filter(|info| info.name == name).count(), 1);
        }
    }
}

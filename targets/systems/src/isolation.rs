//! The level that each system documents for each isolation that a client can request.

use testimony_core::Level::{
    self, ConsistentView, ReadCommitted, Serializable, StrictSerializable, StrongSnapshotIsolation,
};
use testimony_core::Property;
use testimony_engine::plan::ISOLATION;
use testimony_engine::{Plan, PlanError};

use crate::bundled::raft;
use crate::third_party::{etcd, postgres, redis};

/// The isolation settings that a client can request, the default first, each with the level that
/// the system guarantees for it, if any.
type Promises = &'static [(&'static str, Option<Level>)];

/// Lists the isolation settings that a client can request from `target` in `mode`, each with the
/// consistency level that the system then guarantees, if any. Returns `None` for a target that has
/// no such list. `docs/reference/systems.md` links the sources that the comments cite.
fn promises(target: &str, mode: Option<&str>) -> Option<Promises> {
    // Reads see a prefix of the one order of commits, which may be stale.
    const WITH_STALE_READS: Promises = &[("serializable", Some(Serializable))];
    // etcd, "API guarantees"; Redis, "Transactions": EXEC runs as one isolated operation.
    const STRICT: Promises = &[("serializable", Some(StrictSerializable))];

    match target {
        postgres::NAME => Some(postgres_promises(mode)),
        etcd::NAME if mode == Some("serializable") => Some(WITH_STALE_READS),
        redis::NAME if mode == Some("replica-reads") => Some(WITH_STALE_READS),
        etcd::NAME | redis::NAME | raft::NAME => Some(STRICT),
        _ => None,
    }
}

/// PostgreSQL's isolation settings, each with the level that its manual guarantees in `mode`.
fn postgres_promises(mode: Option<&str>) -> Promises {
    match mode {
        // "Caveats" (13.6): a standby offers repeatable read at most. It shows commits in the order
        // of the log, which can differ from the order in which the primary shows them.
        Some(postgres::REPLICA) => &[
            ("serializable", Some(ConsistentView)),
            ("repeatable-read", Some(ConsistentView)),
            ("read-committed", Some(ReadCommitted)),
        ],
        // Read committed lets this client overwrite other appends, which breaks lists at any level.
        Some(postgres::CLIENT_APPEND) => &[
            ("serializable", Some(Serializable)),
            ("repeatable-read", Some(StrongSnapshotIsolation)),
            ("read-committed", None),
        ],
        // "Transaction Isolation" (13.2): repeatable read is snapshot isolation, with the snapshot
        // taken at the first statement.
        _ => &[
            ("serializable", Some(Serializable)),
            ("repeatable-read", Some(StrongSnapshotIsolation)),
            ("read-committed", Some(ReadCommitted)),
        ],
    }
}

/// Writes the isolation and the level into a transactional plan that lacks them. Call it after
/// [`Plan::resolve`], which knows no system's promises.
///
/// # Errors
/// If the target has no such isolation, or promises no level for it and the plan names none.
pub fn settle_isolation(plan: &mut Plan) -> Result<(), PlanError> {
    let Property::Isolation(named) = plan.property() else {
        return Ok(());
    };
    let (isolation, promised) = match promises(&plan.target, plan.mode.as_deref()) {
        Some(promises) => requested(plan, promises).map(|(name, level)| (Some(name), level))?,
        // The guarantees of this system are unknown, so its requested isolation implies no level to
        // check.
        None if plan.isolation.is_some() => (plan.isolation.as_deref(), None),
        None => (None, named),
    };
    let level = plan.level.or(promised).ok_or_else(|| {
        PlanError::Isolation(format!(
            "no level follows from isolation `{}` for this target: name one with --level",
            isolation.unwrap_or_default()
        ))
    })?;
    plan.isolation = isolation.map(str::to_owned);
    plan.level = Some(level);
    Ok(())
}

/// The isolation that the plan requests, or the default, with its level. SQL's spelling,
/// `REPEATABLE READ`, is accepted too.
fn requested(plan: &Plan, promises: Promises) -> Result<(&'static str, Option<Level>), PlanError> {
    let (default_isolation, _) = promises[0];
    let word = plan.isolation.as_deref().unwrap_or(default_isolation);
    let name = word.to_ascii_lowercase().replace([' ', '_'], "-");
    let row = promises.iter().find(|(isolation, _)| *isolation == name);
    row.copied().ok_or_else(|| PlanError::Unknown {
        target: plan.target.clone(),
        what: ISOLATION,
        word: word.to_owned(),
        known_words: promises
            .iter()
            .map(|&(isolation, _)| isolation.to_owned())
            .collect(),
    })
}

#[cfg(test)]
mod tests {
    use testimony_engine::Scenario;

    use super::*;

    fn draft(target: &str, settings: &str) -> Scenario {
        Scenario::from_toml(&format!(
            "seed = 1\ntarget = '{target}'\n[settings]\n{settings}"
        ))
        .unwrap()
    }

    fn settled(scenario: Scenario) -> Result<Plan, PlanError> {
        let mut plan = Plan::resolve(scenario, &postgres::info())?;
        settle_isolation(&mut plan).map(|()| plan)
    }

    #[test]
    fn the_level_follows_the_isolation_even_over_a_stored_plan() {
        let plan = settled(draft("postgres", "isolation = 'REPEATABLE READ'")).unwrap();
        assert_eq!(plan.level, Some(StrongSnapshotIsolation));
        let stored = Scenario::from_toml(&plan.to_toml()).unwrap();
        assert_eq!(settled(stored.clone()), Ok(plan));
        for (target, settings, level) in [
            ("postgres", "isolation = 'read-committed'", ReadCommitted),
            ("postgres", "level = 'PL-3'", Serializable),
            ("postgres:replica", "", ConsistentView),
        ] {
            let plan = settled(stored.clone().overlay(draft(target, settings)));
            assert_eq!(plan.unwrap().level, Some(level));
        }
    }

    #[test]
    fn a_word_that_would_be_ignored_or_guessed_is_refused() {
        for (target, settings, advice) in [
            ("postgres", "isolation = 'snapshot'", "repeatable-read"),
            ("postgres", "level = 'serial'", "strict-serializable"),
            (
                "postgres",
                "level = 'si'\n[workload]\nname = 'kv'",
                "--workload txn",
            ),
            (
                "postgres:client-append",
                "isolation = 'read-committed'",
                "--level",
            ),
        ] {
            let error = settled(draft(target, settings)).unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
    }
}

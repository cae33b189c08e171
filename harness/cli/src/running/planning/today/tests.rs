//! What a stored plan takes from a scenario that was edited, moved or removed.

use testimony_engine::Plan;

use super::*;
use crate::running::planning::{resolved, targets};

const SCENARIO: &str = "
seed = 1
time = '9s'
nemesis = 'kill-one'
secrets = ['TOKEN']
variables = { SYNC = 'off', CACHE = 'none', DEPTH = 3, TOKEN = 'sesame' }
findings.log = ['corrupt']
system.start.command = ['./node', '--fast']
system.client = { command = ['./client'], leader = true }
system.replica.client = true
system.check.command = './check $DEPTH'
";

/// A folder with the scenario, and the stored plan of a run with `--set CACHE=big`.
struct Project {
    _folder: tempfile::TempDir,
    path: PathBuf,
    stored: Plan,
}

impl Project {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.toml");
        fs::write(&path, SCENARIO).unwrap();
        let (draft, _) = as_written(Some(&path), Scenario::default()).unwrap();
        let info = targets::info(&draft).unwrap();
        let plan = resolved(draft, &info, None)
            .unwrap()
            .with_variable("CACHE", "big");
        let stored = Plan::from_toml(&plan.to_toml()).unwrap();
        Project {
            _folder: folder,
            path,
            stored,
        }
    }

    fn edited(&self, old: &str, new: &str) -> Result<TodaysPlan, Failure> {
        assert!(SCENARIO.contains(old));
        fs::write(&self.path, SCENARIO.replace(old, new)).unwrap();
        TodaysPlan::load(&self.stored, Some(&self.path))
    }
}

#[test]
fn a_change_of_the_system_is_taken_and_a_value_of_the_run_stays() {
    let project = Project::new();
    for (old, key) in [
        ("--fast", "system.start"),
        ("./client", "system.client"),
        ("off", "variables.SYNC"),
    ] {
        let today = project.edited(old, "mended").unwrap();
        assert!(today.plan.to_toml().contains("mended"), "{key}");
        assert!(today.remarks[0].contains(&format!("in {key}, so these runs follow")));
        assert!(today.remarks[1].contains("in variables.CACHE, which the plan keeps"));
        assert_eq!(today.plan.variables()["CACHE"], "big");

        fs::write(&project.path, SCENARIO).unwrap();
        let reverted = TodaysPlan::load(&today.plan, None).unwrap();
        assert_eq!(reverted.plan.to_toml(), project.stored.to_toml());
    }
}

#[test]
fn a_weaker_test_is_named_and_not_taken() {
    let project = Project::new();
    for (old, new, key) in [
        ("9s", "1s", "time"),
        ("kill-one", "none", "nemesis"),
        ("log = ['corrupt']", "crash = false", "findings"),
        ("seed = 1", "seed = 1\npromise = 'eventual'", "promise"),
        ("system.replica.client = true", "", "system.replica"),
        ("./check", "true", "system.check"),
        ("DEPTH = 3", "DEPTH = 0", "variables.DEPTH"),
        (
            "variables = { SYNC = 'off'",
            "hunt.variables.SYNC = ['off']\nvariables = { SYNC = 'on'",
            "variables.SYNC",
        ),
    ] {
        let today = project.edited(old, new).unwrap();
        assert_eq!(today.plan.to_toml(), project.stored.to_toml(), "{key}");
        assert!(today.remarks[0].contains(key), "{:?}", today.remarks);
    }
    assert!(project.edited("leader = true", "leader = false").is_err());
    assert!(project.edited("seed = 1", "seed =").is_err());
}

#[test]
fn a_plan_holds_no_hash_of_a_secret() {
    let stored = Project::new().stored.to_toml();
    assert!(stored.contains("variables.SYNC") && !stored.contains("variables.TOKEN"));
}

#[test]
fn another_file_counts_only_if_it_is_the_only_scenario_of_the_system() {
    let project = Project::new();
    let mut older = project.stored.clone();
    older.keys.origin = None;
    let other = project.path.with_file_name("b.toml");
    fs::write(&other, SCENARIO.replace("--fast", "--safe")).unwrap();
    let plans = [&project.stored, &older];
    for stored in plans {
        let today = TodaysPlan::load(stored, Some(&other)).unwrap();
        assert_eq!(today.plan.to_toml(), stored.to_toml());
    }

    fs::remove_file(&project.path).unwrap();
    for stored in plans {
        let today = TodaysPlan::load(stored, Some(&other)).unwrap();
        assert!(today.plan.to_toml().contains("--safe"));
        assert_eq!(today.plan.variables()["CACHE"], "big");
    }

    fs::write(&other, format!("name = 'other'{SCENARIO}")).unwrap();
    for stored in plans {
        let today = TodaysPlan::load(stored, Some(&other)).unwrap();
        assert!(today.warning.unwrap().contains("keeps its recorded system"));
    }
}

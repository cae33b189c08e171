//! Keeps the shrunk plan of a finding that no row explains, with the command that replays it.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::CACHE;
use super::results::{Finding, Results};
use super::table::System;
use crate::toolbox;

/// The folder of the plans, in that of their system.
const FOLDER: &str = "plans";
/// The keys of a plan that describe the machine on which it ran. Only a plan without
/// `virtual.folder` takes the search paths of its caller.
const OF_THE_MACHINE: [(&str, &str); 4] = [
    ("virtual", "folder"),
    ("virtual", "ran"),
    ("virtual", "environment"),
    ("server", "ran"),
];

/// Whether the finding needs a plan. One plan serves for all findings of a kind in a version.
pub(super) fn is_due(finding: &Finding, version: &str, results: &Results) -> bool {
    let legs = results.legs.iter().filter(|leg| leg.version == version);
    let mut earlier = legs.flat_map(|leg| &leg.findings);
    let serves = |other: &Finding| other.kind == finding.kind && other.kept_plan().is_some();
    finding.bugs.is_empty() && !earlier.any(serves)
}

/// Copies the plan of the run in `shrunk` to the system's folder, and returns its path from there.
pub(super) fn keep(system: &System, version: &str, kind: &str, shrunk: &Path) -> Result<String> {
    let source = shrunk.join("plan.toml");
    let plan = fs::read_to_string(&source).with_context(|| source.display().to_string())?;
    let name = format!("{FOLDER}/{version}-{kind}.toml");
    let text = with_command(system, version, &name, &plan)?;
    let path = system.folder().join(&name);
    let written =
        fs::create_dir_all(system.folder().join(FOLDER)).and_then(|()| fs::write(&path, text));
    written.with_context(|| path.display().to_string())?;
    Ok(name)
}

/// The plan without what names this machine, under a comment with the commands that replay it.
/// Another machine may need another interleaving.
fn with_command(system: &System, version: &str, name: &str, plan: &str) -> Result<String> {
    let mut plan: toml::Table = plan.parse()?;
    for (table, key) in OF_THE_MACHINE {
        if let Some(table) = plan.get_mut(table).and_then(toml::Value::as_table_mut) {
            table.remove(key);
        }
    }

    let again = if plan.get("lab").and_then(toml::Value::as_str) == Some("virtual") {
        " --interleavings 0..200"
    } else {
        ""
    };
    let own = from_the_top(&system.folder());
    let scenario = system.scenario();
    let place = from_the_top(scenario.parent().unwrap_or(&scenario));
    // A plan's breakpoints name the program by its path in the cache.
    let installed = format!("{CACHE}/{}/{version}", system.name);

    Ok(format!(
        "# A shrunk finding that no row explains. To replay it, from the top of the repository:\n\
         #   top=$PWD; mkdir -p {installed} && cd {installed}\n\
         #   test -d bin || \"$top/{own}/install\" {version}\n\
         #   export PATH=\"$PWD/bin:$PATH\" PYTHONPATH=\"$top/clients/python\"\n\
         #   cd \"$top/{place}\" && testimony run \"$top/{own}/{name}\"{again}\n\n{}",
        toml::to_string(&plan)?
    ))
}

/// The path from the top of the repository.
fn from_the_top(path: &Path) -> String {
    let path = path.strip_prefix(toolbox::root()).unwrap_or(path);
    path.display().to_string()
}

#[cfg(test)]
mod tests {
    use super::super::results::Leg;
    use super::*;

    #[test]
    fn a_kept_plan_has_its_command_and_nothing_of_the_machine() {
        let mut system = System::default();
        system.name = "etcd".to_owned();
        let plan = "lab = 'virtual'\n[virtual]\ninterleaving = 3\nenvironment.PATH = '/home/a'\n\
                    folder = '/home/a'\nran.kernel = '6'\n[server.ran]\npath = '/home/a/etcd'";
        let text = with_command(&system, "3.4.7", "plans/3.4.7-crash.toml", plan).unwrap();
        assert!(
            !text.contains("/home/a") && !text.contains("kernel"),
            "{text}"
        );
        assert!(text.contains("interleaving = 3"), "{text}");
        let command = "run \"$top/targets/known-bugs/etcd/plans/3.4.7-crash.toml\" --interleavings";
        assert!(text.contains(command), "{text}");
        assert!(text.contains("cd target/known-bugs/etcd/3.4.7"), "{text}");
    }

    #[test]
    fn each_kind_of_finding_without_a_row_gets_one_plan_in_each_version() {
        let finding = |kind: &str, bugs: &[&str]| Finding {
            kind: kind.to_owned(),
            bugs: bugs.iter().map(|bug| (*bug).to_owned()).collect(),
            plan: Some("plans/1-crash.toml".to_owned()),
            ..Finding::default()
        };
        let legs = vec![Leg {
            version: "1".to_owned(),
            findings: vec![finding("crash", &[]), finding("stall", &["known"])],
            ..Leg::default()
        }];
        let results = Results { legs };
        assert!(!is_due(&finding("crash", &[]), "1", &results));
        assert!(is_due(&finding("crash", &[]), "2", &results));
        assert!(is_due(&finding("stall", &[]), "1", &results));
        assert!(!is_due(&finding("stall", &["known"]), "2", &results));
    }
}

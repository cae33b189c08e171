//! Keeps the shrunk plan of a finding that no row explains, with the command that replays it.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::CACHE;
use super::results::Finding;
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

/// Whether the finding needs a plan. One plan serves for all findings of a kind in a version, also
/// in later measurements, because shrinking takes as long as a hunt.
pub(super) fn is_due(finding: &Finding, system: &System, version: &str) -> bool {
    let kept = system.folder().join(name(version, &finding.kind));
    finding.bugs.is_empty() && !kept.exists()
}

/// The path of a plan, from the folder of its system.
fn name(version: &str, kind: &str) -> String {
    format!("{FOLDER}/{version}-{kind}.toml")
}

/// Copies the plan of the run in `shrunk` to the system's folder.
pub(super) fn keep(system: &System, version: &str, kind: &str, shrunk: &Path) -> Result<()> {
    let source = shrunk.join("plan.toml");
    let plan = fs::read_to_string(&source).with_context(|| source.display().to_string())?;
    let name = name(version, kind);
    let text = with_command(system, version, &name, &plan)?;
    let path = system.folder().join(&name);
    let written =
        fs::create_dir_all(system.folder().join(FOLDER)).and_then(|()| fs::write(&path, text));
    written.with_context(|| path.display().to_string())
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
            ..Finding::default()
        };
        let mut etcd = System::default();
        etcd.name = "etcd".to_owned();
        assert!(!is_due(&finding("promise", &[]), &etcd, "3.4.23"));
        assert!(is_due(&finding("promise", &[]), &etcd, "1"));
        assert!(is_due(&finding("stall", &[]), &etcd, "3.4.23"));
        assert!(!is_due(&finding("stall", &["known"]), &etcd, "1"));
    }
}

//! Checks which crate may depend on which. An edge that is not listed is an error: above all, code
//! that records a history must not know the checker, whose verdict could then bias it. Inside each
//! crate, [`floors`] checks the modules, and [`lab_names`] that no code branches on a lab.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package};

use super::modules::Modules;
use super::{floors, lab_names};
use crate::toolbox;

/// Crate, and what it may depend on. `testimony`, the binary, may know everything.
const ALLOWED: &[(&str, &[&str])] = &[
    ("testimony-core", &[]),
    ("testimony-history", &["testimony-core"]),
    ("testimony-checker", &["testimony-core"]),
    ("testimony-consensus", &[]),
    ("testimony-node", &["testimony-consensus"]),
    ("testimony-engine", &["testimony-core"]),
    (
        "testimony-systems",
        &["testimony-engine", "testimony-core", "testimony-consensus"],
    ),
    ("testimony-box", &["testimony-engine"]),
    (
        "testimony-sim",
        &["testimony-engine", "testimony-core", "testimony-consensus"],
    ),
    (
        "testimony-lab",
        &[
            "testimony-box",
            "testimony-engine",
            "testimony-history",
            "testimony-sim",
        ],
    ),
    (
        "testimony-report",
        &["testimony-core", "testimony-checker", "testimony-engine"],
    ),
    ("xtask", &["testimony-history", "testimony-checker"]),
    (EXAMPLE, &["testimony-consensus"]),
];

/// This example shows what a user can do from outside, so no crate of ours may depend on it.
const EXAMPLE: &str = "own-protocol";

/// The one dependency between crates that is forbidden even as a dev-dependency.
const FORBIDDEN_IN_TESTS: (&str, &str) = ("testimony-engine", "testimony-checker");

/// Fail, naming every edge that the design does not allow.
pub(crate) fn check() -> Result<()> {
    let manifest = toolbox::root().join("Cargo.toml");
    let metadata = MetadataCommand::new()
        .manifest_path(manifest)
        .no_deps()
        .exec()?;
    let mut wrong = wrong_edges(&metadata);
    for package in metadata.workspace_packages() {
        wrong.extend(wrong_imports(package, &metadata)?);
    }
    if !wrong.is_empty() {
        bail!("the layers are broken:\n{}", wrong.join("\n"));
    }
    Ok(())
}

fn wrong_imports(package: &Package, metadata: &Metadata) -> Result<Vec<String>> {
    let workspace = &metadata.workspace_root;
    let manifest = package.manifest_path.strip_prefix(workspace)?;
    let declared: Option<Vec<Vec<String>>> =
        serde_json::from_value(package.metadata["layers"]["floors"].clone())
            .with_context(|| format!("{manifest}: `floors` must be a list of lists of modules"))?;
    let library = package.targets.iter().find(|target| target.is_lib());
    let target = library
        .or_else(|| package.targets.iter().find(|target| target.is_bin()))
        .with_context(|| format!("{manifest}: found neither a library nor a binary"))?;
    let modules = Modules::read(target.src_path.strip_prefix(workspace)?.as_std_path())?;
    let mut wrong = floors::findings(manifest.as_str(), &declared.unwrap_or_default(), &modules);
    if manifest.starts_with("harness") || manifest.starts_with("targets/systems") {
        wrong.extend(named_labs(&modules)?);
    }
    Ok(wrong)
}

fn named_labs(modules: &Modules) -> Result<Vec<String>> {
    let read = |file: &Path| fs::read_to_string(toolbox::root().join(file));
    let names = lab_names::names(&read(Path::new(lab_names::TABLE))?)?;
    ensure!(!names.is_empty(), "{} lists no lab", lab_names::TABLE);
    let mut wrong = Vec::new();
    for module in modules.0.iter().filter(|module| !module.inline) {
        let text = read(&module.file)?;
        wrong.extend(lab_names::findings(&module.file, &text, &names)?);
    }
    Ok(wrong)
}

fn wrong_edges(metadata: &Metadata) -> Vec<String> {
    let ours: Vec<&Package> = metadata.workspace_packages();
    let mut wrong = Vec::new();
    for package in &ours {
        for dependency in &package.dependencies {
            let known = ours.iter().any(|other| *other.name == dependency.name);
            if known && !allowed(&package.name, &dependency.name, dependency.kind) {
                wrong.push(format!(
                    "{} may not depend on {}",
                    package.name, dependency.name
                ));
            }
        }
    }
    wrong
}

fn allowed(from: &str, to: &str, kind: DependencyKind) -> bool {
    if to == EXAMPLE {
        return false;
    }
    if kind == DependencyKind::Development {
        return (from, to) != FORBIDDEN_IN_TESTS;
    }
    from == "testimony"
        || ALLOWED
            .iter()
            .any(|(name, edges)| *name == from && edges.contains(&to))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_engine_never_knows_the_checker() {
        assert!(!allowed(
            "testimony-engine",
            "testimony-checker",
            DependencyKind::Normal
        ));
        assert!(!allowed(
            "testimony-engine",
            "testimony-checker",
            DependencyKind::Development
        ));
        assert!(allowed(
            "testimony-report",
            "testimony-checker",
            DependencyKind::Normal
        ));
    }

    #[test]
    fn nothing_depends_on_an_example() {
        for kind in [DependencyKind::Normal, DependencyKind::Development] {
            assert!(!allowed("testimony", EXAMPLE, kind));
            assert!(!allowed("testimony-lab", EXAMPLE, kind));
        }
    }

    #[test]
    fn an_unlisted_crate_may_depend_on_nothing_of_ours() {
        assert!(!allowed(
            "testimony-new",
            "testimony-history",
            DependencyKind::Normal
        ));
    }
}

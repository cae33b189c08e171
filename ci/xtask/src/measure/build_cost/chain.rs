//! The longest chain of a release build: how long it would take with any number of cores.
//!
//! Cargo's timings give the work of each crate, and its metadata says which crate waits for which.
//! A library needs only the front ends of its dependencies. The code generation of a crate is
//! counted as shared equally by its codegen units.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, PackageId};
use serde::Deserialize;

/// The package of the binary, whose link ends the build.
const PROGRAM: &str = "testimony";

/// One call of rustc or of a build script, as `cargo-timing.html` has it.
#[derive(Deserialize)]
struct Unit {
    name: String,
    version: String,
    /// Empty for a library.
    target: String,
    duration: f64,
    sections: Option<Vec<(String, Section)>>,
}

#[derive(Deserialize)]
struct Section {
    end: f64,
}

/// The seconds that a package needs with any number of cores, and what it waits for.
#[derive(Default)]
struct Work {
    build_script: f64,
    front_end: f64,
    code_generation: f64,
    binary: f64,
    is_macro: bool,
    dependencies: Vec<PackageId>,
    build_dependencies: Vec<PackageId>,
}

/// When a package is ready, in seconds from the start of the build.
#[derive(Clone, Copy, Default)]
struct Ready {
    /// A library that uses it can begin.
    usable_at: f64,
    /// It can be linked, with all that it uses.
    linkable_at: f64,
}

type Graph = BTreeMap<PackageId, Work>;

/// The chain of the last `cargo build --release --timings --jobs=1` in a tree.
pub(super) fn measure(tree: &Path) -> Result<f64> {
    let page = fs::read_to_string(tree.join("target/cargo-timings/cargo-timing.html"));
    let units = units_in(&page.context("cargo wrote no timings")?)?;
    let manifest: toml::Table = fs::read_to_string(tree.join("Cargo.toml"))?.parse()?;
    let metadata = MetadataCommand::new().current_dir(tree).exec()?;
    let graph = graph_of(&metadata, &units, &manifest["profile"]["release"]);

    let mut packages = metadata.packages.iter();
    let program = packages.find(|package| package.name == PROGRAM);
    Ok(longest(&graph, &program.context("no binary was built")?.id))
}

fn units_in(page: &str) -> Result<Vec<Unit>> {
    let unknown = "this cargo writes its timings in another form";
    let (_, data) = page.split_once("const UNIT_DATA = ").context(unknown)?;
    let (list, _) = data.split_once("];").context(unknown)?;
    serde_json::from_str(&format!("{list}]")).context(unknown)
}

/// The packages that the build has compiled.
fn graph_of(metadata: &Metadata, units: &[Unit], profile: &toml::Value) -> Graph {
    let mut graph = Graph::new();
    for node in metadata.resolve.iter().flat_map(|resolve| &resolve.nodes) {
        let package = &metadata[&node.id];
        let version = package.version.to_string();
        let codegen_units = codegen_units(profile, &package.name);
        for unit in units {
            if package.name == unit.name && version == unit.version {
                let work: &mut Work = graph.entry(node.id.clone()).or_default();
                work.add(unit, codegen_units);
            }
        }

        let Some(work) = graph.get_mut(&node.id) else {
            continue;
        };
        work.is_macro = package.targets.iter().any(|target| target.is_proc_macro());
        for dependency in &node.deps {
            for edge in &dependency.dep_kinds {
                match edge.kind {
                    DependencyKind::Normal => work.dependencies.push(dependency.pkg.clone()),
                    DependencyKind::Build => work.build_dependencies.push(dependency.pkg.clone()),
                    _ => {}
                }
            }
        }
    }
    graph
}

/// The codegen units that a profile gives to a package. One that it does not name counts as one.
fn codegen_units(profile: &toml::Value, package: &str) -> f64 {
    let units = profile
        .get("package")
        .and_then(|packages| packages.get(package)?.get("codegen-units"))
        .and_then(toml::Value::as_integer);
    units.unwrap_or(1) as f64
}

impl Work {
    fn add(&mut self, unit: &Unit, codegen_units: f64) {
        if unit.target.contains("build-script") {
            self.build_script += unit.duration;
        } else if unit.target.is_empty() {
            let mut sections = unit.sections.iter().flatten();
            let front_end = sections.find(|(name, _)| name == "frontend");
            self.front_end = front_end.map_or(unit.duration, |(_, section)| section.end);
            self.code_generation = (unit.duration - self.front_end) / codegen_units;
        } else {
            self.binary = unit.duration;
        }
    }
}

fn longest(graph: &Graph, program: &PackageId) -> f64 {
    let binary = graph.get(program).map_or(0.0, |work| work.binary);
    finish_times(graph, program, &mut BTreeMap::new()).linkable_at + binary
}

/// Computes the earliest times at which a package is built, given any number of cores.
fn finish_times(
    graph: &Graph,
    package: &PackageId,
    cache: &mut BTreeMap<PackageId, Ready>,
) -> Ready {
    if let Some(ready) = cache.get(package) {
        return *ready;
    }
    // Cargo also lists dependencies that were not built, such as those of other platforms.
    let Some(work) = graph.get(package) else {
        return Ready::default();
    };

    let build_dependencies = latest_finish_times(graph, &work.build_dependencies, cache);
    let build_script_done_at = build_dependencies.linkable_at + work.build_script;
    let dependencies = latest_finish_times(graph, &work.dependencies, cache);

    let ready = schedule_compilation(work, build_script_done_at, dependencies);
    cache.insert(package.clone(), ready);
    ready
}

/// Computes the times by which all of `packages` are built.
fn latest_finish_times(
    graph: &Graph,
    packages: &[PackageId],
    cache: &mut BTreeMap<PackageId, Ready>,
) -> Ready {
    let mut latest = Ready::default();
    for package in packages {
        let ready = finish_times(graph, package, cache);
        latest.usable_at = latest.usable_at.max(ready.usable_at);
        latest.linkable_at = latest.linkable_at.max(ready.linkable_at);
    }
    latest
}

/// Computes when rustc is done with a package. A library can start once the metadata of its
/// dependencies exists, but linking also needs their machine code.
fn schedule_compilation(work: &Work, build_script_done_at: f64, dependencies: Ready) -> Ready {
    let mut start = build_script_done_at.max(dependencies.usable_at);
    // The compiler links and loads a procedural macro, so metadata is enough neither for the macro
    // nor for its users.
    if work.is_macro {
        start = start.max(dependencies.linkable_at);
    }

    let metadata_at = start + work.front_end;
    let machine_code_at = metadata_at + work.code_generation;
    let linkable_at = dependencies.linkable_at.max(machine_code_at);
    let usable_at = if work.is_macro {
        linkable_at
    } else {
        metadata_at
    };
    Ready {
        usable_at,
        linkable_at,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(name: &str) -> PackageId {
        PackageId {
            repr: name.to_owned(),
        }
    }

    fn library(front_end: f64, code_generation: f64, uses: &[&str]) -> Work {
        Work {
            front_end,
            code_generation,
            dependencies: uses.iter().map(|name| id(name)).collect(),
            ..Work::default()
        }
    }

    #[test]
    fn a_library_waits_for_front_ends_and_the_link_for_all_code() {
        let chain = |code_of_low| {
            let mut top = library(3.0, 4.0, &["low", "not built"]);
            top.binary = 1.0;
            let low = library(2.0, code_of_low, &[]);
            let graph = Graph::from([(id("low"), low), (id("top"), top)]);
            longest(&graph, &id("top"))
        };
        assert_eq!(chain(5.0), 2.0 + 3.0 + 4.0 + 1.0);
        assert_eq!(chain(50.0), 2.0 + 50.0 + 1.0);
    }

    #[test]
    fn macros_and_build_scripts_wait_for_whole_crates() {
        let mut derive = library(1.0, 2.0, &["parser"]);
        derive.is_macro = true;
        let mut top = library(1.0, 1.0, &["derive"]);
        top.build_dependencies.push(id("parser"));
        let parser = library(4.0, 8.0, &[]);
        let mut graph = Graph::from([
            (id("parser"), parser),
            (id("derive"), derive),
            (id("top"), top),
        ]);
        assert_eq!(longest(&graph, &id("top")), 12.0 + 3.0 + 2.0);

        graph.get_mut(&id("top")).unwrap().build_script = 10.0;
        assert_eq!(longest(&graph, &id("top")), 12.0 + 10.0 + 2.0);
    }

    #[test]
    fn codegen_units_share_only_the_generation_of_code() {
        let page = r#"const UNIT_DATA = [{"name": "a", "version": "1.0.0", "target": "",
            "duration": 10.0, "sections": [["frontend", {"start": 0.0, "end": 2.0}]]}];"#;
        let profile: toml::Value = toml::from_str("package.a.codegen-units = 4").unwrap();
        let mut work = Work::default();
        work.add(&units_in(page).unwrap()[0], codegen_units(&profile, "a"));
        assert_eq!((work.front_end, work.code_generation), (2.0, 2.0));
        assert_eq!(codegen_units(&profile, "b"), 1.0);
    }
}

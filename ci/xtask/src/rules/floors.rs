//! Checks the imports inside one crate.
//!
//! The crate's `Cargo.toml` puts each top-level module on a floor, lowest floor first:
//!
//! ```toml
//! [package.metadata.layers]
//! floors = [["toolbox"], ["measure", "rules", "soak"]]
//! ```
//!
//! A module imports only from lower floors. The root file stands above all floors, and a name that
//! it re-exports counts for the module that it comes from. Deeper down there are no floors, but no
//! circle of imports may join two sibling folders.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::imports::Segments;
use super::modules::Modules;

/// An import, as an edge between the two sibling modules that contain the importer and the imported
/// item.
struct Arrow {
    from: Segments,
    to: Segments,
    /// File, line and the imported path.
    place: String,
}

/// Lists each import that breaks a crate's layering, and each mistake in its declared layers
/// (`floors`).
pub(super) fn findings(manifest: &str, floors: &[Vec<String>], modules: &Modules) -> Vec<String> {
    let mut findings = misdeclared(manifest, floors, modules);
    let (top, deeper): (Vec<_>, Vec<_>) = arrows(modules)
        .into_iter()
        .partition(|arrow| arrow.from.len() == 2);
    let floor = |name| (1..).zip(floors).find(|(_, names)| names.contains(name));
    for Arrow { from, to, place } in &top {
        if !modules.is_file(to) {
            findings.push(format!(
                "{place} stands in the crate's root file; move it into a module"
            ));
        } else if let (Some((own, _)), Some((other, _))) = (floor(&from[1]), floor(&to[1]))
            && other >= own
        {
            let from = &from[1];
            findings.push(format!(
                "{place} is on floor {other}, not below `{from}` on floor {own}"
            ));
        }
    }
    findings.extend(circles(&deeper, modules));
    findings
}

fn misdeclared(manifest: &str, floors: &[Vec<String>], modules: &Modules) -> Vec<String> {
    let top = modules
        .0
        .iter()
        .filter(|module| module.path.len() == 2 && !module.inline);
    let mut left: BTreeSet<&String> = top.map(|module| &module.path[1]).collect();
    let mut findings = Vec::new();
    for name in floors.iter().flatten() {
        if !left.remove(name) {
            findings.push(format!("{manifest}: `{name}` is listed twice or is no top-level module; remove it from `floors`"));
        }
    }
    for name in left {
        findings.push(format!(
            "{manifest}: `{name}` has no floor; add it to `floors` in [package.metadata.layers]"
        ));
    }
    findings
}

/// The crate's internal imports as edges between sibling modules. Each module gives at most one
/// edge to each target.
fn arrows(modules: &Modules) -> Vec<Arrow> {
    let mut arrows = Vec::new();
    for module in &modules.0 {
        let own = &module.path;
        let mut targets = BTreeSet::new();
        for (written, line) in &module.imports.paths {
            let path = modules.resolve(own, written, &|holder| own.starts_with(holder));
            let shared = own.iter().zip(&path).take_while(|(a, b)| a == b).count();
            // A path into another crate shares no segment with this module's.
            if shared > 0
                && let Some(from) = own.get(..=shared)
                && let Some(to) = path.get(..=shared)
                && modules.is_file(from)
                && targets.insert(to.to_vec())
            {
                let file = module.file.display();
                arrows.push(Arrow {
                    from: from.to_vec(),
                    to: to.to_vec(),
                    place: format!("{file}:{line}: `{}`", path[1..].join("::")),
                });
            }
        }
    }
    arrows
}

/// Reports an import cycle for each pair of sibling folders that reach each other, directly or
/// through other files.
fn circles(arrows: &[Arrow], modules: &Modules) -> Vec<String> {
    let mut folders: BTreeSet<&Segments> = arrows.iter().map(|arrow| &arrow.from).collect();
    folders.retain(|path| modules.is_folder(path));
    let routes: Vec<_> = folders
        .into_iter()
        .map(|folder| (folder, routes_from(folder, arrows)))
        .collect();
    let mut findings = Vec::new();
    for (index, (folder, from_folder)) in routes.iter().enumerate() {
        for (other, from_other) in &routes[index + 1..] {
            if let (Some(there), Some(back)) = (from_folder.get(other), from_other.get(folder)) {
                let folder = folder[1..].join("/");
                let other = other[1..].join("/");
                findings.push(format!(
                    "the folders `{folder}` and `{other}` import each other:{there}{back}"
                ));
            }
        }
    }
    findings
}

/// A shortest chain of imports to each module that `start` reaches, one import a line.
fn routes_from<'a>(start: &'a Segments, arrows: &'a [Arrow]) -> BTreeMap<&'a Segments, String> {
    let mut routes = BTreeMap::from([(start, String::new())]);
    let mut queue = VecDeque::from([start]);
    while let Some(here) = queue.pop_front() {
        for arrow in arrows.iter().filter(|arrow| arrow.from == *here) {
            if !routes.contains_key(&arrow.to) {
                routes.insert(&arrow.to, format!("{}\n    {}", routes[here], arrow.place));
                queue.push_back(&arrow.to);
            }
        }
    }
    routes
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOT: &str = "mod low; mod side; mod high; #[cfg(test)] mod testing;
        pub use high::{Thing as Renamed, inner::*}; pub use high as old; pub use low::Base;
        pub mod facade { pub use crate::high::Thing; } struct InRoot;";

    fn judged(floors: &[&str], files: &[(&str, &str)]) -> Vec<String> {
        let names = |floor: &&str| floor.split(' ').map(str::to_owned).collect();
        let floors: Vec<_> = floors.iter().map(names).collect();
        findings("Cargo.toml", &floors, &Modules::of(files))
    }

    fn with_low(text: &str) -> Vec<String> {
        let high = "use crate::{Base, side}; pub mod inner { pub struct Globbed; }";
        let files = [
            ("lib.rs", ROOT),
            ("low.rs", text),
            ("side.rs", ""),
            ("high/mod.rs", high),
        ];
        judged(&["low side", "high"], &files)
    }

    #[test]
    fn finds_an_upward_import_however_it_is_written() {
        for text in [
            "\nuse crate::high::Thing;",
            "use crate::{low::Base,\nhigh::{Thing, Other}};",
            "\nuse crate::Renamed;",
            "\nuse crate::old::Thing;",
            "\nfn f(_: Vec<super::high::Thing>) {}",
            "fn f() {\nuse super::Renamed as R; }",
            "fn f() { g!(a: 1, [\ncrate::high::Thing]); }",
            "macro_rules! m { () => {\n$crate::Renamed } }",
            "mod deep {\nuse super::super::high::Thing; }",
            "#[cfg(not(test))]\nuse crate::Renamed;",
            "\n#[serde(from = \"crate::high::Thing\")] struct S;",
        ] {
            let finding = "low.rs:2: `high::Thing` is on floor 2, not below `low` on floor 1";
            assert_eq!(with_low(text), [finding], "{text}");
        }
        assert!(
            with_low("use crate::Globbed;")[0].contains("`high::inner::Globbed` is on floor 2")
        );
    }

    #[test]
    fn refuses_imports_from_the_same_floor_and_from_the_root_file() {
        assert!(with_low("use crate::side;")[0].contains("`side` is on floor 1"));
        for text in [
            "use crate::InRoot;",
            "use super::*;",
            "use crate::facade::Thing;",
        ] {
            assert!(with_low(text)[0].contains("root file"), "{text}");
        }
    }

    #[test]
    fn ignores_comments_strings_tests_and_other_crates() {
        let text = r#"
            /// [`crate::high::Thing`]
            pub(crate) fn f() { g!("crate::high::Thing"); high::of_another_crate(); } // crate::high
            #[cfg(test)] use crate::high::Thing;
            impl Base { #[cfg(all(unix, test))] fn f(_: crate::Renamed) {} }
            #[cfg(test)] mod tests { use crate::high; }"#;
        assert_eq!(with_low(text), [""; 0]);
    }

    #[test]
    fn reads_the_files_of_other_platforms() {
        let files = [
            (
                "lib.rs",
                "#[cfg_attr(windows, path = \"a/other.rs\")] mod a; mod b;",
            ),
            ("a.rs", ""),
            ("a/other.rs", "mod part;"),
            ("a/part.rs", "use crate::b;"),
            ("b.rs", ""),
        ];
        assert!(judged(&["a", "b"], &files)[0].starts_with("a/part.rs:1:"));
    }

    #[test]
    fn the_declaration_lists_each_module_once() {
        let files = [("lib.rs", "mod a; mod b;"), ("a.rs", ""), ("b.rs", "")];
        let findings = judged(&["a", "a gone"], &files).join("\n");
        for claim in ["`a` is listed twice", "`gone` is", "`b` has no floor"] {
            assert!(findings.contains(claim), "{findings}");
        }
    }

    #[test]
    fn finds_a_circle_between_sibling_folders() {
        let with_file = |text| {
            let files = [
                ("lib.rs", "mod top;"),
                ("top.rs", "mod a; mod b; mod file; use a::A;"),
                ("top/a.rs", "mod x;"),
                ("top/a/x.rs", "use crate::top::b::B;"),
                ("top/b.rs", "mod y; use super::file::F;"),
                ("top/b/y.rs", ""),
                ("top/file.rs", text),
            ];
            judged(&["top"], &files)
        };
        assert_eq!(with_file(""), [""; 0]);
        let circle = "the folders `top/a` and `top/b` import each other:
    top/a/x.rs:1: `top::b::B`
    top/b.rs:1: `top::file::F`
    top/file.rs:1: `top::a::A`";
        assert_eq!(with_file("use super::A;"), [circle]);
    }
}

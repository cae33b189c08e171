//! Follows the tutorial and the guides as a reader does, so that their files and outputs stay true.

#[cfg(feature = "async")]
mod async_primary;
mod output;
mod page;
mod primary;

use std::fs;

use prerequisites::skip_without;
use tempfile::TempDir;
use testimony::Options;

use self::page::Page;
use crate::example::{example, has_python};
use crate::manual::{pages_in, root};
use crate::program::has_lab;

/// What the reader of a page begins with.
#[derive(Clone, Copy, PartialEq)]
enum Start {
    Empty,
    Python,
    /// Python, and a machine on which the virtual lab works.
    VirtualLab,
    /// The files at the end of the tutorial's first chapter.
    Tutorial,
    /// A folder of `examples/`.
    Example(&'static str),
}

impl Start {
    /// The reader's folder. If the machine lacks something, reports a skip and returns `None`.
    fn prepare(self) -> Option<TempDir> {
        if let Start::Example(name) = self {
            return example(name);
        }
        if self != Start::Empty && !has_python() {
            skip_without("python3", "the manual's programs are in Python");
            return None;
        }
        if self == Start::VirtualLab && !has_lab("virtual") {
            return None;
        }

        let folder = tempfile::tempdir().expect("a temporary folder");
        if self == Start::Tutorial {
            Page::read("start/tutorial").save_files(folder.path());
        }
        Some(folder)
    }
}

/// Makes a test of each page.
macro_rules! follow {
    ($($test:ident: $page:literal, $start:ident $(($example:literal))?;)*) => {$(
        #[test]
        fn $test() {
            if let Some(folder) = Start::$start$(($example))?.prepare() {
                Page::read($page).follow(folder.path());
            }
        }
    )*};
}

follow! {
    report: "start/report", Empty;
    clients: "guides/clients", Example("tcp");
    whose_bug: "guides/whose-bug", Empty;
    triggers: "guides/triggers", Empty;
    ci: "guides/ci", Empty;
    your_model: "guides/your-model", Python;
    histories: "guides/histories", Empty;
    recording: "guides/recording", Python;
    properties: "reference/properties", Empty;
    history_format: "reference/history-format", Empty;
    findings: "how-it-works/findings", Empty;
    hunting: "how-it-works/hunting", Empty;
    simulation: "how-it-works/simulation", Empty;
    checker: "how-it-works/checker", Empty;
}

#[test]
fn every_page_with_commands_is_followed() {
    let docs = root().join("docs");
    for page in pages_in(&docs) {
        let name = page.strip_prefix(&docs).unwrap().with_extension("");
        let name = format!("\"{}\"", name.display());
        let has_commands = fs::read_to_string(&page).unwrap().contains("```console");
        let is_followed = include_str!("guides.rs").contains(&name);
        assert!(is_followed || !has_commands, "no test follows {name}");
    }
}

#[test]
fn the_primary_fails_as_its_guide_shows() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options::new("primary")
        .scenario("require_failover = false")
        .seeds(0..1)
        .no_shrink()
        .out(folder.path());
    let error = testimony::hunt::<primary::Node>(&options).unwrap_err();
    let module = include_str!("guides/primary.rs");
    Page::read("guides/your-protocol").compare_rust(module, &error.to_string());
}

#[cfg(feature = "async")]
#[cfg(slow_tests)]
#[test]
fn the_async_primary_fails_as_its_guide_shows() {
    use testimony::protocol::Async;

    let folder = tempfile::tempdir().unwrap();
    let options = Options::new("primary")
        .scenario("require_failover = false")
        .seeds(0..1)
        .no_shrink()
        .out(folder.path());
    let error = testimony::hunt::<Async<async_primary::Node>>(&options).unwrap_err();
    let module = include_str!("guides/async_primary.rs");
    Page::read("guides/async-protocol").compare_rust(module, &error.to_string());
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::external::Cluster;
    use crate::program::typed;

    follow! {
        tutorial_2: "start/tutorial-2", VirtualLab;
        virtual_lab: "guides/virtual", VirtualLab;
        your_system: "guides/your-system", Example("your-system");
        http: "guides/http", Example("your-system");
        services: "guides/services", Tutorial;
        your_test: "guides/your-test", Tutorial;
        your_faults: "guides/your-faults", Tutorial;
        your_workload: "guides/your-workload", Tutorial;
        hunt: "guides/hunt", Empty;
        fixing: "guides/fixing", Empty;
        nightly: "guides/nightly", Empty;
        campaigns: "guides/campaigns", Empty;
        audit: "guides/audit", Empty;
        maelstrom: "guides/maelstrom", Python;
    }

    #[test]
    fn external() {
        if !prerequisites::has_ps() {
            return;
        }
        let Some(folder) = example("your-system") else {
            return;
        };
        let page = Page::read("guides/external");
        page.save_files(folder.path());
        let _cluster = Cluster::start_for("scenario.toml", folder.path(), &[]);
        page.run_commands(folder.path());
    }

    #[test]
    fn compose() {
        let folder = tempfile::tempdir().unwrap();
        if crate::compose::lay_recipe(folder.path()).is_some() {
            Page::read("guides/compose").follow(folder.path());
        }
    }

    #[test]
    fn the_tutorial_ends_with_a_gate_that_is_red_without_the_fix() {
        let Some(folder) = Start::VirtualLab.prepare() else {
            return;
        };
        Page::read("start/tutorial").follow(folder.path());
        assert!(folder.path().join("junit.xml").is_file());

        Page::read("start/tutorial").save_first("store.py", folder.path());
        let red = typed(folder.path(), "run --seed 1");
        red.exits_with(1).complains(&["is red again"]);
    }
}

//! Compares what builds cost with an earlier commit: from an empty folder, and after an edit.

mod chain;

use std::fs;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, anyhow, ensure};
use tempfile::TempDir;

use crate::toolbox::{self, print, say};

/// The commit against which build costs are limited: release 0.1.4.
pub(crate) const BASELINE: &str = "f843b12e";

/// With one job, the timings of a crate are all of its work, on any number of cores.
const RELEASE: &str = "build --release --timings --jobs=1";
const ALL_TESTS: &str = "test --workspace --no-run";

/// The most that a figure may be, as a multiple of that at [`BASELINE`].
const COLD_BUILD_MAX: f64 = 1.2;
const CHAIN_MAX: f64 = 0.5;
const OWN_TESTS_MAX: f64 = 0.25;

/// A change of one constant.
struct Edit {
    what: &'static str,
    /// The text before the constant's value. It finds the file, which may have moved.
    declaration: &'static str,
    package: &'static str,
    all_tests_max: f64,
}

const EDITS: [Edit; 2] = [
    Edit {
        what: "a reader",
        declaration: "const TITLES_MAX: usize = ",
        package: "testimony-history",
        all_tests_max: 0.25,
    },
    Edit {
        what: "a hunt's draw",
        declaration: "const STARTS_WITH_KILL_PERCENT: u32 = ",
        package: "testimony-engine",
        // Seven crates use the engine, and an incremental build that changes nothing still costs a
        // fifth of a full one.
        all_tests_max: 0.35,
    },
];

/// A figure in seconds, of the earlier commit and of the working tree.
struct Figure {
    what: String,
    seconds: [f64; 2],
    ratio_max: f64,
}

/// Measures `commit` and the working tree side by side, and prints the table. Against the baseline,
/// it fails if a figure is beyond its limit.
pub(crate) fn compare(commit: &str) -> Result<()> {
    let hash = hash_of(commit)?;
    let old = clone_of(&hash)?;
    let new = copy_of_working_tree()?;
    let figures = measure([old.path(), new.path()])?;

    print(&format!(
        "| processor time | | in {commit} | ratio | limit |"
    ));
    print("|---|--:|--:|--:|--:|");
    let mut too_high = Vec::new();
    for figure in figures {
        let [then, now] = figure.seconds;
        let ratio = now / then;
        print(&format!(
            "| {} | {now:.0} s | {then:.0} s | {ratio:.2} | {} |",
            figure.what, figure.ratio_max
        ));
        if hash.starts_with(BASELINE) && ratio > figure.ratio_max {
            too_high.push(figure.what);
        }
    }
    ensure!(
        too_high.is_empty(),
        "beyond the limit (see ci/docs/building.md): {}",
        too_high.join("; ")
    );
    Ok(())
}

/// Measures the processor time of clean and incremental builds in two source trees.
fn measure(trees: [&Path; 2]) -> Result<Vec<Figure>> {
    // Download the dependencies first, so that no build is charged for that.
    time_cargo(trees, "fetch")?;

    // Fail before the long builds if a tree lacks the constant that an edit changes.
    for edit in &EDITS {
        toolbox::side_by_side(trees, |tree| edit.find_file(tree))?;
    }

    let mut figures = measure_clean_builds(trees)?;
    for edit in &EDITS {
        figures.extend(measure_rebuilds(trees, edit)?);
    }
    Ok(figures)
}

/// Measures building the release and all tests for the first time.
fn measure_clean_builds(trees: [&Path; 2]) -> Result<Vec<Figure>> {
    Ok(vec![
        Figure {
            what: "`cargo build --release`, from an empty `target`".to_owned(),
            seconds: time_cargo(trees, RELEASE)?,
            ratio_max: COLD_BUILD_MAX,
        },
        Figure {
            what: "its longest chain".to_owned(),
            seconds: toolbox::side_by_side(trees, chain::measure)?,
            ratio_max: CHAIN_MAX,
        },
        Figure {
            what: "building all tests, from an empty `target`".to_owned(),
            seconds: time_cargo(trees, ALL_TESTS)?,
            ratio_max: COLD_BUILD_MAX,
        },
    ])
}

/// Measures rebuilding the edited crate's tests, and rebuilding all tests.
fn measure_rebuilds(trees: [&Path; 2], edit: &Edit) -> Result<[Figure; 2]> {
    let own_tests = format!("test --package={} --no-run", edit.package);
    Ok([
        Figure {
            what: format!("building its crate's tests, after an edit of {}", edit.what),
            seconds: time_rebuild(trees, edit, &own_tests)?,
            ratio_max: OWN_TESTS_MAX,
        },
        Figure {
            what: format!("building all tests, after an edit of {}", edit.what),
            seconds: time_rebuild(trees, edit, ALL_TESTS)?,
            ratio_max: edit.all_tests_max,
        },
    ])
}

/// Applies `edit` to both trees, and times the cargo command that rebuilds them.
fn time_rebuild(trees: [&Path; 2], edit: &Edit, arguments: &str) -> Result<[f64; 2]> {
    // Build once before the edit, since one crate's tests may need other features of its
    // dependencies than all tests do.
    time_cargo(trees, arguments)?;
    toolbox::side_by_side(trees, |tree| edit.apply(tree))?;
    time_cargo(trees, arguments)
}

/// Runs cargo in both trees at once, and returns the processor seconds of each.
fn time_cargo(trees: [&Path; 2], arguments: &str) -> Result<[f64; 2]> {
    toolbox::side_by_side(trees, |tree| cost_of(tree, arguments))
}

impl Edit {
    /// Adds one to the constant.
    fn apply(&self, tree: &Path) -> Result<()> {
        let file = tree.join(self.find_file(tree)?);
        let text = fs::read_to_string(&file).with_context(|| file.display().to_string())?;
        let edited = text.replace(self.declaration, &format!("{}1 + ", self.declaration));
        fs::write(&file, edited).with_context(|| file.display().to_string())
    }

    fn find_file(&self, tree: &Path) -> Result<String> {
        let search = ["grep", "-lF", self.declaration, "--", "*.rs", ":!ci"];
        let files = git_in(tree, &search).with_context(|| {
            let declaration = self.declaration;
            format!("no file has `{declaration}`; name another constant in build_cost.rs")
        })?;
        Ok(files.lines().next().unwrap_or_default().to_owned())
    }
}

fn hash_of(commit: &str) -> Result<String> {
    let name = format!("{commit}^{{commit}}");
    let hash = toolbox::stdout_of("git", &["rev-parse", "--quiet", "--verify", &name]);
    let hash = hash.map_err(|_| {
        anyhow!("there is no commit {commit}; check its name, or run `git fetch --unshallow`")
    })?;
    Ok(hash.trim().to_owned())
}

fn clone_of(hash: &str) -> Result<TempDir> {
    let clone = empty_clone()?;
    git_in(clone.path(), &["checkout", "--quiet", "--detach", hash])?;
    Ok(clone)
}

/// Copies the working tree into a fresh clone, so that it is measured under the same conditions as
/// the earlier commit.
fn copy_of_working_tree() -> Result<TempDir> {
    let clone = empty_clone()?;
    let tree = format!("--work-tree={}", toolbox::root().display());
    git_in(clone.path(), &["read-tree", "HEAD"])?;
    git_in(clone.path(), &[&tree, "add", "--all"])?;
    git_in(clone.path(), &["checkout-index", "--all"])?;
    Ok(clone)
}

/// A clone of the repository in a temporary folder, with no file checked out.
fn empty_clone() -> Result<TempDir> {
    let folder = tempfile::tempdir()?;
    let to = folder.path().display().to_string();
    let clone = ["clone", "--quiet", "--shared", "--no-checkout", ".", &to];
    toolbox::stdout_of("git", &clone)?;
    Ok(folder)
}

fn git_in(folder: &Path, arguments: &[&str]) -> Result<String> {
    let folder = folder.display().to_string();
    toolbox::stdout_of("git", &[&["-C", &folder], arguments].concat())
}

/// Runs cargo, and measures its processor time with the shell's `times`, which works on every
/// system.
fn cost_of(sources: &Path, arguments: &str) -> Result<f64> {
    say(&format!("cargo {arguments}, in {}", sources.display()));
    let script = format!("cargo {arguments} --locked >&2; code=$?; times; exit $code");
    let mut shell = toolbox::command("sh");
    shell.current_dir(sources).args(["-c", &script]);
    // The cargo that runs xtask has set the first two from this tree's configuration, and the
    // others would override the tree's own.
    for variable in [
        "CFLAGS",
        "PROPTEST_RNG_SEED",
        "CARGO_TARGET_DIR",
        "CARGO_INCREMENTAL",
    ] {
        shell.env_remove(variable);
    }

    let output = shell.stderr(Stdio::inherit()).output();
    let output = output.context("sh could not be started")?;
    ensure!(output.status.success(), "`cargo {arguments}` failed");
    toolbox::cpu_seconds(&String::from_utf8_lossy(&output.stdout))
}

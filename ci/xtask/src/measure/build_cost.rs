//! Compares the processor time of the README's first build with that of an earlier commit.

use std::path::Path;
use std::thread;

use anyhow::{Context, Result, anyhow, ensure};

use crate::toolbox::{self, print};

/// Release 0.1.1.
pub(crate) const BASELINE: &str = "8927522";
/// How many times the baseline's processor time the build may take.
const RATIO_MAX: f64 = 1.25;

/// Builds the working tree and `commit` from empty folders, and fails if the first costs too much.
pub(crate) fn compare(commit: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let [old, archive] = ["old", "old.tar"].map(|name| folder.path().join(name));
    let [to, archive] = [&old, &archive].map(|path| path.display().to_string());
    toolbox::stdout_of("git", &["archive", "--output", &archive, commit])
        .with_context(|| format!("cannot read {commit}; is this a full clone?"))?;
    std::fs::create_dir(&old)?;
    toolbox::stdout_of("tar", &["-xf", &archive, "-C", &to])?;
    // At the same time, so that whatever else the machine does slows both alike.
    let (then, now) = thread::scope(|scope| {
        let then = scope.spawn(|| build(&old, &old.join("target")));
        let now = build(&toolbox::root(), &folder.path().join("target"));
        (then.join(), now)
    });
    let (then, now) = (then.map_err(|_| anyhow!("the build panicked"))??, now?);
    let ratio = now / then;
    print(&format!("{commit}: {then:.0} s of CPU time (user + sys)"));
    print(&format!("this tree: {now:.0} s, {ratio:.2} times as much"));
    ensure!(ratio <= RATIO_MAX, "that is more than {RATIO_MAX} times");
    Ok(())
}

/// Returns the processor time in seconds. A shell knows that of its children on every system.
fn build(sources: &Path, target: &Path) -> Result<f64> {
    let script = r#"cd "$0" && cargo build --locked --release --target-dir "$1" && times"#;
    let [sources, target] = [sources, target].map(|path| path.display().to_string());
    toolbox::cpu_seconds(&toolbox::stdout_of(
        "sh",
        &["-c", script, &sources, &target],
    )?)
}

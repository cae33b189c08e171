//! What a first build costs: processor time, crates, and the size of the binary.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use cargo_metadata::MetadataCommand;

use crate::toolbox::{self, print};

/// Builds from an empty folder, and says what that took.
pub(crate) fn measure(profile: &str) -> Result<()> {
    let folder = toolbox::root().join("target/build-cost");
    if folder.exists() {
        fs::remove_dir_all(&folder).with_context(|| folder.display().to_string())?;
    }
    // A shell knows the time of its children on every system.
    let script = r#"cargo build --locked --profile "$0" --target-dir target/build-cost && times"#;
    let times = toolbox::stdout_of("sh", &["-c", script, profile])?;
    let seconds = cpu_seconds(&times).with_context(|| format!("`times` said {times:?}"))?;
    print(&format!("CPU time  {seconds:.0} s (user + sys)"));
    describe(&folder.join(profile).join("testimony"))
}

/// Prints the number of crates that a default build compiles, and the size of this binary.
pub(crate) fn describe(binary: &Path) -> Result<()> {
    let bytes = fs::metadata(binary)
        .with_context(|| binary.display().to_string())?
        .len();
    let (packages, scripts) = crates()?;
    let crates = packages + scripts;
    print(&format!(
        "crates    {crates}: {packages} and {scripts} build scripts"
    ));
    print(&format!("size      {:.1} MB", bytes as f64 / 1e6));
    Ok(())
}

/// How many packages are compiled for this machine, and how many of them have a build script.
fn crates() -> Result<(usize, usize)> {
    let tree = toolbox::stdout_of(
        "cargo",
        &["tree", "--locked", "--edges=normal,build", "--prefix=none"],
    )?;
    let built: BTreeSet<&str> = tree
        .lines()
        .filter_map(|line| line.split(" (").next())
        .collect();
    let metadata = MetadataCommand::new().current_dir(toolbox::root()).exec()?;
    let scripted = metadata.packages.iter().filter(|package| {
        built.contains(format!("{} v{}", package.name, package.version).as_str())
            && package
                .targets
                .iter()
                .any(|target| target.is_custom_build())
    });
    Ok((built.len(), scripted.count()))
}

/// The last line of `times` is about the children: `5m1.20s 0m18.30s`.
fn cpu_seconds(times: &str) -> Option<f64> {
    let seconds = |time: &str| {
        let (minutes, seconds) = time.strip_suffix('s')?.split_once('m')?;
        Some(minutes.parse::<f64>().ok()? * 60.0 + seconds.replace(',', ".").parse::<f64>().ok()?)
    };
    times.lines().last()?.split(' ').map(seconds).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_and_system_time_of_the_children_are_added() {
        assert_eq!(
            cpu_seconds("0m0.00s 0m0.01s\n5m1.250s 0m18,25s\n"),
            Some(319.5)
        );
        assert_eq!(cpu_seconds("soon"), None);
    }
}

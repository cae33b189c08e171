//! The gate of hunts: no correct protocol is accused, every planted bug is found, and the README's
//! first steps are green. All seeds are fixed, so that it cannot fail by chance.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::launcher::{self, Ended, Launch, PASS, VIOLATION};
use crate::measure::campaigns::{targets, text};
use crate::measure::hunts::CORRECT;
use crate::toolbox;

/// How the README's first command begins. Our program's arguments follow.
const CARGO_RUN: &str = "cargo run --release -- ";
/// The seeds of the hunt that the README's first command names as the next step. Without them it
/// would begin at a random seed, and take ten minutes.
const SEEDS_OF_NEXT: &str = "7000..7300";
/// The seeds within which each planted bug has to show. The rarest needs about 200 on average.
const SEEDS_OF_BUGS: &str = "0..2000";

/// Runs all parts, and fails at the end if any has failed.
pub(crate) fn run() -> Result<()> {
    let program = launcher::absolute(&toolbox::testimony_binary()?)?;
    let root = toolbox::target_folder().join("gate");
    if root.exists() {
        fs::remove_dir_all(&root).with_context(|| root.display().to_string())?;
    }
    let gate = Gate { program, root };

    let mut results = vec![gate.follow_readme()];
    for protocol in &CORRECT {
        results.push(gate.hunt_correct(protocol.name, protocol.gate_seeds, protocol.broken_max));
    }
    for target in targets(&gate.program)? {
        let bugs = target["bugs"].as_array().into_iter().flatten();
        for bug in bugs.filter_map(Value::as_str) {
            results.push(gate.hunt_bug(bug, &[]));
            // The audit sees most bugs first, and would hide that clients no longer meet them.
            results.push(gate.hunt_bug(bug, &["--no-audit"]));
        }
    }

    let parts = results.len();
    let failures = Vec::from_iter(results.into_iter().filter_map(Result::err));
    for failure in &failures {
        toolbox::print(&format!("FAILED {failure:#}"));
    }
    ensure!(
        failures.is_empty(),
        "{} of {parts} parts of the gate failed; their runs are in {}",
        failures.len(),
        gate.root.display()
    );
    toolbox::print(&format!("all {parts} parts of the gate passed"));
    Ok(())
}

struct Gate {
    program: PathBuf,
    /// Has a folder for each part.
    root: PathBuf,
}

impl Gate {
    /// Types the README's first command in an empty folder, and then the hunt that it names.
    fn follow_readme(&self) -> Result<()> {
        let readme = fs::read_to_string(toolbox::root().join("README.md"))?;
        let first = first_command(&readme).context("the README has no `cargo run`")?;
        let run = self.call("readme", &[&first[..], &["--seed", "1"]].concat())?;
        let said = run.stdout.trim_end();
        ensure!(
            run.code == Some(PASS),
            "the README's first command:\n{said}"
        );

        let last_line = said.lines().last().unwrap_or_default();
        let Some(next) = last_line.strip_prefix("next: testimony ") else {
            bail!("the README's first command names no next step:\n{said}");
        };
        let mut words = Vec::from_iter(next.split_whitespace());
        words.extend(["--seeds", SEEDS_OF_NEXT]);
        let hunt = self.call("readme", &words)?;
        let said = hunt.stdout.trim_end();
        ensure!(hunt.code == Some(PASS), "the README's next step:\n{said}");
        Ok(())
    }

    fn hunt_correct(&self, target: &str, seeds: u64, broken_max: u64) -> Result<()> {
        let seeds = format!("0..{seeds}");
        let words = ["--target", target, "--seeds", &seeds, "--keep-going"];
        let hunt = self.hunt(target, &words)?;
        let results: Value = hunt.json()?;

        let findings = results["findings"].as_array().into_iter().flatten();
        let findings = Vec::from_iter(findings.map(|finding| text(finding, "what")));
        ensure!(findings.is_empty(), "{target}: {}", findings.join("; "));
        ensure!(
            hunt.code == Some(PASS),
            "{target}: {}",
            text(&results, "what")
        );

        let broken = results["broken"]
            .as_u64()
            .context("no count of broken runs")?;
        ensure!(
            broken <= broken_max,
            "{target}: {broken} runs are broken, and at most {broken_max} may be"
        );
        Ok(())
    }

    fn hunt_bug(&self, bug: &str, options: &[&str]) -> Result<()> {
        let words = [&["--bug", bug, "--seeds", SEEDS_OF_BUGS], options].concat();
        let hunt = self.hunt(bug, &words)?;
        ensure!(
            hunt.code == Some(VIOLATION),
            "`hunt {}` does not find the bug: {}",
            words.join(" "),
            hunt.outcome()
        );
        Ok(())
    }

    fn hunt(&self, part: &str, words: &[&str]) -> Result<Ended> {
        self.call(part, &[&["hunt", "--json", "--no-shrink"], words].concat())
    }

    /// Calls the program in the folder of a part, and tells how that ended.
    fn call(&self, part: &str, words: &[&str]) -> Result<Ended> {
        let folder = self.root.join(part);
        fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
        let mut launch = Launch::new(&self.program)?;
        launch.command.current_dir(folder).args(words);
        let ended = launch.run()?;

        let runs = ended.field("runs").as_u64();
        let runs = runs.map_or(String::new(), |runs| format!(", {runs} runs"));
        let outcome = format!("{}{runs}, {:.1} s", ended.outcome(), ended.seconds);
        toolbox::say(&format!("{}: {outcome}", words.join(" ")));
        Ok(ended)
    }
}

/// Our program's arguments in the first `cargo run` of the README.
fn first_command(readme: &str) -> Option<Vec<&str>> {
    let line = readme
        .lines()
        .find_map(|line| line.strip_prefix(CARGO_RUN))?;
    let words = line.split_whitespace();
    Some(words.take_while(|word| *word != "#").collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_command_is_read_from_the_readme_without_its_comment() {
        let readme = fs::read_to_string(toolbox::root().join("README.md")).unwrap();
        assert_eq!(
            first_command(&readme),
            Some(vec!["run", "--target", "raft"])
        );
    }
}

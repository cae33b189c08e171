//! Follows the tutorial as a newcomer does, and checks the README's example of a violation.

use crate::program::{Answer, typed};

const README: &str = include_str!("../../../../README.md");

/// The language and the text of each block of code.
fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.filter_map(|block| block.split_once('\n'))
}

/// Fails unless the command printed every line of the excerpt, and exited as its first word says.
fn shows(answer: Answer, excerpt: &str) {
    let is_green = ["PASS", "FIXED"]
        .iter()
        .any(|word| excerpt.starts_with(word));
    let answer = answer.exits_with(i32::from(!is_green));
    for line in excerpt.lines() {
        assert!(answer.stdout.contains(line), "{line}\n{}", answer.stdout);
    }
}

/// If this fails after a change to the report, run `cargo xtask readme`.
#[test]
fn the_violation_in_the_readme_is_real() {
    let example = blocks(README).find_map(|(_, text)| text.strip_prefix("$ testimony "));
    let (words, excerpt) = example.unwrap().split_once('\n').unwrap();
    let folder = tempfile::tempdir().unwrap();
    shows(typed(folder.path(), words), excerpt);
}

#[cfg(feature = "slow-tests")]
mod slow {
    use prerequisites::skip_without;

    use super::*;
    use crate::example::has_python;
    use crate::program::file;

    const TUTORIAL: &str = include_str!("../../../../docs/start/tutorial.md");

    #[test]
    fn every_command_of_the_tutorial_does_what_the_page_says() {
        if !has_python() {
            return skip_without("python3", "the tutorial's server is in Python");
        }
        let folder = tempfile::tempdir().unwrap();
        let mut last = None::<Answer>;
        let mut excerpts = 0;
        for (language, text) in blocks(TUTORIAL) {
            match language {
                // A file's first line is a comment with its name.
                "python" | "toml" => {
                    let name = text.lines().next().unwrap().strip_prefix("# ").unwrap();
                    file(folder.path(), name, text);
                }
                "sh" => {
                    for line in text.lines() {
                        // A command whose output the page does not show must succeed.
                        last.take().map(|answer| answer.exits_with(0));
                        let words = line.strip_prefix("testimony ").unwrap();
                        last = Some(typed(folder.path(), words));
                    }
                }
                "text" => {
                    shows(last.take().unwrap(), text);
                    excerpts += 1;
                }
                _ => {}
            }
        }
        assert!(last.is_none() && excerpts >= 6);
        assert!(folder.path().join("junit.xml").is_file());
        // The gate is red without the fix.
        let (_, forgetful) = blocks(TUTORIAL)
            .find(|(_, text)| text.starts_with("# store.py"))
            .unwrap();
        file(folder.path(), "store.py", forgetful);
        let (_, gate) = blocks(TUTORIAL)
            .filter(|(language, _)| *language == "sh")
            .last()
            .unwrap();
        let red = typed(folder.path(), gate.strip_prefix("testimony ").unwrap());
        red.exits_with(1).complains(&["is red again"]);
    }
}

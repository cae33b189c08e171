//! Follows the tutorial as a newcomer does, and checks the README's example of a violation.
//!
//! Each `text` block of the tutorial is all that the command before it prints on stdout. With
//! `TESTIMONY_REWRITE=1` the slow test writes these blocks anew, instead of comparing them.

use crate::program::typed;

const README: &str = include_str!("../../../../README.md");

/// The language and the text of each block of code.
fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.filter_map(|block| block.split_once('\n'))
}

/// If this fails after a change to the report, run `cargo xtask readme`.
#[test]
fn the_violation_in_the_readme_is_real() {
    let example = blocks(README).find_map(|(_, text)| text.strip_prefix("$ testimony "));
    let (words, excerpt) = example.unwrap().split_once('\n').unwrap();
    let folder = tempfile::tempdir().unwrap();
    let printed = typed(folder.path(), words).exits_with(1).stdout;
    for line in excerpt.lines() {
        assert!(printed.contains(line), "{line}\n{printed}");
    }
}

#[cfg(feature = "slow-tests")]
mod slow {
    use std::path::Path;
    use std::{env, fs};

    use prerequisites::skip_without;

    use super::*;
    use crate::example::has_python;
    use crate::program::file;

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/start/tutorial.md");
    const ADVICE: &str = "run this test with TESTIMONY_REWRITE=1 to update the tutorial";

    /// The command's output, without the name of the run's folder, which holds the time of day.
    fn output_of(folder: &Path, command: &str, exit_code: i32) -> String {
        let words = command.strip_prefix("testimony ").expect(command);
        let printed = typed(folder, words).exits_with(exit_code).stdout;
        let latest = folder.join("runs/latest").canonicalize().expect("a run");
        let name = latest.file_name().expect("a name").to_string_lossy();
        printed.replace(&*name, "latest")
    }

    /// The words that no count or time changes: no numbers, units, `none` or plural endings.
    fn stable_words(text: &str) -> impl Iterator<Item = &str> {
        text.split([' ', '\n', ',', ';'])
            .filter(|word| !word.contains(char::is_numeric))
            .filter(|word| !["", "none", "ns", "µs", "ms", "s"].contains(word))
            .map(|word| word.trim_end_matches('s'))
    }

    /// A simulation has to print the block exactly. Real servers give other numbers, and further
    /// remarks on a busy machine, so they only have to print the block's words in their order.
    fn compare(command: &str, printed: &str, block: &str) {
        if command.contains("--lab sim") {
            assert_eq!(printed, block, "{ADVICE}");
        }
        let mut rest = stable_words(printed);
        for shown in stable_words(block) {
            let is_printed = rest.any(|word| word == shown);
            assert!(
                is_printed,
                "`{command}` lacks {shown:?}; {ADVICE}\n{printed}"
            );
        }
    }

    #[test]
    fn every_command_of_the_tutorial_does_what_the_page_says() {
        if !has_python() {
            return skip_without("python3", "the tutorial's server is in Python");
        }
        let folder = tempfile::tempdir().unwrap();
        let page = fs::read_to_string(PAGE).unwrap();
        let should_rewrite = env::var_os("TESTIMONY_REWRITE").is_some();
        let mut parts = Vec::from_iter(page.split("```").map(str::to_owned));
        let mut command = "";
        let mut printed = String::new();
        let mut outputs = 0;
        for (number, (language, text)) in blocks(&page).enumerate() {
            match language {
                // A file's first line is a comment with its name.
                "python" | "toml" => {
                    let name = text.lines().next().unwrap().strip_prefix("# ").unwrap();
                    file(folder.path(), name, text);
                }
                "sh" | "sh exit=1" => {
                    let exit_code = i32::from(language == "sh exit=1");
                    for line in text.lines() {
                        command = line;
                        printed = output_of(folder.path(), command, exit_code);
                    }
                }
                "text" => {
                    if should_rewrite {
                        // Prose and blocks alternate.
                        parts[2 * number + 1] = format!("text\n{printed}");
                    } else {
                        compare(command, &printed, text);
                    }
                    outputs += 1;
                }
                _ => {}
            }
        }
        assert!(outputs >= 5);
        assert!(folder.path().join("junit.xml").is_file());
        if should_rewrite {
            fs::write(PAGE, parts.join("```")).unwrap();
        }
        // The last command is the gate for CI, which is red without the fix.
        let (_, forgetful) = blocks(&page)
            .find(|(_, text)| text.starts_with("# store.py"))
            .unwrap();
        file(folder.path(), "store.py", forgetful);
        let red = typed(folder.path(), command.strip_prefix("testimony ").unwrap());
        red.exits_with(1).complains(&["is red again"]);
    }
}

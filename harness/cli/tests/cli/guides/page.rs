//! Follows a page of the manual from top to bottom. The first line of a block says what to do:
//!
//! | first line | the block |
//! |---|---|
//! | `toml file=NAME`, in any language | is saved under that name |
//! | `diff file=NAME` | is one change to that file |
//! | `console`, `console exit=1` | has commands after `$ `, and then the stdout of the last |
//! | `text printed` | is what a Rust test prints |
//!
//! `lines=N` shows only the beginning of an output, and [`super::output`] explains `varies`. With
//! `TESTIMONY_REWRITE=1`, outputs are written instead of compared. A block without any stays so.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{env, fs};

use super::output::{Varies, with_latest};
use crate::manual::root;
use crate::program::{file, in_shell, text_of};

pub(super) struct Page {
    path: PathBuf,
    /// The text before each block, and after the last.
    prose: Vec<String>,
    blocks: Vec<Block>,
}

struct Block {
    first_line: String,
    text: String,
}

impl Page {
    /// Reads a page such as `guides/hunt`.
    pub(super) fn read(name: &str) -> Self {
        let path = root().join(format!("docs/{name}.md"));
        let page = fs::read_to_string(&path).expect(name);
        let prose = page.split("```").step_by(2).map(str::to_owned).collect();
        let mut blocks = Vec::new();
        for block in page.split("```").skip(1).step_by(2) {
            let (first_line, text) = block.split_once('\n').expect("a block has lines");
            blocks.push(Block {
                first_line: first_line.to_owned(),
                text: text.to_owned(),
            });
        }
        Page {
            path,
            prose,
            blocks,
        }
    }

    /// Saves each of the page's files, as a reader has them at its end.
    pub(super) fn save_files(&self, folder: &Path) {
        for block in &self.blocks {
            block.save(folder);
        }
    }

    /// Saves a file as the page first shows it.
    #[cfg(slow_tests)]
    pub(super) fn save_first(&self, name: &str, folder: &Path) {
        let found = self
            .blocks
            .iter()
            .find(|block| block.attribute("file") == Some(name));
        found.expect(name).save(folder);
    }

    /// Saves the files and runs the commands, in their order.
    pub(super) fn follow(mut self, folder: &Path) {
        let mut has_commands = false;
        for block in &mut self.blocks {
            block.save(folder);
            if block.first_line.starts_with("console") {
                block.run(folder);
                has_commands = true;
            }
        }
        assert!(has_commands, "{} has no command", self.path.display());
        self.write_if_asked();
    }

    /// Runs the commands on the files that the folder has already.
    #[cfg(slow_tests)]
    pub(super) fn run_commands(mut self, folder: &Path) {
        for block in &mut self.blocks {
            if block.first_line.starts_with("console") {
                block.run(folder);
            }
        }
        self.write_if_asked();
    }

    /// Requires that the page shows the code of a module, and what a hunt of that code has printed.
    pub(super) fn compare_rust(mut self, module: &str, printed: &str) {
        let (_comment, code) = module.split_once("\n\n").expect("a first paragraph");
        let code = code.replace("pub(crate) ", "");
        let has_code = self
            .blocks
            .iter()
            .any(|block| block.text.starts_with(&code));
        assert!(has_code, "{} has other code", self.path.display());

        let found = self
            .blocks
            .iter_mut()
            .find(|block| block.first_line.starts_with("text printed"));
        let block = found.expect("a block for the output");
        block.text = block.compare(&block.text, printed);
        self.write_if_asked();
    }

    fn write_if_asked(&self) {
        if !should_rewrite() {
            return;
        }
        let mut parts = vec![self.prose[0].clone()];
        for (block, prose) in self.blocks.iter().zip(&self.prose[1..]) {
            parts.push(format!("{}\n{}", block.first_line, block.text));
            parts.push(prose.clone());
        }
        // Other tests read the tutorial meanwhile, and must not find half of it.
        let draft = self.path.with_extension("draft");
        fs::write(&draft, parts.join("```")).expect("the page can be written");
        fs::rename(draft, &self.path).expect("the page can be replaced");
    }
}

impl Block {
    fn attribute(&self, name: &str) -> Option<&str> {
        let mut words = self.first_line.split(' ');
        // Two guides are also the crate's documentation, and rustdoc allows no `=` here.
        words.find_map(|word| word.strip_prefix(name)?.strip_prefix(['=', ':']))
    }

    fn save(&self, folder: &Path) {
        let Some(name) = self.attribute("file") else {
            return;
        };
        if self.first_line.starts_with("diff") {
            let text = text_of(folder, name);
            let old = self.diff_without('+');
            assert_eq!(text.matches(&old).count(), 1, "{old} in {name}");
            file(folder, name, text.replace(&old, &self.diff_without('-')));
            return;
        }

        let path = file(folder, name, &self.text);
        if self.text.starts_with("#!") {
            fs::set_permissions(path, PermissionsExt::from_mode(0o755)).expect(name);
        }
    }

    /// One side of a diff.
    fn diff_without(&self, sign: char) -> String {
        let lines = self.text.split_inclusive('\n');
        lines
            .filter(|line| !line.starts_with(sign))
            .map(|line| &line[1..])
            .collect()
    }

    fn run(&mut self, folder: &Path) {
        let exit_code = self
            .attribute("exit")
            .unwrap_or("0")
            .parse()
            .expect("an exit code");
        let mut shown = self.text.as_str();
        let mut printed = String::new();
        while let Some(rest) = shown.strip_prefix("$ ") {
            let (command, rest) = rest.split_once('\n').expect("a whole line");
            printed = in_shell(folder, command).exits_with(exit_code).stdout;
            shown = rest;
        }

        if !shown.is_empty() {
            let output = self.compare(shown, &with_latest(&printed, folder));
            self.text
                .replace_range(self.text.len() - shown.len().., &output);
        }
    }

    /// Fails unless `shown` fits `printed`, and returns what a rewritten page shows.
    fn compare(&self, shown: &str, printed: &str) -> String {
        let lines = self.attribute("lines").map_or(Ok(usize::MAX), str::parse);
        let printed: String = printed
            .split_inclusive('\n')
            .take(lines.expect("a number"))
            .collect();
        let printed = printed.trim_end().to_owned() + "\n";
        assert!(
            should_rewrite() || Varies::parse(self.attribute("varies")).fits(shown, &printed),
            "the page has:\n{}\nbut the output is:\n{printed}\nTESTIMONY_REWRITE=1 updates it",
            self.text
        );
        printed
    }
}

fn should_rewrite() -> bool {
    env::var_os("TESTIMONY_REWRITE").is_some()
}

//! The site's table of contents, whose parts and order are those of `testimony manual`.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};

use super::pages::LinkedPage;
use super::samples;
use crate::toolbox;

const FRONT: &str = "README.md";
/// The page under which the files outside the manual stand.
pub(super) const OTHERS: &str = "files.md";

pub(super) struct ManualPart {
    title: String,
    chapters: Vec<Chapter>,
}

struct Chapter {
    title: String,
    /// The path in the repository.
    file: PathBuf,
}

/// Asks the program for its pages, and finds their files.
pub(super) fn read(program: &Path) -> Result<Vec<ManualPart>> {
    let list = toolbox::stdout_of(program, &["manual"])?;
    let mut parts = Vec::new();
    // The first paragraph says how to print a page.
    for paragraph in list.split("\n\n").skip(1) {
        let mut lines = paragraph.lines();
        let title = lines.next().unwrap_or_default().to_owned();
        let mut chapters = Vec::new();
        for line in lines {
            let (name, title) = line
                .trim()
                .split_once(' ')
                .with_context(|| format!("`testimony manual` lists {line:?} without a title"))?;
            chapters.push(Chapter {
                title: title.trim().to_owned(),
                file: find(name)?,
            });
        }
        parts.push(ManualPart { title, chapters });
    }
    ensure!(!parts.is_empty(), "`testimony manual` lists no pages");
    Ok(parts)
}

/// Looks for a page in the folders from which the program takes its own.
fn find(name: &str) -> Result<PathBuf> {
    let root = toolbox::root().canonicalize()?;
    for folders in ["harness/cli/manual", "harness/cli/pages"] {
        for folder in fs::read_dir(root.join(folders))? {
            if let Ok(file) = folder?.path().join(format!("{name}.md")).canonicalize() {
                return Ok(file.strip_prefix(&root)?.to_owned());
            }
        }
    }
    bail!("the program lists the page {name}, which this checkout lacks")
}

/// The files of the front page and of the manual.
pub(super) fn files(parts: &[ManualPart]) -> Vec<PathBuf> {
    let mut files = vec![PathBuf::from(FRONT)];
    for part in parts {
        files.extend(part.chapters.iter().map(|chapter| chapter.file.clone()));
    }
    files
}

/// The text of mdBook's `SUMMARY.md`.
pub(super) fn summary(parts: &[ManualPart], others: &[LinkedPage]) -> Result<String> {
    let mut text = format!("[Testimony]({FRONT})\n[Sample pages]({})\n", samples::PAGE);
    for part in parts {
        writeln!(text, "\n# {}\n", part.title)?;
        for chapter in &part.chapters {
            writeln!(text, "- [{}]({})", chapter.title, chapter.file.display())?;
        }
    }

    writeln!(text, "\n---\n\n- [Files of the repository]({OTHERS})")?;
    Ok(text + &list(others, "  ")?)
}

pub(super) fn others_page(others: &[LinkedPage]) -> Result<String> {
    let list = list(others, "")?;
    Ok(format!(
        "# Files of the repository\n\nThe manual links to these.\n\n{list}"
    ))
}

fn list(others: &[LinkedPage], indent: &str) -> Result<String> {
    let mut text = String::new();
    for LinkedPage { path, page } in others {
        writeln!(text, "{indent}- [{}]({})", path.display(), page.display())?;
    }
    Ok(text)
}

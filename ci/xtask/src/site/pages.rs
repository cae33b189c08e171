//! Copies the manual's pages for mdBook, each to its path in the repository.
//!
//! The manual also links to examples and source files. The site has no repository beside it, so
//! each of those becomes a page too.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::toolbox;

/// A file or folder outside the manual, and the page that shows it.
pub(super) struct LinkedPage {
    pub(super) path: PathBuf,
    pub(super) page: PathBuf,
}

/// How the site shows a file or folder of the repository.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rendering {
    Markdown,
    /// A browser shows the file as it is.
    Copy,
    /// A page quotes the file, or all files of the folder.
    Quotation,
}

impl Rendering {
    fn of(path: &Path) -> Self {
        match extension(path) {
            "md" => Rendering::Markdown,
            "svg" | "png" | "webp" | "jpg" | "gif" | "html" => Rendering::Copy,
            _ => Rendering::Quotation,
        }
    }
}

/// Writes the manual's pages and all that they link to into `source`. Returns the further pages.
pub(super) fn write(manual: &[PathBuf], source: &Path) -> Result<Vec<LinkedPage>> {
    let root = toolbox::root().canonicalize()?;
    let mut waiting = manual.to_vec();
    let mut seen = BTreeSet::new();
    let mut others = Vec::new();
    while let Some(path) = waiting.pop() {
        if !seen.insert(path.clone()) {
            continue;
        }

        let rendering = Rendering::of(&path);
        let mut page = path.clone();
        let content = match rendering {
            Rendering::Markdown => relink(&root, &path, &mut waiting)?.into_bytes(),
            Rendering::Copy => fs::read(root.join(&path))?,
            Rendering::Quotation => {
                page.as_mut_os_string().push(".md");
                quote(&root, &path)?.into_bytes()
            }
        };
        let file = source.join(&page);
        fs::create_dir_all(file.parent().unwrap_or(source))?;
        fs::write(file, content)?;

        if rendering != Rendering::Copy && !manual.contains(&path) {
            others.push(LinkedPage { path, page });
        }
    }
    others.sort_by_key(|other| other.path.clone());
    Ok(others)
}

/// Reads a Markdown page, and rewrites each link to a file of the repository so that it points at
/// that file's page on the site. Adds those files to `linked`.
fn relink(root: &Path, page: &Path, linked: &mut Vec<PathBuf>) -> Result<String> {
    let file = root.join(page);
    let text = fs::read_to_string(&file).with_context(|| page.display().to_string())?;

    // Each piece but the first begins with the destination of a link: `[text](link#anchor)`.
    let mut pieces = text.split("](");
    let mut output = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        output += "](";
        let (link, rest) = piece.split_at(piece.find([')', '#']).unwrap_or(0));
        let target = file.with_file_name(link);
        // This is an anchor, another site, or code. If it is a broken link, the check finds it.
        if link.is_empty() || !target.exists() {
            output += piece;
            continue;
        }

        let mut target = target.canonicalize()?;
        if target.join("README.md").exists() {
            target.push("README.md");
        }
        let target = target
            .strip_prefix(root)
            .with_context(|| format!("{}: {link} is outside the repository", page.display()))?;
        let page_depth = page.components().count() - 1;
        output += &"../".repeat(page_depth);
        output += &target.to_string_lossy();
        if Rendering::of(target) == Rendering::Quotation {
            output += ".md";
        }
        output += rest;
        linked.push(target.to_owned());
    }
    Ok(output)
}

/// A page with the text of a file, or of each file that git tracks in a folder.
fn quote(root: &Path, path: &Path) -> Result<String> {
    let mut page = format!("# `{}`\n", path.display());
    if root.join(path).is_file() {
        return Ok(page + &read_as_block(&root.join(path))?);
    }

    let tracked = toolbox::stdout_of("git", &["ls-files", "-z", &path.to_string_lossy()])?;
    for file in tracked.split_terminator('\0').map(Path::new) {
        let is_lock_file = matches!(extension(file), "lock" | "sum");
        if is_lock_file || Rendering::of(file) == Rendering::Copy || !root.join(file).is_file() {
            continue;
        }
        page += &format!("\n## `{}`\n", file.strip_prefix(path)?.display());
        page += &read_as_block(&root.join(file))?;
    }
    Ok(page)
}

fn read_as_block(file: &Path) -> Result<String> {
    let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
    // The fence is longer than those that the file may have itself.
    Ok(format!(
        "\n``````{}\n{}\n``````\n",
        extension(file),
        text.trim_end()
    ))
}

fn extension(path: &Path) -> &str {
    path.extension().and_then(OsStr::to_str).unwrap_or_default()
}

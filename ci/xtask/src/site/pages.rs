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

/// Writes the manual's pages and all that they link to into `out`. Returns the pages that are not
/// part of the manual.
pub(super) fn write(manual: &[PathBuf], out: &Path) -> Result<Vec<LinkedPage>> {
    let root = toolbox::root().canonicalize()?;
    let mut to_visit = manual.to_vec();
    let mut visited = BTreeSet::new();
    let mut linked_pages = Vec::new();
    while let Some(path) = to_visit.pop() {
        if !visited.insert(path.clone()) {
            continue;
        }

        let rendering = Rendering::of(&path);
        let content = match rendering {
            Rendering::Markdown => relink(&root, &path, &mut to_visit)?.into_bytes(),
            Rendering::Copy => fs::read(root.join(&path))?,
            Rendering::Quotation => quote(&root, &path)?.into_bytes(),
        };
        let page = path_on_site(&path);
        let file = out.join(&page);
        fs::create_dir_all(file.parent().unwrap_or(out))?;
        fs::write(file, content)?;

        if rendering != Rendering::Copy && !manual.contains(&path) {
            linked_pages.push(LinkedPage { path, page });
        }
    }
    linked_pages.sort_by_key(|linked| linked.path.clone());
    Ok(linked_pages)
}

/// Where the site shows a file of the repository. For example, `main.rs` becomes `main.rs.md`.
fn path_on_site(path: &Path) -> PathBuf {
    let mut page = path.to_owned();
    if Rendering::of(path) == Rendering::Quotation {
        page.as_mut_os_string().push(".md");
    }
    page
}

/// Reads a Markdown page, and rewrites each link to a file of the repository so that it points at
/// that file's page on the site. Adds those files to `linked`.
fn relink(root: &Path, page: &Path, linked: &mut Vec<PathBuf>) -> Result<String> {
    let text = fs::read_to_string(root.join(page)).with_context(|| page.display().to_string())?;
    let up_to_root = "../".repeat(page.components().count() - 1);

    // Each piece but the first begins with the destination of a link: `[text](link#anchor)`.
    let mut pieces = text.split("](");
    let mut output = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (link, rest) = piece.split_at(piece.find([')', '#']).unwrap_or(0));
        output += "](";
        if let Some(target) = resolve_link(root, page, link)? {
            output += &up_to_root;
            output += &path_on_site(&target).to_string_lossy();
            linked.push(target);
        } else {
            output += link;
        }
        output += rest;
    }
    Ok(output)
}

/// Finds the file that a link on `page` leads to, relative to `root`. A folder with a README stands
/// for that file.
fn resolve_link(root: &Path, page: &Path, link: &str) -> Result<Option<PathBuf>> {
    let target = root.join(page).with_file_name(link);
    // This is an anchor, another site, or code. If it is a broken link, the check finds it.
    if link.is_empty() || !target.exists() {
        return Ok(None);
    }

    let mut target = target.canonicalize()?;
    if target.join("README.md").exists() {
        target.push("README.md");
    }
    let relative = target
        .strip_prefix(root)
        .with_context(|| format!("{}: {link} is outside the repository", page.display()))?;
    Ok(Some(relative.to_owned()))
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

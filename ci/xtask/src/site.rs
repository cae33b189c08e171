//! Builds the manual as a site with mdBook, and checks its links.

mod contents;
mod links;
mod pages;
mod samples;

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::{launcher, toolbox};

/// Builds the documentation's website in `target/site/book`, and checks its links.
pub(crate) fn build() -> Result<()> {
    toolbox::stdout_of("mdbook", &["--version"])
        .context("the site needs mdBook 0.5: `cargo install --locked mdbook`")?;
    let program = launcher::absolute(&toolbox::testimony_binary()?)?;

    let site = toolbox::target_folder().join("site");
    if site.exists() {
        fs::remove_dir_all(&site).with_context(|| site.display().to_string())?;
    }
    let linked_pages = write_sources(&program, &site.join("src"))?;
    fs::write(site.join("book.toml"), mdbook_settings(&linked_pages))?;
    toolbox::stdout_of("mdbook", &["build", &site.to_string_lossy()])?;

    let book = site.join("book");
    let checked = links::check(&book)?;
    ensure!(
        checked.broken.is_empty(),
        "these links lead nowhere:\n{}",
        checked.broken.join("\n")
    );
    toolbox::say(&format!("all {} links within the site work", checked.count));
    toolbox::print(&book.join("index.html").to_string_lossy());
    Ok(())
}

/// Writes all pages and their tables of contents. Returns the linked pages outside the manual.
fn write_sources(program: &Path, folder: &Path) -> Result<Vec<pages::LinkedPage>> {
    fs::create_dir_all(folder)?;
    let manual = contents::read(program)?;
    let linked_pages = pages::write(&contents::files(&manual), folder)?;
    samples::write(program, folder)?;

    let summary = contents::summary(&manual, &linked_pages)?;
    fs::write(folder.join("SUMMARY.md"), summary)?;
    let linked_index = contents::others_page(&linked_pages)?;
    fs::write(folder.join(contents::OTHERS), linked_index)?;
    Ok(linked_pages)
}

/// The text of `book.toml`. It hides `linked_pages` from the search, because source files would
/// crowd the manual out of the results.
fn mdbook_settings(linked_pages: &[pages::LinkedPage]) -> String {
    let mut settings = include_str!("site/book.toml").to_owned();
    for linked in linked_pages {
        settings += &format!("{:?} = {{ enable = false }}\n", linked.page);
    }
    settings
}

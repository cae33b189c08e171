//! Builds the manual as a site with mdBook, and checks its links.

mod contents;
mod links;
mod pages;
mod samples;

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::{launcher, toolbox};

/// Builds the site in `target/site/book`.
pub(crate) fn build() -> Result<()> {
    toolbox::stdout_of("mdbook", &["--version"])
        .context("the site needs mdBook 0.5: `cargo install --locked mdbook`")?;
    let program = launcher::absolute(&toolbox::program()?)?;

    let site = toolbox::target_folder().join("site");
    if site.exists() {
        fs::remove_dir_all(&site).with_context(|| site.display().to_string())?;
    }
    let source = site.join("src");
    fs::create_dir_all(&source)?;

    let parts = contents::read(&program)?;
    let others = pages::write(&contents::files(&parts), &source)?;
    samples::write(&program, &source)?;
    fs::write(
        source.join("SUMMARY.md"),
        contents::summary(&parts, &others)?,
    )?;
    fs::write(
        source.join(contents::OTHERS),
        contents::others_page(&others)?,
    )?;

    // Source files would crowd the manual out of the results of a search.
    let mut settings = include_str!("site/book.toml").to_owned();
    for other in &others {
        settings += &format!("{:?} = {{ enable = false }}\n", other.page);
    }
    fs::write(site.join("book.toml"), settings)?;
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

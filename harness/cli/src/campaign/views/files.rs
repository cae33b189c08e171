//! Writes the JSON file and the page of many runs. A reader never sees half of either.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Context;
use testimony_report::campaign::CampaignPage;

use super::json::ListFormat;
use crate::campaign::results::Results;
use crate::campaign::review::Review;
use crate::campaign::schedule::shard::Shard;
use crate::files::disk::{self, write_to};
use crate::shell::console::{self, warnings};
use crate::shell::failure::Failure;

pub(crate) const RESULTS: &str = "results.json";
const INDEX: &str = "index.html";

/// Where results are kept. By default they are kept nowhere.
#[derive(Clone, Default)]
pub(crate) struct ResultFiles {
    pub(crate) json: Option<PathBuf>,
    pub(crate) page: Option<PathBuf>,
}

impl ResultFiles {
    /// A shard of `run` or `simulate` keeps its JSON for `merge`.
    pub(crate) fn of_shard(out: &Path, shard: Option<Shard>) -> Self {
        ResultFiles {
            json: shard.map(|shard| out.join(shard.file_name())),
            page: None,
        }
    }

    /// A page and a JSON file that differ only in their extensions.
    pub(crate) fn beside(json: PathBuf) -> Self {
        ResultFiles {
            page: Some(json.with_extension("html")),
            json: Some(json),
        }
    }

    pub(crate) fn choose_for_hunt(out: &Path, shard: Option<Shard>) -> Self {
        match shard {
            Some(shard) => ResultFiles::beside(out.join(shard.file_name())),
            None => ResultFiles::choose_for_whole(out),
        }
    }

    /// Where a hunt writes its page, unless a file of the user's has that name.
    pub(crate) fn usual_page(out: &Path, shard: Option<Shard>) -> PathBuf {
        let of_shard = shard.and_then(|shard| ResultFiles::choose_for_hunt(out, Some(shard)).page);
        of_shard.unwrap_or_else(|| out.join(INDEX))
    }

    /// The files `results.json` and `index.html` in `out`. These names are common, so an existing
    /// file is replaced only if it is ours.
    pub(crate) fn choose_for_whole(out: &Path) -> Self {
        let is_results = |bytes: &[u8]| Results::from_json(bytes).is_ok();
        let is_page = |bytes: &[u8]| CampaignPage::is_one(&String::from_utf8_lossy(bytes));
        ResultFiles {
            json: unless_taken(out.join(RESULTS), is_results),
            page: unless_taken(out.join(INDEX), is_page),
        }
    }

    /// The line that names the page, if that was written.
    pub(crate) fn to_line(&self) -> String {
        match &self.page {
            Some(page) if page.is_file() => format!("page: {}\n", page.display()),
            _ => String::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.json.is_none() && self.page.is_none()
    }

    pub(crate) fn write(&self, review: &Review<'_>) -> Result<(), Failure> {
        if let Some(path) = &self.json {
            let mut answer = review.to_answer(ListFormat::OfRuns, self);
            // The warnings of `merge` itself are in no shard's account.
            answer.warnings.add_all(&warnings::printed());
            replace(path, &|_| answer.to_line())?;
        }
        if let Some(path) = &self.page {
            replace(path, &|folder| review.to_page(folder).to_html())?;
        }
        Ok(())
    }
}

fn unless_taken(path: PathBuf, is_ours: fn(&[u8]) -> bool) -> Option<PathBuf> {
    if fs::read(&path).is_ok_and(|bytes| !is_ours(&bytes)) {
        console::warn(&format!(
            "{} is not Testimony's own file, so it stays; remove it, or name another \
             folder with --out",
            path.display()
        ));
        return None;
    }
    Some(path)
}

/// Replaces a file atomically, since several hunts may write it at once. `text_for` gets the file's
/// folder, for relative links.
fn replace(path: &Path, text_for: &dyn Fn(&Path) -> String) -> Result<(), Failure> {
    let folder = path.parent().unwrap_or(Path::new(""));
    let scratch = disk::make_out(folder).and_then(|()| tempfile::tempdir_in(folder));
    let cannot = || format!("{} cannot be written", path.display());
    let scratch = scratch.with_context(cannot).map_err(Failure::Broken)?;
    let fresh = scratch.path().join("part");
    write_to(&fresh, |out| out.write_all(text_for(folder).as_bytes()))?;
    fs::rename(fresh, path)
        .with_context(cannot)
        .map_err(Failure::Broken)
}

//! Chooses and writes the JSON file and the page of many runs.

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use testimony_report::campaign::CampaignPage;

use super::json::ListFormat;
use crate::campaign::results::Results;
use crate::campaign::review::Review;
use crate::campaign::schedule::shard::Shard;
use crate::files::disk;
use crate::files::disk::output::{self, Kind};
use crate::files::disk::scratch::ScratchFile;
use crate::shell::console::{self, warnings};
use crate::shell::failure::Failure;

pub(crate) const RESULTS: &str = "results.json";
const INDEX: &str = "index.html";

const REMEDY: &str = "name another folder with --out, or remove this file";

const JSON: Kind = Kind {
    name: "results that Testimony wrote",
    is_ours: |mut file| {
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).is_ok() && Results::from_json(&bytes).is_ok()
    },
    remedy: REMEDY,
};

const PAGE: Kind = Kind {
    name: "the page of a hunt",
    is_ours: |file| CampaignPage::is_one(&output::start_of(file)),
    remedy: REMEDY,
};

/// Where results are kept. By default they are kept nowhere.
#[derive(Clone, Default)]
pub(crate) struct ResultFiles {
    pub(crate) json: Option<PathBuf>,
    pub(crate) page: Option<PathBuf>,
    /// Keeps other commands from these files.
    _claim: Option<Arc<ScratchFile>>,
}

impl ResultFiles {
    /// A shard of `run` keeps its JSON for `merge`.
    pub(crate) fn claim_for_shard(out: &Path, shard: Option<Shard>) -> Result<Self, Failure> {
        match shard {
            Some(shard) => ResultFiles::claim(out, &shard.file_name(), None),
            None => Ok(ResultFiles::default()),
        }
    }

    /// A JSON file, and a page that differs from it only in its extension.
    pub(crate) fn claim_with_page(out: &Path, json: &str) -> Result<Self, Failure> {
        ResultFiles::claim(out, json, Some(&json.replace(".json", ".html")))
    }

    /// The files of a hunt, or of a shard of one.
    pub(crate) fn claim_for_hunt(out: &Path, shard: Option<Shard>) -> Result<Self, Failure> {
        match shard {
            Some(shard) => ResultFiles::claim_with_page(out, &shard.file_name()),
            None => ResultFiles::claim(out, RESULTS, Some(INDEX)),
        }
    }

    /// Takes these names in `out`. While another command has them, it adds a number to both, so
    /// that neither command replaces the other's findings.
    fn claim(out: &Path, json: &str, page: Option<&str>) -> Result<Self, Failure> {
        let numbered = |name: &str, number: u32| match number {
            1 => name.to_owned(),
            _ => name.replacen('.', &format!("-{number}."), 1),
        };

        let mut number = 1;
        let claim = loop {
            let name = numbered(json, number);
            match disk::make_out(out).and_then(|()| ScratchFile::claim(out, &name)) {
                Ok(None) => number += 1,
                // A folder that cannot be written gets its warning when the results are due.
                claim => break claim.ok().flatten(),
            }
        };

        let json = out.join(numbered(json, number));
        let page = page.map(|page| out.join(numbered(page, number)));
        output::check(&json, JSON)?;
        if let Some(page) = &page {
            output::check(page, PAGE)?;
        }
        if number > 1 {
            console::tell(&format!(
                "another command is at work in {}, so these results go to {}",
                out.display(),
                json.display()
            ));
        }
        Ok(ResultFiles {
            json: Some(json),
            page,
            _claim: claim.map(Arc::new),
        })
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
            write(path, JSON, &answer.to_line())?;
        }
        if let Some(path) = &self.page {
            let folder = path.parent().unwrap_or(Path::new(""));
            write(path, PAGE, &review.to_page(folder).to_html())?;
        }
        Ok(())
    }
}

fn write(path: &Path, kind: Kind, text: &str) -> Result<(), Failure> {
    disk::make_out(disk::folder_of(path))
        .with_context(|| format!("{} cannot be written", path.display()))
        .map_err(Failure::Broken)?;
    output::write(path, kind, |out| out.write_all(text.as_bytes()))
}

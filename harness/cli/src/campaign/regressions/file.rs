//! The file of a regression. All but its plan stands in TOML comments, so the file is a valid plan.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;
use testimony_engine::Plan;
use xxhash_rust::xxh64::xxh64;

use super::FOLDER;
use crate::campaign::repetition::occurrences::RunsWith;
use crate::files::disk::output::Kind;
use crate::shell::failure::placed;

const HEAD: &str = "# `testimony run` and `testimony hunt` try this plan first. Commit it.";
/// Begins the line that names the finding.
const FOUND: &str = "# found: ";
/// Begins the line that says how often the plan is run.
const RUNS: &str = "# runs:";
/// Begins the line that says how many of those runs need each occurrence, in JSON.
const NEEDS: &str = "# runs with:";
/// The line after which the plan from before shrinking follows, and the start of each of its lines.
const UNSHRUNK: &str = "# The plan from before shrinking, which a few more runs have:";
const QUOTE: &str = "#|";

pub(crate) const KIND: Kind = Kind {
    name: "a regression as `keep` wrote it",
    is_ours: |file| io::read_to_string(file).is_ok_and(|text| is_unedited(&text)),
    remedy: "rename this file",
};

pub(crate) struct Regression {
    pub(crate) plan: Plan,
    pub(crate) runs: u64,
    pub(crate) needs: RunsWith,
    pub(crate) unshrunk: Option<Plan>,
}

/// The file of a plan's regression. The same plan has the same name.
pub(crate) fn path_of(plan: &Plan) -> PathBuf {
    let hash = xxh64(portable_text(plan).as_bytes(), 0) >> u32::BITS;
    let name = plan
        .system_name()
        .replace(|letter: char| !letter.is_alphanumeric(), "-");
    Path::new(FOLDER).join(format!("{name}-{hash:08x}.toml"))
}

fn portable_text(plan: &Plan) -> String {
    #[cfg(feature = "cli")]
    let plan = &crate::running::virtual_lab::portable(plan);
    let mut plan = plan.clone();
    plan.keys.server.ran = None;
    plan.to_toml()
}

/// Whether a text is a regression to which the user has added nothing, such as a comment.
fn is_unedited(text: &str) -> bool {
    let finding = text.lines().find_map(|line| line.strip_prefix(FOUND));
    Regression::parse(text).is_ok_and(|kept| kept.to_text(finding.unwrap_or_default()) == text)
}

impl Regression {
    pub(crate) fn to_text(&self, finding: &str) -> String {
        let finding = finding.replace(char::is_control, " ");
        let mut text = format!("{HEAD}\n{FOUND}{finding}\n{RUNS} {}\n", self.runs);
        if !self.needs.is_empty() {
            let needs = serde_json::to_string(&self.needs).expect("these are words and numbers");
            text += &format!("{NEEDS} {needs}\n");
        }
        text += &format!("\n{}", portable_text(&self.plan));
        if let Some(plan) = &self.unshrunk {
            text += &format!("\n{UNSHRUNK}\n");
            for line in portable_text(plan).lines() {
                text += &format!("{QUOTE}{line}\n");
            }
        }
        text
    }

    pub(super) fn read(file: &Path) -> anyhow::Result<Self> {
        Regression::parse(&fs::read_to_string(file)?)
    }

    fn parse(text: &str) -> anyhow::Result<Self> {
        let parse = |text: &str| {
            let plan = Plan::from_toml(text);
            plan.map_err(|error| placed(error, "the plan", text))
        };
        let plan = parse(text)?;

        let line_after = |start| text.lines().find_map(|line| line.strip_prefix(start));
        let runs = match line_after(RUNS) {
            Some(text) => text.trim().parse().ok().filter(|runs| *runs > 0),
            None => Some(1),
        };
        let runs = runs.with_context(|| format!("`{RUNS}` takes a number from 1"))?;
        let mut needs: RunsWith = serde_json::from_str(line_after(NEEDS).unwrap_or("{}"))
            .with_context(|| format!("`{NEEDS}` takes counts such as {{\"election\":3}}"))?;
        // The user may have lowered the number of runs.
        for needed in needs.values_mut() {
            *needed = runs.min(*needed);
        }

        let rest = text.lines().skip_while(|line| line.trim_end() != UNSHRUNK);
        let quoted = Vec::from_iter(rest.filter_map(|line| line.strip_prefix(QUOTE)));
        let mut unshrunk = None;
        if !quoted.is_empty() {
            let plan = parse(&quoted.join("\n"));
            unshrunk = Some(plan.context("the plan from before shrinking, in its last comments")?);
        }
        Ok(Regression {
            plan,
            runs,
            needs,
            unshrunk,
        })
    }
}

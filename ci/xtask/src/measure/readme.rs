//! Regenerates the README's example of a violation: its story, and the report's picture of it.

use std::fs;

use anyhow::{Context, Result, ensure};

use super::region;
use crate::toolbox;

/// A simulated run, so the output is the same on every machine.
const RUN: &str = "run --lab sim --bug stale-leader-read --time 5s --seed 1";
const PICTURE: &str = "docs/start/violation.svg";

/// Makes the run, and writes the README's excerpt and the picture.
pub(crate) fn write() -> Result<()> {
    let out = toolbox::root().join("target").join("readme");
    let folder = out.display().to_string();
    let words = Vec::from_iter(RUN.split(' ').chain(["--out", &folder]));
    let answer = toolbox::output(&toolbox::program()?, &words)?;
    ensure!(answer.code == Some(1), "`testimony {RUN}` found nothing");
    let mut paragraphs = answer.stdout.split("\n\n");
    let verdict = paragraphs.next().unwrap_or_default();
    let story = paragraphs.find(|it| it.contains(" s    "));
    let story = story.context("the output has no story")?;
    let excerpt = format!("```text\n$ testimony {RUN}\n{verdict}\n\n{story}\n```");
    region::replace("README.md", "readme", &excerpt)?;
    let report = fs::read_to_string(out.join("latest").join("report.html"))?;
    let picture = first_picture(&report).context("the report has no timeline")?;
    fs::write(toolbox::root().join(PICTURE), picture).context(PICTURE)
}

/// The report's first drawing as a file of its own, on a white card that also suits dark pages.
fn first_picture(report: &str) -> Option<String> {
    let (_, rest) = report.split_once("<div class=\"drawing narrow\">")?;
    let (tag, content) = rest.split_once("</svg>")?.0.split_once('>')?;
    let (attributes, size) = tag.split_once("viewBox=\"0 0 ")?;
    let (width, height) = size.trim_end_matches('"').split_once(' ')?;
    // The margin keeps the labels off the edge of the card.
    let (width, height) = (width.parse::<f64>().ok()?, height.parse::<f64>().ok()?);
    let (width, height) = (width + 24.0, height + 12.0);
    let size = format!("width=\"{width}\" height=\"{height}\"");
    let (_, style) = report.split_once("<style>")?;
    let (style, _) = style.split_once("</style>")?;
    let rules = style.lines().filter(|line| line.starts_with("svg "));
    let mut picture = format!(
        "{attributes}viewBox=\"-12 -12 {width} {height}\" {size}>\n<style>\n{}\n</style>\n\
         <rect x=\"-12\" y=\"-12\" {size} rx=\"6\" fill=\"#fff\"/>\n{content}\n</svg>\n",
        Vec::from_iter(rules).join("\n")
    );
    // Not every viewer knows CSS variables, so insert the colours of the light theme.
    let (light, _) = style.split_once('}')?;
    for (name, value) in light.split(';').filter_map(|it| it.split_once(':')) {
        picture = picture.replace(&format!("var({})", name.trim()), value.trim());
    }
    Some(picture)
}

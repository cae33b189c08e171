//! Regenerates the example of a violation in the README and in the manual, with its pictures.

use std::fmt::Write;
use std::fs;

use anyhow::{Context, Result, ensure};

use crate::launcher::{self, VIOLATION};
use crate::region;
use crate::toolbox;

/// The arguments of the example run. It is simulated, so its output is the same on every machine.
const RUN: &str = "run --lab sim --bug stale-leader-read --time 5s --seed 1";
const PICTURE: &str = "docs/start/violation.svg";
const PAGE: &str = "docs/start/report.md";
const OVERVIEW: &str = "docs/start/report.svg";
/// The headings in the HTML report whose drawings the overview shows.
const SECTIONS: [&str; 4] = [
    "The contradiction",
    "Faults",
    "Leader and term",
    "Throughput",
];

/// Makes the run, and writes the README's excerpt, the whole report and the pictures.
pub(crate) fn write() -> Result<()> {
    let out = toolbox::root().join("target").join("readme");
    let folder = out.display().to_string();
    let words: Vec<&str> = RUN.split(' ').chain(["--out", &folder]).collect();
    let answer = launcher::run(&toolbox::program()?, &words, &[])?;
    ensure!(
        answer.code == Some(VIOLATION),
        "`testimony {RUN}` found nothing"
    );

    // The README shows only the verdict and the story, whose lines have times in seconds.
    let mut paragraphs = answer.stdout.split("\n\n");
    let verdict = paragraphs.next().unwrap_or_default();
    let story = paragraphs
        .find(|paragraph| paragraph.contains(" s    "))
        .context("the output has no story")?;
    let excerpt = format!("```text\n$ testimony {RUN}\n{verdict}\n\n{story}\n```");
    region::replace("README.md", "readme", &excerpt)?;

    // The last word is the run's folder, whose name holds the time of day.
    let run = answer.stdout.split_whitespace().last().unwrap_or(&folder);
    let whole = answer.stdout.replace(run, "runs/latest");
    region::replace(
        PAGE,
        "readme",
        &format!("```text\n$ testimony {RUN}\n{whole}```"),
    )?;

    let report = fs::read_to_string(out.join("latest").join("report.html"))?;
    for (file, drawing) in [
        (PICTURE, first_drawing(&report)),
        (OVERVIEW, overview(&report)),
    ] {
        let picture = drawing
            .and_then(|drawing| picture(&report, &drawing))
            .with_context(|| format!("the report lacks a drawing of {file}"))?;
        fs::write(toolbox::root().join(file), picture).context(file)?;
    }
    Ok(())
}

#[derive(Default)]
struct Drawing {
    label: String,
    width: f64,
    height: f64,
    content: String,
}

fn first_drawing(html: &str) -> Option<Drawing> {
    let (_, rest) = html.split_once("<div class=\"drawing narrow\">")?;
    let (svg, _) = rest.split_once("</svg>")?;
    let (tag, content) = svg.split_once('>')?;
    let behind = |start: &str| {
        let (_, value) = tag.split_once(start)?;
        value.split('"').next()
    };
    let (width, height) = behind("viewBox=\"0 0 ")?.split_once(' ')?;
    Some(Drawing {
        label: behind("aria-label=\"")?.to_owned(),
        width: width.parse().ok()?,
        height: height.parse().ok()?,
        content: content.to_owned(),
    })
}

/// The first drawing of each section, one below the other under their headings.
fn overview(report: &str) -> Option<Drawing> {
    let mut all = Drawing {
        label: SECTIONS.join(", "),
        ..Drawing::default()
    };
    for heading in SECTIONS {
        let (_, section) = report.split_once(&format!(">{heading}</h"))?;
        let drawing = first_drawing(section)?;
        let top = all.height + 30.0;
        let content = drawing.content;
        let _ = writeln!(
            all.content,
            "<g transform=\"translate(0 {top})\">\
             <text y=\"-12\" style=\"font:bold 15px sans-serif\">{heading}</text>{content}</g>"
        );
        all.width = all.width.max(drawing.width);
        all.height = top + drawing.height + 8.0;
    }
    Some(all)
}

/// A drawing as a file of its own, on a white card that also suits dark pages.
fn picture(report: &str, drawing: &Drawing) -> Option<String> {
    let Drawing { label, content, .. } = drawing;
    let attributes =
        format!("<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" aria-label=\"{label}\" ");
    // The margin keeps the labels off the edge of the card.
    let width = drawing.width + 24.0;
    let height = drawing.height + 12.0;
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
    for (name, value) in light
        .split(';')
        .filter_map(|declaration| declaration.split_once(':'))
    {
        picture = picture.replace(&format!("var({})", name.trim()), value.trim());
    }
    Some(picture)
}

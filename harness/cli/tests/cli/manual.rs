//! The manual: its pages in the binary, their links, the man pages and the completions.

use std::fs;
use std::path::{Path, PathBuf};

use crate::program::{testimony, text_of, typed};

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The Markdown files in a folder and its subfolders.
pub(crate) fn pages_in(folder: &Path) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for entry in fs::read_dir(folder).expect("the folder can be listed") {
        let path = entry.expect("the folder can be listed").path();
        if path.is_dir() {
            pages.extend(pages_in(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path);
        }
    }
    pages
}

/// The pages in `docs/`, and those that stand beside their code.
fn all_pages() -> Vec<PathBuf> {
    let mut pages = pages_in(&root().join("docs"));
    for linked in pages_in(&root().join("harness/cli/pages")) {
        pages.push(linked.canonicalize().expect("the link leads to a page"));
    }
    pages
}

/// A page without its blocks of code.
fn prose(page: &Path) -> String {
    let text = fs::read_to_string(page).expect("the page is text");
    text.split("```").step_by(2).collect()
}

/// The anchors that GitHub gives the headings of a page.
fn anchors(page: &Path) -> Vec<String> {
    let anchor = |heading: &str| {
        let words = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = |c: &char| c.is_alphanumeric() || "-_ ".contains(*c);
        String::from_iter(words.chars().filter(kept)).replace(' ', "-")
    };
    let text = prose(page);
    let headings = text.lines().filter(|line| line.starts_with('#'));
    headings.map(anchor).collect()
}

#[test]
fn every_page_of_the_manual_is_in_the_binary() {
    let folder = tempfile::tempdir().unwrap();
    for page in all_pages() {
        let name = page.file_name().unwrap().to_str().unwrap();
        let answer = testimony(folder.path(), &["manual", name]).exits_with(0);
        assert_eq!(answer.stdout, fs::read_to_string(&page).unwrap());
    }
    let list = typed(folder.path(), "manual").exits_with(0);
    let parts = list.stdout.lines().skip(1);
    let parts = Vec::from_iter(parts.filter(|line| line.starts_with(char::is_alphabetic)));
    assert_eq!(
        parts[..6].join(" "),
        "Start Guides Reference How it works Evidence Contributing"
    );
    list.says(&["ci Testimony in CI"]);
    typed(folder.path(), "manual cj")
        .exits_with(2)
        .complains(&["no page", "lists all pages"]);
}

#[test]
fn a_word_that_names_no_page_lists_the_pages_that_have_it() {
    let folder = tempfile::tempdir().unwrap();
    let found = typed(folder.path(), "manual Stall").exits_with(0);
    let found = found.says(&["findings", "glossary"]);
    assert!(!found.stdout.contains("  install "), "{}", found.stdout);
}

#[test]
fn a_link_to_a_page_names_it() {
    let folder = tempfile::tempdir().unwrap();
    for link in ["ci", "guides/ci", "docs/guides/ci.md#gitlab"] {
        let page = testimony(folder.path(), &["manual", link]).exits_with(0);
        assert!(page.stdout.starts_with("# "), "{link}: {}", page.stdout);
    }
}

#[test]
fn every_link_leads_to_a_file_and_a_heading_that_exist() {
    let others = "README.md ARCHITECTURE.md CONTRIBUTING.md CHANGELOG.md llms.txt \
                  examples/README.md examples/own-protocol/README.md examples/races/README.md \
                  examples/omnipaxos/README.md targets/known-bugs/README.md";
    let others = others.split(' ').map(|name| root().join(name));
    let mut links = 0;
    let mut broken = Vec::new();
    for page in others.chain(all_pages()) {
        for rest in prose(&page).split("](").skip(1) {
            let (link, _) = rest.split_once(')').expect("a link ends");
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match path {
                "" => page.clone(),
                _ if path.starts_with("https://") => continue,
                _ => page.with_file_name(path),
            };
            let has_anchor =
                || anchor.is_empty() || anchors(&target).iter().any(|known| known == anchor);
            if !(target.exists() && has_anchor()) {
                broken.push(format!("{}: {link}", page.display()));
            }
            links += 1;
        }
    }
    assert!(links > 100 && broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_fields_of_a_verdict_are_listed() {
    let folder = tempfile::tempdir().unwrap();
    let run = "run --lab sim --bug stale-leader-read --time 5s --seed 1";
    typed(folder.path(), run).exits_with(1);
    let verdict = text_of(folder.path(), "runs/latest/verdict.json");
    let verdict: serde_json::Value = serde_json::from_str(&verdict).unwrap();
    let page = text_of(&root(), "docs/reference/json.md");
    for field in verdict.as_object().unwrap().keys() {
        assert!(page.contains(&format!("`{field}`")), "{field} is missing");
    }
}

#[test]
fn the_table_of_limits_has_the_defaults_of_the_options() {
    let folder = tempfile::tempdir().unwrap();
    let help = typed(folder.path(), "run --help").exits_with(0).stdout;
    let page = text_of(&root(), "docs/reference/limits.md").replace(' ', "");
    for option in ["--time-limit", "--out-limit"] {
        let (_, rest) = help.split_once(&format!("{option} <")).expect(option);
        let (_, rest) = rest.split_once("[default:").expect(option);
        let default = rest.split(']').next().unwrap().trim();
        assert!(page.contains(&format!("`{option}`,{default}|")), "{option}");
    }
}

#[test]
fn completions_and_man_pages_have_the_options_and_nothing_hidden() {
    let folder = tempfile::tempdir().unwrap();
    for shell in ["bash", "zsh", "fish"] {
        let script = testimony(folder.path(), &["completions", shell])
            .exits_with(0)
            .says(&["keep-data", "quiet"]);
        assert!(!script.stdout.contains("__exec"), "{shell}");
    }
    typed(folder.path(), "man")
        .exits_with(0)
        .says(&[".TH testimony 1", "Exit codes"]);
    typed(folder.path(), "man --out man1").exits_with(0);
    assert!(text_of(folder.path(), "man1/testimony-run.1").contains("keep\\-data"));
}

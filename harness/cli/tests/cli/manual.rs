//! The manual: its pages in the binary, their links, the man pages and the completions.

use std::fs;
use std::path::{Path, PathBuf};

use crate::program::{file, testimony, text_of, typed};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The Markdown files in a folder and its subfolders.
fn pages_in(folder: &Path) -> Vec<PathBuf> {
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
        .complains(&["no page", "your-system"]);
}

/// Every page of the releases 0.1.0 to 0.1.2.
const RELEASED: &str = "\
    add-a-fault add-a-lab add-a-model add-a-system add-a-workload algorithms benchmarks bugs \
    building campaigns ci clients clusters compose consistency convergence costs etcd exit-codes \
    external faults findings fixing history-format http hunt install isolation-levels known-bugs \
    labs limits maelstrom nats netns omnipaxos-delta-snapshot openraft postgres power-loss \
    promises properties protocols pysyncobj-journal-cleared pysyncobj-snapshot-commit \
    rabbitmq-boot-hang recording redis runs scenario-keys simulation staleness streams systems \
    timing transactions tutorial virtual watches workloads your-model your-system zookeeper";

#[test]
fn the_names_of_pages_in_earlier_releases_still_work() {
    let folder = tempfile::tempdir().unwrap();
    let old_paths = [
        "systems/etcd",
        "docs/ci.md",
        "guides/hunt",
        "concepts/labs",
        "results/systems/etcd",
        "findings/rabbitmq-boot-hang",
        "docs/internals/building.md",
    ];
    for name in RELEASED.split(' ').chain(old_paths) {
        testimony(folder.path(), &["manual", name]).exits_with(0);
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

/// The first block of code on a page that begins with `start`, without that beginning.
fn block(page: &str, start: &str) -> String {
    let text = text_of(&root().join("docs"), page);
    let found = text
        .split("```")
        .find_map(|block| block.strip_prefix(start));
    found.expect(start).to_owned()
}

/// If this fails after a change to the report, run `cargo xtask readme`.
#[test]
fn the_explained_report_is_real_and_its_json_fields_are_listed() {
    let folder = tempfile::tempdir().unwrap();
    let example = block("start/report.md", "text\n$ testimony ");
    let (words, shown) = example.split_once('\n').unwrap();
    let printed = typed(folder.path(), words).exits_with(1).stdout;
    let verdict = text_of(folder.path(), "runs/latest/verdict.json");
    let verdict: serde_json::Value = serde_json::from_str(&verdict).unwrap();
    let run = printed.split_whitespace().last().unwrap();
    assert_eq!(printed.replace(run, "runs/latest"), shown);
    let page = text_of(&root(), "docs/reference/json.md");
    for field in verdict.as_object().unwrap().keys() {
        assert!(page.contains(&format!("`{field}`")), "{field} is missing");
    }
}

#[test]
fn the_home_made_table_is_judged_as_the_page_says() {
    let folder = tempfile::tempdir().unwrap();
    let page = "guides/histories.md";
    file(folder.path(), "calls.csv", block(page, "csv\n"));
    file(folder.path(), "reading.toml", block(page, "toml\n"));
    let example = block(page, "text\n$ testimony ");
    let (words, shown) = example.split_once('\n').unwrap();
    let printed = typed(folder.path(), words).exits_with(1).stdout;
    assert!(
        shown.lines().all(|line| printed.contains(line)),
        "{printed}"
    );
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

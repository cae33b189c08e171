//! What an installed binary tells of itself.

use std::fs;
use std::path::Path;

use crate::program::{testimony, text_of, typed};

#[test]
fn every_page_of_the_manual_is_in_the_binary() {
    let folder = tempfile::tempdir().unwrap();
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("manual");
    let entries = [docs.join("systems"), docs]
        .into_iter()
        .flat_map(|it| fs::read_dir(it).unwrap());
    for page in entries
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_file())
    {
        let name = page.file_name().unwrap().to_str().unwrap();
        let answer = testimony(folder.path(), &["manual", name]).exits_with(0);
        assert_eq!(answer.stdout, fs::read_to_string(&page).unwrap());
    }
    typed(folder.path(), "manual")
        .exits_with(0)
        .says(&["ci Testimony in CI"]);
    typed(folder.path(), "manual cj")
        .exits_with(2)
        .complains(&["no page", "your-system"]);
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

//! Compares an output with what a page shows, apart from what differs between two runs.

use std::path::Path;

/// What may differ, as the attribute `varies` of a block says.
#[derive(Clone, Copy)]
pub(super) enum Varies {
    /// A simulated run and a check print the same bytes every time.
    Nothing,
    /// Counts and times differ, and a busy machine adds remarks. The page's words have to be
    /// printed in their order.
    Figures,
    /// Real servers under faults tell another story each time. That leaves the verdict, and the
    /// lines that name a file or a command.
    Story,
    /// A time limit or `lines` cuts such a story anywhere, so only the verdict is certain.
    Progress,
}

impl Varies {
    pub(super) fn parse(attribute: Option<&str>) -> Self {
        match attribute {
            None => Varies::Nothing,
            Some("figures") => Varies::Figures,
            Some("story") => Varies::Story,
            Some("progress") => Varies::Progress,
            Some(other) => panic!("`varies={other}` is unknown"),
        }
    }

    pub(super) fn fits(self, shown: &str, printed: &str) -> bool {
        match self {
            Varies::Nothing => shown == printed,
            Varies::Figures => has_words(printed, shown),
            Varies::Story => has_words(printed, &frame(shown)),
            Varies::Progress => has_words(printed, shown.lines().next().unwrap_or_default()),
        }
    }
}

/// Calls the newest run `latest`, since the name of its folder holds the time of day.
pub(super) fn with_latest(printed: &str, folder: &Path) -> String {
    let Ok(latest) = folder.join("runs/latest").canonicalize() else {
        return printed.to_owned();
    };
    let name = latest.file_name().expect("a name").to_string_lossy();
    printed.replace(&*name, "latest")
}

/// The first line of an output, and those that name a page or the next command.
fn frame(output: &str) -> String {
    let mut lines = output.lines();
    let mut kept = Vec::from_iter(lines.next());
    kept.extend(lines.filter(|line| line.starts_with("next: ") || line.contains(".html")));
    kept.join("\n")
}

fn has_words(printed: &str, shown: &str) -> bool {
    let mut rest = stable_words(printed);
    stable_words(shown).all(|wanted| rest.any(|word| word == wanted))
}

/// The words that no count or time changes: no numbers, units, `none`, `null` or plural endings.
fn stable_words(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', '\n', ',', ';'])
        .filter(|word| !word.contains(char::is_numeric))
        .filter(|word| !["", "none", "null", "ns", "µs", "ms", "s"].contains(word))
        .map(|word| word.trim_end_matches('s'))
}

#[test]
fn each_kind_of_output_forgives_only_what_varies() {
    let shown = "VIOLATION  seed 1\n  2 writes were lost\nnext: testimony shrink\n";
    let other_figures = shown.replace("2 writes", "1 write");
    let other_story = shown.replace("lost", "stale");

    assert!(!Varies::Nothing.fits(shown, &other_figures));
    assert!(Varies::Figures.fits(shown, &other_figures));
    assert!(!Varies::Figures.fits(shown, &other_story));
    assert!(Varies::Story.fits(shown, &other_story));
    assert!(!Varies::Story.fits(shown, &shown.replace("VIOLATION", "PASS")));
    assert!(!Varies::Story.fits(shown, &shown.replace("shrink", "keep")));
}

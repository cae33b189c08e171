//! The manual's page on faults says what the table says.

use std::fmt::Write;
use std::fs;

use testimony_engine::labs::{Capability, LabKind};
use testimony_engine::{FaultKind, NemesisParams};

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../docs/reference/faults.md"
);
/// Everything behind this line of the page is generated.
const MARK: &str = "<!-- Generated from harness/engine/src/fault/table.rs. -->\n";

fn definitions() -> String {
    let mut text = "| fault | what it does | nodes | weight | in `all` |\n".to_owned();
    text += "|---|---|--:|--:|---|\n";
    for kind in FaultKind::known() {
        let what = kind.description();
        let nodes = kind.nodes_min();
        let weight = NemesisParams::default_weight(kind);
        let all = if kind.is_in_all() {
            "yes"
        } else if kind.is_in_crash_model() {
            "no"
        } else {
            "no†"
        };
        writeln!(text, "| `{kind}` | {what} | {nodes} | {weight} | {all} |").unwrap();
    }
    text
}

/// One row for all faults that the same labs can inject.
fn by_lab() -> String {
    let mut rows: Vec<(String, Vec<String>)> = Vec::new();
    for kind in FaultKind::known() {
        let cell = |lab: &LabKind| [" |", " ✓ |"][usize::from(kind.is_possible_in(lab.name()))];
        let cells: String = LabKind::ALL.iter().map(cell).collect();
        match rows.iter_mut().find(|(known, _)| *known == cells) {
            Some((_, kinds)) => kinds.push(format!("`{kind}`")),
            None => rows.push((cells, vec![format!("`{kind}`")])),
        }
    }
    let labs = Vec::from_iter(LabKind::ALL.iter().map(|lab| lab.name()));
    let names = labs.join(" | ");
    let rule = ":-:|".repeat(labs.len());
    let mut text = format!("| faults | {names} |\n|---|{rule}\n");
    for (cells, kinds) in rows {
        writeln!(text, "| {} |{cells}", kinds.join(", ")).unwrap();
    }
    text
}

#[test]
fn the_page_on_faults_is_up_to_date() {
    let page = fs::read_to_string(PAGE).unwrap();
    let (written, _) = page.split_once(MARK).expect("the page has the mark");
    let all = definitions();
    let labs = by_lab();
    let wanted = format!("{written}{MARK}\n## All faults\n\n{all}\n## By lab\n\n{labs}");
    if std::env::var("INSTA_UPDATE").is_ok_and(|value| value == "always") {
        return fs::write(PAGE, wanted).unwrap();
    }
    let command = "INSTA_UPDATE=always cargo test -p testimony-engine faults::";
    assert!(page == wanted, "the page is stale; run `{command}`");
}

#[test]
fn every_fault_is_possible_in_some_lab() {
    for kind in FaultKind::known() {
        let mut labs = LabKind::ALL.iter();
        assert!(labs.any(|lab| lab.can(kind.needs())), "{kind}");
    }
}

/// One more kind in `all` would change the schedule of every seed. The faults of services do not,
/// because no scenario had services before them.
#[test]
fn no_fault_has_joined_all_since_its_release() {
    let in_all = FaultKind::known().filter(|kind| kind.is_in_all());
    let last = in_all
        .filter(|kind| kind.needs() != Capability::Services)
        .last();
    assert_eq!(last, Some(FaultKind::RollingUpgrade));
}

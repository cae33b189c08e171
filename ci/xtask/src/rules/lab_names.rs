//! Checks that code looks up a lab's properties in the table of labs and never branches on its
//! name, so that a new lab needs only one row and one folder.
//!
//! Outside the table and the lab's own folder, code may choose a lab (`LabKind::Sim`). It may not
//! spell the name, use a constant for it, or compare with a variant. Test code is exempt.

use std::path::Path;

use anyhow::{Result, anyhow};
use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The table of labs, relative to the workspace.
pub(super) const TABLE: &str = "harness/engine/src/labs.rs";

/// The other places that may name every lab.
const EXEMPT: [&str; 5] = [
    // The one `match` that starts a lab.
    "harness/cli/src/running/labs.rs",
    // Tables of a plan's file and pages of the manual are named after labs.
    "harness/engine/src/plan/file.rs",
    "harness/engine/src/plan/keys",
    "harness/cli/src/commands/manual",
    // Compose files have a key `external`.
    "harness/lab/src/labs/compose/project",
];

/// How many tokens before a word are searched for its context.
const CONTEXT: usize = 12;

/// A token's text, and its line.
struct Word {
    text: String,
    line: usize,
}

/// The name of each lab, from the rows `Kind = "name"` of the table.
pub(super) fn names(table: &str) -> Result<Vec<String>> {
    let words = words(table)?;
    let rows = words.windows(2).filter(|pair| pair[0].text == "=");
    let names = rows.filter_map(|pair| unquoted(&pair[1].text));
    Ok(names.map(str::to_owned).collect())
}

/// Each place in one source file that spells a lab's name or compares with its variant.
pub(super) fn findings(file: &Path, text: &str, names: &[String]) -> Result<Vec<String>> {
    let module = file.with_extension("");
    let is_in = |place: &str| module.starts_with(Path::new(place).with_extension(""));
    if is_in(TABLE) || EXEMPT.into_iter().any(is_in) {
        return Ok(Vec::new());
    }
    let is_home = |name: &str| is_in("harness/lab") && module.iter().any(|part| part == name);
    let words = words(text)?;
    let found = (0..words.len()).filter_map(|at| {
        let name = named_at(&words, at).filter(|name| names.contains(name) && !is_home(name))?;
        Some(format!(
            "{}:{}: names the {name} lab; ask its row in {TABLE}",
            file.display(),
            words[at].line
        ))
    });
    Ok(found.collect())
}

/// The word that the code at this place treats as the name of a lab.
fn named_at(words: &[Word], at: usize) -> Option<String> {
    let join = |words: &[Word]| String::from_iter(words.iter().map(|word| word.text.as_str()));
    let word = words[at].text.as_str();
    let before = join(&words[at.saturating_sub(CONTEXT)..at]);
    if let Some(before) = before.strip_suffix("LabKind::") {
        let before = before.trim_end_matches("Some");
        let after = join(&words[at + 1..words.len().min(at + 3)]);
        let is_compared = before.contains("matches!")
            || ["==", "!="]
                .iter()
                .any(|operator| before.ends_with(operator))
            || ["==", "!=", "=>", "|"]
                .iter()
                .any(|operator| after.starts_with(operator));
        return is_compared.then(|| word.to_lowercase());
    }
    match word {
        "VIRTUAL" => Some(word.to_lowercase()),
        "LAB" if before.ends_with("::") => Some(words.get(at.checked_sub(3)?)?.text.clone()),
        // `"process"` is also a field of history events, so it names a lab only shortly after the
        // word "lab".
        "\"process\"" if !before.to_lowercase().replace("label", "").contains("lab") => None,
        _ => unquoted(word).map(str::to_owned),
    }
}

fn unquoted(word: &str) -> Option<&str> {
    word.strip_prefix('"')?.strip_suffix('"')
}

/// The tokens of a file, without brackets, attributes, comments and test code.
fn words(text: &str) -> Result<Vec<Word>> {
    let mut words = Vec::new();
    flatten(text.parse().map_err(|why| anyhow!("{why}"))?, &mut words);
    Ok(words)
}

fn flatten(tokens: TokenStream, words: &mut Vec<Word>) {
    let mut in_attribute = false;
    let mut in_test = false;
    for token in tokens {
        match token {
            TokenTree::Punct(punct) if punct.as_char() == '#' => in_attribute = true,
            TokenTree::Group(group) if std::mem::take(&mut in_attribute) => {
                in_test |= group.stream().to_string().replace(' ', "") == "cfg(test)";
            }
            TokenTree::Group(group) if in_test => in_test = group.delimiter() != Delimiter::Brace,
            TokenTree::Group(group) => flatten(group.stream(), words),
            token if in_test => in_test = token.to_string() != ";",
            token => words.push(Word {
                text: token.to_string(),
                line: token.span().start().line,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(file: &str, code: &str) -> usize {
        let table = r#"labs! { Process = "process" {} Netns = "netns" {} Sim = "sim" {} }"#;
        let found = findings(Path::new(file), code, &names(table).unwrap());
        found.unwrap().len()
    }

    #[test]
    fn rejects_a_name_outside_the_table_and_the_folder_of_its_lab() {
        for code in [
            r#"fn f() { plan.lab == "sim" }"#,
            r#"const NAME: &str = "sim";"#,
            "fn f() { name == sim::LAB }",
            "fn f() { kind != LabKind::Sim }",
            "fn f() { kind == Some(LabKind::Sim) }",
            "fn f() { matches!(kind, LabKind::Sim) }",
            "fn f() { match kind { LabKind::Sim => 1, _ => 2 } }",
            r#"#[cfg(test)] mod tests; fn f() { format!("{}", "sim") }"#,
        ] {
            assert_eq!(count("harness/report/src/json.rs", code), 1, "{code}");
            assert_eq!(count("harness/lab/src/labs/local.rs", code), 1, "{code}");
            assert_eq!(
                count("harness/lab/src/labs/sim/world.rs", code),
                0,
                "{code}"
            );
            assert_eq!(count(TABLE, code), 0, "{code}");
        }
        let process = r#"fn f() { match plan.lab.as_str() { "process" => 1, _ => 2 } }"#;
        assert_eq!(count("harness/cli/src/main.rs", process), 1);
    }

    #[test]
    fn accepts_a_choice_a_row_a_comment_and_a_test() {
        for code in [
            "fn f() { Scenario { lab: Some(LabKind::Sim.name().into()) } }",
            "fn f() { plan.lab_kind().row().has_addresses }",
            r#"fn f() { event["process"] }"#,
            "/// \"sim\"\nfn f() {}",
            r#"#[cfg(test)] mod tests { const LAB: &str = "sim"; }"#,
        ] {
            assert_eq!(count("harness/report/src/json.rs", code), 0, "{code}");
        }
    }
}

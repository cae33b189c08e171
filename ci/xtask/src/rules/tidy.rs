//! Rules that no compiler checks: the size of lines, functions, files and folders, module docs,
//! leftovers, dense idioms, the names of files and types, and where the checker may name a kind of
//! object.
//!
//! A function counts from its signature's line to its closing brace. Tests are code too: the rules
//! hold for them as well, but for the length of files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

use super::idioms::IdiomCounts;
use super::modules::Modules;
use super::names;
use crate::toolbox;

const COLUMNS: usize = 100;
const FUNCTION_LINES: usize = 100;
const FILE_LINES: usize = 800;
const FOLDER_FILES: usize = 12;
const FOLDERS: [&str; 7] = [
    "histories",
    "checker",
    "targets",
    "harness",
    "ci",
    "fuzz",
    "examples",
];
const VAGUE_NAMES: [&str; 6] = ["utils", "util", "common", "helpers", "manager", "misc"];

/// Checks the workspace's Rust files against the style rules, and fails with each breach.
pub(crate) fn check() -> Result<()> {
    let mut findings = named_kinds(&Modules::read(Path::new("checker/src/lib.rs"))?);

    let mut files = Vec::new();
    let mut idioms = IdiomCounts::default();
    for folder in FOLDERS {
        for file in sources(&toolbox::root().join(folder))? {
            let text = fs::read_to_string(&file).with_context(|| file.display().to_string())?;
            let name = relative_to_workspace(&file);
            let syntax = syn::parse_file(&text).with_context(|| name.clone())?;
            findings.extend(judge(&name, &text, &syntax));
            idioms.add(&syntax);
            files.push(name);
        }
    }

    // The remaining rules are about the whole workspace, a folder or a crate.
    idioms.table().lines().for_each(toolbox::say);
    findings.extend(idioms.findings());
    findings.extend(full_folders(&files));
    findings.extend(duplicate_type_names(&files)?);

    if !findings.is_empty() {
        bail!("{} untidy places:\n{}", findings.len(), findings.join("\n"));
    }
    Ok(())
}

fn relative_to_workspace(file: &Path) -> String {
    let relative = file.strip_prefix(toolbox::root()).unwrap_or(file);
    relative.display().to_string()
}

/// Reports the types that share a name within a crate, for each crate root among `files`.
fn duplicate_type_names(files: &[String]) -> Result<Vec<String>> {
    let mut findings = Vec::new();
    for file in files {
        if file.ends_with("/src/lib.rs") || file.ends_with("/src/main.rs") {
            let modules = Modules::read(Path::new(file))?;
            findings.extend(names::shared(&modules, |source: &Path| {
                Ok(fs::read_to_string(toolbox::root().join(source))?)
            })?);
        }
    }
    Ok(findings)
}

fn full_folders(files: &[String]) -> Vec<String> {
    let mut counts = BTreeMap::new();
    let in_src = files.iter().filter(|file| file.contains("/src/"));
    for (folder, _) in in_src.filter_map(|file| file.rsplit_once('/')) {
        *counts.entry(folder).or_insert(0) += 1;
    }
    counts
        .into_iter()
        .filter(|(_, count)| *count > FOLDER_FILES)
        .map(|(folder, count)| {
            format!("{folder}: {count} files; group them (at most {FOLDER_FILES})")
        })
        .collect()
}

/// Lists the places in the checker that name a variant of the history's `Model` outside of
/// `objects`. The searches must not know specific objects.
fn named_kinds(checker: &Modules) -> Vec<String> {
    let is_variant =
        |name: &str| name.starts_with(char::is_uppercase) && name.contains(char::is_lowercase);
    let mut findings = Vec::new();
    for module in &checker.0 {
        if module.path.get(1).is_some_and(|top| top == "objects") {
            continue;
        }
        for (written, line) in &module.imports.paths {
            if let [source, .., model, name] =
                &checker.resolve(&module.path, written, &|_| true)[..]
                && source == "testimony_core"
                && model == "Model"
                && (name == "*" || is_variant(name))
            {
                let file = module.file.display();
                findings.push(format!(
                    "{file}:{line}: names `Model::{name}`; move this into `objects/`"
                ));
            }
        }
    }
    findings
}

fn sources(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.is_dir() && !path.ends_with("target") {
            found.extend(sources(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

fn judge(name: &str, text: &str, file: &syn::File) -> Vec<String> {
    let mut findings = Vec::new();
    let stem = Path::new(name)
        .file_stem()
        .and_then(|stem| stem.to_str())
        .unwrap_or_default();
    if VAGUE_NAMES.contains(&stem) {
        findings.push(format!(
            "{name}: a file is named after its main type, not `{stem}`"
        ));
    }
    if !text.starts_with("//!") {
        findings.push(format!(
            "{name}: begins without `//!` saying what it is for"
        ));
    }
    findings.extend(judge_lines(name, text));
    let body = body_lines(file, text);
    if body > FILE_LINES && !name.contains("/tests/") {
        findings.push(format!(
            "{name}: {body} lines without tests; split it (at most {FILE_LINES})"
        ));
    }
    let mut lengths = FunctionLengths { name, findings };
    lengths.visit_file(file);
    lengths.findings
}

fn judge_lines(name: &str, text: &str) -> Vec<String> {
    let leftover = ["FIX", "ME"].concat();
    let mut findings = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        // A string may be as long as what it quotes, and a row of a table cannot be broken.
        let unbreakable = line.contains('"') || line.trim_start().starts_with("//! |");
        if line.chars().count() > COLUMNS && !unbreakable {
            findings.push(format!("{name}:{number}: longer than {COLUMNS} columns"));
        }
        if line.contains(&leftover) {
            findings.push(format!("{name}:{number}: a leftover `{leftover}`"));
        }
    }
    findings
}

/// The number of lines before the inline test module. A bare `mod tests;` may stand at the top, and
/// is ignored.
fn body_lines(file: &syn::File, text: &str) -> usize {
    let is_tests = |item: &&syn::Item| match item {
        syn::Item::Mod(module) => module.ident == "tests" && module.content.is_some(),
        _ => false,
    };
    file.items
        .iter()
        .find(is_tests)
        .map_or(text.lines().count(), |item| item.span().start().line)
}

struct FunctionLengths<'a> {
    name: &'a str,
    findings: Vec<String>,
}

impl FunctionLengths<'_> {
    fn measure(&mut self, signature: &syn::Signature, body: &syn::Block) {
        let start = signature.span().start().line;
        let lines = body.span().end().line + 1 - start;
        if lines > FUNCTION_LINES && !is_table(body) {
            let file = self.name;
            let function = &signature.ident;
            let finding = format!(
                "{file}:{start}: `{function}` has {lines} lines (at most {FUNCTION_LINES})"
            );
            self.findings.push(finding);
        }
    }
}

/// Whether a function only passes on the value of one `match`, as `fmt` does with a text. Such a
/// table grows with its enum, and two halves of it would not be checked for missing variants.
fn is_table(body: &syn::Block) -> bool {
    let [syn::Stmt::Expr(syn::Expr::MethodCall(call), None)] = &body.stmts[..] else {
        return false;
    };
    matches!(call.args.first(), Some(syn::Expr::Match(_)))
}

impl<'ast> Visit<'ast> for FunctionLengths<'_> {
    fn visit_item_fn(&mut self, function: &'ast syn::ItemFn) {
        self.measure(&function.sig, &function.block);
        visit::visit_item_fn(self, function);
    }

    fn visit_impl_item_fn(&mut self, function: &'ast syn::ImplItemFn) {
        self.measure(&function.sig, &function.block);
        visit::visit_impl_item_fn(self, function);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings_in(name: &str, text: &str) -> Vec<String> {
        judge(name, text, &syn::parse_file(text).unwrap())
    }

    #[test]
    fn a_long_line_a_long_function_and_a_missing_header_are_found() {
        let long = format!(
            "fn f() {{\n{}}}\n// {}\n",
            "    g();\n".repeat(100),
            "x".repeat(100)
        );
        let findings = findings_in("a/utils.rs", &long).join("\n");
        for claim in [
            "named after",
            "without `//!`",
            "longer than 100",
            "`f` has 102 lines",
        ] {
            assert!(findings.contains(claim), "{claim:?} is not in {findings}");
        }
    }

    #[test]
    fn a_file_has_at_most_800_lines_before_its_tests() {
        let findings = |head, lines| {
            findings_in("a/b.rs", &format!("//!\n{head}{}", "\n".repeat(lines))).len()
        };
        assert_eq!(findings("mod tests;", 799), 0);
        assert_eq!(findings("mod tests;", 800), 1);
        assert_eq!(findings("mod tests {}", 800), 0);
    }

    #[test]
    fn a_folder_of_sources_has_at_most_twelve_files() {
        let files: Vec<String> = [("a/src", 12), ("a/src/b", 13), ("a/tests", 13)]
            .into_iter()
            .flat_map(|(folder, count)| (0..count).map(move |n| format!("{folder}/{n}.rs")))
            .collect();
        assert_eq!(
            full_folders(&files),
            ["a/src/b: 13 files; group them (at most 12)"]
        );
    }

    #[test]
    fn only_objects_and_tests_name_a_kind() {
        let text = "use testimony_core::{Model as Kind, Model::Log};
            fn f() { matches!(kind, Kind::Queue); testimony_core::Model::Set; }
            fn g() { Kind::ALL; Kind::name; Model::State; } // Kind::Mutex
            #[cfg(test)] fn h() { Kind::Counter; }";
        let files = [
            ("lib.rs", "mod objects; mod search;"),
            ("objects.rs", text),
            ("search.rs", text),
        ];
        let expected = [(1, "Log"), (2, "Queue"), (2, "Set")].map(|(line, name)| {
            format!("search.rs:{line}: names `Model::{name}`; move this into `objects/`")
        });
        assert_eq!(named_kinds(&Modules::of(&files)), expected);
    }

    #[test]
    fn a_short_file_with_a_header_is_tidy() {
        let text = "//! What it is for.\n\nfn f() {}\n";
        assert!(findings_in("a/thing.rs", text).is_empty());
    }
}

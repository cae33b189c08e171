//! Compares the public items of the libraries with a committed list. A released item stays for
//! ever, so a new one has to be a visible decision.
//!
//! The lint `unreachable_pub` makes sure that an item which says `pub` is exported. The list has
//! no paths, so that moving an item within its crate changes nothing. Macros are not expanded.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use cargo_metadata::MetadataCommand;
use syn::{Fields, ImplItem, Item, TraitItem, Type, UseTree, Visibility};

use super::imports::only_in_tests;
use super::modules::Modules;
use crate::toolbox;

const LIST: &str = "ci/api/public.txt";

/// Fails, naming each item that came or went.
pub(crate) fn check() -> Result<()> {
    let listed = fs::read_to_string(toolbox::root().join(LIST)).context(LIST)?;
    let changes = changes(&listed, &present()?);
    ensure!(
        changes.is_empty(),
        "the public items differ from {LIST}:\n{}\nMake a new item `pub(crate)`, or list it with \
         `cargo xtask public --accept`.",
        changes.join("\n")
    );
    Ok(())
}

/// Writes the list anew.
pub(crate) fn accept() -> Result<()> {
    fs::write(toolbox::root().join(LIST), present()?).context(LIST)
}

/// Two modules may have items of one name, so lines are counted.
fn changes(listed: &str, present: &str) -> Vec<String> {
    let mut counts = BTreeMap::<&str, i32>::new();
    for (text, step) in [(listed, -1), (present, 1)] {
        text.lines()
            .for_each(|line| *counts.entry(line).or_default() += step);
    }
    let changed = counts.into_iter().filter(|it| it.1 != 0);
    changed
        .map(|(line, count)| format!("{} {line}", if count > 0 { '+' } else { '-' }))
        .collect()
}

fn present() -> Result<String> {
    let manifest = toolbox::root().join("Cargo.toml");
    let metadata = MetadataCommand::new()
        .manifest_path(manifest)
        .no_deps()
        .exec()?;
    let mut lines = Vec::new();
    for package in metadata
        .workspace_packages()
        .iter()
        .filter(|it| it.publish.is_none())
    {
        for library in package.targets.iter().filter(|it| it.is_lib()) {
            let root = library.src_path.strip_prefix(&metadata.workspace_root)?;
            for module in Modules::read(root.as_std_path())?
                .0
                .iter()
                .filter(|it| !it.inline)
            {
                let file =
                    syn::parse_file(&fs::read_to_string(toolbox::root().join(&module.file))?)?;
                let items = file.items.iter().flat_map(public);
                lines.extend(items.map(|it| format!("{} {it}\n", package.name)));
            }
        }
    }
    lines.sort();
    Ok(lines.concat())
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// A line for the item if it is public, or for each public item in it.
fn public(item: &Item) -> Vec<String> {
    let (visibility, line) = match item {
        Item::Fn(it) => (&it.vis, format!("fn {}", it.sig.ident)),
        Item::Const(it) => (&it.vis, format!("const {}", it.ident)),
        Item::Static(it) => (&it.vis, format!("static {}", it.ident)),
        Item::Type(it) => (&it.vis, format!("type {}", it.ident)),
        Item::Use(it) => (&it.vis, format!("use {}", exported(&it.tree).join(" "))),
        Item::Struct(it) => (
            &it.vis,
            format!("struct {}{}", it.ident, fields(&it.fields)),
        ),
        Item::Enum(it) => {
            let variants = it.variants.iter().map(|it| format!(" {}", it.ident));
            (
                &it.vis,
                format!("enum {}{}", it.ident, String::from_iter(variants)),
            )
        }
        Item::Trait(it) => {
            let members = it.items.iter().filter_map(|member| match member {
                TraitItem::Fn(it) => Some(format!(" {}", it.sig.ident)),
                TraitItem::Const(it) => Some(format!(" {}", it.ident)),
                TraitItem::Type(it) => Some(format!(" {}", it.ident)),
                _ => None,
            });
            (
                &it.vis,
                format!("trait {}{}", it.ident, String::from_iter(members)),
            )
        }
        Item::Mod(it) if !only_in_tests(&it.attrs) => {
            let inner = it.content.iter().flat_map(|it| &it.1).flat_map(public);
            return inner
                .chain(is_public(&it.vis).then(|| format!("mod {}", it.ident)))
                .collect();
        }
        Item::Impl(it) => {
            let owner = match &*it.self_ty {
                Type::Path(it) => it.path.segments.last().map(|it| it.ident.to_string()),
                _ => None,
            };
            let owner = owner.unwrap_or_default();
            let members = it.items.iter().filter_map(|member| match member {
                ImplItem::Fn(it) if is_public(&it.vis) => Some(("fn", &it.sig.ident)),
                ImplItem::Const(it) if is_public(&it.vis) => Some(("const", &it.ident)),
                _ => None,
            });
            return members
                .map(|(kind, name)| format!("{kind} {owner}::{name}"))
                .collect();
        }
        _ => return Vec::new(),
    };
    Vec::from_iter(is_public(visibility).then_some(line))
}

fn fields(fields: &Fields) -> String {
    let public = fields.iter().enumerate().filter(|it| is_public(&it.1.vis));
    let names = public.map(|(at, it)| {
        it.ident
            .as_ref()
            .map_or(format!(" {at}"), |it| format!(" {it}"))
    });
    names.collect()
}

fn exported(tree: &UseTree) -> Vec<String> {
    match tree {
        UseTree::Path(it) => exported(&it.tree),
        UseTree::Name(it) => vec![it.ident.to_string()],
        UseTree::Rename(it) => vec![it.rename.to_string()],
        UseTree::Glob(_) => vec!["*".to_owned()],
        UseTree::Group(it) => it.items.iter().flat_map(exported).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_public_functions_and_fields_are_changes() {
        let list = |code: &str| {
            let file = syn::parse_file(code).unwrap();
            Vec::from_iter(file.items.iter().flat_map(public)).join("\n")
        };
        let old = list("pub struct A { b: u8 } pub fn c() {}");
        let new = list(
            "pub struct A { pub b: u8 } pub fn c() {} mod d { pub fn c() {} }
            impl A { pub fn e() {} pub(crate) fn f() {} } #[cfg(test)] mod g { pub fn h() {} }",
        );
        assert_eq!(
            changes(&old, &new),
            ["+ fn A::e", "+ fn c", "- struct A", "+ struct A b"]
        );
    }
}

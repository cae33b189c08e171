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
        "the public items differ from {LIST}:\n{}\nMake a new item `pub(crate)`, or \
         `#[doc(hidden)]` if only our own crates need it. Then list what is left with `cargo xtask \
         public --accept`.",
        changes.join("\n")
    );
    Ok(())
}

/// Writes the list anew.
pub(crate) fn accept() -> Result<()> {
    fs::write(toolbox::root().join(LIST), present()?).context(LIST)
}

/// The added and the removed lines. Lines are counted, as two modules may have items of one name.
fn changes(listed: &str, present: &str) -> Vec<String> {
    let mut counts = BTreeMap::<&str, i32>::new();
    for (text, step) in [(listed, -1), (present, 1)] {
        text.lines()
            .for_each(|line| *counts.entry(line).or_default() += step);
    }
    let changed = counts.into_iter().filter(|(_, count)| *count != 0);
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
        .filter(|package| package.publish.is_none())
    {
        for library in package.targets.iter().filter(|target| target.is_lib()) {
            let root = library.src_path.strip_prefix(&metadata.workspace_root)?;
            let Modules(modules) = Modules::read(root.as_std_path())?;
            for module in modules.iter().filter(|module| !module.inline) {
                let file =
                    syn::parse_file(&fs::read_to_string(toolbox::root().join(&module.file))?)?;
                let items = file.items.iter().flat_map(public);
                lines.extend(items.map(|line| format!("{} {line}\n", package.name)));
            }
        }
    }
    lines.sort();
    Ok(lines.concat())
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// Lists the public API that an item declares, in lines such as `fn parse` or `enum Side Left`.
fn public(item: &Item) -> Vec<String> {
    let line = match item {
        Item::Fn(item) if is_public(&item.vis) => format!("fn {}", item.sig.ident),
        Item::Const(item) if is_public(&item.vis) => format!("const {}", item.ident),
        Item::Static(item) if is_public(&item.vis) => format!("static {}", item.ident),
        Item::Type(item) if is_public(&item.vis) => format!("type {}", item.ident),
        Item::Use(item) if is_public(&item.vis) => {
            format!("use {}", exported(&item.tree).join(" "))
        }
        Item::Struct(item) if is_public(&item.vis) => {
            format!("struct {}{}", item.ident, fields(&item.fields))
        }
        Item::Enum(item) if is_public(&item.vis) => describe_enum(item),
        Item::Trait(item) if is_public(&item.vis) => describe_trait(item),
        Item::Mod(module) if !only_in_tests(&module.attrs) => return public_in_module(module),
        Item::Impl(block) => return public_members(block),
        _ => return Vec::new(),
    };
    vec![line]
}

/// Names an enum and its variants: `enum Option None Some`.
fn describe_enum(definition: &syn::ItemEnum) -> String {
    let mut words = vec![definition.ident.to_string()];
    for variant in &definition.variants {
        words.push(variant.ident.to_string());
    }
    format!("enum {}", words.join(" "))
}

/// Names a trait and its members: `trait Deref Target deref`.
fn describe_trait(definition: &syn::ItemTrait) -> String {
    let mut words = vec![definition.ident.to_string()];
    for member in &definition.items {
        match member {
            TraitItem::Fn(function) => words.push(function.sig.ident.to_string()),
            TraitItem::Const(constant) => words.push(constant.ident.to_string()),
            TraitItem::Type(associated) => words.push(associated.ident.to_string()),
            _ => {}
        }
    }
    format!("trait {}", words.join(" "))
}

/// Lists a module's public items. Those of a private one count too, since they may be re-exported.
fn public_in_module(module: &syn::ItemMod) -> Vec<String> {
    let items = module.content.iter().flat_map(|(_, items)| items);
    let mut lines: Vec<String> = items.flat_map(public).collect();
    if is_public(&module.vis) {
        lines.push(format!("mod {}", module.ident));
    }
    lines
}

/// A line for each public function and constant of an `impl` block.
fn public_members(block: &syn::ItemImpl) -> Vec<String> {
    let segment = match &*block.self_ty {
        Type::Path(named) => named.path.segments.last(),
        _ => None,
    };
    let owner = segment
        .map(|segment| segment.ident.to_string())
        .unwrap_or_default();
    let lines = block.items.iter().filter_map(|member| match member {
        ImplItem::Fn(function) if is_public(&function.vis) => {
            Some(format!("fn {owner}::{}", function.sig.ident))
        }
        ImplItem::Const(constant) if is_public(&constant.vis) => {
            Some(format!("const {owner}::{}", constant.ident))
        }
        _ => None,
    });
    lines.collect()
}

/// The names or positions of the public fields, each after a space.
fn fields(fields: &Fields) -> String {
    let public = fields
        .iter()
        .enumerate()
        .filter(|(_, field)| is_public(&field.vis));
    let names = public.map(|(position, field)| match &field.ident {
        Some(name) => format!(" {name}"),
        None => format!(" {position}"),
    });
    names.collect()
}

fn exported(tree: &UseTree) -> Vec<String> {
    match tree {
        UseTree::Path(path) => exported(&path.tree),
        UseTree::Name(name) => vec![name.ident.to_string()],
        UseTree::Rename(alias) => vec![alias.rename.to_string()],
        UseTree::Glob(_) => vec!["*".to_owned()],
        UseTree::Group(group) => group.items.iter().flat_map(exported).collect(),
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

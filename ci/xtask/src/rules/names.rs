//! Finds types of one crate that share a name.
//!
//! It looks at the structs, enums and traits of modules outside test code. An alias or a re-export
//! is no new type.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result};
use syn::{Ident, Item};

use super::imports::only_in_tests;
use super::modules::Modules;

/// One finding for each shared name. `text` gives the content of a file.
pub(super) fn shared(
    modules: &Modules,
    text: impl Fn(&Path) -> Result<String>,
) -> Result<Vec<String>> {
    let mut places: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut seen = BTreeSet::new();
    // Read only the first file of each module, since further ones are its variants for other
    // platforms.
    for module in modules
        .0
        .iter()
        .filter(|module| !module.inline && seen.insert(&module.path))
    {
        let file = module.file.display();
        let syntax = syn::parse_file(&text(&module.file)?).with_context(|| file.to_string())?;
        for name in types(&syntax.items) {
            let place = format!("{file}:{}", name.span().start().line);
            places.entry(name.to_string()).or_default().push(place);
        }
    }
    places.retain(|_, places| places.len() > 1);
    let finding = |(name, places): (String, Vec<String>)| {
        format!(
            "{}: each is called `{name}`; rename all but one",
            places.join(", ")
        )
    };
    Ok(places.into_iter().map(finding).collect())
}

fn types(items: &[Item]) -> Vec<&Ident> {
    let mut names = Vec::new();
    for item in items {
        match item {
            Item::Struct(declared) if !only_in_tests(&declared.attrs) => {
                names.push(&declared.ident);
            }
            Item::Enum(declared) if !only_in_tests(&declared.attrs) => names.push(&declared.ident),
            Item::Trait(declared) if !only_in_tests(&declared.attrs) => names.push(&declared.ident),
            Item::Mod(module) if !only_in_tests(&module.attrs) => {
                names.extend(module.content.iter().flat_map(|(_, items)| types(items)));
            }
            _ => {}
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_types_that_exist_together_outside_tests_share_a_name() {
        let root = r#"mod a; #[cfg_attr(windows, path = "other.rs")] mod b;
            pub use a::Node as Clock; type Link = u8;
            #[cfg(test)] mod tests { struct Link; }"#;
        let files = [
            ("lib.rs", root),
            (
                "a.rs",
                "struct Node; struct Link;\nmod inner { trait Node {} }",
            ),
            ("b.rs", "enum Node {} struct Clock;"),
            ("other.rs", "struct Clock;"),
        ];
        let text = |file: &Path| {
            let found = files.iter().find(|(name, _)| Path::new(name) == file);
            let &(_, content) = found.context("no such file")?;
            Ok(content.to_owned())
        };
        assert_eq!(
            shared(&Modules::of(&files), text).unwrap(),
            ["a.rs:1, a.rs:2, b.rs:1: each is called `Node`; rename all but one"]
        );
    }
}

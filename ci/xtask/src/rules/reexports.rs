//! Lets `ci/api/check` see the items that one crate of ours re-exports from another.
//!
//! `cargo-semver-checks` reads one crate's rustdoc JSON, and takes an item from another crate for
//! missing. So each crate gets a copy of the items of the others, and its re-exports point there.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Map, Value as Json, json};

/// The fields of rustdoc's JSON whose numbers are the ids of items.
const ID_FIELDS: [&str; 7] = [
    "fields",
    "id",
    "implementations",
    "impls",
    "items",
    "tuple",
    "variants",
];

/// The `crate_id` of the items that a document's own crate defines.
const LOCAL_CRATE: usize = 0;

/// The JSON of each crate, by the name that Rust code uses for it.
type Documents = BTreeMap<String, Json>;

/// Replaces each JSON file in the folder by one that also has the items of the others.
pub(crate) fn inline(folder: &Path) -> Result<()> {
    let mut documents = Documents::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if let Some(name) = path.file_stem().and_then(|stem| stem.to_str())
            && path.extension().is_some_and(|ending| ending == "json")
        {
            let document = serde_json::from_slice(&fs::read(&path)?);
            let document = document.with_context(|| path.display().to_string())?;
            documents.insert(name.to_owned(), document);
        }
    }
    ensure!(!documents.is_empty(), "{} has no JSON", folder.display());

    for name in documents.keys() {
        let whole = merge_reexported_crates(name, &documents);
        fs::write(folder.join(format!("{name}.json")), whole.to_string())?;
    }
    Ok(())
}

/// Merges into a crate's rustdoc JSON the items of the crates that it re-exports from, as if it
/// defined them itself. Each file numbers its items and crates in its own way, so all get new ids.
fn merge_reexported_crates(name: &str, documents: &Documents) -> Json {
    let sources = sources_of(name, documents);
    let mut merger = CrateMerger {
        sources: &sources,
        item_ids: Numbering::default(),
        external_ids: BTreeMap::new(),
    };
    let mut index = Map::new();
    let mut paths = Map::new();
    let mut result = documents[name].clone();

    for source in &sources {
        let document = &documents[source];
        merger.copy_table(source, document, "index", &mut index);
        merger.copy_table(source, document, "paths", &mut paths);
        if source == name {
            let mut renumber = |id| merger.item_ids.id_of(source, document, id);
            renumber_in(&mut result["root"], true, &mut renumber);
        }
    }

    result["external_crates"] = external_crates_json(merger.external_ids);
    result["index"] = index.into();
    result["paths"] = paths.into();
    result
}

/// The crates that are being merged, and the new ids of their items and of other crates.
struct CrateMerger<'a> {
    sources: &'a [String],
    item_ids: Numbering,
    external_ids: BTreeMap<String, usize>,
}

impl CrateMerger<'_> {
    /// Copies one table from the document of the crate `source` into `merged`, with new ids.
    fn copy_table(
        &mut self,
        source: &str,
        document: &Json,
        table: &str,
        merged: &mut Map<String, Json>,
    ) {
        let mut renumber = |id| self.item_ids.id_of(source, document, id);
        for (old_id, entry) in document[table].as_object().into_iter().flatten() {
            let mut entry = entry.clone();
            let is_defined_here = entry["crate_id"] == LOCAL_CRATE;
            let owner = crate_name(document, &entry["crate_id"]);
            entry["crate_id"] = merged_crate_id(owner, self.sources, &mut self.external_ids).into();
            renumber_in(&mut entry, false, &mut renumber);

            // An item may be in several files, but is complete only in that of its own crate.
            let new_id = renumber(old_id.parse().unwrap_or_default()).to_string();
            if is_defined_here || !merged.contains_key(&new_id) {
                merged.insert(new_id, entry);
            }
        }
    }
}

/// Returns the id that the crate `owner` has in the merged JSON. All `sources` become the local
/// crate, and any other is numbered in `external_ids` on its first use.
fn merged_crate_id(
    owner: Option<&str>,
    sources: &[String],
    external_ids: &mut BTreeMap<String, usize>,
) -> usize {
    match owner {
        Some(name) if !sources.iter().any(|source| source == name) => {
            let next = external_ids.len() + 1;
            *external_ids.entry(name.to_owned()).or_insert(next)
        }
        _ => LOCAL_CRATE,
    }
}

/// Builds rustdoc's table of external crates from their names and ids.
fn external_crates_json(external_ids: BTreeMap<String, usize>) -> Json {
    let mut external = Map::new();
    for (other, number) in external_ids {
        let entry = json!({ "name": other, "html_root_url": null, "path": "" });
        external.insert(number.to_string(), entry);
    }
    external.into()
}

/// A crate, and those of ours from which it re-exports, directly or through another.
fn sources_of(name: &str, documents: &Documents) -> Vec<String> {
    let mut sources = vec![name.to_owned()];
    let mut next = 0;
    while let Some(source) = sources.get(next) {
        let document = &documents[source];
        for item in document["index"]
            .as_object()
            .into_iter()
            .flat_map(Map::values)
        {
            let target = &document["paths"][item["inner"]["use"]["id"].to_string()];
            if let Some(other) = crate_name(document, &target["crate_id"])
                && documents.contains_key(other)
                && !sources.iter().any(|known| known == other)
            {
                sources.push(other.to_owned());
            }
        }
        next += 1;
    }
    sources
}

/// The name of another crate, which a document knows by this number.
fn crate_name<'a>(document: &'a Json, number: &Json) -> Option<&'a str> {
    document["external_crates"][number.to_string()]["name"].as_str()
}

/// Gives an item one id, whichever crate names it.
#[derive(Default)]
struct Numbering(BTreeMap<String, u64>);

impl Numbering {
    fn id_of(&mut self, name: &str, document: &Json, id: u64) -> u64 {
        // An item without a path, such as a field, cannot be named from another crate.
        let key = match document["paths"].get(id.to_string()) {
            Some(summary) => format!("{} {}", summary["kind"], summary["path"]),
            None => format!("{name} {id}"),
        };
        let next = self.0.len() as u64;
        *self.0.entry(key).or_insert(next)
    }
}

fn renumber_in(value: &mut Json, has_ids: bool, renumber: &mut dyn FnMut(u64) -> u64) {
    match value {
        Json::Number(id) if has_ids => *value = renumber(id.as_u64().unwrap_or_default()).into(),
        Json::Array(items) => {
            for item in items {
                renumber_in(item, has_ids, renumber);
            }
        }
        Json::Object(fields) => {
            for (name, field) in fields {
                // The names in `links` are those of the items that a comment links to.
                if name == "links" {
                    let ids = field.as_object_mut().into_iter().flat_map(Map::values_mut);
                    ids.for_each(|id| renumber_in(id, true, renumber));
                } else {
                    renumber_in(field, ID_FIELDS.contains(&name.as_str()), renumber);
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reexport_leads_to_the_item_of_the_other_crate_with_its_fields() {
        let facade = json!({
            "root": 1,
            "external_crates": { "7": { "name": "base" } },
            "paths": {
                "1": { "crate_id": 0, "kind": "module", "path": ["facade"] },
                "2": { "crate_id": 7, "kind": "struct", "path": ["base", "Thing"] },
            },
            "index": {
                "0": { "id": 0, "crate_id": 0, "inner": { "use": { "id": 2 } } },
                "1": { "id": 1, "crate_id": 0, "inner": { "module": { "items": [0] } } },
            },
        });
        let base = json!({
            "root": 2,
            "paths": { "0": { "crate_id": 0, "kind": "struct", "path": ["base", "Thing"] } },
            "index": {
                "0": { "id": 0, "crate_id": 0, "inner": { "struct": { "fields": [1] } } },
                "1": { "id": 1, "crate_id": 0, "name": "size", "span": { "begin": [1, 0] } },
            },
        });
        let documents = Documents::from([("facade".into(), facade), ("base".into(), base)]);

        let whole = merge_reexported_crates("facade", &documents);
        let item = |id: &Json| &whole["index"][id.to_string()];
        let export = item(&item(&whole["root"])["inner"]["module"]["items"][0]);
        let thing = item(&export["inner"]["use"]["id"]);
        let field = item(&thing["inner"]["struct"]["fields"][0]);
        assert_eq!(field["name"], "size");
        assert_eq!(field["span"]["begin"], json!([1, 0]));
        assert_eq!(whole["paths"][thing["id"].to_string()]["crate_id"], 0);
    }
}

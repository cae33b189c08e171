//! Writes the manual's reference of JSON fields from the structs that are serialised: their fields,
//! their attributes for serde, and their doc comments. A derived schema would cost every build.

use std::fmt::Write;
use std::fs;

use anyhow::{Context, Result, bail, ensure};
use syn::punctuated::Punctuated;
use syn::{Attribute, Expr, Field, GenericArgument, Item, Lit, Meta, PathArguments, Token, Type};

use crate::region;
use crate::toolbox;

const PAGE: &str = "docs/reference/json.md";
/// Each line names a file below `harness`, a struct in it, and the heading of its table. A struct
/// without a heading only stands inside of others.
const STRUCTS: &str = include_str!("json_reference.txt");

struct Listed {
    name: &'static str,
    heading: String,
    fields: Vec<Field>,
}

pub(crate) fn write() -> Result<()> {
    region::replace(PAGE, "json", &tables()?)
}

fn tables() -> Result<String> {
    let all: Vec<Listed> = STRUCTS.lines().map(Listed::read).collect::<Result<_>>()?;
    let mut tables = Vec::new();
    for listed in all.iter().filter(|listed| !listed.heading.is_empty()) {
        let head = "| field | type | meaning |\n|---|---|---|";
        tables.push(format!(
            "## {}\n\n{head}\n{}",
            listed.heading,
            listed.rows(&all)?
        ));
    }
    Ok(tables.join("\n"))
}

impl Listed {
    fn read(line: &'static str) -> Result<Self> {
        let [file, name, ref heading @ ..] = Vec::from_iter(line.split_whitespace())[..] else {
            bail!("json_reference.txt: `{line}` names no file and struct");
        };
        let text = fs::read_to_string(toolbox::root().join("harness").join(file)).context(file)?;
        for item in syn::parse_file(&text)?.items {
            if let Item::Struct(found) = item
                && found.ident == name
            {
                return Ok(Listed {
                    name,
                    heading: heading.join(" "),
                    fields: found.fields.into_iter().collect(),
                });
            }
        }
        bail!("json_reference.txt: {file} has no struct {name}")
    }

    /// Renders a Markdown table row for each field of the struct, with its name in JSON, its type
    /// and its doc comment. A field whose type is one of `documented_structs` links to that
    /// struct's table.
    fn rows(&self, documented_structs: &[Listed]) -> Result<String> {
        let mut rows = String::new();
        for field in &self.fields {
            let options = serde_options(&field.attrs)?;
            let serde_option = |name: &str| options.iter().find(|meta| meta.path().is_ident(name));
            let shape = Shape::from_type(&field.ty);
            let nested = documented_structs
                .iter()
                .find(|listed| listed.name == shape.name);

            // The fields of a flattened struct appear among those of its parent.
            if serde_option("flatten").is_some() {
                match nested {
                    Some(nested) if nested.heading.is_empty() => {
                        rows += &nested.rows(documented_structs)?;
                    }
                    Some(nested) => writeln!(rows, "| … | | The fields of {}. |", nested.link())?,
                    // Skip a type parameter, whose fields depend on the command.
                    None if shape.name == "T" => {}
                    None => bail!("list {} in json_reference.txt", shape.name),
                }
                continue;
            }

            let rust_name = field
                .ident
                .as_ref()
                .context("a field has no name")?
                .to_string();
            let name = serde_option("rename")
                .and_then(text_of)
                .unwrap_or(rust_name);
            let meaning = documentation(&field.attrs);
            ensure!(
                !meaning.is_empty(),
                "give {}::{name} a doc comment",
                self.name
            );

            let mut json_type = nested.map_or_else(|| shape.in_json().to_owned(), Listed::link);
            if shape.is_list {
                json_type = format!("list of {json_type}");
            }
            if shape.is_optional || serde_option("skip_serializing_if").is_some() {
                json_type.push('?');
            }
            writeln!(rows, "| `{name}` | {json_type} | {meaning} |")?;
        }
        Ok(rows)
    }

    fn link(&self) -> String {
        if self.heading.is_empty() {
            return "object".to_owned();
        }
        let heading = self.heading.to_lowercase();
        format!("[{heading}](#{})", heading.replace(' ', "-"))
    }
}

/// A type without its references, options and lists.
#[derive(Default)]
struct Shape {
    name: String,
    is_list: bool,
    is_optional: bool,
}

impl Shape {
    fn from_type(declared: &Type) -> Self {
        let segment = match declared {
            Type::Reference(reference) => return Shape::from_type(&reference.elem),
            Type::Slice(slice) => return Shape::list_of(&slice.elem),
            Type::Array(array) => return Shape::list_of(&array.elem),
            Type::Path(named) if let Some(last) = named.path.segments.last() => last,
            _ => return Shape::default(),
        };

        // The reference describes an option or a collection by the type that it contains.
        let name = segment.ident.to_string();
        if let PathArguments::AngleBracketed(brackets) = &segment.arguments
            && let Some(GenericArgument::Type(inner)) = brackets.args.first()
        {
            match name.as_str() {
                "Option" => {
                    return Shape {
                        is_optional: true,
                        ..Shape::from_type(inner)
                    };
                }
                "Vec" | "BTreeSet" => return Shape::list_of(inner),
                _ => {}
            }
        }

        Shape {
            name,
            ..Shape::default()
        }
    }

    fn list_of(element: &Type) -> Self {
        Shape {
            is_list: true,
            ..Shape::from_type(element)
        }
    }

    fn in_json(&self) -> &'static str {
        match self.name.as_str() {
            "bool" => "boolean",
            "u8" | "u32" | "u64" | "usize" | "f64" => "number",
            "str" | "String" => "string",
            // These enums are written as their names.
            "Confirmation" | "FaultKind" | "FirstRun" | "Mark" | "Method" | "RunOutcome" => {
                "string"
            }
            "FindingList" => "list of object",
            "Json" | "TroubleList" => "any",
            _ => "object",
        }
    }
}

fn serde_options(attributes: &[Attribute]) -> Result<Vec<Meta>> {
    let mut options = Vec::new();
    for attribute in attributes {
        if attribute.path().is_ident("serde") {
            options.extend(
                attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)?,
            );
        }
    }
    Ok(options)
}

fn documentation(attributes: &[Attribute]) -> String {
    let comments = attributes
        .iter()
        .filter(|attribute| attribute.path().is_ident("doc"));
    let lines = comments.filter_map(|comment| text_of(&comment.meta));
    String::from_iter(lines).trim().to_owned()
}

/// The text of an attribute such as `rename = "cause"`.
fn text_of(attribute: &Meta) -> Option<String> {
    if let Expr::Lit(literal) = &attribute.require_name_value().ok()?.value
        && let Lit::Str(text) = &literal.lit
    {
        return Some(text.value());
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_is_that_of_the_present_types() {
        let page = fs::read_to_string(toolbox::root().join(PAGE)).unwrap();
        assert!(page.contains(&tables().unwrap()), "run `cargo xtask json`");
    }
}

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

pub(crate) fn update_docs() -> Result<()> {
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

    /// Documents the struct's JSON fields as rows of a Markdown table: name, type and meaning.
    fn rows(&self, documented_structs: &[Listed]) -> Result<String> {
        let mut rows = String::new();
        for field in &self.fields {
            let options = serde_options(&field.attrs)?;
            let shape = Shape::from_type(&field.ty);

            // The fields of a flattened struct appear among those of its parent.
            if find_option(&options, "flatten").is_some() {
                rows += &flattened_rows(&shape, documented_structs)?;
                continue;
            }

            let name = json_name(field, &options)?;
            let json_type = describe_type(&shape, &options, documented_structs);
            let meaning = documentation(&field.attrs);
            ensure!(
                !meaning.is_empty(),
                "give {}::{name} a doc comment",
                self.name
            );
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

/// Documents a flattened struct by a link to its table, or by its fields if it has no table.
fn flattened_rows(shape: &Shape, documented_structs: &[Listed]) -> Result<String> {
    match find_struct(documented_structs, &shape.name) {
        Some(nested) if nested.heading.is_empty() => nested.rows(documented_structs),
        Some(nested) => Ok(format!("| … | | The fields of {}. |\n", nested.link())),
        // Skip a type parameter, whose fields depend on the command.
        None if shape.name == "T" => Ok(String::new()),
        None => bail!("list {} in json_reference.txt", shape.name),
    }
}

/// The name under which serde writes a field.
fn json_name(field: &Field, options: &[Meta]) -> Result<String> {
    let rust_name = field.ident.as_ref().context("a field has no name")?;
    let renamed = find_option(options, "rename").and_then(text_of);
    Ok(renamed.unwrap_or_else(|| rust_name.to_string()))
}

/// Describes a field's JSON type, such as `list of string?`. A documented struct becomes a link.
fn describe_type(shape: &Shape, options: &[Meta], documented_structs: &[Listed]) -> String {
    let mut json_type = match find_struct(documented_structs, &shape.name) {
        Some(nested) => nested.link(),
        None => shape.in_json().to_owned(),
    };
    if shape.is_list {
        json_type = format!("list of {json_type}");
    }
    if shape.is_optional || find_option(options, "skip_serializing_if").is_some() {
        json_type.push('?');
    }
    json_type
}

fn find_struct<'a>(structs: &'a [Listed], name: &str) -> Option<&'a Listed> {
    structs.iter().find(|listed| listed.name == name)
}

fn find_option<'a>(options: &'a [Meta], name: &str) -> Option<&'a Meta> {
    options.iter().find(|option| option.path().is_ident(name))
}

/// A type without its references, options and lists.
#[derive(Default)]
struct Shape {
    name: String,
    is_list: bool,
    is_optional: bool,
}

impl Shape {
    /// Takes a Rust type apart. For example, `Option<Vec<u8>>` is an optional list of `u8`.
    fn from_type(declared: &Type) -> Self {
        let segment = match declared {
            Type::Reference(reference) => return Shape::from_type(&reference.elem),
            Type::Slice(slice) => return Shape::list_of(&slice.elem),
            Type::Array(array) => return Shape::list_of(&array.elem),
            Type::Path(named) if let Some(last) = named.path.segments.last() => last,
            _ => return Shape::default(),
        };

        let name = segment.ident.to_string();
        match first_type_argument(&segment.arguments) {
            Some(inner) if name == "Option" => Shape {
                is_optional: true,
                ..Shape::from_type(inner)
            },
            Some(inner) if name == "Vec" || name == "BTreeSet" => Shape::list_of(inner),
            _ => Shape {
                name,
                ..Shape::default()
            },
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

/// The `T` in `<T, ..>`.
fn first_type_argument(arguments: &PathArguments) -> Option<&Type> {
    if let PathArguments::AngleBracketed(brackets) = arguments
        && let Some(GenericArgument::Type(first)) = brackets.args.first()
    {
        return Some(first);
    }
    None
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

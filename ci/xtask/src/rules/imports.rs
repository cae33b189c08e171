//! Finds the paths that one source file names, outside comments and test code.

use proc_macro2::{TokenStream, TokenTree};
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Attribute, Expr, Item, Lit, Meta, Token, UseTree};

/// The segments of a path. A glob import ends in `*`.
pub(super) type Segments = Vec<String>;

/// The names and paths in the items of one module, without its child modules.
#[derive(Default)]
pub(super) struct Imports {
    /// Each path as it is written, with its line.
    pub(super) paths: Vec<(Segments, usize)>,
    /// Each name that a `use` binds, with the path behind it.
    pub(super) bindings: Vec<(String, Segments)>,
    pub(super) definitions: Vec<String>,
}

impl Imports {
    pub(super) fn gather(items: &[Item]) -> Self {
        let mut imports = Self::default();
        items.iter().for_each(|item| imports.visit_item(item));
        imports
    }

    fn flatten(&mut self, mut path: Segments, tree: &UseTree) {
        let (last, alias, span) = match tree {
            UseTree::Path(step) => {
                path.push(step.ident.to_string());
                return self.flatten(path, &step.tree);
            }
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.flatten(path.clone(), tree);
                }
                return;
            }
            UseTree::Name(name) => (name.ident.to_string(), None, name.ident.span()),
            UseTree::Rename(to) => (to.ident.to_string(), Some(&to.rename), to.ident.span()),
            UseTree::Glob(glob) => ("*".to_owned(), None, glob.star_token.span),
        };
        if last != "self" {
            path.push(last);
        }
        let name = alias.map(ToString::to_string).or(path.last().cloned());
        self.bindings.push((name.unwrap_or_default(), path.clone()));
        self.paths.push((path, span.start().line));
    }

    /// Records a path of several segments. A single name is local, or bound by a recorded `use`.
    fn note(&mut self, path: Segments, line: usize) {
        if path.len() > 1 {
            self.paths.push((path, line));
        }
    }

    /// Finds the paths in the tokens of a macro or an attribute. Serde writes its paths as strings.
    fn scan(&mut self, tokens: TokenStream, strings_are_paths: bool) {
        let mut path = Segments::new();
        let mut line = 0;
        let mut colons = 0;
        for token in tokens {
            if matches!(&token, TokenTree::Punct(punct) if punct.as_char() == ':') {
                colons += 1;
                continue;
            }
            if std::mem::take(&mut colons) != 2 || !matches!(token, TokenTree::Ident(_)) {
                self.note(std::mem::take(&mut path), line);
            }
            line = token.span().start().line;
            match token {
                TokenTree::Ident(name) => path.push(name.to_string()),
                TokenTree::Group(group) => self.scan(group.stream(), strings_are_paths),
                TokenTree::Literal(text) if strings_are_paths => {
                    let text = text.to_string().replace('"', "");
                    self.note(text.split("::").map(str::to_owned).collect(), line);
                }
                _ => {}
            }
        }
        self.note(path, line);
    }
}

impl Visit<'_> for Imports {
    fn visit_item(&mut self, item: &Item) {
        let (attributes, name) = match item {
            Item::Const(item) => (&item.attrs, Some(&item.ident)),
            Item::Enum(item) => (&item.attrs, Some(&item.ident)),
            Item::Fn(item) => (&item.attrs, Some(&item.sig.ident)),
            Item::Static(item) => (&item.attrs, Some(&item.ident)),
            Item::Struct(item) => (&item.attrs, Some(&item.ident)),
            Item::Trait(item) => (&item.attrs, Some(&item.ident)),
            Item::Type(item) => (&item.attrs, Some(&item.ident)),
            Item::Macro(item) => (&item.attrs, item.ident.as_ref()),
            Item::Impl(item) => (&item.attrs, None),
            Item::Use(item) => (&item.attrs, None),
            Item::Mod(_) => return,
            _ => return visit::visit_item(self, item),
        };
        if !only_in_tests(attributes) {
            self.definitions.extend(name.map(ToString::to_string));
            visit::visit_item(self, item);
        }
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        if !only_in_tests(&function.attrs) {
            visit::visit_impl_item_fn(self, function);
        }
    }

    fn visit_use_tree(&mut self, tree: &UseTree) {
        self.flatten(Segments::new(), tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if let (None, Some(first)) = (path.leading_colon, path.segments.first()) {
            let segments = path.segments.iter().map(|step| step.ident.to_string());
            self.note(segments.collect(), first.ident.span().start().line);
        }
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        self.visit_path(&call.path);
        self.scan(call.tokens.clone(), false);
    }

    fn visit_meta_list(&mut self, list: &syn::MetaList) {
        self.scan(list.tokens.clone(), list.path.is_ident("serde"));
    }

    /// `pub(in path)` imports nothing.
    fn visit_visibility(&mut self, _: &syn::Visibility) {}
}

/// Whether the item has `#[cfg(test)]` or `#[cfg(all(test, ..))]`.
pub(super) fn only_in_tests(attributes: &[Attribute]) -> bool {
    fn needs_test(meta: &Meta) -> bool {
        meta.path().is_ident("test") || arguments(meta, "all").iter().any(needs_test)
    }
    let mut conditions = attributes
        .iter()
        .flat_map(|attribute| arguments(&attribute.meta, "cfg"));
    conditions.any(|condition| needs_test(&condition))
}

/// The files that `#[path]` and `#[cfg_attr(.., path)]` name for a module.
pub(super) fn path_attribute_values(attributes: &[Attribute]) -> Vec<String> {
    let plain = attributes.iter().map(|attribute| attribute.meta.clone());
    let conditional = plain.clone().flat_map(|meta| arguments(&meta, "cfg_attr"));
    let mut files = Vec::new();
    for meta in plain.chain(conditional) {
        if let Meta::NameValue(pair) = meta
            && pair.path.is_ident("path")
            && let Expr::Lit(value) = pair.value
            && let Lit::Str(file) = value.lit
        {
            files.push(file.value());
        }
    }
    files
}

/// The arguments of `name(..)`; none if `meta` is anything else.
fn arguments(meta: &Meta, name: &str) -> Punctuated<Meta, Token![,]> {
    match meta {
        Meta::List(list) if list.path.is_ident(name) => list
            .parse_args_with(Punctuated::parse_terminated)
            .unwrap_or_default(),
        _ => Punctuated::new(),
    }
}

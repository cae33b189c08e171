//! Reads the modules of a crate, for all platforms and features, and resolves the paths in them.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use super::imports::{Imports, Segments, only_in_tests, path_attribute_values};
use crate::toolbox;

/// The most re-exports that are followed for one name, so that a cycle of imports ends.
const LONGEST_CHAIN: usize = 8;

/// A module outside test code. A module with a file for each platform occurs once for each.
pub(super) struct Module {
    /// The module's path, which begins with `crate`.
    pub(super) path: Segments,
    pub(super) file: PathBuf,
    /// Whether the module is declared inline, between braces in its parent's file.
    pub(super) inline: bool,
    pub(super) imports: Imports,
}

pub(super) struct Modules(pub(super) Vec<Module>);

/// Gives the text of a file, if the file exists.
type ReadFile<'a> = &'a dyn Fn(&Path) -> Option<String>;

/// Decides, for a module's path, whether the names that it imports are followed to their
/// definitions.
type Follow<'a> = &'a dyn Fn(&[String]) -> bool;

impl Modules {
    /// The crate with this root file, which is relative to the workspace.
    pub(super) fn read(root: &Path) -> Result<Self> {
        Self::read_from(root, &|file| {
            fs::read_to_string(toolbox::root().join(file)).ok()
        })
    }

    /// The crate made of these files; the first is its root.
    #[cfg(test)]
    pub(super) fn of(files: &[(&str, &str)]) -> Self {
        let text = |file: &Path| {
            let found = files.iter().find(|(name, _)| Path::new(name) == file);
            found.map(|(_, text)| (*text).to_owned())
        };
        let (root, _) = files[0];
        Self::read_from(Path::new(root), &text).unwrap()
    }

    fn read_from(root: &Path, read_file: ReadFile<'_>) -> Result<Self> {
        let mut modules = Self(Vec::new());
        let submodule_dir = root.with_file_name("");
        let found =
            modules.add_file_if_exists(&["crate".to_owned()], root, &submodule_dir, read_file)?;
        ensure!(found, "cannot read {}", root.display());
        Ok(modules)
    }

    /// Parses the module in `file`, and its child modules in `submodule_dir`. Returns whether the
    /// file exists.
    fn add_file_if_exists(
        &mut self,
        module_path: &[String],
        file: &Path,
        submodule_dir: &Path,
        read_file: ReadFile<'_>,
    ) -> Result<bool> {
        let Some(text) = read_file(file) else {
            return Ok(false);
        };
        let syntax = syn::parse_file(&text).with_context(|| file.display().to_string())?;
        if !only_in_tests(&syntax.attrs) {
            self.add_module(
                module_path,
                file,
                false,
                &syntax.items,
                submodule_dir,
                read_file,
            )?;
        }
        Ok(true)
    }

    /// Adds the module that consists of `items`, and then its child modules recursively, except
    /// those for tests. `submodule_dir` is where the children's files are.
    fn add_module(
        &mut self,
        module_path: &[String],
        file: &Path,
        inline: bool,
        items: &[syn::Item],
        submodule_dir: &Path,
        read_file: ReadFile<'_>,
    ) -> Result<()> {
        self.0.push(Module {
            path: module_path.to_vec(),
            file: file.to_owned(),
            inline,
            imports: Imports::gather(items),
        });

        for item in items {
            if let syn::Item::Mod(child) = item
                && !only_in_tests(&child.attrs)
            {
                let child_path = [module_path, &[child.ident.to_string()]].concat();
                let child_folder = submodule_dir.join(child.ident.to_string());
                self.add_child(child, &child_path, file, &child_folder, read_file)?;
            }
        }
        Ok(())
    }

    /// Adds a module that `parent_file` declares, either as `mod foo { .. }` or as `mod foo;`.
    /// For the `module_path` `crate::foo`, `submodule_dir` is `src/foo`.
    fn add_child(
        &mut self,
        declaration: &syn::ItemMod,
        module_path: &[String],
        parent_file: &Path,
        submodule_dir: &Path,
        read_file: ReadFile<'_>,
    ) -> Result<()> {
        // `mod foo { .. }` has its items in the parent's file.
        if let Some((_braces, items)) = &declaration.content {
            let inline = true;
            return self.add_module(
                module_path,
                parent_file,
                inline,
                items,
                submodule_dir,
                read_file,
            );
        }

        // `mod foo;` usually has them in `foo.rs` or `foo/mod.rs`.
        let foo_rs = submodule_dir.with_extension("rs");
        let mod_rs = submodule_dir.join("mod.rs");
        let mut found = self.add_file_if_exists(module_path, &foo_rs, submodule_dir, read_file)?
            || self.add_file_if_exists(module_path, &mod_rs, submodule_dir, read_file)?;

        // `#[path = ".."]` may name another file for each platform, so add all of those too.
        for name in path_attribute_values(&declaration.attrs) {
            let file = parent_file.with_file_name(name);
            let containing_folder = file.with_file_name("");
            found |= self.add_file_if_exists(module_path, &file, &containing_folder, read_file)?;
        }

        ensure!(
            found,
            "{}: module `{}` has no file",
            parent_file.display(),
            declaration.ident
        );
        Ok(())
    }

    fn at(&self, path: &[String]) -> impl Iterator<Item = &Module> {
        self.0.iter().filter(move |module| module.path == path)
    }

    /// Whether the path names a module with a file of its own.
    pub(super) fn is_file(&self, path: &[String]) -> bool {
        self.at(path).any(|module| !module.inline)
    }

    /// Whether the path names a module with further files below it.
    pub(super) fn is_folder(&self, path: &[String]) -> bool {
        let mut files = self.0.iter().filter(|module| !module.inline);
        files.any(|module| module.path.len() > path.len() && module.path.starts_with(path))
    }

    /// The full form of a path that is written in `module`. It begins with `crate` if it stays in
    /// this crate.
    pub(super) fn resolve(
        &self,
        module: &[String],
        path: &[String],
        follow: Follow<'_>,
    ) -> Segments {
        self.walk(module, path, follow, LONGEST_CHAIN)
    }

    fn walk(
        &self,
        module: &[String],
        path: &[String],
        follow: Follow<'_>,
        hops: usize,
    ) -> Segments {
        let mut here = module.to_vec();
        for (index, name) in path.iter().enumerate() {
            match name.as_str() {
                "crate" => here.truncate(1),
                "super" => drop(here.pop()),
                "self" => {}
                _ => match self.look_up(&here, name, follow, hops) {
                    Some(found) => here = found,
                    None if index == 0 => return path.to_vec(),
                    None => here.push(name.clone()),
                },
            }
        }
        here
    }

    /// Resolves one name in a module: as its own item, else by a `use`, else through its globs.
    fn look_up(
        &self,
        module: &[String],
        name: &str,
        follow: Follow<'_>,
        hops: usize,
    ) -> Option<Segments> {
        let own = [module, &[name.to_owned()]].concat();
        let mut definitions = self.at(module).flat_map(|found| &found.imports.definitions);
        if self.at(&own).next().is_some() || definitions.any(|defined| defined == name) {
            return Some(own);
        }
        if name == "*" {
            return None;
        }
        let hops = hops.checked_sub(1)?;
        let bindings = || self.at(module).flat_map(|found| &found.imports.bindings);
        let found = match bindings().find(|(bound, _)| bound == name) {
            Some((_, path)) => self.walk(module, path, follow, hops),
            None => bindings()
                .filter_map(|(_, path)| path.strip_suffix(&["*".to_owned()]))
                .filter(|source| source.first().is_some_and(|first| first != name))
                .map(|source| self.walk(module, source, follow, hops))
                .find_map(|source| self.look_up(&source, name, follow, hops))?,
        };
        Some(if follow(module) { found } else { own })
    }
}

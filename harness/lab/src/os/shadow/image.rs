//! A folder's state at one moment, which can be compared and written out.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};

use testimony_engine::Chance;
use testimony_engine::power::Forgotten;

use super::pages::Pages;

/// The most files that the report of a power loss lists by name.
pub(super) const NAMED_MAX: usize = 3;

/// A device and an inode number.
pub(super) type Id = (u64, u64);

pub(super) fn id(metadata: &Metadata) -> Id {
    (metadata.dev(), metadata.ino())
}

/// The files, folders and symbolic links below a folder.
#[derive(Debug, Default)]
pub struct Image {
    /// By relative path, so a folder comes before its entries.
    pub(super) entries: BTreeMap<PathBuf, Entry>,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) metadata: Metadata,
    /// The content of a file. Empty for a folder or a link.
    pub(super) pages: Pages,
    /// Whether the file's pages of zeros may be preallocated space.
    pub(super) is_preallocated: bool,
    /// The target, if it is a symbolic link.
    pub(super) target: Option<PathBuf>,
}

impl Image {
    /// Replaces the entries of `folder`, which may be a mount point, with this image.
    ///
    /// # Errors
    /// If the folder cannot be written.
    pub fn write_to(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        for entry in fs::read_dir(folder)? {
            remove(&entry?.path())?;
        }
        self.write_over(&Image::default(), folder)
    }

    /// Turns a folder that holds `present` into this image, and touches only the differences.
    pub(super) fn write_over(&self, present: &Image, folder: &Path) -> io::Result<()> {
        let kept_files = self.update_or_remove_entries(present, folder)?;
        self.create_missing_entries(folder, kept_files)
    }

    /// Updates the `present` entries of `folder` that this image also has, and removes the others.
    /// Returns a path for each inode that was kept, except for folders.
    fn update_or_remove_entries(
        &self,
        present: &Image,
        folder: &Path,
    ) -> io::Result<BTreeMap<Id, PathBuf>> {
        let mut kept_files = BTreeMap::new();
        // Go backwards, so that children come before their folders.
        for (relative_path, old) in present.entries.iter().rev() {
            let path = folder.join(relative_path);
            match self.entries.get(relative_path) {
                Some(new) if new.metadata.is_dir() && old.metadata.is_dir() => {}
                Some(new) if new.id() == old.id() => {
                    if new.pages != old.pages {
                        let file = File::options().write(true).open(&path)?;
                        new.pages.write_over(&old.pages, &file)?;
                    }
                    kept_files.insert(new.id(), path);
                }
                _ => remove(&path)?,
            }
        }
        Ok(kept_files)
    }

    /// Creates the entries that `folder` lacks, folders before their children. A further name of an
    /// inode in `path_by_inode` becomes a hard link.
    fn create_missing_entries(
        &self,
        folder: &Path,
        mut path_by_inode: BTreeMap<Id, PathBuf>,
    ) -> io::Result<()> {
        for (relative_path, entry) in &self.entries {
            let path = folder.join(relative_path);
            if path.symlink_metadata().is_ok() {
                continue;
            }
            match path_by_inode.get(&entry.id()) {
                Some(original) => fs::hard_link(original, &path)?,
                None => entry.create(&path)?,
            }
            path_by_inode.insert(entry.id(), path);
        }
        Ok(())
    }

    /// Simulates write-back before a power loss: takes a random `percent` percent of the changed
    /// pages from `newer`, which has the same names.
    pub(super) fn write_back(&mut self, newer: &Image, percent: u32, chance: &mut Chance) {
        // Remember the pages by inode, so that all hard links to a file get the same content.
        let mut mixed = BTreeMap::new();
        for (path, entry) in &mut self.entries {
            if let Some(newer) = newer.entries.get(path) {
                entry.pages.write_back(&newer.pages, percent, chance);
                entry.pages = mixed
                    .entry(entry.id())
                    .or_insert(entry.pages.clone())
                    .clone();
            }
        }
    }

    /// Whether both have the same paths with the same bytes.
    pub(super) fn reads_like(&self, other: &Image) -> bool {
        let mut pairs = self.entries.values().zip(other.entries.values());
        self.entries.keys().eq(other.entries.keys())
            && pairs.all(|(a, b)| a.pages == b.pages && a.target == b.target)
    }

    /// The paths that only one image has, or that lead to different files.
    pub(super) fn names_unlike<'a>(&'a self, other: &'a Image) -> BTreeSet<&'a PathBuf> {
        let file = |image: &Image, path: &Path| image.entries.get(path).map(Entry::id);
        let paths = self.entries.keys().chain(other.entries.keys());
        BTreeSet::from_iter(paths.filter(|path| file(self, path) != file(other, path)))
    }

    /// The bytes and names of this image that `older` lacks.
    pub(super) fn lost_in(&self, older: &Image) -> Forgotten {
        let kept = older
            .entries
            .values()
            .map(|entry| (entry.id(), &entry.pages));
        let kept: BTreeMap<Id, &Pages> = kept.collect();
        let mut seen = BTreeSet::new();
        let mut losses = BTreeSet::new();
        for (path, entry) in &self.entries {
            let old = kept.get(&entry.id()).copied();
            let bytes = entry.pages.lost_in(old.unwrap_or(&Pages::default()));
            if seen.insert(entry.id()) && bytes > 0 {
                losses.insert((bytes, path));
            }
        }
        let worst = losses.iter().rev().take(NAMED_MAX);
        Forgotten {
            bytes: losses.iter().map(|(bytes, _)| bytes).sum(),
            names: self.names_unlike(older).len() as u64,
            files: worst.map(|(_, path)| path.display().to_string()).collect(),
            ..Forgotten::default()
        }
    }
}

impl Entry {
    pub(super) fn id(&self) -> Id {
        id(&self.metadata)
    }

    fn create(&self, place: &Path) -> io::Result<()> {
        match &self.target {
            Some(target) => return symlink(target, place),
            None if self.metadata.is_dir() => fs::create_dir(place)?,
            None => self
                .pages
                .write_over(&Pages::default(), &File::create_new(place)?)?,
        }
        // An owner that the lab's user namespace does not map can be inherited, but not set.
        let owner = |metadata: &Metadata| (metadata.uid(), metadata.gid());
        let (user, group) = owner(&self.metadata);
        if owner(&place.metadata()?) != (user, group) {
            lchown(place, Some(user), Some(group))?;
        }
        fs::set_permissions(place, self.metadata.permissions())
    }
}

fn remove(path: &Path) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    }
}

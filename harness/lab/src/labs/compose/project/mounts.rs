//! Keeps containers from writing to this machine's files, and gives each node's volumes a name.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::model::{entries, entries_mut, escaped, items, items_mut, plain, push};
use super::{LABEL, Project};
use crate::os::process::assertion_files;

/// The most bytes of a writable mount that the lab copies for each run. A larger folder is refused.
const COPY_BYTES_MAX: u64 = 512 << 20;
const COPY_FILES_MAX: u64 = 20_000;
const ASSERTIONS: &str = "/testimony-assertions";
const SOCKET: &str = "a socket or a device through which it could change this machine";

/// A folder of this machine whose content a volume gets before anything starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FolderCopy {
    pub(crate) source: PathBuf,
    /// A service that mounts the volume at `target`.
    pub(crate) service: String,
    pub(crate) target: String,
}

impl Project {
    /// Keeps containers from changing the user's files through bind mounts. A writable folder
    /// becomes a volume with a copy of it. A small writable file is noted for
    /// [`copy_files`](Self::copy_files), and a large one becomes read-only. Returns a sentence for
    /// each mount that has to be refused.
    pub(super) fn replace_bind_mounts(&mut self) -> Vec<String> {
        let writable_sources = self.writable_bind_sources();
        let mut problems = self.check_nested_mounts(&writable_sources);

        let mut volume_indexes = Vec::new();
        for (name, service) in entries_mut(&mut self.model["services"]) {
            let mounts = service.get_mut("volumes").into_iter().flat_map(items_mut);
            for mount in mounts.filter(|mount| mount["type"] == "bind") {
                let source = PathBuf::from(plain(&mount["source"]));
                let path = source.display();
                if !writable_sources.contains(&source) {
                    problems.extend(check_read_only_source(name, &source));
                } else if is_small_file(&source) {
                    self.notes
                        .push(format!("containers write to a copy of {path}"));
                    self.copied_files.insert(source);
                } else if source.is_file() {
                    mount["read_only"] = true.into();
                    self.notes.push(format!("{path} is mounted read-only"));
                } else {
                    if let Err(why) = plan_folder_copy(&mut self.copies, name, &source, mount) {
                        problems.push(refusal(name, &source, &why));
                    }

                    // All mounts of one folder share a volume, named after the folder's index.
                    let index = writable_sources
                        .iter()
                        .take_while(|other| **other != source)
                        .count();
                    *mount = as_volume(mount, index);
                    volume_indexes.push(index);
                }
            }
        }

        for copy in &self.copies {
            let path = copy.source.display();
            self.notes
                .push(format!("containers write to a copy of {path}"));
        }
        for index in volume_indexes {
            self.model["volumes"][volume_name(index)] = json!({});
        }
        problems
    }

    /// The paths of this machine that any service mounts writable.
    fn writable_bind_sources(&self) -> BTreeSet<PathBuf> {
        entries(&self.model["services"])
            .flat_map(|(_, service)| items(&service["volumes"]))
            .filter(|mount| mount["type"] == "bind" && mount["read_only"] != true)
            .map(|mount| PathBuf::from(plain(&mount["source"])))
            .collect()
    }

    /// Checks bind mounts that lie inside each other. Each gets its own copy, and so misses writes
    /// through the other. Returns an error text where two services seem to share data that way.
    /// Other cases get only a note, because many compose files mount the whole project, or a file
    /// of it, only to read it.
    fn check_nested_mounts(&mut self, written: &BTreeSet<PathBuf>) -> Vec<String> {
        let mut mounts = BTreeSet::new();
        for (name, service) in entries(&self.model["services"]) {
            let binds = items(&service["volumes"]).filter(|mount| mount["type"] == "bind");
            mounts.extend(binds.map(|mount| (PathBuf::from(plain(&mount["source"])), name)));
        }
        let mut problems = Vec::new();
        for ((outer, first), (inner, other)) in pairs(&mounts) {
            let is_nested = inner != outer && inner.starts_with(outer);
            if !is_nested || !(written.contains(inner) || written.contains(outer)) {
                continue;
            }
            let both = format!("{} and {}", outer.display(), inner.display());
            if first == other || inner.is_file() || self.folder.starts_with(outer) {
                self.notes
                    .push(format!("{both} do not share what is written"));
            } else {
                problems.push(format!(
                    "the services `{first}` and `{other}` mount {both}, which would not share what \
                     is written: mount the same folder in both"
                ));
            }
        }
        problems
    }

    /// Copies the writable files into `folder`, which it makes, and mounts those copies.
    pub(crate) fn copy_files(&mut self, folder: &Path) -> io::Result<()> {
        for (source, number) in self.copied_files.iter().zip(1..) {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(folder)?;
            let copy = folder.join(format!("{number}"));
            let status = source.metadata()?;
            fs::copy(source, &copy)?;
            // Only root can give a file away, and the container's user must be able to write.
            let is_given = chown(&copy, Some(status.uid()), Some(status.gid())).is_ok();
            if !is_given && copy.metadata()?.uid() != status.uid() {
                fs::set_permissions(&copy, fs::Permissions::from_mode(status.mode() | 0o666))?;
            }
            let copy = escaped(&std::path::absolute(copy)?.to_string_lossy());
            for (_, service) in entries_mut(&mut self.model["services"]) {
                for mount in service.get_mut("volumes").into_iter().flat_map(items_mut) {
                    if mount["type"] == "bind" && Path::new(&plain(&mount["source"])) == source {
                        mount["source"] = copy.clone();
                    }
                }
            }
        }
        Ok(())
    }

    /// Mounts the folder of `file` in the node's container, and tells the node to write its
    /// assertions to that file.
    pub(crate) fn mount_assertion_file(&mut self, node: &str, file: &Path) {
        let source = escaped(&file.parent().unwrap_or(file).to_string_lossy());
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        // An engine on another machine lacks the source folder, and starts nothing unless it may
        // create it.
        let bind = json!({ "create_host_path": true, "selinux": "z" });
        let mount = json!({ "type": "bind", "source": source, "target": ASSERTIONS, "bind": bind });
        let service = self.service(node);
        push(&mut service["volumes"], mount);
        service["environment"][assertion_files::VARIABLE] = format!("{ASSERTIONS}/{name}").into();
    }

    /// Names a node's anonymous volumes, and those that its image has `declared`. They then have
    /// the run's label, and survive an upgrade. Returns whether the node has a volume to write to.
    pub(crate) fn name_volumes(&mut self, node: &str, declared: &[String]) -> bool {
        let project = self.name.clone();
        let service = self.service(node);

        // With `volumes_from`, another service may provide the declared volumes.
        let has_volumes_from = items(&service["volumes_from"]).next().is_some();
        if !has_volumes_from {
            for target in declared {
                if !has_mount_at(service, target) {
                    let mount = json!({ "type": "volume", "target": escaped(target) });
                    push(&mut service["volumes"], mount);
                }
            }
        }

        let mut names = Vec::new();
        let mut has_writable = has_volumes_from;
        let mounts = service.get_mut("volumes").into_iter().flat_map(items_mut);
        for mount in mounts.filter(|mount| mount["type"] == "volume") {
            has_writable |= mount["read_only"] != true;
            if plain(&mount["source"]).is_empty() {
                let name = format!("testimony-{node}-{}", names.len() + 1);
                mount["source"] = name.clone().into();
                names.push(name);
            }
        }

        for name in names {
            let volume =
                json!({ "name": format!("{project}_{name}"), "labels": { LABEL: project } });
            self.model["volumes"][name] = volume;
        }
        has_writable
    }
}

fn refusal(service: &str, source: &Path, why: &str) -> String {
    format!("service `{service}` mounts {}, {why}", source.display())
}

/// Whether the service has a volume or a tmpfs at this path in its container.
fn has_mount_at(service: &Value, target: &str) -> bool {
    items(&service["volumes"])
        .map(|mount| &mount["target"])
        .chain(items(&service["tmpfs"]))
        .map(plain)
        .any(|path| Path::new(path.split(':').next().unwrap_or_default()) == Path::new(target))
}

fn pairs<T>(all: &BTreeSet<T>) -> impl Iterator<Item = (&T, &T)> {
    all.iter()
        .flat_map(move |first| all.iter().map(move |other| (first, other)))
}

fn is_small_file(path: &Path) -> bool {
    let is_small = |metadata: fs::Metadata| metadata.is_file() && metadata.len() <= COPY_BYTES_MAX;
    path.metadata().is_ok_and(is_small) && fs::File::open(path).is_ok()
}

fn volume_name(index: usize) -> String {
    format!("testimony-folder-{}", index + 1)
}

fn as_volume(mount: &Value, index: usize) -> Value {
    let is_empty =
        fs::read_dir(plain(&mount["source"])).map_or(true, |mut entries| entries.next().is_none());
    json!({
        "type": "volume",
        "source": volume_name(index),
        "target": mount["target"],
        "read_only": mount["read_only"] == true,
        // A mounted folder with content hides the image's files at that path. An empty folder takes
        // its owner from the image, so that a server that is not root can write to it.
        "volume": { "nocopy": !is_empty },
    })
}

/// Whether there is anything to copy, or why the path cannot be copied.
fn has_content(source: &Path) -> Result<bool, String> {
    const ADVICE: &str = "add `:ro` to the mount, or use a named volume";

    if source.try_exists().is_ok_and(|exists| !exists) {
        return Ok(false);
    }
    let unreadable = |error| format!("which is writable and cannot be copied ({error}): {ADVICE}");
    if !fs::metadata(source).map_err(unreadable)?.is_dir() {
        return Err(SOCKET.to_owned());
    }

    let mut folders = vec![source.to_owned()];
    let mut files = 0;
    let mut bytes = 0;
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            let status = entry.metadata().map_err(unreadable)?;
            if status.is_dir() {
                folders.push(entry.path());
            }

            files += 1;
            bytes += status.len();
            if files > COPY_FILES_MAX || bytes > COPY_BYTES_MAX {
                return Err(format!(
                    "which is writable and too large to copy (more than {COPY_FILES_MAX} files or \
                     {} MiB): {ADVICE}",
                    COPY_BYTES_MAX >> 20
                ));
            }
        }
    }
    Ok(files > 0)
}

/// Returns a sentence for each reason why a service cannot mount `source` even read-only.
fn check_read_only_source(service: &str, source: &Path) -> Vec<String> {
    let mut problems = Vec::new();
    // The engine would create a missing source, as root.
    if source.try_exists().is_ok_and(|exists| !exists) {
        problems.push(refusal(service, source, "which does not exist"));
    }
    // A read-only mount does not keep a container from connecting.
    if source
        .metadata()
        .is_ok_and(|metadata| metadata.file_type().is_socket())
    {
        problems.push(refusal(service, source, SOCKET));
    }
    problems
}

/// Adds the folder that a service mounts to `copies`, unless it is empty or already listed. The
/// error says why it cannot be copied.
fn plan_folder_copy(
    copies: &mut Vec<FolderCopy>,
    service: &str,
    source: &Path,
    mount: &Value,
) -> Result<(), String> {
    let is_listed = copies.iter().any(|copy| copy.source == source);
    // The engine copies into a volume only where it is writable.
    if is_listed || mount["read_only"] == true {
        return Ok(());
    }
    if has_content(source)? {
        copies.push(FolderCopy {
            source: source.to_owned(),
            service: service.to_owned(),
            target: plain(&mount["target"]),
        });
    }
    Ok(())
}

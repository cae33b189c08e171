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
const COPY_ADVICE: &str = "add `:ro` to the mount, or use a named volume";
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
    /// Rewrites the bind mounts of a compose file, so that containers cannot change the user's
    /// files. Returns an error message for each mount that cannot be made safe.
    pub(super) fn replace_bind_mounts(&mut self) -> Vec<String> {
        let writable_sources = self.writable_bind_sources();
        let mut problems = self.check_nested_mounts(&writable_sources);

        let mut new_volumes = Vec::new();
        let compose_json = &mut self.model;
        for (name, service) in entries_mut(&mut compose_json["services"]) {
            for mount in mounts_of_type(service, "bind") {
                let source = host_path(mount);
                if !writable_sources.contains(&source) {
                    // No container writes here, so the mount can stay.
                    problems.extend(check_read_only_source(name, &source));
                } else if is_small_readable_file(&source) {
                    // A small file is cheap to copy, so a copy will be mounted in its place.
                    self.notes.push(copy_note(&source));
                    self.files_to_copy.insert(source);
                } else if source.is_file() {
                    // This file is too large to copy, or unreadable, so forbid writes instead.
                    mount["read_only"] = true.into();
                    self.notes
                        .push(format!("{} is mounted read-only", source.display()));
                } else {
                    // A folder becomes a Docker volume that starts with a copy of its content.
                    if let Err(why) =
                        plan_folder_copy(&mut self.folders_to_copy, name, &source, mount)
                    {
                        problems.push(refusal(name, &source, &why));
                    }
                    new_volumes.push(convert_to_volume(mount, &source, &writable_sources));
                }
            }
        }

        self.declare_folder_volumes(new_volumes);
        problems
    }

    /// Declares the volumes that replace mounted folders, and notes which folders are copied.
    fn declare_folder_volumes(&mut self, volumes: Vec<String>) {
        for copy in &self.folders_to_copy {
            self.notes.push(copy_note(&copy.source));
        }
        for volume in volumes {
            self.model["volumes"][volume] = json!({});
        }
    }

    /// The paths of this machine that any service mounts writable.
    fn writable_bind_sources(&self) -> BTreeSet<PathBuf> {
        entries(&self.model["services"])
            .flat_map(|(_, service)| items(&service["volumes"]))
            .filter(|mount| mount["type"] == "bind" && mount["read_only"] != true)
            .map(host_path)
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
            mounts.extend(binds.map(|mount| (host_path(mount), name)));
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
        for (source, number) in self.files_to_copy.iter().zip(1..) {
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
    /// the run's label, and survive an upgrade.
    pub(crate) fn name_volumes(&mut self, node: &str, declared: &[String]) {
        let project = self.name.clone();
        let service = self.service(node);

        // With `volumes_from`, another service may provide the declared volumes.
        let inherits_volumes = items(&service["volumes_from"]).next().is_some();
        if !inherits_volumes {
            mount_missing_volumes(service, declared);
        }

        for name in name_anonymous_volumes(service, node) {
            let volume =
                json!({ "name": format!("{project}_{name}"), "labels": { LABEL: project } });
            self.model["volumes"][name] = volume;
        }
    }

    /// Whether a node has a volume to write to, or may inherit one from another service.
    pub(crate) fn has_writable_volume(&self, node: &str) -> bool {
        let service = &self.model["services"][node];
        let inherits_volumes = items(&service["volumes_from"]).next().is_some();
        inherits_volumes
            || items(&service["volumes"])
                .any(|mount| mount["type"] == "volume" && mount["read_only"] != true)
    }
}

/// The path on this machine that a bind mount refers to.
fn host_path(mount: &Value) -> PathBuf {
    PathBuf::from(plain(&mount["source"]))
}

/// A service's mounts of one type, such as `bind` or `volume`.
fn mounts_of_type<'a>(
    service: &'a mut Value,
    mount_type: &'static str,
) -> impl Iterator<Item = &'a mut Value> {
    let mounts = service.get_mut("volumes").into_iter().flat_map(items_mut);
    mounts.filter(move |mount| mount["type"] == mount_type)
}

/// The note that tells the user that containers get a copy of `source`.
fn copy_note(source: &Path) -> String {
    format!("containers write to a copy of {}", source.display())
}

/// Turns a bind mount of the folder `source` into a volume mount, and returns the volume's name.
fn convert_to_volume(mount: &mut Value, source: &Path, all_sources: &BTreeSet<PathBuf>) -> String {
    // Name the volume after the folder's index, so that all mounts of one folder share it.
    let index = all_sources
        .iter()
        .take_while(|other| other.as_path() != source)
        .count();
    *mount = as_volume(mount, index);
    volume_name(index)
}

/// Mounts an anonymous volume at each of the `paths` at which the service has no mount yet.
fn mount_missing_volumes(service: &mut Value, paths: &[String]) {
    for path in paths {
        if !has_mount_at(service, path) {
            let mount = json!({ "type": "volume", "target": escaped(path) });
            push(&mut service["volumes"], mount);
        }
    }
}

/// Names a service's anonymous volumes `testimony-NODE-1` and so on, and returns those names.
fn name_anonymous_volumes(service: &mut Value, node: &str) -> Vec<String> {
    let mut names = Vec::new();
    for mount in mounts_of_type(service, "volume") {
        if plain(&mount["source"]).is_empty() {
            let name = format!("testimony-{node}-{}", names.len() + 1);
            mount["source"] = name.clone().into();
            names.push(name);
        }
    }
    names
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

fn is_small_readable_file(path: &Path) -> bool {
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

/// Whether the folder `source` holds anything to copy. The error says why it cannot be copied.
fn has_content(source: &Path) -> Result<bool, String> {
    if source.try_exists().is_ok_and(|exists| !exists) {
        return Ok(false);
    }
    if !fs::metadata(source).map_err(unreadable_error)?.is_dir() {
        return Err(SOCKET.to_owned());
    }
    Ok(count_entries_to_copy(source)? > 0)
}

/// Counts the files and folders below `root`. Fails as soon as they exceed the limits of a copy.
fn count_entries_to_copy(root: &Path) -> Result<u64, String> {
    let mut unvisited = vec![root.to_owned()];
    let mut count = 0;
    let mut bytes = 0;
    while let Some(folder) = unvisited.pop() {
        for entry in fs::read_dir(folder).map_err(unreadable_error)? {
            let entry = entry.map_err(unreadable_error)?;
            let metadata = entry.metadata().map_err(unreadable_error)?;
            if metadata.is_dir() {
                unvisited.push(entry.path());
            }

            count += 1;
            bytes += metadata.len();
            if count > COPY_FILES_MAX || bytes > COPY_BYTES_MAX {
                return Err(too_large_error());
            }
        }
    }
    Ok(count)
}

/// The reason to refuse a folder that cannot be read, as a clause to follow its path.
fn unreadable_error(error: impl std::fmt::Display) -> String {
    format!("which is writable and cannot be copied ({error}): {COPY_ADVICE}")
}

/// The reason to refuse a folder that is too large, as a clause to follow its path.
fn too_large_error() -> String {
    format!(
        "which is writable and too large to copy (more than {COPY_FILES_MAX} files or {} MiB): \
         {COPY_ADVICE}",
        COPY_BYTES_MAX >> 20
    )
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

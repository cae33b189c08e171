//! Mounts the box's files: those of the machine read-only, and empty folders of its own.

use std::ffi::{CStr, CString};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;
use rustix::mount::{MountFlags, MountPropagationFlags, UnmountFlags};
use rustix::mount::{
    mount, mount_bind, mount_bind_recursive, mount_change, mount_remount, unmount,
};

use super::facts::FILES;
use super::refusal;
use crate::kernel::setup::make_read_only;
use crate::terms::{Order, Project, paths};

/// The folders that the sandbox creates for each run, in place of the host's.
pub(crate) const OWN_FOLDERS: [&str; 5] = ["/box", "/dev", "/run", "/tmp", "/var/tmp"];
/// The folder for the JVMs' performance counters. JVMs that start together lock each other's files
/// there, and then warn on standard output, which breaks a client program's protocol. With a file
/// in the folder's place, they silently keep the counters in memory.
const JVM_COUNTERS: &str = "/tmp/hsperfdata_nobody";
/// The folder of the supervisor's own files.
pub(crate) const SUPERVISOR_FOLDER: &str = "/box/.supervisor";
/// The parent of the folders that are kept in memory.
const KEPT: &str = "/box/.supervisor/kept";
/// Where the host's root folder is mounted while the sandbox is set up.
const OLD_ROOT: &str = "/.outside";
const DEVICES: [&str; 5] = ["full", "null", "random", "urandom", "zero"];

/// Builds the sandbox's file system: a new root with a few devices, empty temporary folders, the
/// host's files read-only, the user's project and a folder for the run's output.
pub(super) fn build(config: &Order) -> io::Result<()> {
    // Resolve symbolic links first, while they still lead to the host's files.
    let run_folder = resolve_outside(&config.folder)?;
    let program = config.program.as_deref().map(resolve_outside).transpose()?;
    let project_source = match &config.project {
        Some(project) => Some(resolve_outside(&project.source)?),
        None => None,
    };

    change_root().map_err(explain_mount_failure)?;

    // Give every run the same surroundings, so that it can be repeated on any machine.
    populate_dev()?;
    create_temporary_folders()?;
    replace_machine_specific_files()?;

    // Mount the inputs in such a way that a run cannot change the originals.
    bind_requested_paths_read_only(config)?;
    if let Some(program) = program {
        bind_read_only(&program, Path::new(paths::PROGRAM))?;
    }
    fs::create_dir_all(paths::PROJECT)?;
    if let Some(project) = &config.project
        && let Some(source) = project_source
    {
        mount_project(project, &source)?;
    }

    mount_writable_run_folder(config, &run_folder)?;

    // Remove the old root, so that programs reach only what was mounted above.
    unmount(OLD_ROOT, UnmountFlags::DETACH)?;
    fs::remove_dir(OLD_ROOT)
}

/// Adds to an error of [`change_root`] what the machine probably lacks.
fn explain_mount_failure(error: io::Error) -> io::Error {
    let advice = "the virtual lab needs Linux 5.12, and in a container an unmasked /proc";
    refusal("no mounts in user namespaces", error, advice)
}

/// Creates `/tmp`, the home folder and the other folders that each run gets afresh.
fn create_temporary_folders() -> io::Result<()> {
    for path in ["/dev/shm", "/run", "/tmp", paths::HOME, SUPERVISOR_FOLDER] {
        fs::create_dir_all(path)?;
    }
    fs::write(JVM_COUNTERS, "")?;
    if Path::new("/var/tmp").is_dir() {
        mount_tmpfs(Path::new("/var/tmp"))?;
    }
    Ok(())
}

/// Gives fixed contents to the files that describe the machine.
fn replace_machine_specific_files() -> io::Result<()> {
    for (path, text) in FILES {
        replace(Path::new(path), text)?;
    }
    Ok(())
}

/// Mounts the host's paths that the order asks for, if they exist.
fn bind_requested_paths_read_only(order: &Order) -> io::Result<()> {
    for path in &order.shown {
        let source = under_old_root(path);
        if source.exists() {
            bind_read_only(&source, path)?;
        }
    }
    Ok(())
}

/// Mounts the run's folder, with a tmpfs on each subfolder that is to be kept in memory.
fn mount_writable_run_folder(order: &Order, run_folder: &Path) -> io::Result<()> {
    bind(run_folder, Path::new(paths::FOLDER))?;
    for (mount_point, tmpfs) in kept_in_memory(order) {
        fs::create_dir_all(&tmpfs)?;
        mount_tmpfs(&tmpfs)?;
        bind(&tmpfs, &mount_point)?;
    }
    Ok(())
}

/// Fills `/dev` with a few of the host's devices, and with links to the standard streams.
fn populate_dev() -> io::Result<()> {
    for name in DEVICES {
        let device = Path::new("/dev").join(name);
        bind(&under_old_root(&device), &device)?;
    }
    symlink("/proc/self/fd", "/dev/fd")?;
    for (name, number) in ["stdin", "stdout", "stderr"].into_iter().zip(0..) {
        symlink(format!("/proc/self/fd/{number}"), format!("/dev/{name}"))?;
    }
    Ok(())
}

/// Resolves the links in a path of the machine, and returns where it is after [`change_root`].
fn resolve_outside(path: &Path) -> io::Result<PathBuf> {
    let real = fs::canonicalize(path).map_err(error_at(path))?;
    Ok(under_old_root(&real))
}

/// Writes what was kept in memory to the order's folder.
pub(crate) fn save_memory_folders(order: &Order) -> io::Result<()> {
    kept_in_memory(order).try_for_each(|(own, kept)| {
        unmount(&own, UnmountFlags::DETACH)?;
        copy(&kept, &own)
    })
}

/// Sets the size of a folder that is kept in memory, and whether it can be written.
pub(crate) fn remount(folder: &Path, bytes: u64, is_read_only: bool) -> rustix::io::Result<()> {
    let mut flags = MountFlags::empty();
    flags.set(MountFlags::RDONLY, is_read_only);
    mount_remount(kept(folder)?, flags, format!("size={bytes}"))
}

/// The bytes in use in a folder that is kept in memory.
pub(crate) fn used_bytes(folder: &Path) -> rustix::io::Result<u64> {
    let disk = rustix::fs::statvfs(kept(folder)?)?;
    Ok((disk.f_blocks - disk.f_bfree) * disk.f_frsize)
}

/// Where a folder below the order's folder is kept, if it is kept in memory.
fn kept(folder: &Path) -> rustix::io::Result<PathBuf> {
    let below = folder
        .strip_prefix(paths::FOLDER)
        .map_err(|_| Errno::INVAL)?;
    Ok(Path::new(KEPT).join(below))
}

/// For each in-memory folder, the path that programs use and the path of its tmpfs.
fn kept_in_memory(order: &Order) -> impl Iterator<Item = (PathBuf, PathBuf)> {
    let places = |path| {
        (
            Path::new(paths::FOLDER).join(path),
            Path::new(KEPT).join(path),
        )
    };
    order.in_memory.iter().map(places)
}

/// Copies a file without filling its holes. A preallocated log consists of little else.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let from = fs::File::open(from)?;
    let mut to = fs::File::create(to)?;
    let seen = from.metadata()?;
    let mut end = 0;
    to.set_permissions(seen.permissions())?;
    loop {
        let start = match seek(&from, SeekFrom::Data(end)) {
            Err(Errno::NXIO) => return to.set_len(seen.len()),
            start => start?,
        };
        end = seek(&from, SeekFrom::Hole(start))?;
        seek(&from, SeekFrom::Start(start))?;
        seek(&to, SeekFrom::Start(start))?;
        io::copy(&mut io::Read::take(&from, end - start), &mut to)?;
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        let to = to.join(entry.file_name());
        if kind.is_dir() {
            copy(&entry.path(), &to)?;
        } else if kind.is_file() {
            copy_file(&entry.path(), &to)?;
        }
    }
    Ok(())
}

/// Makes a root in memory, with the machine's folders in it and the old root at [`OLD_ROOT`].
fn change_root() -> io::Result<()> {
    mount_change(
        "/",
        MountPropagationFlags::REC | MountPropagationFlags::PRIVATE,
    )?;

    // Mount the new root on `/dev`. Any folder would do, because `pivot_root` moves the mount away
    // again.
    mount_tmpfs(Path::new("/dev"))?;
    let old = format!("/dev{OLD_ROOT}");
    fs::create_dir(&old)?;
    rustix::process::pivot_root("/dev", old)?;
    std::env::set_current_dir("/")?;

    fs::create_dir("/proc")?;
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    mount("proc", "/proc", "proc", flags, None::<&CStr>)?;

    bind_host_folders_read_only()
}

/// Mounts the old root's folders in the new root, except those that the sandbox makes itself.
fn bind_host_folders_read_only() -> io::Result<()> {
    for entry in fs::read_dir(OLD_ROOT)? {
        let entry = entry?;
        let path = Path::new("/").join(entry.file_name());
        let mut own_folders = OWN_FOLDERS.iter().chain(&["/proc", "/sys"]);
        if own_folders.any(|own| path == Path::new(own)) {
            continue;
        }

        // Skip a folder that cannot be bound, such as a stale network mount, so that the sandbox
        // still starts.
        let kind = entry.file_type()?;
        if kind.is_symlink() {
            symlink(fs::read_link(entry.path())?, path)?;
        } else if kind.is_dir() && bind(&entry.path(), &path).is_ok() {
            make_read_only(&path)?;
        }
    }
    Ok(())
}

/// Shows the project under a layer in memory, so that no run sees what an earlier one wrote. Where
/// the kernel refuses that, as for a folder with mounts in it, the project is read-only.
fn mount_project(project: &Project, source: &Path) -> io::Result<()> {
    let place = Path::new(paths::PROJECT).join(&project.place);
    // Mount options cannot express every path, so the overlay's layers get fixed paths.
    let [lower, upper, work] =
        ["lower", "upper", "work"].map(|name| format!("{SUPERVISOR_FOLDER}/{name}"));
    bind_read_only(source, Path::new(&lower))?;
    for folder in [Path::new(&upper), Path::new(&work), &place] {
        fs::create_dir_all(folder)?;
    }
    let options = CString::new(format!(
        "lowerdir={lower},upperdir={upper},workdir={work},userxattr"
    ))?;
    if mount(
        "overlay",
        &place,
        "overlay",
        MountFlags::empty(),
        options.as_c_str(),
    )
    .is_err()
    {
        bind_read_only(source, &place)?;
    }
    fs::create_dir_all(Path::new(paths::PROJECT).join(&project.start))
}

/// Makes the file at `path` show `text` in the sandbox: creates it in `/sys`, and elsewhere mounts
/// over the host's file.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    if path.starts_with("/sys") {
        fs::create_dir_all(path.parent().unwrap_or(path))?;
        return fs::write(path, text);
    }
    // A link into `/run` dangles in the box, so it needs no replacement.
    if path.is_file() {
        let own = Path::new(SUPERVISOR_FOLDER).join(path.file_name().unwrap_or_default());
        fs::write(&own, text)?;
        fs::File::open(&own)?.set_modified(std::time::UNIX_EPOCH)?;
        mount_bind(own, path)?;
    }
    Ok(())
}

fn bind_read_only(source: &Path, place: &Path) -> io::Result<()> {
    bind(source, place)?;
    make_read_only(place).map_err(error_at(place))
}

fn bind(source: &Path, place: &Path) -> io::Result<()> {
    if source.is_dir() {
        fs::create_dir_all(place).map_err(error_at(place))?;
    } else {
        fs::create_dir_all(place.parent().unwrap_or(place))?;
        fs::File::create(place).map_err(error_at(place))?;
    }
    mount_bind_recursive(source, place).map_err(error_at(place))
}

fn mount_tmpfs(place: &Path) -> io::Result<()> {
    Ok(mount(
        "box",
        place,
        "tmpfs",
        MountFlags::empty(),
        c"mode=755",
    )?)
}

/// Where a path of the machine is found while the box is built.
fn under_old_root(path: &Path) -> PathBuf {
    Path::new(OLD_ROOT).join(path.strip_prefix("/").unwrap_or(path))
}

fn error_at<E: Into<io::Error>>(path: &Path) -> impl FnOnce(E) -> io::Error {
    move |error| io::Error::other(format!("{}: {}", path.display(), error.into()))
}

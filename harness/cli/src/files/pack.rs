//! A run's folder as one file, which every command takes in place of the folder. It is a tar
//! archive in gzip, so that other tools open it too.

use std::cell::Cell;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use flate2::read::GzDecoder;
use tar::{Archive, Builder, EntryType, Header};
use xxhash_rust::xxh64::Xxh64;

use crate::files::disk;
use crate::files::disk::output::{self, Kind};
use crate::files::disk::scratch::ScratchFolder;
use crate::files::run_folder::private::{
    NO_HASH, PrivateCopies, files_of_project, is_private_copy, up_to_hidden,
};
use crate::files::run_folder::project::CARRIED;
use crate::files::run_folder::{RunEnd, RunFolder, SUMMARY};
use crate::shell::console;
use crate::shell::failure::Failure;

/// The file extension of a packed run.
pub(crate) const EXTENSION: &str = ".tar.gz";
/// The most bytes and files that a pack may hold once it is unpacked.
const BYTES_MAX: u64 = 4_000_000_000;
const FILES_MAX: usize = 100_000;
/// The bytes that an archive may use on average for the headers of each file.
const HEADER_BYTES: u64 = 8_192;
/// The most bytes for the headers of a single file. The crate `tar` reads a long name whole.
const HEADER_BYTES_MAX: u64 = 65_536;
/// The permission bits that a pack keeps. Set-user-ID and the like are dropped.
const KEPT_PERMISSIONS: u32 = 0o777;
const OWNER_READ_WRITE: u32 = 0o600;

pub(crate) const KIND: Kind = Kind {
    name: "a pack that Testimony wrote",
    is_ours: |file| is_written_by_us(file).unwrap_or(false),
    remedy: output::NAME_ANOTHER,
};

/// The files of a run, by their paths in its folder.
#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) files: Vec<PathBuf>,
    /// The paths that are not packed: private ones, and links, which may lead to any file.
    pub(crate) left_out: Vec<PathBuf>,
}

impl Contents {
    /// Lists the files of a run, except for the nodes' data, which no replay needs.
    pub(crate) fn list(run: &Path) -> Self {
        let mut contents = Contents::default();
        let mut folders = vec![PathBuf::new()];
        while let Some(folder) = folders.pop() {
            for entry in disk::entries(&run.join(&folder)) {
                let name = entry.file_name().unwrap_or_default();
                let path = folder.join(name);
                let is_hidden = name.as_encoded_bytes()[0] == b'.';
                let is_data = name == "data" && folder.parent() == Some(Path::new("nodes"));
                match fs::symlink_metadata(&entry) {
                    // Skip the nodes' data and the hidden top-level files, which are Testimony's
                    // own bookkeeping.
                    _ if is_data || (is_hidden && folder == Path::new("")) => {}
                    Ok(metadata) if metadata.is_dir() && !is_hidden => folders.push(path),
                    Ok(metadata) if metadata.is_file() && !is_hidden => contents.files.push(path),
                    _ => contents.left_out.push(path),
                }
            }
        }
        contents.leave_out_private_files(run);
        contents.files.sort();
        contents.left_out.sort();
        contents.left_out.dedup();
        contents
    }

    /// Leaves out the private files of the project, and lists those that the folder never had too.
    fn leave_out_private_files(&mut self, run: &Path) {
        let Ok(folder) = RunFolder::open(run) else {
            return;
        };
        let Ok(plan) = folder.plan() else {
            // Nothing tells which of the copies are private, and no replay could use them.
            let copies = self.files.extract_if(.., |path| path.starts_with(CARRIED));
            return self.left_out.extend(copies);
        };

        let private = PrivateCopies::find(&folder, &plan);
        let mut withheld = Vec::new();
        for (relative, hash) in plan.virtual_lab.ran.iter().flat_map(files_of_project) {
            if hash == NO_HASH {
                withheld.push(Path::new(CARRIED).join(up_to_hidden(relative)));
            }
        }
        self.left_out.extend(
            self.files
                .extract_if(.., |path| match path.strip_prefix(CARRIED) {
                    Ok(relative) => withheld.contains(path) || private.contains(relative),
                    Err(_) => is_private_copy(run, path),
                }),
        );
        self.left_out.extend(withheld);
    }

    /// The packed files of the project, by their paths below its top.
    pub(crate) fn project_files(&self) -> impl Iterator<Item = &Path> {
        let files = self.files.iter();
        files.filter_map(|file| file.strip_prefix(CARRIED).ok())
    }
}

/// Writes a tar archive with these files of a run, in a folder of the run's name. It names no user
/// and no time.
pub(crate) fn archive(run: &Path, files: &[PathBuf], out: &mut dyn Write) -> io::Result<()> {
    let mut archive = Builder::new(out);
    let mut bytes = 0;
    let name = PathBuf::from(run.canonicalize()?.file_name().unwrap_or_default());
    for (count, path) in (1..).zip(files) {
        let file = File::open(run.join(path))?;
        let metadata = file.metadata()?;
        let mut header = Header::new_gnu();
        let summary = if path == Path::new(SUMMARY) {
            RunEnd::without_working_directory(&run.join(path))
        } else {
            None
        };
        let (size, content): (u64, Box<dyn Read>) = match summary {
            Some(summary) => (summary.len() as u64, Box::new(io::Cursor::new(summary))),
            None => (metadata.len(), Box::new(file.take(metadata.len()))),
        };
        bytes += size;
        check_size(count, bytes).map_err(io::Error::other)?;
        header.set_size(size);
        header.set_mode(metadata.permissions().mode() & KEPT_PERMISSIONS);
        header.set_mtime(0);
        archive.append_data(&mut header, name.join(path), content)?;
    }
    archive.finish()
}

/// Extracts a tar archive into `out`. Nothing is written elsewhere: links, and paths that lead out
/// of `out`, are refused.
pub(crate) fn extract(source: &mut dyn Read, out: &Path) -> Result<()> {
    // The crate `tar` reads a long name whole, so each entry has a limit, as the archive does.
    let source = &mut source.take(BYTES_MAX + FILES_MAX as u64 * HEADER_BYTES);
    let entry_bytes_left = &Cell::new(HEADER_BYTES_MAX);
    let mut archive = Archive::new(LimitedReader {
        source,
        left: entry_bytes_left,
    });

    let mut total_bytes = 0_u64;
    for (count, entry) in (1..).zip(archive.entries()?) {
        let mut entry = entry?;
        total_bytes = total_bytes.saturating_add(entry.size());
        check_size(count, total_bytes)?;
        entry_bytes_left.set(entry.size() + HEADER_BYTES_MAX);

        let name = entry.path()?.into_owned();
        if should_extract(&name, entry.header().entry_type())? {
            extract_file(&mut entry, &name, out)?;
        }
    }
    Ok(())
}

/// Whether an entry of an archive is a file to extract. Fails if its path or its type is unsafe.
fn should_extract(name: &Path, entry_type: EntryType) -> Result<bool> {
    let is_inside = name
        .components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
    ensure!(is_inside, "{name:?} is outside of the run's folder");
    match entry_type {
        // A hidden file at the top of a run is Testimony's own bookkeeping, and a foreign one could
        // point to any folder.
        EntryType::Regular => Ok(!is_hidden_at_top_of_run(name)),
        EntryType::Directory | EntryType::XGlobalHeader => Ok(false),
        _ => bail!("{name:?} is not a regular file"),
    }
}

/// Writes the contents of `entry` to the file `name` in the folder `out`.
fn extract_file(entry: &mut tar::Entry<'_, impl Read>, name: &Path, out: &Path) -> Result<()> {
    let path = out.join(name);
    fs::create_dir_all(path.parent().unwrap_or(out))?;
    let mode = (entry.header().mode()? & KEPT_PERMISSIONS) | OWNER_READ_WRITE;
    let mut file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(mode)
        .open(path)?;
    let copied = io::copy(entry, &mut file)?;
    ensure!(copied == entry.size(), "it is cut short in {name:?}");
    Ok(())
}

/// Whether a path in an archive begins with `RUN/.NAME`, where `RUN` is the run's folder.
fn is_hidden_at_top_of_run(path: &Path) -> bool {
    let name_in_run = path.iter().filter(|part| *part != ".").nth(1);
    name_in_run.is_some_and(|name| name.as_encoded_bytes()[0] == b'.')
}

/// A reader that fails after `left` more bytes.
struct LimitedReader<'a> {
    source: &'a mut dyn Read,
    left: &'a Cell<u64>,
}

impl Read for LimitedReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.left.get() == 0 {
            let kib = HEADER_BYTES_MAX >> 10;
            let why = format!("the name and the headers of a file have at most {kib} KiB");
            return Err(io::Error::other(why));
        }
        let length = self.source.take(self.left.get()).read(buffer)?;
        self.left.set(self.left.get() - length as u64);
        Ok(length)
    }
}

fn check_size(files: usize, bytes: u64) -> Result<()> {
    ensure!(
        files <= FILES_MAX && bytes <= BYTES_MAX,
        "a pack holds at most {FILES_MAX} files and {} GB",
        BYTES_MAX / 1_000_000_000
    );
    Ok(())
}

/// Replaces the path of a pack by that of its run in `out`, and leaves any other path alone. A pack
/// is unpacked only once, so that what one command stores in the run is there for the next.
pub(crate) fn open(path: &mut PathBuf, out: &Path) -> Result<(), Failure> {
    if path.is_file() && is_pack(path).unwrap_or(false) {
        let described = || format!("{} cannot be unpacked", path.display());
        let unpacked = unpack(path, out).with_context(described);
        *path = unpacked.map_err(Failure::usage)?;
    }
    Ok(())
}

/// Whether a file is a pack, judged by its first bytes, since it may have been renamed.
fn is_pack(path: &Path) -> io::Result<bool> {
    let mut header = Header::new_old();
    GzDecoder::new(File::open(path)?).read_exact(header.as_mut_bytes())?;
    Ok(header.as_gnu().is_some() || header.as_ustar().is_some())
}

/// Whether a file holds a run as [`archive`] writes it, and not as `tar` would: without times.
fn is_written_by_us(file: File) -> io::Result<bool> {
    let mut archive = Archive::new(GzDecoder::new(file));
    // Raw entries spare reading a long name whole. Such a name stands in the entry before its own.
    for entry in archive.entries()?.raw(true) {
        let mut entry = entry?;
        if entry.header().mtime()? != 0 {
            return Ok(false);
        }
        let mut name = entry.path_bytes().into_owned();
        if entry.header().entry_type().is_gnu_longname() {
            name.clear();
            (&mut entry).take(HEADER_BYTES_MAX).read_to_end(&mut name)?;
            name.pop();
        }
        if name.ends_with(b"/plan.toml") {
            return Ok(true);
        }
    }
    Ok(false)
}

fn unpack(pack: &Path, out: &Path) -> Result<PathBuf> {
    let name = pack.file_name().unwrap_or_default().to_string_lossy();
    let name = name.trim_end_matches(EXTENSION);
    let run = out.join(format!("{name}.{:08x}", hash(pack)? >> u32::BITS));
    if run.is_dir() {
        return Ok(run);
    }
    disk::make_out(out)?;
    let fresh = ScratchFolder::new_in(out)?;
    let mut source = GzDecoder::new(io::BufReader::new(File::open(pack)?));
    extract(&mut source, fresh.path())?;
    // Read past the end of the archive, so that gzip verifies its checksum.
    io::copy(&mut source.take(HEADER_BYTES * 128), &mut io::sink())?;
    let runs = disk::entries(fresh.path()).filter(|folder| folder.join("plan.toml").is_file());
    let [inside] = &Vec::from_iter(runs)[..] else {
        bail!("it does not hold exactly one run; unpack it with tar, and name a run's folder");
    };
    fs::rename(inside, &run)?;
    console::progress(&format!("unpacked into {}", run.display()));
    Ok(run)
}

fn hash(path: &Path) -> io::Result<u64> {
    let mut file = File::open(path)?;
    let mut hash = Xxh64::new(0);
    let mut buffer = vec![0; 1 << 16];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hash.digest()),
            length => hash.update(&buffer[..length]),
        }
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::{Plan, Scenario};

    use super::*;

    #[test]
    fn a_run_arrives_with_its_modes_and_without_hidden_files_links_and_data() {
        let there = tempfile::tempdir().unwrap();
        let here = tempfile::tempdir().unwrap();
        let run = there.path().join("run");
        let sent = ["nodes/n1/log", "plan.toml", "project/data/server"];
        let kept = ["project/.env", "nodes/n1/data/wal", ".removable"];
        for name in sent.iter().chain(&kept) {
            fs::create_dir_all(run.join(name).parent().unwrap()).unwrap();
            fs::write(run.join(name), name).unwrap();
        }
        let info = testimony_systems::targets().remove(0);
        let scenario = Scenario::from_toml("seed = 1").unwrap();
        let plan = Plan::resolve(scenario, &info).unwrap();
        fs::write(run.join("plan.toml"), plan.to_toml()).unwrap();
        std::os::unix::fs::symlink(".env", run.join("project/link")).unwrap();
        let key = format!("-----BEGIN PRIVATE KEY-----\n{}", "MadeUp00".repeat(8));
        fs::write(run.join("nodes/n1/data.pem"), key).unwrap();
        fs::set_permissions(run.join(sent[2]), fs::Permissions::from_mode(0o4744)).unwrap();
        let contents = Contents::list(&run);
        let mut bytes = Vec::new();
        let left_out = ["nodes/n1/data.pem", "project/.env", "project/link"].map(PathBuf::from);
        assert_eq!(contents.left_out, left_out);
        archive(&run, &contents.files, &mut bytes).unwrap();
        extract(&mut &bytes[..], here.path()).unwrap();
        let run = here.path().join("run");
        assert_eq!(Contents::list(&run).files, sent.map(PathBuf::from));
        assert!(kept.iter().all(|name| !run.join(name).exists()));
        assert_eq!(fs::read_to_string(run.join(sent[0])).unwrap(), sent[0]);
        let mode = run.join(sent[2]).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o7700, 0o700);
    }

    #[test]
    fn the_senders_folder_stays_behind() {
        let there = tempfile::tempdir().unwrap();
        let here = tempfile::tempdir().unwrap();
        let end = RunEnd {
            called_in: Some("/home/sender".to_owned()),
            ..RunEnd::default()
        };
        fs::write(
            there.path().join(SUMMARY),
            serde_json::to_vec(&end).unwrap(),
        )
        .unwrap();
        let mut bytes = Vec::new();
        archive(there.path(), &[SUMMARY.into()], &mut bytes).unwrap();
        extract(&mut &bytes[..], here.path()).unwrap();
        let run = here.path().join(there.path().file_name().unwrap());
        let sent = fs::read_to_string(run.join(SUMMARY)).unwrap();
        assert!(sent.contains("\"summary\"") && !sent.contains("sender"));
    }

    #[test]
    fn a_mark_is_not_unpacked_and_an_endless_name_is_refused() {
        let unpacked = |name: &str| {
            let folder = tempfile::tempdir().unwrap();
            let mut builder = Builder::new(Vec::new());
            let mut header = Header::new_gnu();
            header.set_size(1);
            builder.append_data(&mut header, name, &b"/"[..]).unwrap();
            let result = extract(&mut &builder.into_inner().unwrap()[..], folder.path());
            result.map(|()| disk::entries(folder.path()).count())
        };
        assert_eq!(unpacked("./run/.shrunk").unwrap(), 0);
        let error = unpacked(&"long/".repeat(20_000)).unwrap_err();
        assert!(error.to_string().contains("at most 64 KiB"), "{error}");
    }

    #[test]
    fn an_archive_writes_nothing_outside_and_nothing_huge() {
        for (name, kind, size, why) in [
            ("../beside", EntryType::Regular, 0, "outside"),
            ("/beside", EntryType::Regular, 0, "outside"),
            ("run/link", EntryType::Symlink, 0, "not a regular file"),
            ("run/link", EntryType::Link, 0, "not a regular file"),
            ("run/huge", EntryType::Regular, BYTES_MAX + 1, "at most"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let mut header = Header::new_gnu();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(kind);
            header.set_size(size);
            header.set_cksum();
            let out = folder.path().join("out");
            let error = extract(&mut &header.as_bytes()[..], &out).unwrap_err();
            assert!(error.to_string().contains(why), "{name}: {error}");
            assert_eq!(disk::entries(folder.path()).count(), 0);
        }
    }
}
